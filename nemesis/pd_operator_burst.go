package nemesis

import (
	"cmp"
	"fmt"

	"ordeal/world"
)

var pdOperatorBursts = Family{
	Name:      "pd-operator-burst",
	About:     "many operators are requested from PD at once",
	Weight:    1,
	storesMin: 2,
	needs:     []Capability{needPDOperators},
	generate:  randomPDOperatorBurst,
	forms: []form{{
		text:      fmt.Sprintf("pd-operator-burst orders({Orders:0..%d}) pick({Pick})", burstMax),
		prototype: PDOperatorBurst{},
		about: "requests the given number of operators from PD at once; PICK is the seed that selects " +
			"the operators",
	}},
}

// OperatorKind is a kind of PD operator.
type OperatorKind uint8

// The kinds of operators.
const (
	OperatorTransferLeader OperatorKind = iota
	OperatorMovePeer
	OperatorSplit
	OperatorMerge
	OperatorScatter
	OperatorCancel
	operatorKindCount
)

// OperatorRequest is a request for a PD operator on a region. Which other fields are used depends
// on Kind.
type OperatorRequest struct {
	Kind   OperatorKind
	Region uint64
	// From is the store whose peer should move.
	From world.NodeID
	// To is the store that should become leader, or receive the peer.
	To world.NodeID
	// Into is the target region of a merge.
	Into uint64
}

// PDOperatorBurst requests many PD operators at once.
type PDOperatorBurst struct {
	// Orders is the number of requests, at most burstMax.
	Orders uint64
	// Pick seeds the content of the requests, so that injecting the fault needs no randomness.
	Pick uint64
}

const (
	// burstMax is the maximum number of requests in a burst.
	burstMax = 64
	// burstTimeoutsMax is the number of timeouts after which a burst is aborted, so that a PD
	// without a leader does not delay the following faults for long.
	burstTimeoutsMax = 2
)

// apply sends the requests. PD rejects those that are unsafe or conflict with others. The fault
// takes effect if PD starts any operator.
func (f PDOperatorBurst) apply(p world.Proc, t Target) (Evidence, error) {
	if d := unrepairedDamages(t); len(d) > 0 {
		skipf("the corruption on s%d has not been repaired yet", d[0].Store)
	}
	begun, timeouts := uint64(0), 0
	first := ""
	var last error
	for i := range f.Orders {
		o := f.requestAt(t, i)
		sentAt := p.Now()
		what, err := capability[PDOperators](t).Order(p, o)
		switch {
		case err == nil && what != "":
			begun++
			first = cmp.Or(first, what)
		case err != nil:
			last = err
			if p.Now().Sub(sentAt) >= settleInterval*settlePolls {
				timeouts++
			}
		}
		if timeouts == burstTimeoutsMax {
			break
		}
	}
	if begun == 0 {
		return Evidence{Text: "no operator was started"}, last
	}
	return withEffect("%d of %s started (first: %s)", begun, Plural(f.Orders, "operator"), first), nil
}

// requestAt returns the i-th request of the burst. It skips the fault if there can be none.
func (f PDOperatorBurst) requestAt(t Target, i uint64) OperatorRequest {
	regions := regionsOf(t)
	stores := without(storesOf(t), decommissionedStores(t))
	if len(regions) == 0 || len(stores) == 0 {
		skipf("the cluster has no regions or no stores")
	}
	n := f.Pick<<8 + i
	randN := func(below int) int { // SplitMix64, so that the choices depend only on Pick and i
		n += 0x9e3779b97f4a7c15
		z := n
		z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
		z = (z ^ z>>27) * 0x94d049bb133111eb
		return int((z ^ z>>31) % uint64(below))
	}
	at := randN(len(regions))
	r := regions[at]
	o := OperatorRequest{
		Kind:   OperatorKind(randN(int(operatorKindCount))),
		Region: r.ID,
		To:     stores[randN(len(stores))],
	}
	switch o.Kind {
	case OperatorTransferLeader:
		if len(r.Peers) > 0 {
			o.To = r.Peers[randN(len(r.Peers))].Store
		}
	case OperatorMovePeer:
		if len(r.Peers) > 0 {
			o.From = r.Peers[randN(len(r.Peers))].Store
		}
		if free := without(stores, r.stores()); len(free) > 0 {
			o.To = free[randN(len(free))]
		}
	case OperatorMerge:
		o.Into = regions[(at+1)%len(regions)].ID
	}
	return o
}

// generatedBurstMax is the maximum number of requests in a generated burst.
const generatedBurstMax = 32

func randomPDOperatorBurst(d *generator) Fault {
	return PDOperatorBurst{Orders: 1 + d.rng.Uint64N(generatedBurstMax), Pick: uint64(d.rng.Uint32())}
}
