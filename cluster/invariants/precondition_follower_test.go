package invariants

import (
	"testing"

	"ordeal/internal/event"
	"ordeal/world"
)

// readyView is a healthy cluster whose stores all have the same readiness.
type readyView struct {
	diskView
	isReady bool
}

func (v readyView) IsReady(world.NodeID) bool { return v.isReady }

func TestLaggingFollowers(t *testing.T) {
	t.Parallel()
	follows := func(isReady bool, staleCheckTicks uint64) action {
		return func(f fixture) {
			f.View = readyView{isReady: isReady}
			f.stores[1].StaleCheckTicks = staleCheckTicks
			f.watchFollowers()
			for _, r := range f.stores[1].replicas {
				event.Publish(&f.LeaderChanged, event.LeaderChanged{Store: 1, Region: r.region.GetId()})
				r.hibernating = r.region.GetId() != leftID
			}
		}
	}
	hearsOf := func(commit uint64) action {
		return func(f fixture) {
			m := envelope(12, 11)
			m.LeaderCommit = commit
			heartbeat := raftMessage("type: MsgHeartbeat term: 6 from: 12 to: 11")
			event.Publish(&f.MessageAccepted, event.PeerMessage{Store: 1, Peer: 11, Envelope: m, Raft: heartbeat})
		}
	}
	asks := func(f fixture) { event.Publish(&f.PDRequestSent, event.PDRequestSent{Store: 1, Lookup: leftID}) }

	expectObjection(t, nil, "", follows(true, 1000), runs(200, hearsOf(5)))
	expectObjection(t, nil, "", follows(false, 1000), runs(200, hearsOf(99)))
	expectObjection(t, checkLaggingFollower, "has not been up to date", follows(true, 1000), runs(80, hearsOf(99)))
	expectObjection(t, checkLaggingFollower, "has not been up to date", follows(true, 1000), runs(80))
	expectObjection(t, nil, "", follows(false, 20), runs(200, asks))
	expectObjection(t, checkLaggingFollower, "has not asked PD", follows(false, 20), runs(40))
}
