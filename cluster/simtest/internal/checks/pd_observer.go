package checks

import (
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/internal/names"
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/pdcheck"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/pd/schedule"
	"ordeal/system/kvclient"
	"ordeal/world"
)

var (
	checkIDs        = state.DecisionCheck(pdcheck.Allocation)
	checkTimestamps = state.NewCheck("PD's timestamps regress",
		"Timestamps strictly increase, and are reserved in the log before they are allocated.")
	checkTimestampsAhead = state.NewCheck("PD's timestamps run ahead of the clock",
		"Timestamps track the clock, because locks and safe points expire by timestamp.")
	checkPDView = state.NewCheck("PD's view of a region regresses",
		"An older heartbeat does not replace a newer one.")
	checkPDOverlap = state.NewCheck("two regions overlap in PD's view",
		"A key belongs to one region in PD's view.")
	checkOperatorEnds = state.NewCheck("PD operator never finishes",
		"Every operator finishes, is canceled or times out.")
)

// Parameters and time limits of the PD checks.
const (
	// ObserveEvery is the interval between observations.
	ObserveEvery = 50 * time.Millisecond
	// ObserveTimeout is the timeout of one request.
	ObserveTimeout = 300 * time.Millisecond
	// observeIDs is the number of IDs that the observer requests at once.
	observeIDs = 3
	// observeTimestamps is the number of timestamps that it requests at once.
	observeTimestamps = 50
	// overdueTicks is the number of scheduling ticks by which an operator may exceed its timeout,
	// since PD checks timeouts only on ticks.
	overdueTicks = 4
	// aheadMax exceeds the total clock offset that the faults of a run can cause.
	aheadMax = 365 * 24 * time.Hour
)

// pdObserver checks PD's guarantees during a run: IDs and timestamps strictly increase under all
// faults, a leader's view of a region never regresses, regions in that view never overlap, and
// every operator ends.
type pdObserver struct {
	*state.Run
	// id is the highest ID that the observer has received.
	id uint64
	// physical is the physical part of the highest timestamp received, in milliseconds.
	physical int64
	// logical is the logical part of that timestamp.
	logical int64
	// leader is the PD member whose view is recorded in known.
	leader *pd.Member
	// term is that member's Raft term. A new leader may know less than its predecessor, so the
	// record starts again with each term.
	term uint64
	// known holds the latest view of each region, by ID.
	known map[uint64]pdRegion
}

// pdRegion is PD's view of a region: its epoch and the Raft term of its leader.
type pdRegion struct {
	// epoch grows with each split, merge and membership change.
	epoch checker.Epoch
	// term grows with each election, which leaves the epoch unchanged.
	term uint64
}

// ObservePD starts the observer, which runs until the clients are stopped.
func ObservePD(rs *state.Run) {
	rs.Handle.Go(cluster.ProbeNode, "witness", func(p world.Proc) {
		po := &pdObserver{Run: rs}
		for !rs.Handle.FaultsEnded() {
			if bad := po.observe(p); bad != nil {
				bad.Concerns.Nodes = xslices.Without([]world.NodeID{rs.Cluster.PDLeader()}, 0)
				rs.Handle.Violate(bad)
				return
			}
			p.Sleep(ObserveEvery)
		}
	})
}

// observe makes one observation, and returns the first violation that it finds.
func (po *pdObserver) observe(p world.Proc) *checker.Violation {
	for _, n := range po.Cluster.PDs() {
		if bad := po.checkAllocations(p, n); bad != nil {
			return bad
		}
	}
	po.CountChecks(checkTimestampsAhead, 1)
	ahead := time.Duration(po.physical)*time.Millisecond - po.Knobs.PD.ClockOrigin - time.Duration(p.Now())
	if po.physical > 0 && ahead > aheadMax {
		return checkTimestampsAhead.Violation("timestamp %d is %v ahead of the clock", po.physical, ahead)
	}
	if po.Config.Regions <= knobs.ManyRegions {
		if bad := po.checkView(po.Cluster.PD()); bad != nil {
			return bad
		}
	}
	// A member that is down, was stalled or had a clock jump may not have checked its timeouts yet.
	if leader := po.Cluster.PDLeader(); leader != 0 && po.CurrentHealth().IsHealthy(leader) {
		po.CountChecks(checkOperatorEnds, 1)
		return overdueOperator(po.Cluster.PD(), po.Knobs.PD.OperatorTimeout, po.Knobs.PD.ScheduleEvery)
	}
	return nil
}

// checkAllocations requests IDs and timestamps from a member, whether or not it is the leader. The
// requests are sequential, so each response must be higher than the previous one.
func (po *pdObserver) checkAllocations(p world.Proc, member world.NodeID) *checker.Violation {
	incarnation := po.Cluster.PDMember(member)
	ids := callMember(p, member, &pdpb.AllocIDRequest{Count: observeIDs}).GetAllocId()
	if last := ids.GetId(); last != 0 {
		// A response holds the last ID of its batch.
		first := last - uint64(ids.GetCount()) + 1
		po.CountChecks(checkIDs, int(ids.GetCount()))
		if first <= po.id {
			return checkIDs.Violation("ID %d was allocated after ID %d", first, po.id)
		}
		reserved, _, known := po.reserved(member, incarnation)
		if known && last > reserved {
			return checkIDs.Violation("ID %d was allocated, but the log reserves IDs only up to %d", last, reserved)
		}
		for id := first; id <= last; id++ {
			// The invariants check that no region or peer gets one of the observer's IDs.
			po.Observer.Invariants.RecordID(id, 0, 0)
		}
		po.id = last
	}
	// Request timestamps twice, so that both often fall in the same millisecond.
	if bad := po.checkTimestampOrder(p, member, incarnation); bad != nil {
		return bad
	}
	return po.checkTimestampOrder(p, member, incarnation)
}

// checkTimestampOrder requests a batch of timestamps from a member, and checks that the batch
// follows the previous one and is reserved. A missing response is not a violation.
func (po *pdObserver) checkTimestampOrder(
	p world.Proc, member world.NodeID, incarnation *pd.Member,
) *checker.Violation {
	tso := callMember(p, member, &pdpb.TsoRequest{Count: observeTimestamps}).GetTso()
	ts := tso.GetTimestamp()
	if ts == nil {
		return nil
	}
	po.CountChecks(checkTimestamps, int(tso.GetCount()))

	// A response holds the last timestamp of its batch, and the whole batch has one physical part.
	physical := ts.GetPhysical()
	first := ts.GetLogical() - int64(tso.GetCount()) + 1
	if physical < po.physical || (physical == po.physical && first <= po.logical) {
		return checkTimestamps.Violation("timestamp %d.%d was allocated after %d.%d",
			physical, first, po.physical, po.logical)
	}
	_, reserved, known := po.reserved(member, incarnation)
	if known && physical > reserved {
		return checkTimestamps.Violation(
			"timestamp %d.%d was allocated, but the log reserves timestamps only up to %d", physical, first, reserved)
	}
	po.physical = physical
	po.logical = ts.GetLogical()
	return nil
}

// reserved returns the highest ID and the highest timestamp that are reserved in a member's log.
// The member must have just responded to a request. The next leader may allocate anything above
// these values. The values are unknown if the member has restarted since the request.
func (po *pdObserver) reserved(member world.NodeID, incarnation *pd.Member) (id uint64, ms int64, known bool) {
	if incarnation == nil || po.Cluster.PDMember(member) != incarnation {
		return 0, 0, false
	}
	id, ms = po.Cluster.PDReserved(member)
	return id, ms, true
}

// callMember sends a request to a PD member. The response is empty if none arrives.
func callMember(p world.Proc, member world.NodeID, req proto.Message) *ordealpb.PDResponse {
	wrapped := wire.Wrap(&ordealpb.PDRequest{}, req)
	resp, _ := kvclient.ProcCaller(p).CallPD(world.Addr{Node: member}, wrapped, ObserveTimeout)
	return resp
}

// overdueOperator returns a violation for an operator that has exceeded its timeout or whose
// timeout is too long. usual is PD's configured timeout, which an operator may exceed by
// schedule.TimeoutFactorMax. tick is the interval between PD's scheduling ticks.
func overdueOperator(m *pd.Member, usual, tick time.Duration) *checker.Violation {
	if o, by := m.Overdue(); by > max(overdueTicks*tick, time.Second) {
		return checkOperatorEnds.Violation("an operator has exceeded its timeout by %v: %s", by, names.Operator(o))
	}
	limit := schedule.TimeoutFactorMax * usual
	for _, o := range m.Operators() {
		if o.Timeout > limit {
			return checkOperatorEnds.Violation("an operator has a timeout of %v, above the limit of %v: %s",
				o.Timeout, limit, names.Operator(o))
		}
	}
	return nil
}

// checkView compares PD's view of each region with the previous observation.
func (po *pdObserver) checkView(m *pd.Member) *checker.Violation {
	po.CountChecks(checkPDView, 1)
	po.CountChecks(checkPDOverlap, 1)
	if m != po.leader || m.Term() != po.term {
		po.leader = m
		po.term = m.Term()
		po.known = map[uint64]pdRegion{}
	}

	// The regions are sorted by start key, so only neighbors can overlap.
	var left *metapb.Region
	for _, r := range m.Regions() {
		epoch := checker.Epoch{
			ConfVer: r.Region.GetRegionEpoch().GetConfVer(),
			Version: r.Region.GetRegionEpoch().GetVersion(),
		}
		last := po.known[r.ID()]
		if epoch.Before(last.epoch) || r.Term < last.term {
			return checkPDView.Violation("PD's view of a region regressed to %s from %s of term %d",
				names.RegionAs(r.String(), r.Region), last.epoch, last.term)
		}
		po.known[r.ID()] = pdRegion{epoch: epoch, term: r.Term}

		if left != nil && extendsPast(left, r.Region.GetStartKey()) {
			return checkPDOverlap.Violation("two regions overlap in PD's view: %s and %s",
				names.Region(left), names.RegionAs(r.String(), r.Region))
		}
		left = r.Region
	}
	return nil
}

// extendsPast reports whether r ends after key.
func extendsPast(r *metapb.Region, key []byte) bool {
	return len(r.GetEndKey()) == 0 || string(r.GetEndKey()) > string(key)
}
