package nemesis

import (
	"fmt"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var replicaMoves = Variant{
	Name:      "conf-change/replace",
	About:     "a replica moves to another store",
	Change:    world.MembershipChange,
	busy:      800 * time.Millisecond,
	storesMin: 2,
	traits:    needsSpareStore | changesReplicas,
	needs:     []requirement{needRegions},
	generate:  randomReplace,
	forms: []form{{
		text:      "conf-change replace region({Region}) {From}->{To}",
		prototype: ConfChange{Kind: ReplaceReplica},
		needs:     []requirement{needMembers},
		about:     "adds a voter, then removes another",
		step:      "adds a replica of {Region} on {To}, and then removes the one on {From}",
	}, {
		text:      "replace region({Region}) {From}->{To} [joint]",
		prototype: replaceFault{},
		needs:     []requirement{needReplicaMoves},
		about: "adds and promotes a learner, then removes the old replica; with joint, the two are " +
			"swapped atomically. Without joint, a system may move the replica in its own way",
		step: "moves a replica of {Region} from {From} to {To}[, through a joint configuration{Joint}]",
	}},
}

// replaceFault moves a replica of a region to another store, as PD would: the new replica is a
// learner until it has caught up, and then replaces the old one.
type replaceFault struct {
	Region uint64
	// From is an index into the stores of the region's voters.
	From uint64
	// To is an index into the running stores that have no replica of the region.
	To uint64
	// Joint swaps the two replicas atomically instead of in two steps.
	Joint jointSwap
}

// jointSwap is an option that requires joint configurations.
type jointSwap bool

// needs returns the capabilities that the option requires; see needsOf.
func (j jointSwap) needs() []requirement {
	if j {
		return []requirement{needJointMembers}
	}
	return nil
}

func (f replaceFault) apply(p world.Proc, t target.Target) (Evidence, error) {
	before := selectRegion(t, f.Region)
	from, to := selectReplicaMove(t, before, f.From, f.To)
	err := f.move(p, t, before.ID, from, to)
	evidence := membershipEvidence(p, t, before, 1 /* steps */, err == nil)
	return evidence, err
}

// selectReplicaMove returns the store of the i-th voter of a region and the k-th spare store. It skips the
// fault if the replica must not move.
func selectReplicaMove(t target.Target, r target.Region, i, k uint64) (from, to world.NodeID) {
	to = selectSpareStore(t, "To", r, k)
	voters := nonEmpty(r.Voters(), "region %d has no voter", r.ID)
	from = chooseNode(t, "From", voters, i)
	newVoters := without(voters, []world.NodeID{from})
	newVoters = append(newVoters, to)
	skipFor(unsafeVotersReason(t, r, newVoters))
	return from, to
}

// move makes the new replica a voter before it removes the old one, so that the number of voters
// never drops.
func (f replaceFault) move(p world.Proc, t target.Target, region uint64, from, to world.NodeID) error {
	if has[target.ReplicaMoves](t) && !bool(f.Joint) {
		err := capability[target.ReplicaMoves](t).MoveReplica(p, region, from, to)
		return wrapf(err, "move the replica of region %d from %s to %s", region, NameOf(t, from), NameOf(t, to))
	}
	if !has[target.JointMembers](t) { // the target has no learners
		_, err := ConfChange{Kind: ReplaceReplica}.request(p, t, region, from, to)
		return err
	}
	if f.Joint {
		swap := []target.PeerChange{{Kind: target.MakeVoter, Store: to}, {Kind: target.MakeLearner, Store: from}}
		if err := enterJoint(p, t, region, swap, false /* explicit */); err != nil {
			return err
		}
		// The leader leaves the joint configuration automatically, and accepts no other change
		// until then.
		awaitRegion(p, t, region, true /* wait */, func(r target.Region) bool { return !r.Joint })
	} else if err := changePeer(p, t, region, to, target.MakeLearner, target.MakeVoter); err != nil {
		return err
	}
	return changePeer(p, t, region, from, target.Drop)
}

func randomReplace(g *generator) Fault {
	if xrand.OneIn(g.rng, 4) {
		return ConfChange{Kind: ReplaceReplica, Region: g.region(), From: g.ordinal(), To: g.ordinal()}
	}
	f := replaceFault{Region: g.region(), From: g.ordinal(), To: g.ordinal()}
	f.Joint = jointSwap(xrand.OneIn(g.rng, 2))
	return f
}

var needMoves = processOnly(requirementOf[target.Moves]("moves of slots, or moves in steps"))

var moves = Variant{
	Name:      "conf-change/move",
	About:     "a hash slot or a replica moves in steps, with requests and faults between them",
	Change:    world.KeyMove,
	weight:    3, // with hash slots, it replaces the splits, merges and conf changes
	busy:      150 * time.Millisecond,
	storesMin: 2,
	traits:    changesReplicas,
	needs:     []requirement{needRegions, needMoves},
	generate:  randomMove,
	forms: []form{{
		text:      "move region({Region}) pick({Pick}) to({To}) hold({Hold:1ns..1h})",
		prototype: moveFault{},
		about: "moves a slot that clients use to another region, or a replica to another store, and waits " +
			"for TIME between the steps. If an earlier move is unfinished, it resumes that one instead",
		step: "moves [{Pick} from ]{Region} to {To}, and waits for {Hold} between the steps",
	}},
}

// moveFault moves a slot or a replica. It stays at each intermediate state for a while, because clients
// and other faults would otherwise rarely meet that state.
type moveFault struct {
	Region uint64
	// Pick is an index into the region's slots that clients use, or into its voters.
	Pick uint64
	// To is an index into the other regions that have a running leader, or into the spare stores.
	To uint64
	// Hold is the time between two steps.
	Hold time.Duration
}

// halfMoved is the impairment between the steps of a move, in which any node may refuse its keys.
// HealAll completes no move, so it lasts until a later move or the target's own repair has done so.
var halfMoved = subject{kind: world.NodeDisturbed, node: target.AnyNode, aspect: moveFault{}}

// apply performs the steps in order, and stops at one that keeps failing. The next move then resumes
// there, because a second move of a region that is half moved would be an operator's error.
func (f moveFault) apply(p world.Proc, t target.Target) (e Evidence, err error) {
	mover := capability[target.Moves](t)
	m, resumed := mover.UnfinishedMove()
	if resumed {
		e = withoutEffect("resumed an unfinished move")
	} else {
		// The aftereffects of earlier moves would hold again during this one.
		rowOf(t).table.endAftereffects(func(a *aftereffect) bool { return a.subject == halfMoved })
		if m, err = mover.BeginMove(p, f.choose(t), f.Pick); err != nil {
			skipf("%v", err)
		}
	}
	noteMove(m, t)
	addAftereffect(t, aftereffect{subject: halfMoved, holds: func() bool {
		_, isUnfinished := mover.UnfinishedMove()
		return isUnfinished
	}})

	for i, step := range m.Steps {
		if i > 0 {
			p.Sleep(f.Hold)
		}
		if err := retryChange(p, mover.ContinueMove); err != nil {
			mover.EndMove(p)
			stopped := withoutEffect("the move of %s stopped at the step %s", describeMove(m, t), step)
			stopped.TookEffect = i > 0
			return e.merge(stopped), err
		}
	}
	if mover.EndMove(p) {
		return e.merge(withEffect("moved %s", describeMove(m, t))), nil
	}
	pending := withoutEffect("requested the move of %s, which the regions do not show yet", describeMove(m, t))
	return e.merge(pending), nil
}

// choose selects the regions and the stores of a new move.
func (f moveFault) choose(t target.Target) target.Move {
	r := selectRegionWithLeader(t, f.Region)
	if !capability[target.Moves](t).MovesSlots() {
		from, to := selectReplicaMove(t, r, f.Pick, f.To)
		return target.Move{Region: r.ID, From: from, To: to}
	}
	others := xslices.Filter(regionsOf(t), func(o target.Region) bool { return o.ID != r.ID && hasLiveLeader(t, o) })
	if len(others) == 0 {
		skipf("no region other than %d has a running leader", r.ID)
	}
	other := nth(others, f.To)
	return target.Move{Region: r.ID, Other: other.ID, From: r.Leader, To: other.Leader}
}

func noteMove(m target.Move, t target.Target) {
	noteRegion(t, target.Region{ID: m.Region})
	note(t, "Pick", m.Subject)
	if m.Other == 0 {
		note(t, "To", NameOf(t, m.To))
		return
	}
	note(t, "To", fmt.Sprintf("region %d", m.Other))
}

func describeMove(m target.Move, t target.Target) phrase.Text {
	if m.Other == 0 {
		return phrase.Format("the replica of %s from %s to %s",
			phrase.Region(m.Region), NameOf(t, m.From), NameOf(t, m.To))
	}
	return phrase.Format("%s from %s on %s to %s on %s",
		m.Subject, phrase.Region(m.Region), NameOf(t, m.From), phrase.Region(m.Other), NameOf(t, m.To))
}

// randomMove holds each step for up to an election time. Short holds suffice for requests, and long ones
// let a failover happen between two steps.
func randomMove(g *generator) Fault {
	shortest, _ := g.electionRange()
	hold := g.logUniform(shortest, g.election())
	return moveFault{Region: g.region(), Pick: g.ordinal(), To: g.ordinal(), Hold: hold}
}
