package ctl

import (
	"fmt"

	"ordeal/cluster/daemon"
	"ordeal/harness"
)

// clusterVersion optionally holds or releases the cluster version, and prints the versions of the
// cluster and its nodes.
func clusterVersion(inv *invocation, args []string) error {
	if len(args) > 0 {
		if args[0] != "hold" && args[0] != "release" {
			return harness.Usagef("unknown argument %q; usage: ordeal ctl version [hold|release]", args[0])
		}
		if _, err := inv.kv.HoldVersion(args[0] == "hold"); err != nil {
			return err
		}
	}

	view, err := inv.status.View(inv.ctx, inv.Topology.PD, "")
	if err != nil {
		return err
	}
	if inv.JSON {
		return inv.print(view.Versions, nil)
	}

	fmt.Fprintln(inv.Out, "cluster", formatVersion(view.Versions))
	header := []any{"node", "supports", "runs at"}
	return printTable(inv, view.Versions.Nodes, header, func(v daemon.NodeVersions) []any {
		switch {
		case v.Refused:
			return []any{v.Name, v.Build(), "refused"}
		case v.Knows == 0:
			return []any{v.Name, v.Build(), "unknown"}
		}
		return []any{v.Name, v.Build(), v.Knows}
	})
}

// formatVersion formats the cluster version and its hold.
func formatVersion(v daemon.VersionsView) string {
	if v.Held {
		return fmt.Sprintf("version %d (held)", v.Cluster)
	}
	return fmt.Sprintf("version %d", v.Cluster)
}
