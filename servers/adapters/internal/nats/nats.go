// Package nats is the adapter for the key-value store of NATS JetStream 2.10 and later. It uses a
// file-backed bucket with three replicas.
//
// By default, NATS acknowledges a write before it is durable and syncs every two minutes, so a
// power failure is known to lose acknowledged writes. Two of three seeds therefore choose
// the strictest setting, sync_interval=always.
package nats

import (
	"cmp"
	_ "embed"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"ordeal/checker/anomaly"
	"ordeal/harness/known"
	"ordeal/internal/xslices"
	"ordeal/servers"
	"ordeal/servers/adapters/spec"
	"ordeal/world"
)

//go:embed ordeal.yaml
var file string

// New returns the adapter.
func New() servers.Adapter {
	return &adapter{Adapter: spec.Embedded(file, Protocol), replaced: map[int]int{}}
}

// adapter extends the file with versions, documented failures and servers.Members.
type adapter struct {
	*spec.Adapter
	// mu guards replaced.
	mu sync.Mutex
	// replaced counts the replacements of each node, by node ID.
	replaced map[int]int
}

// versionPattern matches releases from v2.10.0 on, including prereleases such as v2.11.0-RC.1.
var versionPattern = regexp.MustCompile(`^v2\.\d{2,}\.\d+(-[A-Za-z]+\.\d+)?$`)

// Programs rejects unsupported versions.
func (a *adapter) Programs(version string) (map[string]servers.GoProgram, error) {
	if servers.IsRelease(version) && !versionPattern.MatchString(version) {
		return nil, fmt.Errorf("unsupported NATS version %q (want v2.10.0 or later)", version)
	}
	return a.Adapter.Programs(version)
}

// storeSetting is the setting that limits the storage of each server.
const storeSetting = "store_bytes"

// storeLimit returns the storage limit of a server in bytes, or 0 for the default. A full server
// rightly refuses to lead, so only workloads whose own data stays small run with a limit.
func storeLimit(n *servers.Node) int {
	if n.Workload != "register" && n.Workload != "counter" {
		return 0
	}
	limit, _ := strconv.Atoi(n.Settings.Values[storeSetting]) // 0 for the default; Command rejects other text
	return limit
}

// acksUnsynced reports whether the servers acknowledge writes before they are durable.
func acksUnsynced(settings map[string]string) bool { return settings["sync_interval"] != "always" }

// hadElection reports whether a stream got a new leader after the first fault, and at most window before the
// operations of a failure. c must have a fault.
func hadElection(c known.Circumstances, window time.Duration) bool {
	from := max(cmp.Or(c.Since, c.Seen).Add(-window), xslices.Find(c.Faults, world.FaultRecord.HasSource).From())
	return c.Logged("new stream leader", from)
}

// Documented implements known.Documenter.
func (*adapter) Documented(c known.Circumstances) *known.Excuse {
	const manual = "https://docs.nats.io/nats-concepts/jetstream/key-value-store"
	// deposedMax bounds the time after a fault for which a deposed leader may still serve reads.
	const deposedMax = 20 * time.Second
	variants, fault := c.TransientStaleRead(deposedMax)
	deposed := c.DataNodes > 1 && fault != "" && hadElection(c, deposedMax)

	lost, majority := c.LostData(known.IsPowerLoss)
	// NATS documents the loss of writes, but no panic, divergence or outage. Its own assertions notice
	// the loss too. One node's loss suffices, because that node can form a majority with one that never
	// had the writes (https://github.com/nats-io/nats.docs/pull/896). A node that has kept them notices.
	lostCommits := strings.HasPrefix(c.Name, "assertion") &&
		(strings.Contains(c.Name, "lost commits") || strings.Contains(c.Name, "lose commits"))
	if lostCommits && !majority {
		lost = c.LostElsewhere(known.IsPowerLoss)
	}
	isLoss := lostCommits || (c.IsLoss() && !c.IsDivergence())
	// A loss of data is the better evidence, unless a later read has shown that the write survived.
	survived := c.Name == anomaly.StaleRead && deposed
	switch {
	case c.IsStaleRead() && c.ReadMode == direct:
		return &known.Excuse{
			Name: "stale direct get",
			Note: "any replica may serve a direct get (" + manual + ")",
			Flag: "-read-mode=leader",
		}
	case acksUnsynced(c.Settings) && isLoss && lost != "" && !survived:
		return &known.Excuse{
			Name: "unsynced writes lost in a power loss",
			Note: "NATS acknowledges writes at once and syncs them every two minutes " +
				"(https://github.com/nats-io/nats-server/issues/7564)",
			Evidence: lost,
			Flag:     "-set=sync_interval=always",
		}
	case deposed:
		return &known.Excuse{
			Name: "stale read of a deposed leader",
			Note: "NATS does not guarantee that reads see earlier writes, " +
				"and a deposed leader serves them for some seconds (" + manual + ")",
			Evidence: fault,
			Without:  variants,
		}
	}
	return nil
}
