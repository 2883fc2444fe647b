package invariants

import (
	"slices"
	"testing"
	"time"
	"unicode"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/health"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/world"
)

// scenario is a sequence of events that violates an invariant, or comes close without violating it.
type scenario struct {
	name string
	// check is the violated invariant, or nil.
	check *check
	do    func(v *Observer)
}

// runScenarios runs each scenario against all invariants.
func runScenarios(t *testing.T, all []scenario) {
	for _, c := range all {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			v := New(nil, &event.Bus{})
			c.do(v)
			if c.check == nil {
				require.Empty(t, v.Violations())
				require.Equal(t, checker.OK, v.Result().Verdict)
				return
			}
			require.Equal(t, 1, v.Count(), "%v", v.Violations())
			require.Equal(t, c.check.Title, v.Violations()[0].Check)
			requireWellFormed(t, v.Violations()[0])
			if found := v.Violations()[0]; v.lastPoll.at != 0 {
				require.Positive(t, found.Since, "a lasting condition needs its onset")
				require.Less(t, found.Since, found.At)
			}
			require.Equal(t, checker.FAIL, v.Result().Verdict)
		})
	}
}

// fakeView is a fake event.View.
type fakeView struct {
	event.View
	// mayElect lists the peers that would elect another leader.
	mayElect []uint64
	// waiting is the number of pending writes of every peer.
	waiting int
	// damaged is true if every replica may read corrupt data.
	damaged bool
	// peers are the peers that a poll finds.
	peers []event.Peer
	// impaired lists the impairments that have lasted for long, and still do.
	impaired []world.Impairment
	// responsive overrides the result of ResponsiveFor, which is otherwise long.
	responsive map[world.NodeID]time.Duration
	// down holds the downtime of each store that is down.
	down map[world.NodeID]time.Duration
	// known lists the IDs of the regions that PD knows.
	known []uint64
}

// lossyLinks disturbs all nodes.
var lossyLinks = []world.Impairment{{Kind: world.LinksDegraded}}

// impairedIf returns the impairments if they apply, and none otherwise.
func impairedIf(applies bool, all []world.Impairment) []world.Impairment {
	if applies {
		return all
	}
	return nil
}

// cut returns the impairments that separate a store from others.
func cut(store world.NodeID, others ...world.NodeID) []world.Impairment {
	all := []world.Impairment{{Kind: world.LinksCut, Node: store, Peers: others}}
	for _, other := range others {
		all = append(all, world.Impairment{Kind: world.LinksCut, Node: other, Peers: []world.NodeID{store}})
	}
	return all
}

// healthWith returns the health of four stores and one member of PD with impairments that still last.
func healthWith(impaired ...world.Impairment) func() *health.Period {
	fault := world.FaultRecord{Active: true, HealS: 1}
	for _, i := range impaired {
		i.ToS = fault.HealS
		fault.Impairments = append(fault.Impairments, i)
	}
	record := health.Record{
		Faults: []world.FaultRecord{fault},
		Nodes:  []health.Node{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}, {ID: 100, Service: true}},
	}
	model := health.New(record, health.Tolerance{HandsOver: true})
	return func() *health.Period { return model.Timeline(health.Serious).At(fault.To()) }
}

func (v fakeView) Peers([]event.Peer) []event.Peer      { return v.peers }
func (v fakeView) Down() map[world.NodeID]time.Duration { return v.down }
func (v fakeView) PDRegions() (world.NodeID, []uint64)  { return 100, v.known }

func (v fakeView) ResponsiveFor(on world.NodeID) time.Duration {
	if d, ok := v.responsive[on]; ok {
		return d
	}
	return time.Hour
}

// threePeers returns the peers of a region on stores 1 to 3. A leader of 0 means that there is
// none.
func threePeers(region uint64, leader world.NodeID) (all []event.Peer) {
	for on := world.NodeID(1); on <= 3; on++ {
		r := regionAt(region, nil, nil, 1, 1, peers)
		all = append(all, event.Peer{
			Store:       on,
			Region:      r,
			Peer:        uint64(on),
			Initialized: true,
			Leader:      on == leader,
			Term:        5,
			LeaderStore: leader,
		})
	}
	return all
}

// pollView polls the cluster once per second, for ten seconds or until a violation is found.
func pollView(v *Observer, see func(second int) fakeView) {
	now := world.Time(0)
	v.now = func() world.Time { return now }
	v.Limits = Limits{Election: 200 * time.Millisecond, Isolated: 20, WakeUp: time.Second, PDView: time.Second,
		StalePeer: time.Second}
	for s := 0; s < 10 && v.Count() == 0; s++ {
		now = world.Time(0).Add(time.Duration(s+1) * time.Second)
		view := see(s)
		v.View, v.Health = view, healthWith(view.impaired...)
		v.Poll(false)
	}
}

func (v fakeView) CanVote(_ uint64, p *metapb.Peer) bool {
	return slices.Contains(v.mayElect, p.GetId())
}
func (v fakeView) PendingWrites(world.NodeID, uint64) int              { return v.waiting }
func (v fakeView) MayReadCorruption(world.NodeID, *metapb.Region) bool { return v.damaged }

var (
	keyA, keyB = []byte("a"), []byte("b")
	peers      = newVoters(1, 2, 3)
	others     = newVoters(1, 2, 4)
)

// peerOn returns a voter on the given store.
func peerOn(store, id uint64) *metapb.Peer { return &metapb.Peer{Id: id, StoreId: store} }

// newVoters returns voters whose store IDs equal their peer IDs.
func newVoters(ids ...uint64) (peers []*metapb.Peer) {
	for _, id := range ids {
		peers = append(peers, peerOn(id, id))
	}
	return peers
}

// regionOf returns a region without an epoch that covers all keys.
func regionOf(id uint64, peers ...*metapb.Peer) *metapb.Region {
	return &metapb.Region{Id: id, Peers: peers}
}

// regionAt returns a region with the range [start, end) at the given epoch. A nil bound is
// unbounded.
func regionAt(id uint64, start, end []byte, confVer, version uint64, peers []*metapb.Peer) *metapb.Region {
	return &metapb.Region{Id: id, StartKey: start, EndKey: end, Peers: peers,
		RegionEpoch: &metapb.RegionEpoch{ConfVer: confVer, Version: version}}
}

// TestProperties verifies that every invariant has a unique name and a description.
func TestProperties(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for _, p := range allChecks {
		require.NotEmpty(t, p.Title)
		require.False(t, seen[p.Title], p.Title)
		seen[p.Title] = true
		require.NotEmpty(t, p.Text, p.Title)
		require.True(t, unicode.IsUpper([]rune(p.Text)[0]) && p.Text[len(p.Text)-1] == '.', "not a sentence: %q",
			p.Text)
	}
}

// requireWellFormed checks that a violation has a guarantee and up to three well-formed events.
func requireWellFormed(t *testing.T, v checker.Violation) {
	t.Helper()
	require.NotEmpty(t, v.Guarantee, v.Check)
	require.NotEmpty(t, v.Events, v.Check)
	require.LessOrEqual(t, len(v.Events), 3, v.Check)
	for _, e := range v.Events {
		require.NotContains(t, e.Text, "%!", v.Check)
		require.NotEmpty(t, e.Text, v.Check)
	}
}
