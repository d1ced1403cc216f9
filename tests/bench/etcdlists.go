// Command etcdlists lists a prefix in one answer with etcd's own client, and prints what it has measured as JSON.
//
// With -reads, it reads one small key meanwhile. With -reconnects, it also opens connections and abandons lists.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

var (
	ca         = flag.String("cacert", "", "CA of the server")
	cert       = flag.String("cert", "", "client certificate")
	key        = flag.String("key", "", "its key")
	prefix     = flag.String("prefix", "", "the keys to list")
	reads      = flag.Duration("reads", 0, "during the list, begin a small read at this interval")
	reconnects = flag.Int("reconnects", 0, "after the list, open so many connections, and abandon a list")
	seed       = flag.Uint64("seed", 1, "chooses when and how the list is abandoned")
)

const (
	smallKey   = "/registry/leases/kube-system/small"
	writtenKey = "/registry/configmaps/written/a"
)

type result struct {
	Seconds float64 `json:"seconds"`
	Values  int     `json:"values"`
	Bytes   int     `json:"bytes"`
	// The milliseconds of each small read: on the connection of the list, and on another one.
	Same  []float64 `json:"same"`
	Other []float64 `json:"other"`
	// False if the second list was complete before it could be abandoned.
	Abandoned bool `json:"abandoned"`
}

func main() {
	flag.Parse()
	var measured result
	lister := connect()
	done := make(chan struct{})
	var readers sync.WaitGroup
	if *reads > 0 {
		other := connect()
		readers.Go(func() { measured.Same = readUntil(lister, done) })
		readers.Go(func() { measured.Other = readUntil(other, done) })
	}
	began := time.Now()
	answer, err := lister.Get(context.Background(), *prefix, clientv3.WithPrefix())
	check(err)
	took := time.Since(began)
	close(done)
	readers.Wait()
	measured.Seconds = took.Seconds()
	measured.Values = len(answer.Kvs)
	for _, entry := range answer.Kvs {
		measured.Bytes += len(entry.Value)
	}
	if *reconnects > 0 {
		reconnect(string(answer.Kvs[0].Value))
		measured.Abandoned = abandon(lister, took)
	}
	check(json.NewEncoder(os.Stdout).Encode(measured))
}

// connect opens a connection, and uses it once, so that no measurement includes the handshake.
func connect() *clientv3.Client {
	tls, err := transport.TLSInfo{TrustedCAFile: *ca, CertFile: *cert, KeyFile: *key}.ClientConfig()
	check(err)
	config := clientv3.Config{Endpoints: flag.Args(), DialTimeout: time.Minute, TLS: tls, Logger: zap.NewNop()}
	client, err := clientv3.New(config)
	check(err)
	read(client)
	return client
}

func read(client *clientv3.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_, err := client.Get(ctx, smallKey)
	check(err)
}

// readUntil begins reads at a fixed interval, and returns their milliseconds. A read does not wait for the
// one before it. Otherwise a long pause would count as one slow read.
func readUntil(client *clientv3.Client, done <-chan struct{}) []float64 {
	var times []float64
	var mutex sync.Mutex
	var pending sync.WaitGroup
	ticks := time.Tick(*reads)
	for {
		select {
		case <-done:
			pending.Wait()
			return times
		case <-ticks:
			pending.Go(func() {
				began := time.Now()
				read(client)
				took := time.Since(began)
				mutex.Lock()
				defer mutex.Unlock()
				times = append(times, took.Seconds()*1000)
			})
		}
	}
}

// reconnect opens connections that list a page, watch and write, as those of kube-apiserver do.
// It closes every second one. The others end with the process, in the middle of their watch.
func reconnect(value string) {
	ctx := context.Background()
	for number := range *reconnects {
		client := connect()
		_, err := client.Get(ctx, *prefix, clientv3.WithPrefix(), clientv3.WithLimit(50))
		check(err)
		events := client.Watch(ctx, writtenKey, clientv3.WithCreatedNotify())
		<-events
		_, err = client.Txn(ctx).Then(clientv3.OpPut(writtenKey, value)).Commit()
		check(err)
		<-events
		if number%2 == 0 {
			client.Close()
		}
	}
}

// abandon begins a list, and cancels it or closes its connection at a random time within `usual`.
// It returns whether that came before the end of the list.
func abandon(client *clientv3.Client, usual time.Duration) bool {
	random := rand.New(rand.NewPCG(*seed, 0))
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	end := cancel
	if random.IntN(2) == 0 {
		end = func() { client.Close() }
	}
	timer := time.AfterFunc(time.Duration(random.Float64()*float64(usual)), end)
	_, err := client.Get(ctx, *prefix, clientv3.WithPrefix())
	if timer.Stop() {
		check(err)
	}
	return err != nil
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
