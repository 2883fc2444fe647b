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
	Joint bool
}

// Needs returns the capability that Joint requires.
func (f replaceFault) Needs() []requirement {
	if f.Joint {
		return []requirement{needJointMembers}
	}
	return nil
}

func (f replaceFault) Inject(s *Scope) (Evidence, error) {
	before := s.SelectRegion(f.Region)
	from, to := selectReplicaMove(s, before, f.From, f.To)
	err := f.move(s, before.ID, from, to)
	evidence := membershipEvidence(s, before, 1 /* steps */, err == nil)
	return evidence, err
}

// selectReplicaMove returns the store of the i-th voter of a region and the k-th spare store. It skips the
// fault if the replica must not move.
func selectReplicaMove(s *Scope, r target.Region, i, k uint64) (from, to world.NodeID) {
	to = s.SelectSpareStore("To", r, k)
	voters := s.NonEmpty(r.Voters(), "region %d has no voter", r.ID)
	from = s.ChooseNode("From", voters, i)
	newVoters := xslices.Without(voters, from)
	newVoters = append(newVoters, to)
	s.SkipFor(unsafeVotersReason(s.Target, r, newVoters))
	return from, to
}

// move makes the new replica a voter before it removes the old one, so that the number of voters
// never drops.
func (f replaceFault) move(s *Scope, region uint64, from, to world.NodeID) error {
	if has[target.ReplicaMoves](s.Target) && !f.Joint {
		err := s.Capability[target.ReplicaMoves]().MoveReplica(s, region, from, to)
		return wrapf(err, "move the replica of region %d from %s to %s", region, s.Name(from), s.Name(to))
	}
	if !has[target.JointMembers](s.Target) { // the target has no learners
		_, err := ConfChange{Kind: ReplaceReplica}.request(s, region, from, to)
		return err
	}
	if f.Joint {
		swap := []target.PeerChange{{Kind: target.MakeVoter, Store: to}, {Kind: target.MakeLearner, Store: from}}
		if err := enterJoint(s, region, swap, false /* explicit */); err != nil {
			return err
		}
		// The leader leaves the joint configuration automatically, and accepts no other change
		// until then.
		awaitRegion(s, region, true /* wait */, func(r target.Region) bool { return !r.Joint })
	} else if err := changePeer(s, region, to, target.MakeLearner, target.MakeVoter); err != nil {
		return err
	}
	return changePeer(s, region, from, target.Drop)
}

func randomReplace(d *Dice) Fault {
	if xrand.OneIn(d.rng, 4) {
		return ConfChange{Kind: ReplaceReplica, Region: d.region(), From: d.ordinal(), To: d.ordinal()}
	}
	f := replaceFault{Region: d.region(), From: d.ordinal(), To: d.ordinal()}
	f.Joint = xrand.OneIn(d.rng, 2)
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

// Inject performs the steps in order, and stops at one that keeps failing. The next move then resumes
// there, because a second move of a region that is half moved would be an operator's error.
func (f moveFault) Inject(s *Scope) (e Evidence, err error) {
	mover := s.Capability[target.Moves]()
	m, resumed := mover.UnfinishedMove()
	if resumed {
		e = withoutEffect("resumed an unfinished move")
	} else {
		// The aftereffects of earlier moves would hold again during this one.
		s.EndAftereffects(halfMoved)
		if m, err = mover.BeginMove(s, f.choose(s), f.Pick); err != nil {
			s.Skipf("%v", err)
		}
	}
	noteMove(s, m)
	s.AddAftereffect(aftereffect{subject: halfMoved, holds: func() bool {
		_, isUnfinished := mover.UnfinishedMove()
		return isUnfinished
	}})

	for i, step := range m.Steps {
		if i > 0 {
			s.Sleep(f.Hold)
		}
		if err := retryChange(s, mover.ContinueMove); err != nil {
			mover.EndMove(s)
			stopped := withoutEffect("the move of %s stopped at the step %s", describeMove(m, s.Target), step)
			stopped.TookEffect = i > 0
			return e.merge(stopped), err
		}
	}
	if mover.EndMove(s) {
		return e.merge(withEffect("moved %s", describeMove(m, s.Target))), nil
	}
	pending := withoutEffect("requested the move of %s, which the regions do not show yet", describeMove(m, s.Target))
	return e.merge(pending), nil
}

// choose selects the regions and the stores of a new move.
func (f moveFault) choose(s *Scope) target.Move {
	r := s.SelectRegionWithLeader(f.Region)
	if !s.Capability[target.Moves]().MovesSlots() {
		from, to := selectReplicaMove(s, r, f.Pick, f.To)
		return target.Move{Region: r.ID, From: from, To: to}
	}
	others := xslices.Filter(regionsOf(s.Target), func(o target.Region) bool { return o.ID != r.ID && hasLiveLeader(s.Target, o) })
	if len(others) == 0 {
		s.Skipf("no region other than %d has a running leader", r.ID)
	}
	other := xslices.Nth(others, f.To)
	return target.Move{Region: r.ID, Other: other.ID, From: r.Leader, To: other.Leader}
}

func noteMove(s *Scope, m target.Move) {
	s.NoteRegion(target.Region{ID: m.Region})
	s.Note("Pick", m.Subject)
	if m.Other == 0 {
		s.Note("To", s.Name(m.To))
		return
	}
	s.Note("To", fmt.Sprintf("region %d", m.Other))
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
func randomMove(d *Dice) Fault {
	shortest, _ := d.electionRange()
	hold := d.logUniform(shortest, d.election())
	return moveFault{Region: d.region(), Pick: d.ordinal(), To: d.ordinal(), Hold: hold}
}
