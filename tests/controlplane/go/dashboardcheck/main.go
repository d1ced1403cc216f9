// Checks a dashboard on standard input with the strict decoders that Grafana generates from its schemas.
package main

import (
	"fmt"
	"io"
	"os"

	"github.com/grafana/grafana-foundation-sdk/go/cog/plugins"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
)

func main() {
	plugins.RegisterDefaultPlugins()
	var decoded dashboard.Dashboard
	text, err := io.ReadAll(os.Stdin)
	if err == nil {
		err = decoded.UnmarshalJSONStrict(text)
	}
	// The strict decoder reports success as an empty list of errors.
	if err == nil || err.Error() == "" {
		err = decoded.Validate()
	}
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}
