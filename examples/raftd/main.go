// Raftd tries a real system that Ordeal does not know: servers that talk HTTP and keep a map with the library
// hashicorp/raft, each a process of its own. docs/real-systems.md explains it.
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

	"ordeal/harness/process"
	"ordeal/workloads"
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		serve(os.Args[2:])
		return
	}
	process.Main(adapter{})
}

// The ports of a server: for clients, and for the other servers.
const (
	clientPort = 8080
	raftPort   = 8081
)

type adapter struct{}

func (adapter) Command(n *process.Node) (*exec.Cmd, error) {
	program, err := os.Executable() // the path of your server
	if err != nil {
		return nil, err
	}
	var peers []string
	for _, m := range n.All {
		peers = append(peers, m.Name+"="+m.Addr(raftPort)+"="+m.Addr(clientPort))
	}
	return exec.Command(program, "serve", "-name", n.Name, "-dir", n.Dir, "-listen", n.Listen(clientPort),
		"-raft", n.Listen(raftPort), "-peers", strings.Join(peers, ",")), nil
}

type client struct {
	url  string
	http *http.Client
	read string
}

func (adapter) Dial(_ context.Context, n *process.Node) (process.Client, error) {
	read := "get"
	if n.Settings.Read == "local" {
		read = "peek"
	}
	return client{"http://" + n.Addr(clientPort), &http.Client{Transport: &http.Transport{}}, read}, nil
}

func (c client) do(ctx context.Context, r request) (a answer, err error) {
	body, err := json.Marshal(r)
	if err != nil {
		return a, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url, bytes.NewReader(body))
	if err != nil {
		return a, err
	}
	resp, err := c.http.Do(req)
	if dial := (*net.OpError)(nil); errors.As(err, &dial) && dial.Op == "dial" {
		return a, workloads.NoEffect(err) // nobody was there
	}
	if err != nil {
		return a, err // it may have been done
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
		return a, json.NewDecoder(resp.Body).Decode(&a)
	case http.StatusServiceUnavailable:
		return a, workloads.NoEffect(errors.New("there is no leader")) // the server says that it did nothing
	}
	return a, fmt.Errorf("the server answered %s", resp.Status)
}

func (c client) Get(ctx context.Context, key string) (workloads.Value, error) {
	a, err := c.do(ctx, request{Kind: c.read, Key: key})
	return workloads.Value{Found: a.Found, Value: string(a.Value)}, err
}

func (c client) Put(ctx context.Context, key, value string) error {
	_, err := c.do(ctx, request{Kind: "put", Key: key, Value: []byte(value)})
	return err
}

func (c client) Delete(ctx context.Context, key string) error {
	_, err := c.do(ctx, request{Kind: "delete", Key: key})
	return err
}

func (c client) CompareAndSwap(ctx context.Context, key string, old workloads.Value, value string) (workloads.Swap, error) {
	a, err := c.do(ctx, request{Kind: "cas", Key: key, Expect: old.Found, Old: []byte(old.Value), Value: []byte(value)})
	return workloads.Swap{Swapped: a.Swapped, Seen: &workloads.Value{Found: a.Found, Value: string(a.Value)}}, err
}

func (c client) Close() { c.http.CloseIdleConnections() }

// Reads is one of the things that an adapter may tell beside: -read=local chooses the second way.
func (adapter) Reads() []process.Read {
	return []process.Read{
		{Name: "log", About: "the usual one: a read takes its place among the writes"},
		{Name: "local", About: "the server answers at once from its own memory, which may be behind"},
	}
}

// Leads is another: faults then go for the leader.
func (a adapter) Leads(ctx context.Context, n *process.Node) (bool, error) {
	c, err := a.Dial(ctx, n)
	if err != nil {
		return false, err
	}
	defer c.Close()
	role, err := c.(client).do(ctx, request{Kind: "leads"})
	return role.Found, err
}
