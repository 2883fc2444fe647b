package raft

import (
	"reflect"
	"slices"

	etcd "go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// The library (v3.7.0) probes a follower that lacks entries after each response to a heartbeat: it
// sends an append, or offers a snapshot. It expects one heartbeat per interval, but each round of
// reads is a heartbeat too. A follower with a full or slow disk would cost up to Bounds.MessageBytes
// per round. Two rules bound that cost:
//
//   - A follower is probed at most once after each Tick or call to Heartbeat. Its other responses
//     only confirm reads. Each periodic heartbeat thus still resumes a follower that has recovered.
//   - A probe that repeats an unacknowledged one has only the first entry. Its acknowledgment
//     releases the rest.

// progressTrackerOf returns the library's own record of the followers, of which its API returns only
// copies. It panics if a release of the library has moved that record.
func progressTrackerOf(rn *etcd.RawNode) *tracker.ProgressTracker {
	field := reflect.ValueOf(rn).Elem().FieldByName("raft").Elem().FieldByName("trk")
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Interface().(*tracker.ProgressTracker)
}

// stepHeartbeatResponse passes a response to a heartbeat to the library, and limits the probe that it
// causes.
func (g *Group) stepHeartbeatResponse(m *raftpb.Message) {
	switch pr := g.progress.Progress[m.GetFrom()]; {
	case pr == nil || m.GetTerm() != g.term || !g.StillLeads() || pr.State == tracker.StateSnapshot:
	case pr.State == tracker.StateReplicate && pr.Match == g.log.lastIndex():
	case slices.Contains(g.probed, m.GetFrom()):
		// The library sends nothing to a follower that waits for a snapshot.
		state, paused := pr.State, pr.MsgAppFlowPaused
		pr.State = tracker.StateSnapshot
		defer func() { pr.State, pr.MsgAppFlowPaused = state, paused }()
	default:
		g.probed = append(g.probed, m.GetFrom())
		g.log.readsOneEntry = pr.State == tracker.StateProbe && pr.IsPaused()
	}
	_ = g.rn.Step(m) // fails only if the sender is no member
	g.log.readsOneEntry = false
}
