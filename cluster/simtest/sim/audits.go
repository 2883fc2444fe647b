package sim

import (
	"ordeal/internal/kv/audit"
	"ordeal/internal/kv/event"
	"ordeal/world"
)

// Auditing every node after every step would double the cost of a run. Most mismatches persist,
// however, and most arise in the rare steps that change a region. A store's peer is therefore
// audited after each such step, and a whole node after a number of steps that is proportional to
// the cost of its last audit.

// auditWorkPerStep is the average audit.Report.Work that is spent on whole nodes per step.
const auditWorkPerStep = 4

// audits is the component of [Sim] that audits stores between their turns; see package audit.
type audits struct {
	sim *Sim
	// changed lists the peers that have changed in the current step.
	changed []localPeer
}

// localPeer identifies a store's peer of a region.
type localPeer struct {
	store  world.NodeID
	region uint64
}

// subscribeAudits starts to audit the stores, if the results have a subscriber.
func (a *audits) subscribeAudits(stores *event.Bus) {
	if !event.HasSubscribers(&stores.Audited) {
		return
	}
	onChange := func(store world.NodeID, region uint64) {
		changed := localPeer{store: store, region: region}
		if n := len(a.changed); n == 0 || a.changed[n-1] != changed {
			a.changed = append(a.changed, changed)
		}
	}
	event.On(&stores.RegionChanged, func(e event.RegionChanged) { onChange(e.Store, e.Region.GetId()) })
	event.On(&stores.Elected, func(e event.Elected) { onChange(e.Store, e.Region) })
	event.On(&stores.Reached, func(e event.Reached) { onChange(e.Store, e.Region) })
	event.On(&stores.TurnEnded, func(e event.TurnEnded) { a.afterTurn(a.sim.store(e.Store), stores) })
}

// afterTurn audits the peers that a store's turn has changed, and the whole store if that is due.
func (a *audits) afterTurn(s *simStore, bus *event.Bus) {
	for _, changed := range a.changed {
		if changed.store == s.id { // another store may have crashed in its turn
			var report audit.Report
			s.store.AuditRegion(&report, changed.region)
			publishAudit(bus, s.id, &report)
		}
	}
	a.changed = a.changed[:0]
	publishAudit(bus, s.id, s.pacer.AfterStep(s.store, auditWorkPerStep))
}

// withSizeAudit returns a replica's data such that reading it also audits the store's estimate of
// its size, which thus needs no scan of its own.
func (a *audits) withSizeAudit(s *simStore, data event.Data) event.Data {
	read := data.Pairs
	data.Pairs = func(visit func(key, value []byte)) error {
		var bytes, pairs uint64
		err := read(func(key, value []byte) {
			bytes += uint64(len(key) + len(value))
			pairs++
			visit(key, value)
		})
		if err != nil {
			return err
		}
		var report audit.Report
		s.store.AuditSize(&report, data.Region, bytes, pairs)
		publishAudit(a.sim.cfg.Store.Events, s.id, &report)
		return nil
	}
	return data
}

// publishAudit publishes the result of an audit of node n, unless there was no audit or it compared
// nothing.
func publishAudit(bus *event.Bus, n world.NodeID, report *audit.Report) {
	if report != nil && report.Work > 0 {
		event.Publish(&bus.Audited, event.Audited{Store: n, Mismatch: report.Mismatch})
	}
}
