package availability

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/health"
	"ordeal/world"
)

var testPromise = Promise{Limit: 10 * time.Second, Recovery: 30 * time.Second, Timeout: 2 * time.Second}

// call is a request of a model's client.
type call struct {
	// at is in seconds.
	at   float64
	kind checker.OpKind
	key  string
	node world.NodeID
	// chance is a random number in [0, 1).
	chance float64
}

func (c call) during(from, to float64) bool { return from <= c.at && c.at < to }

func seconds(s float64) world.Time { return world.Time(s * float64(time.Second)) }

// recordOf returns the record of 100 s of random requests to three nodes. Client i is bound to node i.
func recordOf(fails func(call) bool, impairments ...world.Impairment) Record {
	rng := rand.New(rand.NewPCG(1, 2))
	h := new(checker.History)
	for i := range 10_000 {
		c := call{
			at:     float64(i) / 100,
			kind:   []checker.OpKind{checker.Get, checker.Put, checker.Delete}[rng.IntN(3)],
			key:    fmt.Sprint("k", rng.IntN(3)),
			node:   world.NodeID(1 + rng.IntN(3)),
			chance: rng.Float64(),
		}
		o := checker.Op{Client: int(c.node), Kind: c.kind, Key: c.key, Outcome: checker.Ok}
		o.Invoke, o.Return = seconds(c.at), seconds(c.at+0.005)
		isDown := func(i world.Impairment) bool {
			return i.Kind == world.NodeDown && i.Node == c.node && c.during(i.FromS, i.ToS)
		}
		if fails(c) || slices.ContainsFunc(impairments, isDown) {
			o.Outcome, o.Err = checker.Failed, "refused"
		}
		h.Ops = append(h.Ops, o)
	}
	r := Record{
		Histories: []History{{Ops: h}},
		Nodes:     []health.Node{{ID: 1, Name: "n1"}, {ID: 2, Name: "n2"}, {ID: 3, Name: "n3"}},
		NodeOf:    func(o *checker.Op) world.NodeID { return world.NodeID(o.Client) },
		End:       seconds(100),
		Repeats:   true,
	}
	for _, i := range impairments {
		f := world.FaultRecord{Kind: string(i.Kind), AtS: i.FromS, HealS: i.ToS, Active: i.ToS == 100}
		f.Impairments = []world.Impairment{i}
		r.Faults = append(r.Faults, f)
	}
	return r
}

func impaired(kind world.ImpairmentKind, n world.NodeID, from, to float64, peers ...world.NodeID) world.Impairment {
	return world.Impairment{Kind: kind, Node: n, FromS: from, ToS: to, Peers: peers}
}

func down(n world.NodeID, from, to float64) world.Impairment {
	return impaired(world.NodeDown, n, from, to)
}

func outageDuring(from, to float64) func(call) bool {
	return func(c call) bool { return c.during(from, to) }
}

// editOps returns r after a change of each of its operations.
func editOps(r Record, edit func(*checker.Op)) Record {
	for _, o := range checker.Each(r.Histories[0].Ops) {
		edit(o)
	}
	return r
}

// verdictOf returns the name and the message of the violation, the reason why the check is unexercised, or "".
func verdictOf(r Record, p Promise) string {
	switch result := Check(r, p); {
	case len(result.Violations) > 0:
		return checker.Capitalize(result.Violations[0].Error())
	case result.Unexercised != nil:
		return result.Unexercised.Error()
	}
	return ""
}

func TestEachClassMustBeServed(t *testing.T) {
	t.Parallel()
	for want, affects := range map[string]func(call) bool{
		`no \w+ of k0, k1, k2 through n2, n3 succeeded.*also failing`: func(call) bool { return true },
		`no delete of k0, k1, k2 through n2, n3 succeeded`:            func(c call) bool { return c.kind == checker.Delete },
		`no \w+ of k1 through n2, n3 succeeded`:                       func(c call) bool { return c.key == "k1" },
		`no \w+ of k0, k1, k2 through n3 succeeded`:                   func(c call) bool { return c.node == 3 },
		`no \w+ of k1 through n3 succeeded`:                           func(c call) bool { return c.node == 3 && c.key == "k1" },
		`almost no \w+ of`:                                            func(c call) bool { return int(c.at*100)%6 > 0 },
	} {
		until := func(end float64) Record {
			return recordOf(func(c call) bool { return c.during(10, end) && affects(c) }, down(1, 10, 50))
		}
		got := verdictOf(until(50), testPromise)
		require.Regexp(t, "^Healthy majority does not serve: "+want, got)
		require.Contains(t, got, "although only n1 was down and the limit is 10s")
		require.Empty(t, verdictOf(until(19.5), testPromise), want)
	}
}

func TestOutageAfterTheFaultOfAClient(t *testing.T) {
	t.Parallel()
	fault := impaired(world.ClientImpaired, 0, 1, 2)
	require.Regexp(t, "^The system does not recover", verdictOf(recordOf(outageDuring(10, 50), fault), testPromise))
	require.Regexp(t, "^Healthy majority", verdictOf(recordOf(outageDuring(10, 50)), testPromise))
}

func TestOutageMax(t *testing.T) {
	t.Parallel()
	faults := []world.FaultRecord{{Impairments: []world.Impairment{impaired(world.LinksDegraded, 0, 0, 60)}}}
	require.Equal(t, 70*time.Second, testPromise.OutageMax(faults))
	faults[0].Impairments[0].Mild = true
	require.Equal(t, testPromise.Recovery, testPromise.OutageMax(faults))
}

func TestTheRecordDecides(t *testing.T) {
	t.Parallel()
	const majority, recovery, client = "healthy majority does not serve", "the system does not recover", 1000
	cut := func(n world.NodeID, peers ...world.NodeID) world.Impairment {
		return impaired(world.LinksCut, n, 10, 50, peers...)
	}
	type faults = []world.Impairment
	// Everything fails from 10 s to 50 s.
	for name, c := range map[string]struct {
		faults faults
		want   string
	}{
		"no fault":                  {want: majority},
		"no quorum":                 {faults: faults{down(1, 10, 50), down(2, 10, 50)}},
		"slow restart":              {faults: faults{down(1, 10, 21), down(2, 10, 21)}},
		"restart is too slow":       {faults{down(1, 10, 19), down(2, 10, 19)}, recovery},
		"others need no restart":    {faults{down(1, 10, 11)}, recovery},
		"backoff":                   {faults: faults{impaired(world.LinksDegraded, 0, 10, 26)}},
		"backoff is too long":       {faults{impaired(world.LinksDegraded, 0, 10, 24)}, recovery},
		"repeated kills of a node":  {faults{down(1, 10, 15), down(1, 18, 23), down(1, 26, 50)}, majority},
		"isolated":                  {faults{cut(1, 2, 3, client), cut(2, 1), cut(3, 1)}, majority},
		"bridge":                    {faults{cut(1, 2), cut(2, 1)}, majority},
		"all are separated":         {faults: faults{cut(1, 2, 3), cut(2, 3)}},
		"leader may lack clients":   {faults: faults{cut(1, client)}},
		"clients may lack a leader": {faults: faults{cut(client, 1)}},
		"leader may have slow disk": {faults: faults{impaired(world.DiskImpaired, 1, 10, 50)}},
		"damaged minority":          {faults{impaired(world.DataDamaged, 1, 10, 50)}, majority},
		"damaged and down":          {faults: faults{impaired(world.DataDamaged, 2, 10, 50), down(1, 10, 50)}},
		"mild":                      {faults{{Kind: world.LinksDegraded, Mild: true, FromS: 10, ToS: 50}}, majority},
		"slow":                      {faults: faults{{Kind: world.NodeSlowed, Node: 1, DelayS: 2, FromS: 10, ToS: 37}}},
		"no backoff after slowness": {faults{{Kind: world.NodeSlowed, Node: 1, DelayS: 1, FromS: 10, ToS: 37}}, recovery},
		"disk of a dead node":       {faults{impaired(world.DiskImpaired, 1, 10, 50), down(1, 10, 50)}, majority},
	} {
		result := Check(recordOf(outageDuring(10, 50), c.faults...), testPromise)
		if c.want == "" {
			require.Empty(t, result.Violations, name)
			require.Equal(t, map[string]int{string(c.faults[0].Kind): 1}, result.Excused, name)
		} else {
			require.Len(t, result.Violations, 1, name)
			require.Equal(t, c.want, result.Violations[0].Check, name)
		}
	}
}

func TestLostNodeIsHealedByItsReplacement(t *testing.T) {
	t.Parallel()
	r := recordOf(outageDuring(60, 80))
	lost := world.Impairment{Kind: world.DataDamaged, Node: 1, FromS: 10, ToS: 100, Lasting: true}
	r.Faults = []world.FaultRecord{{AtS: 10, HealS: 11, Impairments: []world.Impairment{lost}}}
	r.Groups = []health.Group{{Voters: []world.NodeID{1, 2, 3}}}
	require.Contains(t, verdictOf(r, testPromise), "only n1 was damaged")

	r.Groups[0].To = seconds(20)
	r.Groups = append(r.Groups, health.Group{Voters: []world.NodeID{2, 3}, From: seconds(20)})
	require.Contains(t, verdictOf(r, testPromise), "all faults were healed")
}

func TestPromisedKindNeedsNoEarlierSuccess(t *testing.T) {
	t.Parallel()
	r := recordOf(func(c call) bool { return c.kind == checker.Delete })
	require.Empty(t, Check(r, testPromise).Violations)
	r.Histories[0].Promised = true
	require.Len(t, Check(r, testPromise).Violations, 1)
}

func TestEachLostVoterRenewsTheLimit(t *testing.T) {
	t.Parallel()
	require.Empty(t, verdictOf(recordOf(outageDuring(10, 27), down(1, 18, 50)), testPromise))
	require.NotEmpty(t, verdictOf(recordOf(outageDuring(10, 29), down(1, 18, 50)), testPromise))
}

func TestDeclarations(t *testing.T) {
	t.Parallel()
	r := recordOf(outageDuring(10, 50), down(1, 10, 50))
	p := testPromise
	p.Failover = NoFailover
	require.Empty(t, verdictOf(r, p))
	require.Equal(t, map[string]int{noFailoverReason: 1}, Check(r, p).Excused)
	p.Failover = Undeclared
	require.Empty(t, Check(r, p).Violations)
	require.ErrorIs(t, Check(r, p).Unexercised, ErrUndeclared)
	require.Contains(t, verdictOf(recordOf(outageDuring(10, 100), down(1, 10, 25)), p), "does not recover")

	r.Excuses = []health.Excuse{{Reason: "stall", From: seconds(15), To: seconds(45)}}
	require.Empty(t, verdictOf(r, testPromise))

	p = testPromise
	p.SyncDelay = time.Second
	r = recordOf(outageDuring(10, 50), delayed(world.DiskImpaired, 1, 10, 50, 1))
	require.Empty(t, verdictOf(r, testPromise))
	require.Contains(t, verdictOf(r, p), "only n1 had a faulty disk")

	p.HandsOver = true
	low := world.Impairment{Kind: world.DiskImpaired, Node: 1, LowSpace: true, FromS: 10, ToS: 50}
	for _, i := range []world.Impairment{low, impaired(world.LinksCut, 1, 10, 50, 9)} {
		r = recordOf(outageDuring(10, 50), i)
		r.Nodes = append(r.Nodes, health.Node{ID: 9, Name: "pd", Service: true})
		require.Empty(t, verdictOf(r, testPromise))
		require.NotEmpty(t, verdictOf(r, p))
	}
}

func TestOnlyEnforcedPropertiesAreCounted(t *testing.T) {
	t.Parallel()
	counted := func(f Failover, faults ...world.Impairment) (properties []checker.Property) {
		p := testPromise
		p.Failover = f
		for _, c := range Check(recordOf(outageDuring(0, 0), faults...), p).Checks {
			properties = append(properties, c.Property)
		}
		return properties
	}
	require.Equal(t, []checker.Property{Majority}, counted(Promised))
	require.Equal(t, []checker.Property{Majority, Recovery}, counted(Promised, down(1, 10, 50)))
	require.Equal(t, []checker.Property{Recovery}, counted(Undeclared, down(1, 10, 50)))
	require.Equal(t, []checker.Property{Recovery}, counted(Promised, down(1, 10, 50), down(2, 10, 50)))
}

func TestEachKeyNeedsItsOwnGroup(t *testing.T) {
	t.Parallel()
	failing := func(key string, movedAt float64) Record {
		r := recordOf(func(c call) bool { return c.during(10, 50) && c.key == key }, down(1, 10, 50))
		isFirst := func(key string) bool { return key == "k0" }
		r.Groups = []health.Group{
			{Holds: isFirst, Voters: []world.NodeID{1, 2}, To: seconds(movedAt)},
			{Holds: isFirst, Voters: []world.NodeID{2, 3}, From: seconds(movedAt)},
			{Holds: func(key string) bool { return !isFirst(key) }, Voters: []world.NodeID{1, 2, 3}},
		}
		return r
	}
	require.Empty(t, verdictOf(failing("k0", 45), testPromise))
	require.NotEmpty(t, verdictOf(failing("k0", 35), testPromise))
	require.NotEmpty(t, verdictOf(failing("k1", 45), testPromise))
	transactions := editOps(failing("k1", 45), func(o *checker.Op) { o.Txn = 1 })
	require.Empty(t, verdictOf(transactions, testPromise), "a transaction may need any group")

	r := recordOf(outageDuring(10, 50), down(9, 10, 50))
	r.Nodes = append(r.Nodes, health.Node{ID: 9, Name: "pd", Service: true})
	require.Empty(t, verdictOf(r, testPromise))
}

func TestFollowersMayRefuse(t *testing.T) {
	t.Parallel()
	isFollower := func(c call) bool { return c.node != world.NodeID(1+int(c.at/15)%3) }
	require.Empty(t, verdictOf(recordOf(isFollower), testPromise))
	isNoOwner := func(c call) bool { return c.key != fmt.Sprint("k", int(c.node)-1) }
	require.Empty(t, verdictOf(recordOf(isNoOwner), testPromise))

	leaderless := func(c call) bool { return isFollower(c) || c.during(20, 40) }
	require.NotEmpty(t, verdictOf(recordOf(leaderless), testPromise))
	neverAsked := editOps(recordOf(leaderless), func(o *checker.Op) { o.Client = min(o.Client, 2) })
	require.Empty(t, verdictOf(neverAsked, testPromise), "n3 may have led")

	hanging := editOps(recordOf(isFollower), func(o *checker.Op) {
		if o.Outcome != checker.Ok {
			o.Return = o.Invoke.Add(testPromise.Timeout)
		}
	})
	require.NotEmpty(t, verdictOf(hanging, testPromise), "a timeout is no refusal")
}

func TestOnlyRequestsToHealthyNodesAreEvidence(t *testing.T) {
	t.Parallel()
	misrouted := editOps(recordOf(outageDuring(10, 50), down(1, 10, 50)), func(o *checker.Op) { o.Store = 1 })
	require.Empty(t, verdictOf(misrouted, testPromise))

	fails := func(c call) bool { return c.during(10, 50) && c.node == 2 }
	cutOff := world.Impairment{Kind: world.ClientImpaired, Client: 2, FromS: 10, ToS: 50}
	require.Empty(t, verdictOf(recordOf(fails, cutOff), testPromise))
	cutOff.Client = 3
	require.NotEmpty(t, verdictOf(recordOf(fails, cutOff), testPromise))

	idle := editOps(recordOf(outageDuring(10, 30)), func(o *checker.Op) {
		if seconds(18) < o.Invoke && o.Invoke < seconds(22) {
			o.ErrKind = checker.Unconfirmed
		}
	})
	require.Empty(t, verdictOf(idle, testPromise), "the system may have served in between")
	require.Empty(t, verdictOf(recordOf(func(c call) bool { return c.chance < 0.4 }), testPromise))
}

func TestPending(t *testing.T) {
	t.Parallel()
	fails := func(c call) bool { return c.during(95, 100) && c.kind == checker.Put && c.key == "k1" && c.node == 2 }
	pending := Check(recordOf(fails, down(1, 90, 100)), testPromise).Pending
	require.Equal(t, []any{checker.Put, "k1", world.NodeID(2)}, []any{pending[0].Kind, pending[0].Key, pending[0].Node})
	require.False(t, slices.ContainsFunc(pending, func(r Request) bool { return r.Node == 1 || r.Node == 3 }))
	require.Empty(t, Check(recordOf(fails, down(1, 90, 100), down(3, 90, 100)), testPromise).Pending)

	result := Check(recordOf(outageDuring(80, 85), down(1, 80, 100)), testPromise)
	require.Empty(t, result.Pending)
}

func TestWritesThatNeverSucceededArePendingForOneLimit(t *testing.T) {
	t.Parallel()
	r := recordOf(func(c call) bool { return c.kind == checker.Put })
	require.Empty(t, Check(r, testPromise).Pending)
	require.NotEmpty(t, Check(r, Promise{Limit: 2 * time.Minute}).Pending)
}

func TestSignsOfOutagesWithoutALimit(t *testing.T) {
	t.Parallel()
	for want, fails := range map[string]func(call) bool{
		`^$`:                           outageDuring(20, 30),
		`on 1 of 3 keys, such as "k1"`: func(c call) bool { return c.key == "k1" && c.kind != checker.Get },
		`only 0 of \d+ delete requests succeeded`: func(c call) bool { return c.kind == checker.Delete },
		`requests between the first and the last`: outageDuring(20, 40),
		`writes between the first and the last`:   func(c call) bool { return c.during(20, 40) && c.kind == checker.Put },
		`at the end of the history`:               outageDuring(60, 100),
	} {
		r := recordOf(fails, down(1, 20, 40))
		r.Repeats = false
		require.Regexp(t, want, verdictOf(r, Promise{}))
	}
}

// BenchmarkMillion compares the judge with the check of linearizability. The history has 1,000 keys, 10
// concurrent clients, and 100 faults, during which a twentieth of all operations fail.
func BenchmarkMillion(b *testing.B) {
	rng := rand.New(rand.NewPCG(1, 2))
	var faults []world.Impairment
	for i := range 100 {
		faults = append(faults, down(world.NodeID(1+i%3), float64(10*i), float64(10*i)+0.5))
	}
	h := new(checker.History)
	values := map[string]string{}
	for i := range 1_000_000 {
		o := checker.Op{ID: i + 1, Client: i % 10, Kind: checker.Get, Key: fmt.Sprint("k", rng.IntN(1000)), Outcome: checker.Ok}
		o.Invoke, o.Return = seconds(float64(i)/1000), seconds(float64(i+9)/1000)
		if rng.IntN(2) == 0 {
			o.Kind, o.Value = checker.Put, fmt.Sprint(i)
		}
		switch {
		case i%10_000 < 500:
			o.Outcome = checker.Failed
		case o.Kind == checker.Put:
			values[o.Key] = o.Value
		default:
			o.Read, o.Found = values[o.Key]
		}
		h.Ops = append(h.Ops, o)
	}
	r := recordOf(outageDuring(0, 0), faults...)
	r.Histories[0].Ops, r.End = h, seconds(1001)
	r.NodeOf = func(o *checker.Op) world.NodeID { return world.NodeID(1 + o.Client%3) }

	b.Run("availability", func(b *testing.B) {
		for b.Loop() {
			require.Empty(b, verdictOf(r, testPromise))
		}
	})
	b.Run("linearizability", func(b *testing.B) {
		for b.Loop() {
			require.Equal(b, checker.OK, checker.Check(h, checker.Options{}).Verdict)
		}
	})
}

func TestOutageCarriesItsRequests(t *testing.T) {
	t.Parallel()
	result := Check(recordOf(outageDuring(10, 50)), testPromise)
	v := result.Violations[0]
	require.Regexp(t, `succeeded within the limit of \w+, although all nodes were healthy \(last error: `, v.Title())
	require.Len(t, v.Witnesses, 4)
	for i, o := range v.Witnesses {
		require.Equal(t, i == 0, o.Outcome == checker.Ok)
	}
	require.Equal(t, v.Since, v.Witnesses[1].Invoke)
	require.Equal(t, v.At, v.Witnesses[3].Return)
}

func TestTransfersShowNoSymmetry(t *testing.T) {
	t.Parallel()
	// Only the leader serves. It is n1 until 90 s, and then each node in turn, without any failure.
	r := recordOf(func(c call) bool { return c.at < 90 && c.node != 1 })
	editOps(r, func(o *checker.Op) {
		if o.Invoke >= seconds(90) {
			o.Client = 1 + int(o.Invoke.Seconds())%3
		}
	})
	promise := Promise{Limit: 10 * time.Second}
	require.NotEmpty(t, verdictOf(r, promise), "without transfers, all nodes seem to serve at once")
	for s := 90.0; s < 100; s++ {
		r.Transfers = append(r.Transfers, seconds(s))
	}
	require.Empty(t, verdictOf(r, promise))
}

func TestOnlyVotersFormAMajority(t *testing.T) {
	t.Parallel()
	// verdict judges an outage of the given nodes in a cluster in which only n1, n2 and n4 vote.
	verdict := func(failing []world.NodeID, faults ...world.Impairment) string {
		r := recordOf(func(c call) bool { return c.during(10, 50) && slices.Contains(failing, c.node) }, faults...)
		r.Nodes[2].NonVoter = true
		r.Nodes = append(r.Nodes, health.Node{ID: 4, Name: "n4"}, health.Node{ID: 5, Name: "n5", NonVoter: true})
		return verdictOf(r, testPromise)
	}
	all := []world.NodeID{1, 2, 3}
	require.Empty(t, verdict(all, down(2, 10, 50), down(4, 10, 50)), "n1 has only non-voters left")
	require.Contains(t, verdict(all, down(1, 10, 50), down(3, 10, 50), down(5, 10, 50)), "through n2 succeeded")

	var partition []world.Impairment
	for _, n := range []world.NodeID{1, 3, 5} {
		partition = append(partition, impaired(world.LinksCut, n, 10, 50, 2, 4))
	}
	require.Empty(t, verdict([]world.NodeID{1, 3}, partition...), "the larger side has no quorum")
	require.Contains(t, verdict(all, partition...), "through n2 succeeded")
}
