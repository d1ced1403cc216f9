// Command steady_writer puts and deletes keys at a fixed rate until its standard input is closed.
//
// Usage: steady_writer RATE ENDPOINT...
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

func write(client *clientv3.Client, numbers <-chan int) {
	value := strings.Repeat("x", 200)
	for n := range numbers {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		// A change of leader drops writes. The caller measures the rate by etcd's revision.
		if n%7 == 0 {
			_, _ = client.Delete(ctx, fmt.Sprint("/load/", (n-1000)%5000))
		} else {
			_, _ = client.Put(ctx, fmt.Sprint("/load/", n%5000), value)
		}
		cancel()
	}
}

func main() {
	rate, err := strconv.Atoi(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: os.Args[2:], Logger: zap.NewNop()})
	if err != nil {
		log.Fatal(err)
	}
	numbers := make(chan int)
	for range 256 {
		go write(client, numbers)
	}
	go func() {
		began := time.Now()
		for n := 0; ; n++ {
			time.Sleep(time.Until(began.Add(time.Duration(n) * time.Second / time.Duration(rate))))
			numbers <- n
		}
	}()
	_, _ = io.Copy(io.Discard, os.Stdin)
}
