package cluster

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/cluster/internal/view"
	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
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
	all := xslices.Map(c.cfg.StoreIDs(), func(id world.NodeID) view.Store { return view.Store{ID: id, Up: c.isUp(id)} })
	cl := kvclient.New(p, c.cfg.PDAddrs(), kvclient.Options{CallTimeout: statusTimeout, OpTimeout: statusTimeout})
	// Locate the PD leader first, because Status tries each node only once.
	if _, err := cl.Stores(); err != nil {
		return c.lastPoll(), err
	}
	timedOut := map[uint64]bool{}
	for _, info := range regions {
		r := info.GetRegion()
		for _, m := range r.GetPeers() {
			i := slices.IndexFunc(all, func(k view.Store) bool { return uint64(k.ID) == m.GetStoreId() })
			if i < 0 {
				return nil, fmt.Errorf("%s has a peer on store %d, which is not part of this cluster", region.Format(r),
					m.GetStoreId())
			}
			k := &all[i]
			if !k.Up || timedOut[m.GetStoreId()] {
				continue
			}
			// A peer that does not respond is omitted. After a timeout, the store's other peers are
			// skipped, because a stalled store would time out once per region.
			began := p.Now()
			status, desc, err := cl.Status(r, m)
			if err == nil && desc != nil {
				k.Peers = append(k.Peers, event.Peer{
					Region: desc, Peer: m.GetId(), Initialized: true, Leader: status.GetLeader().GetId() == m.GetId(),
					Term: status.GetTerm(), Truncated: status.GetTruncatedIndex(), Applied: status.GetAppliedIndex(),
				})
			}
			timedOut[m.GetStoreId()] = err != nil && p.Now().Sub(began) >= statusTimeout
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastViews = all
	return all, nil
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
	regions := view.Regions(all)
	next := []byte{}
	for i, r := range regions {
		if string(r.Region.GetStartKey()) != string(next) {
			return errors.New("no known region starts at key " + region.FormatKey(next))
		}
		next = r.Region.GetEndKey()
		if len(next) == 0 && i < len(regions)-1 {
			return errors.New(region.Format(r.Region) + " is unbounded but is not the last region")
		}
	}
	if len(regions) == 0 || len(next) > 0 {
		return errors.New("no known region starts at key " + region.FormatKey(next))
	}
	if why := view.QuiescenceBlocker(all, c.cfg.Replicas); why != "" {
		return errors.New(why)
	}
	return nil
}

// region returns the current descriptor of a region, or nil.
func (c *Remote) region(p world.Proc, id uint64) *metapb.Region {
	all, _ := c.poll(p)
	return view.Find(view.Regions(all), id)
}

// Regions implements nemesis.RegionMap. It queries the cluster, so it blocks, especially when nodes
// are unresponsive. While PD is unreachable, it returns the previous result.
func (c *Remote) Regions() []nemesis.Region {
	var all []view.Store
	err := c.Do(ProbeNode, "look", func(p world.Proc) error {
		all, _ = c.poll(p)
		return nil
	})
	if err != nil {
		return nil
	}
	return view.ForNemesis(view.Regions(all), c.StaysJoint)
}

// PDLeader implements nemesis.PDMembers. It blocks while it queries the members in turn, until one
// names a leader.
func (c *Remote) PDLeader() world.NodeID {
	var leader world.NodeID
	_ = c.Do(ProbeNode, "look", func(p world.Proc) error {
		for _, n := range xslices.Filter(c.cfg.PDIDs(), c.isUp) {
			cl := kvclient.New(p, []world.Addr{{Node: n}},
				kvclient.Options{CallTimeout: realAdminTimeout, OpTimeout: realAdminTimeout})
			if _, id, err := cl.PDMembers(); err == nil && id != 0 {
				leader = world.NodeID(id)
				break
			}
		}
		return nil
	})
	return leader
}
