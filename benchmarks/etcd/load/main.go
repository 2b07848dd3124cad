// A load generator for etcd. It does what `samyama bench run` does: each connection keeps a number of requests in
// flight, and sends the next one when a response arrives. It prints its result as JSON.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// The start time and latency of a request.
type sample struct {
	sentAfter time.Duration
	latency   time.Duration
}

type report struct {
	Operations int     `json:"operations"`
	PerS       float64 `json:"per_s"`
	P50Us      int64   `json:"p50_us"`
	P99Us      int64   `json:"p99_us"`
	Errors     int64   `json:"errors"`
}

type load struct {
	operation   string
	connections int
	depth       int
	keys        int
	value       string
	warmup      time.Duration
	duration    time.Duration
	nextKey     atomic.Int64
	errors      atomic.Int64
}

func key(number int64) string { return fmt.Sprintf("key-%012d", number) }

// Sends one request. A get is linearizable, as it is by default in etcd.
func (l *load) request(client *clientv3.Client) error {
	if l.operation != "get" {
		_, err := client.Put(context.Background(), key(l.nextKey.Add(1)), l.value)
		return err
	}
	response, err := client.Get(context.Background(), key(1+rand.Int64N(int64(l.keys))))
	if err == nil && len(response.Kvs) != 1 {
		return fmt.Errorf("a key is missing: write %d keys first", l.keys)
	}
	return err
}

// Sends requests sequentially until the deadline.
func (l *load) worker(client *clientv3.Client, start time.Time) []sample {
	var samples []sample
	for {
		sent := time.Since(start)
		isFilled := l.operation == "fill" && l.nextKey.Load() >= int64(l.keys)
		if sent >= l.warmup+l.duration || isFilled {
			return samples
		}
		if err := l.request(client); err != nil {
			if l.errors.Add(1) == 1 {
				fmt.Fprintln(os.Stderr, "the first error:", err)
			}
			continue
		}
		samples = append(samples, sample{sent, time.Since(start) - sent})
	}
}

func (l *load) run(endpoints []string) (report, error) {
	clients := make([]*clientv3.Client, l.connections)
	for i := range clients {
		client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, DialTimeout: 10 * time.Second})
		if err != nil {
			return report{}, err
		}
		defer client.Close()
		// Connect before the measurement starts.
		if _, err := client.Get(context.Background(), "key"); err != nil {
			return report{}, err
		}
		clients[i] = client
	}
	start := time.Now()
	var group sync.WaitGroup
	results := make([][]sample, l.connections*l.depth)
	for i := range results {
		group.Go(func() { results[i] = l.worker(clients[i%l.connections], start) })
	}
	group.Wait()
	return l.summary(slices.Concat(results...)), nil
}

// Summarises the requests that completed between the end of the warm-up and the end of the load.
func (l *load) summary(samples []sample) report {
	var latencies []time.Duration
	for _, entry := range samples {
		if end := entry.sentAfter + entry.latency; end >= l.warmup && end < l.warmup+l.duration {
			latencies = append(latencies, entry.latency)
		}
	}
	if len(latencies) == 0 {
		return report{Errors: l.errors.Load()}
	}
	slices.Sort(latencies)
	return report{
		Operations: len(latencies),
		PerS:       float64(len(latencies)) / l.duration.Seconds(),
		P50Us:      latencies[len(latencies)/2].Microseconds(),
		P99Us:      latencies[len(latencies)*99/100].Microseconds(),
		Errors:     l.errors.Load(),
	}
}

func main() {
	var l load
	endpoints := flag.String("endpoints", "", "addresses, separated by commas")
	flag.StringVar(&l.operation, "operation", "put", "put, get, or fill, which writes the keys that get reads")
	flag.IntVar(&l.connections, "connections", 1, "the number of connections")
	flag.IntVar(&l.depth, "depth", 1, "in-flight requests per connection")
	flag.IntVar(&l.keys, "keys", 10_000, "the number of keys to read")
	firstKey := flag.Int64("first-key", 1, "the first key to write")
	valueBytes := flag.Int("value-bytes", 200, "the length of a value")
	flag.DurationVar(&l.warmup, "warmup", time.Second, "warm-up duration")
	flag.DurationVar(&l.duration, "duration", 5*time.Second, "measurement duration")
	flag.Parse()
	l.value = strings.Repeat("x", *valueBytes)
	l.nextKey.Store(*firstKey - 1)
	result, err := l.run(strings.Split(*endpoints, ","))
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	if err := json.NewEncoder(os.Stdout).Encode(result); err != nil {
		os.Exit(1)
	}
}
