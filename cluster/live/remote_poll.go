package live

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/internal/view"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// statusTimeout bounds the status request to one peer.
const statusTimeout = 300 * time.Millisecond

// poll fetches the regions from PD and then queries each peer for its state. If PD is unreachable,
// it returns the result of the last poll and an error.
func (c *Remote) poll(p world.Proc) ([]view.Store, error) {
	var regions []*pdpb.Region
	err := errors.New("PD is down")
	if slices.ContainsFunc(c.cfg.PDIDs(), c.isUp) {
		regions, err = c.AdminClient(p).Regions()
	}
	if err != nil {
		return c.lastPoll(), err
	}

	stores := xslices.Map(c.cfg.StoreIDs(), func(id world.NodeID) view.Store {
		return view.Store{ID: id, Up: c.isUp(id)}
	})
	cl := kvclient.New(p, c.cfg.PDAddrs(), kvclient.Options{CallTimeout: statusTimeout, OpTimeout: statusTimeout})
	// Locate the PD leader first, because Status tries each node only once.
	if _, err := cl.Stores(); err != nil {
		return c.lastPoll(), err
	}
	if err := queryPeers(p, cl, regions, stores); err != nil {
		return nil, err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastViews = stores
	return stores, nil
}

// queryPeers requests the state of each peer of the regions, and adds it to the peer's element of
// stores. A peer that does not respond is omitted. It returns an error if a peer is on none of the
// stores.
func queryPeers(p world.Proc, cl *kvclient.Client, regions []*pdpb.Region, stores []view.Store) error {
	// After a timeout, the store's other peers are skipped, because a stalled store would time out
	// once per region.
	timedOut := map[uint64]bool{}
	for _, info := range regions {
		r := info.GetRegion()
		for _, peer := range r.GetPeers() {
			storeID := peer.GetStoreId()
			i := slices.IndexFunc(stores, func(s view.Store) bool { return cluster.StoreID(s.ID) == storeID })
			if i < 0 {
				return fmt.Errorf("%s has a peer on store %d, which is not part of this cluster",
					region.Format(r), storeID)
			}
			if !stores[i].Up || timedOut[storeID] {
				continue
			}

			began := p.Now()
			status, desc, err := cl.Status(r, peer)
			timedOut[storeID] = err != nil && p.Now().Sub(began) >= statusTimeout
			if err != nil || desc == nil {
				continue
			}
			stores[i].Peers = append(stores[i].Peers, event.Peer{
				Region:      desc,
				Peer:        peer.GetId(),
				Initialized: true,
				Leader:      status.GetLeader().GetId() == peer.GetId(),
				Term:        status.GetTerm(),
				Truncated:   status.GetTruncatedIndex(),
				Applied:     status.GetAppliedIndex(),
			})
		}
	}
	return nil
}

// lastPoll returns the result of the last successful poll, or nil if there has been none.
func (c *Remote) lastPoll() []view.Store {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastViews
}

// checkQuiescent polls the cluster, and returns an error with the reason if it is not quiescent.
func (c *Remote) checkQuiescent(p world.Proc) error {
	all, err := c.poll(p)
	if err != nil {
		return err
	}
	// PD may not know yet of a region that was just split off.
	regions := view.ForNemesis(view.Regions(all), func(uint64) bool { return false })
	if problem := view.GapOrOverlap(regions); problem != "" {
		return errors.New(problem)
	}
	if reason := view.QuiescenceBlocker(all, c.cfg.Replicas).String(); reason != "" {
		return errors.New(reason)
	}
	return nil
}

// region returns the current descriptor of a region, or nil.
func (c *Remote) region(p world.Proc, id uint64) *metapb.Region {
	all, _ := c.poll(p) // an earlier result will do
	return view.Find(view.Regions(all), id)
}

// Regions implements target.RegionMap. It queries the cluster, so it blocks, especially when nodes
// are unresponsive. While PD is unreachable, it returns the previous result.
func (c *Remote) Regions() []target.Region {
	var all []view.Store
	err := c.Do(cluster.ProbeNode, "poll", func(p world.Proc) error {
		all, _ = c.poll(p)
		return nil
	})
	if err != nil {
		return nil
	}
	return view.ForNemesis(view.Regions(all), c.StaysJoint)
}

// PDLeader implements target.PDMembers. It blocks while it queries the members in turn, until one
// names a leader. It returns 0 if none does.
func (c *Remote) PDLeader() world.NodeID {
	opts := kvclient.Options{CallTimeout: realAdminTimeout, OpTimeout: realAdminTimeout}
	var leader world.NodeID
	// A closed cluster has no leader.
	_ = c.Do(cluster.ProbeNode, "poll", func(p world.Proc) error {
		for _, member := range xslices.Filter(c.cfg.PDIDs(), c.isUp) {
			cl := kvclient.New(p, []world.Addr{{Node: member}}, opts)
			_, id, err := cl.PDMembers()
			if err == nil && id != 0 {
				leader = world.NodeID(id)
				break
			}
		}
		return nil
	})
	return leader
}
