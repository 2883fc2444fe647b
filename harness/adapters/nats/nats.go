// Package nats is the adapter for the key-value store of NATS JetStream 2.10 and later. It uses a
// file-backed bucket with three replicas.
//
// By default, NATS acknowledges a write before it is durable and syncs every two minutes, so a
// power failure is known to lose acknowledged writes. To test the strictest setting, pass the
// argument sync_interval=always.
package nats

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"ordeal/harness/process"
)

// Default ports for clients and for routes between servers.
const (
	clientPort = 4222
	routePort  = 6222
)

// New returns the adapter.
func New() process.Adapter { return adapter{} }

type adapter struct{}

// Command returns the command that starts a server. Arguments of the form name=value are JetStream
// settings; all others are passed to the executable.
func (adapter) Command(n *process.Node) (*exec.Cmd, error) {
	bin, err := n.Settings.Program("nats-server", "specify a version, such as nats@"+newestVersion)
	if err != nil {
		return nil, err
	}
	var settings, flags []string
	for _, arg := range n.Settings.Args {
		if name, value, ok := strings.Cut(arg, "="); ok && !strings.HasPrefix(arg, "-") {
			settings = append(settings, "  "+name+": "+value)
		} else {
			flags = append(flags, arg)
		}
	}
	path := filepath.Join(n.Dir, "nats.conf")
	if err := os.WriteFile(path, []byte(config(n, settings)), 0o644); err != nil {
		return nil, err
	}
	return exec.Command(bin, append([]string{"-c", path}, flags...)...), nil
}

func config(n *process.Node, settings []string) string {
	c := fmt.Sprintf("server_name: %s\nlisten: %q\njetstream {\n  store_dir: %q\n%s\n}\n",
		n.Name, n.Listen(clientPort), n.Dir, strings.Join(settings, "\n"))
	if len(n.All) == 1 {
		return c // a clustered single node would wait for peers
	}
	c += fmt.Sprintf("cluster {\n  name: ordeal\n  listen: %q\n  cluster_advertise: %q\n  routes: [\n",
		n.Listen(routePort), n.Addr(routePort))
	for _, m := range n.All {
		if m.ID != n.ID {
			c += fmt.Sprintf("    \"nats://%s\"\n", m.Addr(routePort))
		}
	}
	return c + "  ]\n}\n"
}

func dial(n *process.Node) *client {
	return newClient(n.Addr(clientPort), ClientOptions{Nodes: len(n.All), Read: n.Settings.Read})
}

// Dial returns a client of the node.
func (adapter) Dial(_ context.Context, n *process.Node) (process.Client, error) { return dial(n), nil }

// Ready implements process.Ready.
func (adapter) Ready(ctx context.Context, n *process.Node) error {
	c := dial(n)
	defer c.Close()
	return c.Ready(ctx)
}

// Leads implements process.LeaderReporter.
func (adapter) Leads(ctx context.Context, n *process.Node) (bool, error) {
	c := dial(n)
	defer c.Close()
	return c.Leads(ctx)
}

// Transfer implements process.Transfer.
func (adapter) Transfer(ctx context.Context, from, to *process.Node) error {
	c := dial(from)
	defer c.Close()
	return c.Transfer(ctx, to.Name)
}

// Reads returns the supported read modes.
func (adapter) Reads() []process.Read {
	return []process.Read{
		{Name: "leader", About: "default; reads from the stream's leader, which may have been deposed without noticing"},
		{Name: direct, About: "reads from any replica, as the official clients do by default; may be stale"},
	}
}

const direct = "direct"

// newestVersion is the newest release that is known to build.
const newestVersion = "v2.15.3"

var versionPattern = regexp.MustCompile(`^v2\.\d{2,}\.\d+(-[A-Za-z]+\.\d+)?$`)

// Programs describes how to build the given version from the NATS module.
func (adapter) Programs(version string) (map[string]process.GoProgram, error) {
	version = cmp.Or(version, newestVersion)
	if !versionPattern.MatchString(version) {
		return nil, fmt.Errorf("unsupported NATS version %q (want v2.10.0 or later)", version)
	}
	return map[string]process.GoProgram{process.Server: {Name: "nats-server", Module: "github.com/nats-io/nats-server/v2", Version: version}}, nil
}
