package invariants

import (
	"testing"
	"time"

	"ordeal/internal/event"
	"ordeal/world"
)

// TestLeaderless covers the invariant that a region elects a leader promptly whenever a majority of
// its voters is available.
func TestLeaderless(t *testing.T) {
	t.Parallel()
	free := []uint64{1, 2, 3}
	runScenarios(t, []scenario{
		{
			name:  "no leader for too long",
			check: checkLeaderless,
			do: func(v *Observer) {
				pollView(v, func(int) fakeView { return fakeView{peers: threePeers(7, 0), mayElect: free} })
			},
		},
		{
			name:  "duplicates from the former leader still arrive",
			check: nil,
			do: func(v *Observer) {
				pollView(v, func(int) fakeView {
					v.Limits.Late = 8 * time.Second
					return fakeView{peers: threePeers(7, 0), mayElect: free}
				})
			},
		},
		{
			name:  "no leader after the last duplicate",
			check: checkLeaderless,
			do: func(v *Observer) {
				pollView(v, func(int) fakeView {
					v.Limits.Late = 4 * time.Second
					return fakeView{peers: threePeers(7, 0), mayElect: free}
				})
			},
		},
		{
			name:  "no majority available",
			check: nil,
			do: func(v *Observer) {
				pollView(v, func(int) fakeView { return fakeView{peers: threePeers(7, 0), mayElect: free[:1]} })
			},
		},
		{
			name:  "intermittent leader",
			check: nil,
			do: func(v *Observer) {
				pollView(v, func(s int) fakeView {
					return fakeView{peers: threePeers(7, world.NodeID(s%2)), mayElect: free}
				})
			},
		},
		{
			name:  "vote requests are held",
			check: nil,
			do: func(v *Observer) {
				held := []event.Message{{Region: 7, Kind: event.MessageVote}}
				pollView(v, func(int) fakeView {
					return fakeView{peers: threePeers(7, 0), mayElect: free, blocked: held}
				})
			},
		},
		{
			name:  "the responses are dropped",
			check: nil,
			do: func(v *Observer) {
				pollView(v, func(int) fakeView {
					return fakeView{peers: threePeers(7, 0), mayElect: free, blocked: []event.Message{{Region: 7}}}
				})
			},
		},
		{
			name:  "only other messages are held",
			check: checkLeaderless,
			do: func(v *Observer) {
				held := []event.Message{{Region: 8, Kind: event.MessageVote}, {Region: 7, Kind: event.MessageSnapshot}}
				pollView(v, func(int) fakeView {
					return fakeView{peers: threePeers(7, 0), mayElect: free, blocked: held}
				})
			},
		},
		{
			name:  "faults are active",
			check: nil,
			do: func(v *Observer) {
				pollView(v, func(int) fakeView {
					return fakeView{peers: threePeers(7, 0), mayElect: free, faulty: true}
				})
			},
		},
	})
}
