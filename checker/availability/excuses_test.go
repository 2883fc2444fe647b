package availability

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"ordeal/checker/health"
	"ordeal/world"
)

var nodeKinds = []world.ImpairmentKind{
	world.NodeDown, world.NodePaused, world.NodeDisturbed, world.NodeSlowed, world.LinksCut,
	world.LinksDegraded, world.DiskImpaired, world.DataDamaged, world.ClockChanged,
}

// with returns r with a further fault for each impairment.
func with(r Record, impairments ...world.Impairment) Record {
	r.Faults = slices.Clone(r.Faults)
	for _, i := range impairments {
		f := world.FaultRecord{Kind: string(i.Kind), AtS: i.FromS, HealS: i.ToS, Impairments: []world.Impairment{i}}
		r.Faults = append(r.Faults, f)
	}
	return r
}

// ledBy returns r with a known leader.
func ledBy(r Record, leader world.NodeID) Record {
	r.Groups = []health.Group{{Voters: []world.NodeID{1, 2, 3}, Leaders: []health.Leadership{{Node: leader}}}}
	return r
}

func delayed(kind world.ImpairmentKind, n world.NodeID, from, to, delay float64) world.Impairment {
	return world.Impairment{Kind: kind, Node: n, FromS: from, ToS: to, Bounded: true, DelayS: delay}
}

// anyImpairment draws an impairment of any kind and size that affects only n, within [from, to].
func anyImpairment(t *rapid.T, n world.NodeID, from, to float64) world.Impairment {
	start := rapid.Float64Range(from, to).Draw(t, "from")
	i := impaired(rapid.SampledFrom(nodeKinds).Draw(t, "kind"), n, start, rapid.Float64Range(start, to).Draw(t, "to"))
	if i.Kind == world.LinksCut || i.Kind == world.LinksDegraded {
		i.Peers = []world.NodeID{n%3 + 1, (n+1)%3 + 1}
	}
	return i
}

// harmlessImpairment draws an impairment that cannot explain an outage from 50 s to 80 s while n2
// leads.
func harmlessImpairment(t *rapid.T) world.Impairment {
	anyNode := rapid.SampledFrom([]world.NodeID{0, 1, 2, 3}).Draw(t, "node")
	switch rapid.SampledFrom([]string{"small", "brief", "follower", "earlier", "later"}).Draw(t, "why") {
	case "small":
		i := anyImpairment(t, anyNode, 0, 99)
		sized := []world.ImpairmentKind{world.DiskImpaired, world.LinksDegraded, world.NodeSlowed, world.ClockChanged}
		i.Kind, i.Bounded = rapid.SampledFrom(sized).Draw(t, "kind"), true
		i.DelayS = rapid.Float64Range(0, testPromise.tolerance().Negligible.Seconds()).Draw(t, "delay")
		i.LossPercent = rapid.Uint64Range(0, 5).Draw(t, "loss")
		return i
	case "brief":
		at := rapid.Float64Range(0, 99).Draw(t, "at")
		i := anyImpairment(t, anyNode, at, at+0.1)
		i.Kind = rapid.SampledFrom([]world.ImpairmentKind{world.NodePaused, world.LinksCut}).Draw(t, "kind")
		return i
	case "follower":
		return anyImpairment(t, 1, 0, 99)
	case "earlier":
		return anyImpairment(t, anyNode, 0, 20)
	}
	return anyImpairment(t, anyNode, 80, 99)
}

// TestHarmlessFaultsExcuseNothing adds harmless faults to failed records, which must still fail.
func TestHarmlessFaultsExcuseNothing(t *testing.T) {
	t.Parallel()
	var failed []Record
	for _, affects := range []func(call) bool{
		func(call) bool { return true },
		func(c call) bool { return c.key == "k1" },
		func(c call) bool { return c.node == 3 },
		func(c call) bool { return c.chance < 0.9 },
	} {
		failed = append(failed, ledBy(recordOf(func(c call) bool { return c.during(50, 80) && affects(c) }), 2))
	}
	rapid.Check(t, func(t *rapid.T) {
		r := failed[rapid.IntRange(0, len(failed)-1).Draw(t, "outage")]
		r = with(r, rapid.SliceOfN(rapid.Custom(harmlessImpairment), 1, 12).Draw(t, "faults")...)
		require.NotEmpty(t, Check(r, testPromise).Violations)
	})
}

// TestOutageBesideAnUntouchedQuorumIsNeverSilent impairs one node, which may lead, in any way.
func TestOutageBesideAnUntouchedQuorumIsNeverSilent(t *testing.T) {
	t.Parallel()
	failed := recordOf(outageDuring(50, 62))
	ofOneNode := rapid.Custom(func(t *rapid.T) world.Impairment { return anyImpairment(t, 1, 40, 70) })
	rapid.Check(t, func(t *rapid.T) {
		result := Check(with(failed, rapid.SliceOfN(ofOneNode, 1, 12).Draw(t, "faults")...), testPromise)
		require.True(t, len(result.Violations) > 0 || result.Doubt != "")
	})
}

// TestOutageOfARunningQuorumIsNeverSilent impairs all nodes in any way that leaves them running and
// connected, and a single node in any way at all.
func TestOutageOfARunningQuorumIsNeverSilent(t *testing.T) {
	t.Parallel()
	failed := recordOf(outageDuring(50, 62))
	running := []world.ImpairmentKind{
		world.NodeDisturbed, world.NodeSlowed, world.LinksDegraded, world.DiskImpaired, world.ClockChanged,
	}
	impairments := rapid.Custom(func(t *rapid.T) world.Impairment {
		i := anyImpairment(t, rapid.SampledFrom([]world.NodeID{0, 1, 2, 3}).Draw(t, "node"), 40, 70)
		if i.Node != 1 {
			i.Kind = rapid.SampledFrom(running).Draw(t, "running")
			i.Bounded, i.DelayS = rapid.Bool().Draw(t, "bounded"), rapid.Float64Range(0, 1).Draw(t, "delay")
		}
		return i
	})
	rapid.Check(t, func(t *rapid.T) {
		result := Check(with(failed, rapid.SliceOfN(impairments, 1, 12).Draw(t, "faults")...), testPromise)
		require.True(t, len(result.Violations) > 0 || result.Doubt != "" || result.Suspicion != "")
	})
}

func TestSuspicionNeedsALongOutageAndAQuorum(t *testing.T) {
	t.Parallel()
	slow := delayed(world.NodeSlowed, 0, 10, 50, 0.6)
	r := recordOf(outageDuring(10, 50), slow)
	require.Regexp(t, `^long outage of a running and connected majority: for 39\.\d+s .* a fault \(slow\)`,
		Check(r, testPromise).Suspicion)
	require.Empty(t, Check(with(r, down(1, 10, 50), down(2, 10, 50)), testPromise).Suspicion)
	require.Empty(t, Check(recordOf(outageDuring(10, 19), slow), testPromise).Suspicion)
	r.Excuses = []health.Excuse{{Reason: "stall", From: seconds(10), To: seconds(50)}}
	require.Empty(t, Check(r, testPromise).Suspicion)
}

func TestNodesWithOneImpairmentShareAClause(t *testing.T) {
	t.Parallel()
	slow := func(n world.NodeID) world.Impairment { return delayed(world.NodeSlowed, n, 0, 99, 0.001) }
	r := recordOf(outageDuring(10, 50), slow(1), slow(2))
	require.Contains(t, verdictOf(r, testPromise), "although only n1, n2 were slow and the limit")
	require.Contains(t, verdictOf(with(r, slow(3)), testPromise), "although the faults were minor (n1, n2, n3 were slow)")
}

func TestImpairedNodeIsNoExcuseUnlessSeenToLead(t *testing.T) {
	t.Parallel()
	r := recordOf(outageDuring(10, 50), impaired(world.DiskImpaired, 1, 10, 50))
	r.MeasuresOutages = true
	result := Check(r, testPromise)
	require.Empty(t, result.Violations)
	require.Regexp(t, `^long outage beside an untouched majority: for 39\.\d+s from .* no \w+ of k0`, result.Doubt)
	require.InDelta(t, 40, result.Longest.Length().Seconds(), 1)

	silent := ledBy(r, 1)
	silent.Groups[0].Leaders[0].To = seconds(10)
	for _, r := range []Record{ledBy(r, 1), silent} {
		result := Check(r, testPromise)
		require.Empty(t, result.Violations)
		require.Empty(t, result.Doubt, "n1 was seen to lead")
		require.Contains(t, result.Suspicion, "a fault (disk) has impaired the leader")
		require.InDelta(t, 40, result.Longest.Length().Seconds(), 1)
	}
	require.Contains(t, verdictOf(ledBy(r, 2), testPromise), "only n1 had a faulty disk")
	require.Empty(t, Check(with(r, down(2, 10, 50)), testPromise).Doubt, "there is no quorum")
	require.Empty(t, verdictOf(ledBy(with(r, down(3, 10, 50)), 2), testPromise), "the quorum needs a follower")

	unknown := ledBy(r, 2)
	unknown.Groups[0].Leaders[0].To = seconds(15)
	require.Empty(t, verdictOf(unknown, testPromise), "n1 may have been elected")
	require.NotEmpty(t, Check(unknown, testPromise).Doubt)
}

func TestNarrowOutageIsDoubtfulToo(t *testing.T) {
	t.Parallel()
	for name, affects := range map[string]func(call) bool{
		"one key":       func(c call) bool { return c.key == "k1" },
		"one node":      func(c call) bool { return c.node == 3 },
		"most requests": func(c call) bool { return c.chance < 0.9 },
	} {
		r := recordOf(func(c call) bool { return c.during(10, 50) && affects(c) }, impaired(world.DiskImpaired, 1, 10, 50))
		require.NotEmpty(t, Check(r, testPromise).Doubt, name)
		require.Empty(t, Check(ledBy(r, 1), testPromise).Doubt, name)
	}
	own := recordOf(func(c call) bool { return c.during(10, 50) && c.node == 1 }, impaired(world.DiskImpaired, 1, 10, 50))
	require.Empty(t, Check(own, testPromise).Doubt, "an impaired node need not serve")
}

func TestDelayProlongsTheLimitInProportion(t *testing.T) {
	t.Parallel()
	verdict := func(end, delay float64) string {
		return verdictOf(recordOf(outageDuring(10, end), delayed(world.LinksDegraded, 0, 0, 99, delay)), testPromise)
	}
	require.NotEmpty(t, verdict(21, 0.01))
	require.Empty(t, verdict(49, 0.04))
	require.NotEmpty(t, verdict(51, 0.04))
	require.Empty(t, verdict(99, 0.2), "each request may time out")
}

func TestSlowLinksToAFollowerExcuseNothing(t *testing.T) {
	t.Parallel()
	slow := impaired(world.LinksDegraded, 1, 10, 50, 3)
	r := recordOf(outageDuring(10, 50), slow)
	require.NotEmpty(t, verdictOf(ledBy(r, 1), testPromise))
	require.Empty(t, verdictOf(r, testPromise))
	slow.Peers = []world.NodeID{2}
	require.Empty(t, verdictOf(ledBy(with(r, slow), 1), testPromise), "the leader reaches no follower")
}

func TestRepeatedFaultsOfAMinorityRenewTheLimitOnce(t *testing.T) {
	t.Parallel()
	promise := Promise{Limit: testPromise.Limit}
	for _, kind := range []world.ImpairmentKind{world.NodeDown, world.NodePaused, world.DiskImpaired} {
		one, inTurns := recordOf(outageDuring(10, 50)), recordOf(outageDuring(10, 50))
		for i := range 7 {
			at := 11 + 6*float64(i)
			one = with(one, impaired(kind, 1, at, at+0.5))
			inTurns = with(inTurns, impaired(kind, world.NodeID(1+i%2), at, at+0.5))
		}
		require.NotEmpty(t, verdictOf(one, promise), kind)
		require.Empty(t, verdictOf(inTurns, promise), "each new leader may have been hit")
		require.Empty(t, Check(inTurns, promise).Doubt)
	}
}

func TestChildNeedsItsParentOnlyForAMajority(t *testing.T) {
	t.Parallel()
	verdict := func(faults ...world.Impairment) string {
		r := with(recordOf(outageDuring(10, 50), faults...), down(4, 10, 50))
		r.Nodes = append(r.Nodes, health.Node{ID: 4, Name: "n4"})
		child := &health.Child{Voters: []world.NodeID{1, 2, 3}, Waiting: []world.NodeID{3}}
		r.Groups = []health.Group{{Voters: child.Voters}, {Voters: []world.NodeID{3, 4}, Child: child}}
		return verdictOf(r, testPromise)
	}
	require.NotEmpty(t, verdict())
	require.Empty(t, verdict(down(1, 10, 50)))
}

func TestNodeThatHasNeverServedIsNotAccused(t *testing.T) {
	t.Parallel()
	result := Check(recordOf(func(c call) bool { return c.node == 3 }), testPromise)
	require.Empty(t, result.Violations)
	require.False(t, slices.ContainsFunc(result.Pending, func(r Request) bool { return r.Node == 3 }))
	require.Len(t, result.Unserved, 1)
	require.Contains(t, result.Unserved[0], "a node has never served: n3 has refused all requests")

	require.NotEmpty(t, verdictOf(recordOf(func(c call) bool { return c.node == 3 && c.at > 1 }), testPromise))
	require.Empty(t, Check(recordOf(outageDuring(0, 0), down(3, 0, 100)), testPromise).Unserved)
}

func TestOutageWithoutFailoverIsSuspicious(t *testing.T) {
	t.Parallel()
	promise := testPromise
	promise.Failover = NoFailover
	r := recordOf(outageDuring(10, 50), down(1, 10, 50))
	for _, r := range []Record{r, ledBy(r, 2)} {
		result := Check(r, promise)
		require.Empty(t, result.Violations)
		require.Empty(t, result.Doubt, "the system has declared it")
		require.Regexp(t, `^long outage of a running and connected majority: .* promises no failover$`, result.Suspicion)
	}
	require.Empty(t, Check(with(r, down(2, 10, 50)), promise).Suspicion, "there is no quorum")
	require.Empty(t, Check(recordOf(outageDuring(10, 12), down(1, 10, 50)), promise).Suspicion, "the outage is short")
}

func TestBriefStallsOfDisksExcuseNothing(t *testing.T) {
	t.Parallel()
	r := recordOf(outageDuring(10, 50))
	for at := 10.0; at < 50; at++ {
		stall := world.Impairment{Kind: world.DiskImpaired, Halts: true, FromS: at, ToS: at + 0.001}
		r = with(r, stall)
	}
	require.NotEmpty(t, verdictOf(r, testPromise))
}
