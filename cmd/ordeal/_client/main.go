// This program is a client for `ordeal test`. Fill in connect, get, put and remove.
//
// Return any error as it is: main handles timeouts and reconnects. Disable your library's retries,
// because each write must be sent once. Values may be empty or contain any character. Log to
// stderr.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"net"
	"os"
	"time"
)

// connection is the type of your library's client. It needs a Close method.
type connection = net.Conn

// connect connects to addr (host:port), as in: return new(net.Dialer).DialContext(ctx, "tcp", addr)
func connect(ctx context.Context, addr string) (connection, error) {
	panic("fill in connect in testclient/main.go")
}

// get reads a key. An absent key is not an error.
func get(ctx context.Context, c connection, key string) (value string, found bool, err error) {
	panic("fill in get in testclient/main.go")
}

// put writes a key, and waits for the acknowledgment.
func put(ctx context.Context, c connection, key, value string) error {
	panic("fill in put in testclient/main.go")
}

// remove deletes a key. An absent key is not an error.
func remove(ctx context.Context, c connection, key string) error {
	panic("fill in remove in testclient/main.go")
}

// cas is optional. It writes value if the key holds *expect, or if expect is nil and the key is
// absent.
var cas func(ctx context.Context, c connection, key string, expect *string, value string) (swapped bool, err error)

// The rest needs no changes. It implements docs/client-programs.md in Ordeal's source.

// operation is one request from the harness.
type operation struct {
	ID        int
	Kind      string
	Key       string
	Value     string
	Expect    *string
	TimeoutMS time.Duration `json:"timeout_ms"`
}

// current is the open connection, or nil.
var current *connection

// perform returns the response to an operation. An error after connecting leaves the outcome
// unknown.
func perform(op operation) map[string]any {
	ctx, cancel := context.WithTimeout(context.Background(), op.TimeoutMS*time.Millisecond)
	defer cancel()
	if op.Kind == "cas" && cas == nil {
		return map[string]any{"id": op.ID, "outcome": "failed", "err": "cas is not implemented"}
	}
	if current == nil {
		c, err := connect(ctx, os.Args[1])
		if err != nil {
			return map[string]any{"id": op.ID, "outcome": "failed", "err": err.Error()}
		}
		current = &c
	}

	c := *current
	response := map[string]any{"id": op.ID, "outcome": "ok"}
	// Closing interrupts a late call, and keeps its reply from being taken for that of the next
	// one.
	keepOpen := context.AfterFunc(ctx, func() { c.Close() })
	var err error
	switch op.Kind {
	case "get":
		response["read"], response["found"], err = get(ctx, c, op.Key)
	case "put":
		err = put(ctx, c, op.Key, op.Value)
	case "delete":
		err = remove(ctx, c, op.Key)
	case "cas":
		response["swapped"], err = cas(ctx, c, op.Key, op.Expect, op.Value)
	}
	if err == nil && keepOpen() {
		return response
	}
	current = nil // the end of ctx closes c
	return map[string]any{"id": op.ID, "outcome": "unknown", "err": cmp.Or(ctx.Err(), err).Error()}
}

func main() {
	in := json.NewDecoder(os.Stdin)
	out := json.NewEncoder(os.Stdout)
	for in.More() {
		var op operation
		if err := in.Decode(&op); err != nil {
			panic(err)
		}
		response := perform(op)
		if err := out.Encode(response); err != nil {
			panic(err)
		}
	}
}
