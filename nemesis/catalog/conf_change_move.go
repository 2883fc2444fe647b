package catalog

import (
	"fmt"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var replicaMoves = fault.Variant{
	Name:      "conf-change/replace",
	About:     "a replica moves to another store",
	Change:    world.MembershipChange,
	Busy:      800 * time.Millisecond,
	StoresMin: 2,
	Traits:    fault.NeedsSpareStore | fault.ChangesReplicas,
	Needs:     []fault.Requirement{fault.NeedRegions},
	Generate:  randomReplace,
	Forms: []fault.Form{{
		Text:      "conf-change replace region({Region}) {From}->{To}",
		Prototype: ConfChange{Kind: ReplaceReplica},
		Needs:     []fault.Requirement{needMembers},
		About:     "adds a voter, then removes another",
		Step:      "adds a replica of {Region} on {To}, and then removes the one on {From}",
	}, {
		Text:      "replace region({Region}) {From}->{To} [joint]",
		Prototype: replicaMove{},
		Needs:     []fault.Requirement{needReplicaMoves},
		About: "adds and promotes a learner, then removes the old replica; with joint, the two are " +
			"swapped atomically. Without joint, a system may move the replica in its own way",
		Step: "moves a replica of {Region} from {From} to {To}[, through a joint configuration{Joint}]",
	}},
}

// replicaMove moves a replica of a region to another store, as PD would: the new replica is a
// learner until it has caught up, and then replaces the old one.
type replicaMove struct {
	Region uint64
	// From is an index into the stores of the region's voters.
	From uint64
	// To is an index into the running stores that have no replica of the region.
	To uint64
	// Joint swaps the two replicas atomically instead of in two steps.
	Joint bool
}

// Needs returns the capability that Joint requires.
func (f replicaMove) Needs() []fault.Requirement {
	if f.Joint {
		return []fault.Requirement{needJointMembers}
	}
	return nil
}

func (f replicaMove) Inject(s *fault.Scope) (fault.Evidence, error) {
	before := s.SelectRegion(f.Region)
	from, to := selectReplicaMove(s, before, f.From, f.To)
	err := f.move(s, before.ID, from, to)
	evidence := membershipEvidence(s, before, 1 /* steps */, err == nil)
	return evidence, err
}

// selectReplicaMove returns the store of the i-th voter of a region and the k-th spare store. It skips the
// fault if the replica must not move.
func selectReplicaMove(s *fault.Scope, r target.Region, i, k uint64) (from, to world.NodeID) {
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
func (f replicaMove) move(s *fault.Scope, region uint64, from, to world.NodeID) error {
	if target.Has[target.ReplicaMoves](s.Target) && !f.Joint {
		err := s.Capability[target.ReplicaMoves]().MoveReplica(s, region, from, to)
		return fault.Wrapf(err, "move the replica of region %d from %s to %s", region, s.Name(from), s.Name(to))
	}
	if !target.Has[target.JointMembers](s.Target) { // the target has no learners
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

func randomReplace(d *fault.Dice) fault.Fault {
	if xrand.OneIn(d.Rand, 4) {
		return ConfChange{Kind: ReplaceReplica, Region: d.Region(), From: d.Ordinal(), To: d.Ordinal()}
	}
	f := replicaMove{Region: d.Region(), From: d.Ordinal(), To: d.Ordinal()}
	f.Joint = xrand.OneIn(d.Rand, 2)
	return f
}

var needMoves = fault.ProcessOnly(fault.Requires[target.Moves]("moves of slots, or moves in steps"))

var moves = fault.Variant{
	Name:      "conf-change/move",
	About:     "a hash slot or a replica moves in steps, with requests and faults between them",
	Change:    world.KeyMove,
	Weight:    3, // with hash slots, it replaces the splits, merges and conf changes
	Busy:      150 * time.Millisecond,
	StoresMin: 2,
	Traits:    fault.ChangesReplicas,
	Needs:     []fault.Requirement{fault.NeedRegions, needMoves},
	Generate:  randomMove,
	Forms: []fault.Form{{
		Text:      "move region({Region}) pick({Pick}) to({To}) hold({Hold:1ns..1h})",
		Prototype: move{},
		About: "moves a slot that clients use to another region, or a replica to another store, and waits " +
			"for TIME between the steps. If an earlier move is unfinished, it resumes that one instead",
		Step: "moves [{Pick} from ]{Region} to {To}, and waits for {Hold} between the steps",
	}},
}

// move moves a slot or a replica. It stays at each intermediate state for a while, because clients
// and other faults would otherwise rarely meet that state.
type move struct {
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
var halfMoved = fault.Subject{Kind: world.NodeDisturbed, Node: target.AnyNode, Aspect: move{}}

// Inject performs the steps in order, and stops at one that keeps failing. The next move then resumes
// there, because a second move of a region that is half moved would be an operator's error.
func (f move) Inject(s *fault.Scope) (e fault.Evidence, err error) {
	mover := s.Capability[target.Moves]()
	m, resumed := mover.UnfinishedMove()
	if resumed {
		e = fault.WithoutEffect("resumed an unfinished move")
	} else {
		// The aftereffects of earlier moves would hold again during this one.
		s.EndAftereffects(halfMoved)
		if m, err = mover.BeginMove(s, f.choose(s), f.Pick); err != nil {
			s.Skipf("%v", err)
		}
	}
	noteMove(s, m)
	s.AddAftereffect(fault.Aftereffect{Subject: halfMoved, Holds: func() bool {
		_, isUnfinished := mover.UnfinishedMove()
		return isUnfinished
	}})

	for i, step := range m.Steps {
		if i > 0 {
			s.Sleep(f.Hold)
		}
		if err := retryChange(s, mover.ContinueMove); err != nil {
			mover.EndMove(s)
			stopped := fault.WithoutEffect("the move of %s stopped at the step %s", describeMove(m, s.Target), step)
			stopped.TookEffect = i > 0
			return e.Merge(stopped), err
		}
	}
	if mover.EndMove(s) {
		return e.Merge(fault.WithEffect("moved %s", describeMove(m, s.Target))), nil
	}
	pending := fault.WithoutEffect("requested the move of %s, which the regions do not show yet",
		describeMove(m, s.Target))
	return e.Merge(pending), nil
}

// choose selects the regions and the stores of a new move.
func (f move) choose(s *fault.Scope) target.Move {
	r := s.SelectRegionWithLeader(f.Region)
	if !s.Capability[target.Moves]().MovesSlots() {
		from, to := selectReplicaMove(s, r, f.Pick, f.To)
		return target.Move{Region: r.ID, From: from, To: to}
	}
	others := xslices.Filter(target.RegionsOf(s.Target), func(o target.Region) bool {
		return o.ID != r.ID && target.HasLiveLeader(s.Target, o)
	})
	if len(others) == 0 {
		s.Skipf("no region other than %d has a running leader", r.ID)
	}
	other := xslices.Nth(others, f.To)
	return target.Move{Region: r.ID, Other: other.ID, From: r.Leader, To: other.Leader}
}

func noteMove(s *fault.Scope, m target.Move) {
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
			phrase.Region(m.Region), target.NameOf(t, m.From), target.NameOf(t, m.To))
	}
	return phrase.Format("%s from %s on %s to %s on %s",
		m.Subject, phrase.Region(m.Region), target.NameOf(t, m.From), phrase.Region(m.Other), target.NameOf(t, m.To))
}

// randomMove holds each step for up to an election time. Short holds suffice for requests, and long ones
// let a failover happen between two steps.
func randomMove(d *fault.Dice) fault.Fault {
	shortest, _ := d.ElectionRange()
	hold := d.LogUniform(shortest, d.Election())
	return move{Region: d.Region(), Pick: d.Ordinal(), To: d.Ordinal(), Hold: hold}
}
