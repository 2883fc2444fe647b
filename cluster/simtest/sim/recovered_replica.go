package sim

import (
	"fmt"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/region"
)

// publishRecovered publishes the replicas that a starting store has recovered from its disk. It
// does nothing without subscribers, and panics if the disk cannot be inspected.
func (c *Sim) publishRecovered(s *simStore) {
	if !event.HasSubscribers(&c.cfg.Store.Events.Recovered) || len(s.store.Peers()) == 0 {
		return
	}
	err := s.disk.Inspect(func(g *engine.DiskReader) error {
		s.eachReplica(g.Scan, func(e event.Data) { event.Publish(&c.cfg.Store.Events.Recovered, e) })
		return nil
	})
	if err != nil {
		panic(fmt.Sprintf("cluster: inspect the disk of s%d: %v", s.id, err))
	}
}

// eachReplica calls f with the data of each peer that is an initialized member of its region.
func (s *simStore) eachReplica(
	scan func(start, end []byte, fn func(key, value []byte) bool) error, f func(event.Data),
) {
	for _, v := range s.store.Peers() {
		if v.Initialized && region.FindPeerByID(v.Region, v.Peer) != nil {
			f(event.Data{
				Store:  s.id,
				Region: v.Region.GetId(),
				Index:  v.Applied,
				Pairs:  engine.DataPairs(v.Region.GetStartKey(), v.Region.GetEndKey(), scan),
			})
		}
	}
}

// inspectEvery is the number of calls of InspectData after which a store is inspected again, unless
// one of its peers was reshaped, restored or destroyed meanwhile, or it has continued after a
// failed file operation.
const inspectEvery = 10

// InspectData publishes the replicas of each running store that has written to its disk and is due
// for an inspection. Stores with corrupt blocks are skipped, since they must find those themselves.
func (c *Sim) InspectData() {
	for _, s := range c.runningStores() {
		s.inspectIn--
		if s.disk.TakeSurvivedError() {
			s.inspectIn = 0 // before later writes can hide a loss
		}
		if s.inspectIn > 0 || s.disk.Position() == s.inspectedAt || c.hasCorruption(s.id) {
			continue
		}
		s.inspectIn = inspectEvery
		s.inspectedAt = s.disk.Position()
		view := s.engine.View()
		publish := func(e event.Data) { event.Publish(&c.cfg.Store.Events.DataInspected, c.withSizeAudit(s, e)) }
		s.disk.WithoutFaults(func() { s.eachReplica(view.Scan, publish) })
		view.Close()
	}
}
