package invariants

import (
	"ordeal/internal/kv/audit"
	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
)

var checkSelfConsistent = newCheck("node contradicts itself",
	"The copies of a fact that a node holds twice agree, such as a counter and the things that it counts.")

// SelfConsistent is the property that audits check, for nodes that run without an Observer.
var SelfConsistent = checkSelfConsistent.Property

func init() { register(watchAudits) }

// watchAudits reports the mismatches that audits of nodes have found.
func watchAudits(ob *Observer) {
	event.On(&ob.Audited, func(e event.Audited) {
		ob.countCheck(checkSelfConsistent)
		m := e.Mismatch
		if m == nil {
			return
		}
		// Only the observer of the stores names the region, because PD's observer would print any
		// region as "PD's group".
		found := ob.eventNow("on %s, %s", phrase.Store(e.Store), m)
		if m.Subject.Kind == audit.Region && ob.parent == nil {
			found = ob.eventNow("on %s, for %s, %s", phrase.Store(e.Store), phrase.Region(m.Subject.ID), m.Text)
		}
		ob.fail(checkSelfConsistent, found)
	})
}
