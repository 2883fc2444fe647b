package steps

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis/catalog"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// CheckRebuiltPD compares a rebuilt PD with the one that a disaster has destroyed.
var CheckRebuiltPD = state.NewCheck("rebuilt PD contradicts the lost one",
	"A rebuilt PD allocates IDs and timestamps above all earlier ones, and retains the stores and the policy.")

const (
	// pdClockJump is how far the clocks of the PD that is about to be lost are set ahead. The new
	// members' clocks are correct, so that only the stores can know the highest timestamp.
	pdClockJump = time.Hour
	// checkpointHeartbeats is the number of store heartbeats within which every store has received
	// a change of PD's state.
	checkpointHeartbeats = 5
)

// pdLoss is the part of a disaster that loses PD's data. Its methods do nothing unless losesPD is
// set.
//
// The new members start with empty disks and rebuild PD's state from the stores, which keep
// checkpoints of it. pdLoss records what the old PD had promised to its clients, and checks that
// the rebuilt PD keeps those promises.
type pdLoss struct {
	*disaster
	// id is the last ID that the lost PD has allocated.
	id uint64
	// timestamp is the last timestamp that it has allocated.
	timestamp uint64
	// policy is the placement policy of the lost PD.
	policy *ordealpb.PlacementPolicy
	// stores lists the stores that the lost PD knew.
	stores []*metapb.Store
	// spared is a member that keeps its disk, or 0.
	spared world.NodeID
}

// prepare records PD's state, and keeps allocating IDs and timestamps until PD is lost.
func (l *pdLoss) prepare() {
	if !l.losesPD {
		return
	}
	if sc, _, occurs := l.Choose(jumpClocksAction, state.Certain); occurs {
		l.jumpClocks(sc)
	}
	err := l.Retry(disasterProc, pdLeaderTimeout, func(p world.Proc) error {
		cl := l.Cluster.Client(p)
		var policyErr, storesErr error
		l.policy, policyErr = cl.Policy(&ordealpb.PolicyRequest{})
		l.stores, storesErr = cl.Stores()
		allocErr := l.allocate(cl)
		return errors.Join(policyErr, storesErr, allocErr)
	})
	l.Must(err, "read PD's state before a disaster")
	l.Advance(l.Knobs.Ticks(checkpointHeartbeats * l.Knobs.Store.StoreHeartbeatTicks))

	// If the clocks jump while the stores cannot reach PD, no checkpoint covers the timestamps.
	// The stores must then refuse writes, or the rebuilt PD must exceed their timestamps. The
	// ledger checks that.
	sc, _, hides := l.Choose(hidePDAction, hidePDOdds)
	if hides && l.Workload.Transactions && len(l.failed) == 0 && sc.Allows("partition/pd") {
		sc.Inject(catalog.SeparationFromPD(l.Cluster, l.Cluster.Stores()...))
		l.jumpClocks(sc)
		return
	}
	l.World.Go(cluster.ProbeNode, disasterProc, func(p world.Proc) {
		cl := l.Cluster.Client(p)
		for l.ledger.beforeDisaster {
			_ = l.allocate(cl) // PD is about to be lost
			p.Sleep(checks.ObserveEvery)
		}
	})
}

// jumpClocks sets the clocks of all members ahead by pdClockJump.
func (l *pdLoss) jumpClocks(sc state.Script) {
	if !sc.Act("clock/skew", "sets the clocks of %s ahead by %v", l.Mention(l.Cluster.PDs()...), pdClockJump) {
		return
	}
	for _, n := range l.Cluster.PDs() {
		err := l.World.JumpClock(n, pdClockJump)
		l.Must(err, "set the clock of %s", l.Mention(n))
	}
}

// allocate allocates an ID and a timestamp, and records them if they are from the PD to be lost.
func (l *pdLoss) allocate(cl *kvclient.Client) error {
	id, idErr := cl.AllocID()
	timestamp, timestampErr := cl.Timestamp()
	if l.ledger.beforeDisaster {
		l.id = max(l.id, id)
		l.timestamp = max(l.timestamp, timestamp)
	}
	return errors.Join(idErr, timestampErr)
}

// loseDisks loses the disks of all members, or of all but one.
func (l *pdLoss) loseDisks() {
	if !l.losesPD {
		return
	}
	members := l.Cluster.PDs()
	if len(members) >= 3 && l.rng.IntN(2) == 0 {
		n := members[l.rng.IntN(len(members))]
		// A fenced member has no data to keep.
		if !l.Cluster.IsFenced(n) {
			l.spared = n
		}
	}
	wiped := xslices.Filter(members, func(n world.NodeID) bool { return n != l.spared })
	what := phrase.Format("stops PD, and wipes the disks of %s", l.Mention(wiped...))
	l.Step.RecordStop(state.NewAction(DisasterVariant, l.Action, what), members...)
	l.Observer.Members.AllowRestartedGroups()
	err := l.Cluster.LosePD(l.spared)
	l.Must(err, "lose PD's data")
}

// restartMembers starts the members at random intervals. The spared member starts at any position
// among them, and the new leader may lose power during the rebuild.
func (l *pdLoss) restartMembers() {
	if !l.losesPD {
		return
	}
	members := l.Cluster.PDs()
	for _, i := range l.rng.Perm(len(members)) {
		l.Note("starts %s for the rebuild", l.Mention(members[i]))
		err := l.Cluster.Restart(members[i])
		l.Must(err, "start %s", l.Mention(members[i]))
		l.Advance(time.Duration(l.rng.Int64N(int64(time.Second))))
	}
	sc, _, crashes := l.Choose(rebuildCrashAction, rebuildCrashOdds)
	if leader := l.Cluster.PDLeader(); crashes && leader != 0 {
		sc.PowerCycle(leader)
	}
}

// checkRebuild waits for the rebuild, and compares the result with the lost PD.
func (l *pdLoss) checkRebuild() {
	if !l.losesPD {
		return
	}
	l.CountChecks(CheckRebuiltPD, 1)
	problem := ""
	err := l.Retry(disasterProc, state.SettleTimeout, func(p world.Proc) (err error) {
		problem, err = l.compare(l.Cluster.Client(p))
		return err
	})
	if err != nil {
		l.Violate(checkRecovers, "PD does not serve %v after the loss of %s: %v",
			state.SettleTimeout, l.describe(), err)
		return
	}
	l.Verify(CheckRebuiltPD, problem, "after the loss of %s", l.describe())
}

// compare describes a difference between the rebuilt PD and the lost one, or returns "".
// It returns an error if PD does not respond yet. The failed stores are not compared, because the
// recovery changes their state.
func (l *pdLoss) compare(cl *kvclient.Client) (problem string, err error) {
	id, idErr := cl.AllocID()
	timestamp, timestampErr := cl.Timestamp()
	policy, policyErr := cl.Policy(&ordealpb.PolicyRequest{})
	stores, storesErr := cl.Stores()
	if err := errors.Join(idErr, timestampErr, policyErr, storesErr); err != nil {
		return "", err
	}

	switch {
	case id <= l.id:
		return fmt.Sprintf("PD allocated ID %d after ID %d", id, l.id), nil
	case timestamp <= l.timestamp:
		return fmt.Sprintf("PD allocated timestamp %d after timestamp %d", timestamp, l.timestamp), nil
	case !proto.Equal(policy, l.policy):
		return "PD has another policy: " + wire.Difference(policy, l.policy), nil
	}
	for _, want := range l.stores {
		got := xslices.Find(stores, func(s *metapb.Store) bool { return s.GetId() == want.GetId() })
		difference := wire.Difference(l.stablePart(got), l.stablePart(want))
		if difference != "" && !slices.Contains(l.failed, world.NodeID(want.GetId())) {
			return fmt.Sprintf("PD has another record of store %d: %s", want.GetId(), difference), nil
		}
	}
	return "", nil
}

// stablePart returns the part of a store's record that cannot have changed since prepare. If a
// fault has relabeled the store, a replayed registration may have restored former labels for a
// while. Those are compared once the cluster has settled instead; see Sim.PDViewDiff. s may be nil.
func (l *pdLoss) stablePart(s *metapb.Store) *metapb.Store {
	if !l.Cluster.IsRelabeled(world.NodeID(s.GetId())) {
		return s
	}
	s = proto.CloneOf(s)
	s.Labels = xslices.Filter(s.GetLabels(), clustersim.IsReservedLabel)
	return s
}
