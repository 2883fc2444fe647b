package ctl

import (
	"fmt"
	"slices"

	"ordeal/cluster/daemon"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
)

// requireYes returns nil if a command would destroy nothing, or if the user has confirmed it. Otherwise it
// prints the losses, which are sentences, and returns a negative result, so that a script stops.
func (inv *invocation) requireYes(losses ...string) error {
	if len(losses) == 0 || inv.Yes {
		return nil
	}
	err := inv.print(map[string]any{"would": losses, "executed": false}, func() {
		for _, loss := range losses {
			fmt.Fprintln(inv.Out, loss)
		}
		fmt.Fprintln(inv.Out, "Nothing was changed. Add -yes to do this.")
	})
	if err != nil {
		return err
	}
	return &NegativeError{}
}

// confirmPeerRemoval requires -yes if removing a peer leaves its region with fewer copies than the cluster
// keeps. A replica on a store that is down is no copy.
func (inv *invocation) confirmPeerRemoval(r *metapb.Region, peer *metapb.Peer) error {
	if inv.Yes {
		return nil
	}
	v, err := inv.status.View(inv.ctx, inv.Topology.PD, "")
	if err != nil {
		return err
	}
	isCopy := func(p *metapb.Peer) bool {
		isAlive := func(s daemon.StoreView) bool { return s.ID == p.GetStoreId() && s.Alive }
		return region.IsVoter(p) && slices.ContainsFunc(v.Stores, isAlive)
	}
	if left := xslices.Count(r.GetPeers(), isCopy) - 1; isCopy(peer) && left < v.Replicas {
		return inv.requireYes(fmt.Sprintf("This deletes the replica on store %d, and leaves region %d with %d of "+
			"its %d copies until PD has made another.", peer.GetStoreId(), r.GetId(), left, v.Replicas))
	}
	return nil
}

// safeMembersMin is the number of members with which PD survives the loss of one.
const safeMembersMin = 3

// confirmMemberRemoval requires -yes if removing a running member leaves PD unable to lose another.
func (inv *invocation) confirmMemberRemoval(id uint64) error {
	if inv.Yes {
		return nil
	}
	running := xslices.Filter(inv.Topology.PD, func(at daemon.NodeAddrs) bool { return inv.status.Runs(inv.ctx, at) })
	isRunning := slices.ContainsFunc(running, func(at daemon.NodeAddrs) bool { return at.ID == id })
	if isRunning && len(running) <= safeMembersMin {
		return inv.requireYes(fmt.Sprintf("This removes %s for good, and leaves %d running members with PD's data.",
			daemon.RolePD.NodeName(id), len(running)-1))
	}
	return nil
}
