// Package redis tries Redis 7 with Sentinel: each node has a server, and a sentinel beside it. Redis confirms a write
// before its replicas have it, so a promotion may lose what was acknowledged; that is found, and no mistake of the trial.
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

// The ports that a server and a sentinel usually have.
const (
	serverPort   = 6379
	sentinelPort = 26379
)

// group is what the sentinels call the server that they watch and its replicas.
const group = "ordeal"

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

// writeOnce leaves a file that is there as it is: both programs write into theirs what they must know after a crash.
func writeOnce(path, text string) error {
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	return os.WriteFile(path, []byte(text), 0o644)
}

func serverConf(n *process.Node) string {
	c := "bind " + apart(n.Listen(serverPort), " \nport ") + `
protected-mode no
appendonly yes
appendfsync always
repl-diskless-sync-delay 0
replica-announce-ip ` + apart(n.Addr(serverPort), "\nreplica-announce-port ") + "\n"
	if first := n.All[0]; n.ID != first.ID {
		c += "replicaof " + apart(first.Addr(serverPort), " ") + "\n"
	}
	return c
}

// Sentinels take a server for dead after downAfter ms, and try another promotion after failoverWithin ms.
const (
	downAfter      = 1000
	failoverWithin = 3000
)

func sentinelConf(n *process.Node) string {
	var c strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&c, format+"\n", args...) }
	line("bind %s", apart(n.Listen(sentinelPort), "\nport "))
	line("protected-mode no")
	line("sentinel announce-ip %s", apart(n.Addr(sentinelPort), "\nsentinel announce-port "))
	line("sentinel monitor %s %s %d", group, apart(n.All[0].Addr(serverPort), " "), len(n.All)/2+1)
	line("sentinel down-after-milliseconds %s %d", group, downAfter)
	line("sentinel failover-timeout %s %d", group, failoverWithin)
	for _, m := range n.All[1:] {
		// A sentinel asks the master for its replicas every 10 s. Until then it could promote none.
		line("sentinel known-replica %s %s", group, apart(m.Addr(serverPort), " "))
	}
	return c.String()
}

// apart returns host and port with something else between them.
func apart(addr, between string) string {
	host, port := process.HostPort(addr)
	return host + between + port
}

// ask makes one call with a connection of its own.
func ask(ctx context.Context, addr string, args ...string) (any, error) {
	l := link{where: fixed(addr)}
	defer l.Close()
	return l.do(ctx, args...)
}

// Ready says whether the node has all data, and its sentinel can promote another. A replica that has not synced answers
// reads as if nothing had ever been written, and might become the master like that.
func (adapter) Ready(ctx context.Context, n *process.Node) error {
	role, err := ask(ctx, n.Addr(serverPort), "ROLE")
	if err != nil {
		return err
	}
	if text(role, 0) != "master" && text(role, 3) != "connected" {
		return fmt.Errorf("%s is a replica that has not synced", n.Name)
	}
	_, err = ask(ctx, n.Addr(sentinelPort), "SENTINEL", "CKQUORUM", group)
	return err
}

// Leads says whether the node's server is a master. After a partition matched-store may be two.
func (adapter) Leads(ctx context.Context, n *process.Node) (bool, error) {
	role, err := ask(ctx, n.Addr(serverPort), "ROLE")
	return text(role, 0) == "master", err
}

// Reads returns the two ways to read.
func (adapter) Reads() []process.Read {
	return []process.Read{
		{Name: "master", About: "the usual one: from the server that also takes the writes"},
		{Name: replica, About: "from the node's own server, which may lag behind"},
	}
}

const replica = "replica"

// AdminCommands returns what operators do now and then: both copy the process and write all data anew.
func (adapter) AdminCommands() []string { return []string{"bgsave", "bgrewriteaof"} }

// Do has the node's server do one of them.
func (adapter) Do(ctx context.Context, n *process.Node, command string) error {
	args := []string{command}
	if command == "bgsave" {
		args = append(args, "schedule") // after what is going on, instead of a refusal
	}
	_, err := ask(ctx, n.Addr(serverPort), args...)
	return err
}
