// Package redis is the adapter for Redis 7 with Sentinel. Each node runs a server and a sentinel.
// Redis acknowledges a write before replicating it, so a failover can lose acknowledged writes.
// Such failures are real and not false positives.
package redis

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"ordeal/harness/process"
)

// Default ports of a server and a sentinel.
const (
	serverPort   = 6379
	sentinelPort = 26379
)

// masterName is the name under which the sentinels monitor the master and its replicas.
const masterName = "ordeal"

// New returns the adapter.
func New() process.Adapter { return adapter{} }

type adapter struct{}

// Command starts the server, which is the node's process, and the sentinel as its child.
func (adapter) Command(n *process.Node) (*exec.Cmd, error) {
	bin, err := n.Settings.Program("redis-server", "install it (Debian: apt install redis-server)")
	if err != nil {
		return nil, err
	}
	for name, text := range map[string]string{"redis.conf": serverConf(n), "sentinel.conf": sentinelConf(n)} {
		if err := writeOnce(filepath.Join(n.Dir, name), text); err != nil {
			return nil, err
		}
	}
	cmd := exec.Command("/bin/sh", append([]string{"-c", `"$0" sentinel.conf --sentinel & exec "$0" redis.conf "$@"`, bin},
		n.Settings.Args...)...)
	cmd.Dir = n.Dir
	return cmd, nil
}

// writeOnce writes a file unless it exists. The server and the sentinel both persist state in their
// configuration files.
func writeOnce(path, text string) error {
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	return os.WriteFile(path, []byte(text), 0o644)
}

func serverConf(n *process.Node) string {
	c := "bind " + joinHostPortWith(n.Listen(serverPort), " \nport ") + `
protected-mode no
appendonly yes
appendfsync always
repl-diskless-sync-delay 0
replica-announce-ip ` + joinHostPortWith(n.Addr(serverPort), "\nreplica-announce-port ") + "\n"
	if first := n.All[0]; n.ID != first.ID {
		c += "replicaof " + joinHostPortWith(first.Addr(serverPort), " ") + "\n"
	}
	return c
}

// Sentinel timeouts in milliseconds: for marking a server as down, and for retrying a failover.
const (
	downAfter       = 1000
	failoverTimeout = 3000
)

func sentinelConf(n *process.Node) string {
	var c strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&c, format+"\n", args...) }
	line("bind %s", joinHostPortWith(n.Listen(sentinelPort), "\nport "))
	line("protected-mode no")
	line("sentinel announce-ip %s", joinHostPortWith(n.Addr(sentinelPort), "\nsentinel announce-port "))
	line("sentinel monitor %s %s %d", masterName, joinHostPortWith(n.All[0].Addr(serverPort), " "), len(n.All)/2+1)
	line("sentinel down-after-milliseconds %s %d", masterName, downAfter)
	line("sentinel failover-timeout %s %d", masterName, failoverTimeout)
	for _, m := range n.All[1:] {
		// A sentinel discovers replicas only every 10 s, and cannot promote one before that.
		line("sentinel known-replica %s %s", masterName, joinHostPortWith(m.Addr(serverPort), " "))
	}
	return c.String()
}

// joinHostPortWith returns the host and port of addr, joined by the given separator.
func joinHostPortWith(addr, between string) string {
	host, port := process.HostPort(addr)
	return host + between + port
}

// dial returns a client of the node. It holds no connection until it runs a workload's call.
func dial(n *process.Node) *client {
	return newClient(n.Addr(serverPort), ClientOptions{Sentinel: n.Addr(sentinelPort), Master: masterName, Read: n.Settings.Read})
}

// Dial returns a client that uses the node's sentinel.
func (adapter) Dial(_ context.Context, n *process.Node) (process.Client, error) { return dial(n), nil }

// Ready implements process.Ready.
func (adapter) Ready(ctx context.Context, n *process.Node) error { return dial(n).Ready(ctx) }

// Leads implements process.LeaderReporter.
func (adapter) Leads(ctx context.Context, n *process.Node) (bool, error) { return dial(n).Leads(ctx) }

// Reads returns the supported read modes.
func (adapter) Reads() []process.Read {
	return []process.Read{
		{Name: "master", About: "default; reads from the master"},
		{Name: replica, About: "reads from the node's local server, which may lag"},
	}
}

const replica = "replica"

// AdminCommands implements process.Maintenance.
func (adapter) AdminCommands() []string { return new(client).AdminCommands() }

// Do implements process.Maintenance.
func (adapter) Do(ctx context.Context, n *process.Node, command string) error {
	return dial(n).Do(ctx, command)
}
