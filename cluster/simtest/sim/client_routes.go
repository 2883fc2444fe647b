package sim

import (
	"ordeal/cluster/internal/workloadkv"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/region"
	"ordeal/system/kvclient"
	"ordeal/workloads"
)

// routedKV is a client of raw keys that implements workloads.Routable.
type routedKV struct {
	*workloadkv.KV
	*router
}

// routedTxnKV is a client of transactions that implements workloads.Routable.
type routedTxnKV struct {
	*workloadkv.TxnKV
	*router
}

// router implements workloads.Routable for one client. It only puts descriptors into the client's
// cache that some store has, and that the client could therefore have learned from that store.
type router struct {
	sim    *Sim
	client *kvclient.Client
	// peers is a buffer.
	peers []event.Peer
}

// Route implements workloads.Routable.
func (r *router) Route(route workloads.Route) {
	r.client.SetPatience(route.Patience)
	r.client.ReadFromFollower(0)
	if route.Node == 0 && !route.AnyReplica {
		return
	}
	key := r.sim.Boundary([]byte(route.Key))
	var owners []event.Peer
	for _, s := range r.sim.runningStores() {
		// A store that was removed as failed may serve its old data, but no client learns of it.
		if s.lost || (route.Node != 0 && s.id != route.Node) {
			continue
		}
		r.peers = s.store.AppendPeers(r.peers[:0])
		for _, p := range r.peers {
			if p.Initialized && region.Contains(p.Region, key) && region.FindPeer(p.Region, uint64(s.id)) != nil {
				owners = append(owners, p)
			}
		}
	}
	if len(owners) == 0 {
		return
	}
	owner := owners[route.Pick%uint32(len(owners))]
	r.client.Assume(owner.Region, uint64(owner.Store))
	if route.FollowerRead {
		r.client.ReadFromFollower(uint64(owner.Store))
	}
}
