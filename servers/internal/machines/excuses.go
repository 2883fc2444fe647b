package machines

import (
	"slices"
	"sync"

	"ordeal/checker/health"
	"ordeal/world"
)

// The reasons for which Ordeal's own actions may keep a correct system from serving, although no fault
// is active.
const (
	survivorReason   = "disk error without a restart"
	suspensionReason = "generated operation"
)

// excuseLog records the periods of those reasons. It is safe for concurrent use.
type excuseLog struct {
	mu  sync.Mutex
	all []health.Excuse
}

// set begins or ends the period of a reason, unless that has been done. node is 0 for all nodes.
func (l *excuseLog) set(reason string, node world.NodeID, holds bool, now world.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	isOpen := func(e health.Excuse) bool { return e.Reason == reason && e.Node == node && e.To == 0 }
	switch i := slices.IndexFunc(l.all, isOpen); {
	case holds && i < 0:
		l.all = append(l.all, health.Excuse{Reason: reason, Node: node, From: now})
	case !holds && i >= 0:
		l.all[i].To = now
	}
}

// Excuses returns harness.Availability.Excuses.
func (s *Cluster) Excuses() []health.Excuse {
	s.excuses.mu.Lock()
	defer s.excuses.mu.Unlock()
	return slices.Clone(s.excuses.all)
}

// NoteSuspension records that an operation with servers.Operation.Suspends is about to be sent.
func (s *Cluster) NoteSuspension() {
	s.excuses.set(suspensionReason, 0 /* node */, true /* holds */, s.run.Now())
}

// NoteRestore records the result of the attempts to undo the generated operations. Even a failure ends
// their excuse, because the system could otherwise prolong it.
func (s *Cluster) NoteRestore(err error) {
	s.state.Unrestored.Store(err != nil)
	s.excuses.set(suspensionReason, 0 /* node */, false /* holds */, s.run.Now())
}

// noteSurvivor records whether the node runs a process that has had errors of its disk. Such a process
// may have shut down a part of itself.
func (m *Machine) noteSurvivor(isSurvivor bool) {
	m.cluster.excuses.set(survivorReason, world.NodeID(m.ID), isSurvivor, m.log.Now())
}

// wasSurvivor reports whether a node ran such a process at some time.
func (s *Cluster) wasSurvivor(node world.NodeID, at world.Time) bool {
	return slices.ContainsFunc(s.Excuses(), func(e health.Excuse) bool {
		return e.Reason == survivorReason && e.Node == node && e.From <= at && (e.To == 0 || at <= e.To)
	})
}
