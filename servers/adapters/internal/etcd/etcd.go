// Package etcd is the adapter for etcd 3.5 and later, and a client for any server that offers
// etcd's gRPC API. It uses the generated stubs and not clientv3, which retries requests.
package etcd

import (
	_ "embed"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"ordeal/harness/known"
	"ordeal/servers"
	"ordeal/servers/adapters/spec"
	"ordeal/world"
)

// The ports of a member, as in ordeal.yaml.
const (
	clientPort = 2379
	peerPort   = 2380
)

//go:embed ordeal.yaml
var file string

// New returns the adapter.
func New() servers.Adapter {
	return &adapter{Adapter: spec.Embedded(file, Protocol), joins: make(map[int]string)}
}

// adapter extends the file with versions, documented failures and membership changes.
type adapter struct {
	*spec.Adapter
	// mu guards joins.
	mu sync.Mutex
	// joins maps the node ID of each member added at run time to its -initial-cluster value.
	joins map[int]string
}

// Command overrides the file's cluster flags for a member that joins at run time, and adds the
// flag that depends on the form of a setting.
func (a *adapter) Command(n *servers.Node) (*exec.Cmd, error) {
	cmd, err := a.Adapter.Command(n)
	if err != nil {
		return nil, err
	}
	if _, err := strconv.Atoi(n.Settings.Values["auto_compaction"]); err == nil {
		cmd.Args = append(cmd.Args, "--auto-compaction-mode", "revision")
	}
	if n.Joins {
		a.mu.Lock()
		defer a.mu.Unlock()
		cmd.Args = append(cmd.Args, "--initial-cluster", a.joins[n.ID], "--initial-cluster-state", "existing")
	}
	return cmd, nil
}

// featureGates is the flag that has replaced the experimental flags for features in etcd 3.6.
const featureGates = "--feature-gates"

// Tunables implements servers.Tuner. It adds the name of the feature to the flag of a feature gate,
// so that the setting lease_checkpoint is passed as --feature-gates=LeaseCheckpoint=true.
func (a *adapter) Tunables(s servers.Settings) []servers.Tunable {
	all := a.Adapter.Tunables(s)
	for i, t := range all {
		if t.Flag != featureGates {
			continue
		}
		all[i].Flag += "="
		for word := range strings.SplitSeq(t.Name, "_") {
			all[i].Flag += strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return all
}

// peerURL returns the address at which the other members reach n. It identifies n in a member list
// even before n has started and has a name.
func peerURL(n *servers.Node) string { return "http://" + n.Addr(peerPort) }

// versionPattern matches releases from v3.5.0 on, including prereleases such as v3.6.0-rc.1.
var versionPattern = regexp.MustCompile(`^v3\.([5-9]|[1-9]\d+)\.\d+(-[a-z]+\.\d+)?$`)

// Programs rejects unsupported versions.
func (a *adapter) Programs(version string) (map[string]servers.GoProgram, error) {
	if servers.IsRelease(version) && !versionPattern.MatchString(version) {
		return nil, fmt.Errorf("unsupported etcd version %q (want v3.5.0 or later)", version)
	}
	return a.Adapter.Programs(version)
}

// Documented implements known.Documenter.
func (*adapter) Documented(c known.Circumstances) *known.Excuse {
	if c.IsStaleRead() && c.ReadMode == serializable {
		return &known.Excuse{
			Name: "stale serializable read",
			Note: "a member serves serializable reads from its local state " +
				"(https://etcd.io/docs/v3.5/learning/api_guarantees/)",
			Flag: "-read-mode=linearizable",
		}
	}
	hasQuota := c.Settings["quota"] != servers.Default
	if strings.Contains(c.Message, "database space exceeded") && hasQuota && c.IsOutage() {
		return &known.Excuse{
			Name: "quota exceeded",
			Note: "a cluster whose data exceeds its quota refuses writes " +
				"(https://etcd.io/docs/v3.5/op-guide/maintenance/)",
			Flag: "-set=quota=default",
		}
	}
	// A member that detects the damage refuses to start, and loses nothing.
	evidence, _ := c.LostData(func(l world.FaultRecord) bool {
		return l.Lost == world.PartOfFile && strings.HasSuffix(l.Files[0], ".wal") && c.LedTo(l, "repaired")
	})
	if c.IsLoss() && evidence != "" {
		return &known.Excuse{
			Name: "damaged log is truncated",
			Note: "a member discards the end of its log if damage there resembles a torn write " +
				"(https://pkg.go.dev/go.etcd.io/etcd/server/v3/storage/wal#Repair)",
			Evidence: evidence,
			Without:  []string{"corrupt/bit-rot"},
		}
	}
	return nil
}
