// This program holds the functions of TestInitClient. Its second argument is a leader that the first
// one does not list, or "cluster".
package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"strings"
	"sync"
	"time"
)

type conn struct {
	leader bool
	closed chan struct{}
}

func (c conn) Close() { close(c.closed) }

var data = map[string]string{}

func put(_ context.Context, c conn, key, value string) error {
	if key == "broken" && !c.leader {
		return io.EOF
	}
	if key == "circle" || (key == "redirected" && !c.leader) {
		return redirect(os.Args[2])
	}
	if key == "rejected" || !c.leader {
		return errRejected
	}
	data[key] = value
	return nil
}

// commandMu guards data during concurrent calls.
var commandMu sync.Mutex

func perform(_ context.Context, _ conn, cmd command) result {
	commandMu.Lock()
	defer commandMu.Unlock()
	if cmd.Suffix == "" {
		return result{values: valuesOf(cmd.Keys)}
	}
	if cmd.Keys[0] == "rejected" {
		return result{err: errRejected}
	}
	data[cmd.Keys[0]] += cmd.Suffix
	return result{}
}

func valuesOf(keys []string) []*string {
	values := make([]*string, len(keys))
	for i, key := range keys {
		if value, found := data[key]; found {
			values[i] = &value
		}
	}
	return values
}

func main() {
	c := client{
		connect: func(_ context.Context, addr string) (conn, error) {
			leader := strings.HasSuffix(os.Args[1], addr) || addr == os.Args[2]
			return conn{leader: leader, closed: make(chan struct{})}, nil
		},
		scan: func(_ context.Context, _ conn, start, end string, limit int, reverse bool) ([]pair, error) {
			return []pair{{Key: start, Value: fmt.Sprintf("%s %d %t", end, limit, reverse)}}, nil
		},
		pipeline: func(ctx context.Context, c conn, commands []command) (results []result) {
			for _, cmd := range commands {
				results = append(results, perform(ctx, c, cmd))
			}
			return results
		},
		concurrent: perform,
		get: func(_ context.Context, _ conn, key string) (string, bool, error) {
			return data[key], data[key] != "", nil
		},
		put: put,
		delete: func(_ context.Context, c conn, _ string) error {
			<-c.closed
			return io.EOF
		},
		concat: func(ctx context.Context, c conn, key, suffix string) error {
			return put(ctx, c, key, data[key]+suffix)
		},
		increment: func(ctx context.Context, c conn, key string) error { return put(ctx, c, key, "1") },
		call: func(_ context.Context, _ conn, name string, args []string) (any, error) {
			return map[string][]string{name: args}, nil
		},
		enqueue: put,
		take: func(_ context.Context, _ conn, queue string, _ time.Duration) (string, receipt, error) {
			if data[queue] == "" {
				return "", nil, nil
			}
			return data[queue], 1, nil
		},
		ack:    func(context.Context, conn, string, receipt) (bool, error) { return false, nil },
		append: func(_ context.Context, _ conn, _, value string) (int64, error) { return int64(len(value)), nil },
		read: func(_ context.Context, _ conn, stream string, after int64, limit int) ([]record, error) {
			return []record{{Offset: after + int64(limit), Value: stream}}, nil
		},
		change: func(context.Context, conn, string, string) (int64, error) { return 0, io.EOF },
		watch:  func(context.Context, conn, string, int64, int) ([]record, error) { return nil, errCompacted },
		lock: func(_ context.Context, _ conn, _ string, ttl time.Duration) (int64, error) {
			return int64(ttl.Seconds()), nil
		},
		renew:  func(context.Context, conn, string, time.Duration) error { return io.EOF },
		unlock: func(context.Context, conn, string) error { return io.EOF },
		begin:  func(_ context.Context, _ conn, keys []string) ([]*string, error) { return valuesOf(keys), nil },
		commit: func(_ context.Context, _ conn, writes map[string]string) error {
			maps.Copy(data, writes)
			return nil
		},
	}
	if os.Args[2] == "cluster" {
		c.connect = nil
		c.connectCluster = func(context.Context, []string) (conn, error) {
			data["connects"] += "+"
			return conn{leader: true}, nil
		}
	}
	serve(c)
}
