// Package etcd is the adapter for etcd 3.5 and later, and a client for any server that offers etcd's
// gRPC API. It uses the generated stubs and not clientv3, which retries requests.
package etcd

import (
	"cmp"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	"ordeal/harness/process"
)

// Default ports of a member.
const (
	clientPort = 2379
	peerPort   = 2380
)

// New returns the adapter.
func New() process.Adapter { return &adapter{joins: make(map[int]string)} }

type adapter struct {
	mu sync.Mutex
	// joins maps the node ID of each member added at run time to its -initial-cluster value.
	joins map[int]string
}

func (a *adapter) Command(n *process.Node) (*exec.Cmd, error) {
	bin, err := n.Settings.Program("etcd", "specify a version, such as etcd@"+newestVersion)
	if err != nil {
		return nil, err
	}
	state, cluster := "new", ""
	if n.Joins {
		a.mu.Lock()
		state, cluster = "existing", a.joins[n.ID]
		a.mu.Unlock()
	} else {
		var all []string
		for _, m := range n.All {
			all = append(all, m.Name+"="+peerURL(m))
		}
		cluster = strings.Join(all, ",")
	}
	return exec.Command(bin, append([]string{
		"--name", n.Name, "--data-dir", filepath.Join(n.Dir, "data"),
		"--listen-client-urls", "http://" + n.Listen(clientPort),
		"--advertise-client-urls", "http://" + n.Addr(clientPort),
		"--listen-peer-urls", "http://" + n.Listen(peerPort),
		"--initial-advertise-peer-urls", peerURL(n),
		"--initial-cluster", cluster, "--initial-cluster-state", state,
	}, n.Settings.Args...)...), nil
}

func peerURL(n *process.Node) string { return "http://" + n.Addr(peerPort) }

// Reads returns the supported read modes.
func (*adapter) Reads() []process.Read {
	return []process.Read{
		{Name: linearizable, About: "default; observes every previously acknowledged write"},
		{Name: serializable, About: "reads the node's local state; may be stale and is not monotonic across nodes"},
	}
}

const linearizable, serializable = "linearizable", "serializable"

// newestVersion is the newest release that is known to build.
const newestVersion = "v3.7.4"

var versionPattern = regexp.MustCompile(`^v3\.([5-9]|[1-9]\d+)\.\d+(-[a-z]+\.\d+)?$`)

// Programs describes how to build the given version from etcd's module.
func (*adapter) Programs(version string) (map[string]process.GoProgram, error) {
	version = cmp.Or(version, newestVersion)
	if !versionPattern.MatchString(version) {
		return nil, fmt.Errorf("unsupported etcd version %q (want v3.5.0 or later)", version)
	}
	return map[string]process.GoProgram{process.Server: {Name: "etcd", Module: "go.etcd.io/etcd/server/v3", Version: version}}, nil
}
