// Adapter is an example of an adapter in Go. It tests a cluster of the servers in examples/raftd,
// each in its own process. The same program is also the server.
//
// The first of these commands passes, and the second finds stale reads:
//
//	go run . -duration=20s
//	go run . -read-mode=local -nemesis=partition
//
// To write your own adapter, copy this file and main_test.go. The documentation of package servers
// has the contract of each method, the common bugs of clients, and the optional interfaces.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"

	"example.com/raftd/server"

	"ordeal/servers"
	"ordeal/servers/command"
	"ordeal/workloads"
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		server.Main(os.Args[2:])
		return
	}
	command.Main(adapter{})
}

// Each server listens on one port for clients and one for its Raft peers.
const (
	clientPort = 8080
	raftPort   = 8081
)

// adapter implements servers.Adapter.
type adapter struct{}

// Command returns the command that starts n. A server binds n.Listen and reaches its peers at their
// Addr, which may differ so that the harness can intercept the traffic.
func (adapter) Command(n *servers.Node) (*exec.Cmd, error) {
	program, err := os.Executable() // use the path of your server
	if err != nil {
		return nil, err
	}
	var peers []string
	for _, m := range n.All {
		peers = append(peers, m.Name+"="+m.Addr(raftPort)+"="+m.Addr(clientPort))
	}
	return exec.Command(program, "serve", "-name", n.Name, "-dir", n.Dir,
		"-listen", n.Listen(clientPort), "-raft", n.Listen(raftPort),
		"-peers", strings.Join(peers, ",")), nil
}

// client implements servers.Client for one server.
type client struct {
	url  string
	http *http.Client
	// read is the kind of request that Get sends.
	read string
}

// Dial returns a client of n. Each client has its own connections.
func (adapter) Dial(_ context.Context, n *servers.Node) (servers.Client, error) {
	read := "get"
	if n.Settings.Read == "local" {
		read = "peek"
	}
	return client{
		url:  "http://" + n.Addr(clientPort),
		http: &http.Client{Transport: &http.Transport{DialContext: servers.Dial}},
		read: read,
	}, nil
}

// do sends a request once. It marks an error with workloads.NoEffect only if the request cannot
// have been executed; a wrong claim would make a correct server fail the test.
func (c client) do(ctx context.Context, r server.Request) (result server.Response, err error) {
	body, err := json.Marshal(r)
	if err != nil {
		return result, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url, bytes.NewReader(body))
	if err != nil {
		return result, err
	}

	resp, err := c.http.Do(req)
	if netErr, ok := errors.AsType[*net.OpError](err); ok && netErr.Op == "dial" {
		return result, workloads.NoEffect(err) // the request was not sent
	}
	if err != nil {
		return result, err // the outcome is unknown
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
		err := json.NewDecoder(resp.Body).Decode(&result)
		return result, err
	case http.StatusServiceUnavailable:
		return result, workloads.NoEffect(errors.New("no leader")) // the server proposed nothing
	}
	return result, fmt.Errorf("unexpected HTTP status %s", resp.Status)
}

func (c client) Get(ctx context.Context, key string) (workloads.Value, error) {
	result, err := c.do(ctx, server.Request{Kind: c.read, Key: key})
	return workloads.Value{Found: result.Found, Value: string(result.Value)}, err
}

func (c client) Put(ctx context.Context, key, value string) error {
	_, err := c.do(ctx, server.Request{Kind: "put", Key: key, Value: []byte(value)})
	return err
}

func (c client) Delete(ctx context.Context, key string) error {
	_, err := c.do(ctx, server.Request{Kind: "delete", Key: key})
	return err
}

func (c client) CompareAndSwap(
	ctx context.Context, key string, old workloads.Value, value string,
) (workloads.Swap, error) {
	result, err := c.do(ctx, server.Request{
		Kind:   "cas",
		Key:    key,
		Expect: old.Found,
		Old:    []byte(old.Value),
		Value:  []byte(value),
	})
	seen := workloads.Value{Found: result.Found, Value: string(result.Value)}
	return workloads.Swap{Swapped: result.Swapped, Seen: &seen}, err
}

// AppendValue implements workloads.Appender, which reveals a write that is applied twice.
func (c client) AppendValue(ctx context.Context, key, suffix string) error {
	_, err := c.do(ctx, server.Request{Kind: "concat", Key: key, Value: []byte(suffix)})
	return err
}

func (c client) Close() { c.http.CloseIdleConnections() }

// Traits lists the read modes that -read-mode can select. The first is the default.
func (adapter) Traits() servers.Traits {
	return servers.Traits{Reads: []servers.Read{
		{Name: "log", About: "linearizable reads through the Raft log"},
		{Name: "local", About: "reads from the server's local state, which may be stale"},
	}}
}

// Leads reports whether n is the leader, so that faults can target it.
func (a adapter) Leads(ctx context.Context, n *servers.Node) (bool, error) {
	c, err := a.Dial(ctx, n)
	if err != nil {
		return false, err
	}
	defer c.Close()
	role, err := c.(client).do(ctx, server.Request{Kind: "leads"})
	return role.Found, err
}
