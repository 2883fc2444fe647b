package catalog

import (
	"cmp"
	"fmt"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
)

var pdOperatorBursts = fault.Variant{
	Name:      "admin/pd-operators",
	About:     "many operators are requested from PD at once",
	Busy:      200 * time.Millisecond,
	StoresMin: 2,
	Needs:     []fault.Requirement{needPDOperators},
	Generate:  randomPDOperatorBurst,
	Traits:    fault.ChangesReplicas | fault.OnlyRequests,
	Forms: []fault.Form{{
		Text:      fmt.Sprintf("pd-operator-burst orders({Orders:0..%d}) pick({Pick})", burstMax),
		Prototype: pdOperatorBurst{},
		About: "requests the given number of operators from PD at once; PICK is the seed that selects " +
			"the operators",
		Step: "requests {Orders} operators from {Service} at once",
	}, {
		Text:      "pd-operator-burst move region({Region}) {From}->{To}",
		Prototype: PDMove{},
		Written:   true,
		About: "requests one operator, which moves the replica at index FROM to a spare store. Without such a " +
			"store, it makes that replica the leader",
		Step: "orders {Service} to move the replica of {Region} on {From}[ to {To}]",
	}},
}

// pdOperatorBurst requests many PD operators at once.
type pdOperatorBurst struct {
	// Orders is the number of requests, at most burstMax.
	Orders uint64
	// Pick seeds the content of the requests, so that injecting the fault needs no randomness.
	Pick uint64
}

const (
	burstMax = 64
	// burstTimeoutsMax is the number of timeouts after which a burst is aborted, so that a PD
	// without a leader does not delay the following faults for long.
	burstTimeoutsMax = 2
)

// Inject sends the requests. PD rejects those that are unsafe or conflict with others. The fault
// takes effect if PD starts any operator.
func (f pdOperatorBurst) Inject(s *fault.Scope) (fault.Evidence, error) {
	if damages := UnrepairedDamages(s.Target); len(damages) > 0 {
		s.Skipf("the corruption on %s has not been repaired yet", s.Name(damages[0].Store))
	}

	var started uint64
	var timeouts int
	var first string // the description of the first operator that started
	var lastErr error
	for i := range f.Orders {
		req := f.requestAt(s, i)
		sentAt := s.Now()
		what, err := s.Capability[target.PDOperators]().Order(s, req)
		switch {
		case err == nil && what != "":
			started++
			first = cmp.Or(first, what)
		case err != nil:
			lastErr = err
			// A failure that took this long counts as a timeout rather than as a rejection.
			if s.Now().Sub(sentAt) >= SettleInterval*settlePolls {
				timeouts++
			}
		}
		if timeouts == burstTimeoutsMax {
			break
		}
	}

	if started == 0 {
		return fault.Evidence{Text: "no operator was started"}, lastErr
	}
	return fault.WithEffect("%d of %s started (first: %s)", started, phrase.Plural(f.Orders, "operator"), first), nil
}

// requestAt returns the i-th request of the burst. It skips the fault if there can be none.
func (f pdOperatorBurst) requestAt(s *fault.Scope, i uint64) target.OperatorRequest {
	regions := target.RegionsOf(s.Target)
	stores := xslices.Difference(target.StoresOf(s.Target), target.DecommissionedStores(s.Target))
	if len(regions) == 0 || len(stores) == 0 {
		s.Skipf("the cluster has no regions or no stores")
	}

	// The choices depend only on Pick and i. The seed's low byte has room for any i below burstMax.
	intN := splitMix64(f.Pick<<8 + i)
	at := intN(len(regions))
	r := regions[at]
	req := target.OperatorRequest{
		Kind:   target.OperatorKind(intN(int(target.OperatorKindCount))),
		Region: r.ID,
		To:     stores[intN(len(stores))],
	}

	// Make the request plausible for its kind, so that PD has fewer reasons to reject it.
	switch req.Kind {
	case target.OperatorTransferLeader:
		if len(r.Peers) > 0 {
			req.To = r.Peers[intN(len(r.Peers))].Store
		}
	case target.OperatorMovePeer:
		if len(r.Peers) > 0 {
			req.From = r.Peers[intN(len(r.Peers))].Store
		}
		if free := xslices.Difference(stores, r.Stores()); len(free) > 0 {
			req.To = free[intN(len(free))]
		}
	case target.OperatorMerge:
		req.Into = regions[(at+1)%len(regions)].ID
	}
	return req
}

// PDMove requests one operator from PD.
type PDMove struct {
	Region uint64
	// From is an index into the stores that hold the region.
	From uint64
	// To is an index into the running stores that do not.
	To uint64
}

// Inject sends the request. PD may refuse it for good reasons, such as a store that it considers slow, so a
// refusal is no error.
func (f PDMove) Inject(s *fault.Scope) (fault.Evidence, error) {
	r := s.SelectRegion(f.Region)
	from := s.ChooseNode("From", r.Stores(), f.From)
	req := target.OperatorRequest{Kind: target.OperatorTransferLeader, Region: r.ID, To: from}
	if spare := target.SpareStores(s.Target, r); len(spare) > 0 {
		to := s.ChooseNode("To", spare, f.To)
		req = target.OperatorRequest{Kind: target.OperatorMovePeer, Region: r.ID, From: from, To: to}
	}
	what, err := s.Capability[target.PDOperators]().Order(s, req)
	switch {
	case err != nil:
		return fault.WithoutEffect("no operator was started for %s: %v", phrase.Region(r.ID), err), nil
	case what == "":
		return fault.WithoutEffect("no operator was started for %s", phrase.Region(r.ID)), nil
	}
	return fault.WithEffect("started for %s: %s", phrase.Region(r.ID), what), nil
}

// splitMix64 returns the SplitMix64 generator of Steele, Lea and Flood, whose numbers are reduced to [0, n).
// They are well mixed even for consecutive seeds.
func splitMix64(state uint64) func(n int) int {
	return func(n int) int {
		state += 0x9e3779b97f4a7c15
		z := (state ^ state>>30) * 0xbf58476d1ce4e5b9
		z = (z ^ z>>27) * 0x94d049bb133111eb
		return int((z ^ z>>31) % uint64(n))
	}
}

const generatedBurstMax = 32

func randomPDOperatorBurst(d *fault.Dice) fault.Fault {
	return pdOperatorBurst{Orders: d.Between(1, generatedBurstMax), Pick: uint64(d.Rand.Uint32())}
}
