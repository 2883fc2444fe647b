package ctl

import (
	"time"

	"ordeal/cluster/daemon"
	"ordeal/internal/proto/ordealpb"
	"ordeal/system/kvclient"
	"ordeal/world"
	"ordeal/world/real"
)

// registerMembers registers the addresses of new members with w and returns the updated topology.
func (o Options) registerMembers(w *real.World, list *ordealpb.PDMembers) daemon.Topology {
	topology := o.Topology.WithMembers(list, o.Topology.PD)
	for _, at := range topology.PD {
		w.SetAddr(daemon.PDNode(at.ID), at.Peers)
	}
	return topology
}

// discoverInterval is the interval at which ctl refreshes store addresses.
const discoverInterval = 200 * time.Millisecond

// discoverStores returns a proc that keeps discovering store addresses. The initial topology can be
// incomplete: a node that has just started does not know all stores, and stores may have joined
// after `ordeal up` wrote its file.
func (o Options) discoverStores(w *real.World) func(world.Proc) {
	return func(p world.Proc) {
		c := kvclient.New(p, o.Topology.PDs(), kvclient.Options{
			CallTimeout: callTimeout,
			PDChanged:   func(list *ordealpb.PDMembers) { o.registerMembers(w, list) },
		})
		for ; ; p.Sleep(discoverInterval) {
			all, err := c.Stores()
			if err != nil {
				continue // the command itself reports the error
			}
			for _, s := range all {
				at := daemon.StoreAddrs(s)
				node := daemon.StoreNode(at.ID)
				if at.Peers != "" && w.Addr(node) != at.Peers {
					w.SetAddr(node, at.Peers)
				}
			}
		}
	}
}
