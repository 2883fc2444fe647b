// This program holds the functions of TestInitClient.
package main

import (
	"context"
	"io"
	"maps"
	"os"
	"strings"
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
	if key == "rejected" || !c.leader {
		return errRejected
	}
	data[key] = value
	return nil
}

func main() {
	serve(client{
		connect: func(_ context.Context, addr string) (conn, error) {
			return conn{leader: strings.HasSuffix(os.Args[1], addr), closed: make(chan struct{})}, nil
		},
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
		begin: func(_ context.Context, _ conn, keys []string) ([]*string, error) {
			values := make([]*string, len(keys))
			for i, key := range keys {
				if value, found := data[key]; found {
					values[i] = &value
				}
			}
			return values, nil
		},
		commit: func(_ context.Context, _ conn, writes map[string]string) error {
			maps.Copy(data, writes)
			return nil
		},
	})
}
