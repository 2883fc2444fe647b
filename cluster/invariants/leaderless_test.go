package invariants

import (
	"testing"
	"time"

	"ordeal/internal/event"
	"ordeal/world"
)

func TestLeaderless(t *testing.T) {
	t.Parallel()
	free := []uint64{1, 2, 3}
	runScenarios(t, []scenario{
		{"no leader for too long", checkLeaderless, func(v *Observer) {
			pollView(v, func(int) fakeView { return fakeView{peers: threePeers(7, 0), mayElect: free} })
		}},
		{"duplicates from the former leader still arrive", nil, func(v *Observer) {
			pollView(v, func(int) fakeView {
				v.Limits.Late = 8 * time.Second
				return fakeView{peers: threePeers(7, 0), mayElect: free}
			})
		}},
		{"no leader after the last duplicate", checkLeaderless, func(v *Observer) {
			pollView(v, func(int) fakeView {
				v.Limits.Late = 4 * time.Second
				return fakeView{peers: threePeers(7, 0), mayElect: free}
			})
		}},
		{"no majority available", nil, func(v *Observer) {
			pollView(v, func(int) fakeView { return fakeView{peers: threePeers(7, 0), mayElect: free[:1]} })
		}},
		{"intermittent leader", nil, func(v *Observer) {
			pollView(v, func(s int) fakeView { return fakeView{peers: threePeers(7, world.NodeID(s%2)), mayElect: free} })
		}},
		{"vote requests are held", nil, func(v *Observer) {
			held := []event.Message{{Region: 7, Kind: event.MessageVote}}
			pollView(v, func(int) fakeView { return fakeView{peers: threePeers(7, 0), mayElect: free, blocked: held} })
		}},
		{"the responses are dropped", nil, func(v *Observer) {
			pollView(v, func(int) fakeView {
				return fakeView{peers: threePeers(7, 0), mayElect: free, blocked: []event.Message{{Region: 7}}}
			})
		}},
		{"only other messages are held", checkLeaderless, func(v *Observer) {
			held := []event.Message{{Region: 8, Kind: event.MessageVote}, {Region: 7, Kind: event.MessageSnapshot}}
			pollView(v, func(int) fakeView { return fakeView{peers: threePeers(7, 0), mayElect: free, blocked: held} })
		}},
		{"faults are active", nil, func(v *Observer) {
			pollView(v, func(int) fakeView { return fakeView{peers: threePeers(7, 0), mayElect: free, faulty: true} })
		}},
	})
}
