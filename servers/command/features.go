package command

import (
	"cmp"
	"slices"
	"strings"

	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/sandbox"
	"ordeal/nemesis"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/network"
)

// Values of the -net flag.
const (
	netAuto       = "auto"
	netNamespaces = "namespaces"
	netProxies    = "proxies"
	netPlain      = "plain"
)

// netKinds lists the valid values of -net, in the order of error messages.
var netKinds = []string{netAuto, netNamespaces, netProxies, netPlain}

// networks holds the constructor for each value of -net other than netAuto.
var networks = map[string]func() (network.Network, error){
	netNamespaces: network.NewNamespaces,
	netProxies:    network.NewProxies,
	netPlain:      network.NewPlain,
}

// selectFeatures enables the fault injection features that this machine supports, and returns a
// summary for the user.
//
// A network type that the user has named is selected even if it is unavailable, so that the run
// fails instead of silently testing less. Each field of obstacles is the reason why a feature is
// unavailable, or "".
func (c *command) selectFeatures(obstacles sandbox.Features) string {
	var lacks []string
	missing := func(feature, reason string) { lacks = append(lacks, feature+" ("+reason+")") }

	kind := c.net
	if kind == netAuto {
		kind = netNamespaces
		if obstacles.Namespaces != "" {
			kind = netProxies
			missing("packet loss and reordering", obstacles.Namespaces)
		}
	}
	c.selectedNet = kind
	c.Network = networks[kind]
	features := []string{"network faults using " + kind}

	c.Disks = false
	switch {
	case c.without.has(diskLayerName):
		missing("disks", diskLayer.argument())
	case obstacles.Seccomp != "":
		missing("disks", obstacles.Seccomp)
	default:
		c.Disks = true
		features = append(features, "disk faults")
	}

	c.Clocks = obstacles.Ptrace == "" && !c.without.has(clockLayerName)
	if c.Clocks {
		features = append(features, "clock jumps")
	} else {
		missing("clocks", cmp.Or(obstacles.Ptrace, clockLayer.argument()))
	}

	text := "available on this machine: " + strings.Join(features, ", ")
	if len(lacks) > 0 {
		text += "; unavailable: " + strings.Join(lacks, ", ")
	}
	return text
}

// addGaps passes the gaps of the selected features, and the given ones, to the runs of a search.
func (c *command) addGaps(d *cli.Command, gaps []runs.Gap) {
	if !c.simulated && !c.Disks {
		gaps = append(gaps, runs.Gap{
			Name:   runs.GapDisk,
			Reason: "without the disk layer, a crash loses no unsynced writes",
			Faults: machines.PowerLosses,
		})
	}
	if !c.simulated && c.selectedNet == netPlain && c.Nodes > 1 {
		gaps = append(gaps, runs.Gap{
			Name:   runs.GapPartitions,
			Reason: "-net=plain cannot partition the nodes",
			Faults: nemesis.Selection{"partition"},
		})
	}
	d.Gaps = slices.DeleteFunc(gaps, func(g runs.Gap) bool { return c.accepted.has(g.Name) })
	traits := servers.TraitsOf(c.Adapter)
	d.FailsOver = traits.Voters(c.Nodes) >= machines.ReplaceMinNodes && !traits.NoFailover
}
