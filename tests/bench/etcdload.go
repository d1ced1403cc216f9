// Command etcdload measures calls to several addresses of one etcd, in turns, with etcd's own client, as kube-apiserver
// makes them: what differs between the addresses is what stands between client and etcd.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
)

var (
	size   = flag.Int("size", 14000, "bytes of a value")
	repeat = flag.Int("repeat", 5, "turns of each address")
	span   = flag.Duration("span", 2*time.Second, "how long a turn with many clients lasts")
	ca     = flag.String("cacert", "", "CA of the servers")
	cert   = flag.String("cert", "", "client certificate")
	key    = flag.String("key", "", "its key")
	hold   = flag.Int("connections", 0, "instead, open so many connections, and hold them until standard input ends")
)

const (
	prefix = "/registry/configmaps/load/"
	// Calls of a turn, one after the other.
	calls = 400
	// Clients at a time.
	clients = 16
)

type result map[string][]float64

// sent counts the calls to all addresses. Each of them takes one deadline.
var sent atomic.Int64

func value(n int) string {
	// Text that deflates about three times, as objects do.
	var b strings.Builder
	x := uint32(n)*2654435761 + 1
	for b.Len() < *size {
		x ^= x << 13
		x ^= x >> 17
		x ^= x << 5
		if x%1000 < 500 {
			fmt.Fprintf(&b, "%08x", x)
		} else {
			b.WriteString(`{"name":"status","value":"true","reason":"Reconciled"},`)
		}
	}
	return b.String()[:*size]
}

// deadline is that of a request to kube-apiserver. Each call then has another grpc-timeout header.
func deadline() (context.Context, context.CancelFunc) {
	sent.Add(1)
	return context.WithTimeout(context.Background(), time.Minute-rand.N(5*time.Millisecond))
}

// get reads, and returns the revision of the first key, or 0.
func get(c *clientv3.Client, k string, options ...clientv3.OpOption) int64 {
	ctx, cancel := deadline()
	defer cancel()
	got, err := c.Get(ctx, k, options...)
	check(err)
	if len(got.Kvs) == 0 {
		return 0
	}
	return got.Kvs[0].ModRevision
}

// connections does what kube-apiserver does for each resource: a connection, a list and a watch.
func connections(c *clientv3.Client, config clientv3.Config) {
	for n := range 20 {
		k := fmt.Sprint(prefix, "listed", n)
		_, err := swap(c, k, value(n), get(c, k))
		check(err)
	}
	for n := range *hold {
		c, err := clientv3.New(config)
		check(err)
		get(c, prefix+"listed", clientv3.WithPrefix())
		<-c.Watch(context.Background(), fmt.Sprint(prefix, "idle", n), clientv3.WithCreatedNotify())
	}
	fmt.Println("open")
	_, err := io.ReadAll(os.Stdin)
	check(err)
}

// swap writes as kube-apiserver does: only if nobody else has written meanwhile, else it reads.
func swap(c *clientv3.Client, k, v string, revision int64) (int64, error) {
	ctx, cancel := deadline()
	defer cancel()
	answer, err := c.Txn(ctx).
		If(clientv3.Compare(clientv3.ModRevision(k), "=", revision)).
		Then(clientv3.OpPut(k, v)).Else(clientv3.OpGet(k)).Commit()
	if err != nil {
		return 0, err
	}
	if !answer.Succeeded {
		return 0, fmt.Errorf("%s was changed by another client", k)
	}
	return answer.Header.Revision, nil
}

func percentile(values []float64, p float64) float64 {
	slices.Sort(values)
	return values[min(int(float64(len(values))*p), len(values)-1)]
}

func main() {
	flag.Parse()
	tls, err := transport.TLSInfo{TrustedCAFile: *ca, CertFile: *cert, KeyFile: *key}.ClientConfig()
	check(err)
	names, results := []string{}, map[string]result{}
	open := map[string]*clientv3.Client{}
	for _, each := range flag.Args() {
		name, address, _ := strings.Cut(each, "=")
		config := clientv3.Config{Endpoints: []string{address}, DialTimeout: 20 * time.Second, TLS: tls}
		c, err := clientv3.New(config)
		check(err)
		if *hold > 0 {
			connections(c, config)
			return
		}
		names, open[name], results[name] = append(names, name), c, result{}
	}
	sentTo := map[string]int64{}
	for turn := range *repeat {
		for at := range names {
			// Each goes first in its turn.
			name := names[(at+turn)%len(names)]
			one(open[name], results[name])
			sentTo[name] += sent.Swap(0)
		}
	}
	told := map[string]map[string]float64{}
	for name, measured := range results {
		told[name] = map[string]float64{"calls": float64(sentTo[name])}
		for what, values := range measured {
			told[name][what] = percentile(values, 0.5)
		}
	}
	check(json.NewEncoder(os.Stdout).Encode(told))
}

func one(c *clientv3.Client, measured result) {
	add := func(what string, value float64) { measured[what] = append(measured[what], value) }
	k := prefix + "one"
	var err error
	revision, times := get(c, k), []float64{}
	for n := range calls {
		v := value(n)
		begun := time.Now()
		revision, err = swap(c, k, v, revision)
		check(err)
		times = append(times, float64(time.Since(begun).Microseconds())/1000)
	}
	add("txn_p50_ms", percentile(times, 0.5))
	times = times[:0]
	for range calls {
		begun := time.Now()
		get(c, k)
		times = append(times, float64(time.Since(begun).Microseconds())/1000)
	}
	add("range_p50_ms", percentile(times, 0.5))
	var revisions [clients]int64
	var values [clients]string
	for client := range clients {
		revisions[client], values[client] = get(c, fmt.Sprint(prefix, client)), value(client)
	}
	add("txn_per_s", many(func(n int, client int) (err error) {
		revisions[client], err = swap(c, fmt.Sprint(prefix, client), values[n%clients], revisions[client])
		return err
	}))
	add("range_per_s", many(func(int, int) error {
		get(c, k)
		return nil
	}))
	// Outside the measurements, so that etcd's file does not grow from one address to the next.
	defer func() {
		_, err := c.Compact(context.Background(), slices.Max(revisions[:]), clientv3.WithCompactPhysical())
		check(err)
	}()
	lags := watch(c)
	add("watch_p50_ms", percentile(lags, 0.5))
	add("watch_p99_ms", percentile(lags, 0.99))
}

func many(call func(n, client int) error) float64 {
	var count atomic.Int64
	var group sync.WaitGroup
	begun := time.Now()
	for client := range clients {
		group.Add(1)
		go func() {
			defer group.Done()
			for n := 0; time.Since(begun) < *span; n++ {
				check(call(n, client))
				count.Add(1)
			}
		}()
	}
	group.Wait()
	return float64(count.Load()) / time.Since(begun).Seconds()
}

// watch gives how many ms after its own write's answer a client sees the event.
func watch(c *clientv3.Client) []float64 {
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(context.Background()))
	defer cancel()
	events := c.Watch(ctx, prefix+"watched", clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithCreatedNotify())
	<-events
	var mutex sync.Mutex
	written := map[int64]time.Time{}
	seen := map[int64]time.Time{}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for answer := range events {
			now := time.Now()
			mutex.Lock()
			for _, event := range answer.Events {
				seen[event.Kv.ModRevision] = now
			}
			enough := len(seen) >= calls
			mutex.Unlock()
			if enough {
				return
			}
		}
	}()
	for n := range calls {
		call, done := deadline()
		answer, err := c.Txn(call).Then(clientv3.OpPut(fmt.Sprint(prefix, "watched", n%7), value(n))).Commit()
		done()
		check(err)
		mutex.Lock()
		written[answer.Header.Revision] = time.Now()
		mutex.Unlock()
		time.Sleep(500 * time.Microsecond)
	}
	<-done
	lags := []float64{}
	for revision, at := range written {
		lags = append(lags, max(0, float64(seen[revision].Sub(at).Microseconds())/1000))
	}
	return lags
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
