package catalog

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var confChanges = fault.Variant{
	Name:      "conf-change/simple",
	About:     "voters are added and removed, one at a time",
	Change:    world.MembershipChange,
	Busy:      300 * time.Millisecond,
	StoresMin: 2,
	Needs:     []fault.Requirement{fault.NeedRegions, needMembers},
	Generate:  randomConfChange,
	Traits:    fault.ChangesReplicas,
	Forms: []fault.Form{
		{
			Text:      "conf-change add region({Region}) on({To})",
			Prototype: ConfChange{Kind: AddReplica},
			Traits:    fault.NeedsSpareStore,
			About:     "adds a replica on store number TO, counting only stores without a replica of the region",
			Step:      "adds a replica of {Region} on {To}",
		},
		{
			Text:      "conf-change remove region({Region}) from({From})",
			Prototype: ConfChange{Kind: RemoveReplica},
			About:     "removes the region's replica at index FROM",
			Step:      "removes the replica of {Region} from {From}",
		},
		{
			Text:      "conf-change shrink region({Region})",
			Prototype: ConfChange{Kind: ShrinkRegion},
			About:     "removes all replicas except the leader's",
			Step:      "removes all replicas of {Region} except the leader's",
		},
	},
}

// ConfChangeKind is a kind of membership change.
type ConfChangeKind uint8

// The kinds of membership change. ReplaceReplica is an addition followed by a removal, and
// ShrinkRegion leaves a single replica.
const (
	AddReplica ConfChangeKind = iota + 1
	RemoveReplica
	ReplaceReplica
	ShrinkRegion
)

// ReplicasMin is the minimum number of replicas left by any removal except ShrinkRegion, because a
// single replica tolerates no failure.
const ReplicasMin = 2

// ConfChange changes the replicas of a region.
type ConfChange struct {
	Kind   ConfChangeKind
	Region uint64
	// From selects the replica to remove or replace. It is an index into the stores that hold the
	// region, modulo their number.
	From uint64
	// To selects the store for a new replica. It is an index into the running stores that do not
	// hold the region, modulo their number.
	To uint64
}

// Inject requests the change and waits briefly for the epoch to increase.
func (f ConfChange) Inject(s *fault.Scope) (fault.Evidence, error) {
	before := s.SelectRegion(f.Region)
	if f.Kind == ShrinkRegion {
		return shrink(s, before)
	}
	from := s.ChooseNode("From", before.Stores(), f.From)
	voters := before.Voters() // after an addition, and before a removal
	var to world.NodeID
	if f.Kind != RemoveReplica {
		to = s.SelectSpareStore("To", before, f.To)
		voters = append(voters, to)
	}
	// Adding a replica and removing a learner are always safe.
	if f.Kind == ReplaceReplica || f.Kind == RemoveReplica && slices.Contains(voters, from) {
		s.SkipFor(unsafeVotersReason(s.Target, before, xslices.Without(voters, from)))
	}
	steps, err := f.request(s, before.ID, from, to)
	return membershipEvidence(s, before, steps, err == nil), err
}

// request adds the replica on to and removes the one on from, as far as f.Kind includes either. It
// stops at the first failure, and returns the number of changes that it has requested.
func (f ConfChange) request(s *fault.Scope, region uint64, from, to world.NodeID) (steps uint64, err error) {
	if f.Kind != RemoveReplica {
		steps++
		if err := s.Capability[target.Members]().AddPeer(s, region, to); err != nil {
			return steps, fault.Wrapf(err, "add a peer of region %d on %s", region, s.Name(to))
		}
	}
	if f.Kind != AddReplica {
		steps++
		if err := removePeer(s, region, from); err != nil {
			return steps, fault.Wrapf(err, "remove the peer of region %d from %s", region, s.Name(from))
		}
	}
	return steps, nil
}

// removePeer removes a replica, unless the region needs it as a voter.
func removePeer(s *fault.Scope, region uint64, from world.NodeID) error {
	if err := checkDemotion(s.Target, region, from); err != nil {
		return err
	}
	return s.Capability[target.Members]().RemovePeer(s, region, from)
}

// shrink removes all replicas except the leader's, one at a time. In the change from two voters to
// one, the removed voter is still needed until the remaining voter has durably applied the change.
// shrink skips the fault if a disk is corrupted, because the corrupted replica could be the one
// that remains.
func shrink(s *fault.Scope, before target.Region) (fault.Evidence, error) {
	if before.Leader == 0 {
		s.Skipf("region %d has no known leader", before.ID)
	}
	s.SkipFor(corruptedStoreReason(s.Target, before.ID, before.Stores()))
	followers := before.Followers()
	if len(followers) == 0 {
		s.Skipf("region %d has only 1 replica", before.ID)
	}
	var err error
	for _, from := range followers {
		err = retryChange(s, func() error {
			if why := corruptedStoreReason(s.Target, before.ID, before.Stores()); why != "" {
				return errors.New(why)
			}
			return s.Capability[target.Members]().RemovePeer(s, before.ID, from)
		})
		if err != nil {
			err = fault.Wrapf(err, "remove the peer of region %d from %s", before.ID, s.Name(from))
			break
		}
	}
	return membershipEvidence(s, before, uint64(len(followers)), err == nil), err
}

// randomConfChange sets only the indexes that the kind uses, because the text form omits the
// others.
func randomConfChange(d *fault.Dice) fault.Fault {
	kind := xrand.Pick(d.Rand, AddReplica, RemoveReplica, ShrinkRegion)
	f := ConfChange{Kind: kind, Region: d.Region()}
	if f.Kind == RemoveReplica {
		f.From = d.Ordinal()
	}
	if f.Kind == AddReplica {
		f.To = d.Ordinal()
	}
	return f
}

// Retry parameters for changes that the cluster may not be ready for: a learner must catch up
// before it is promoted, and a leader must step down before it is removed. Each attempt can take as
// long as the target's command timeout.
const (
	changeTries = 3
	changePause = 100 * time.Millisecond
)

// retryChange calls change until it succeeds, at most changeTries times.
func retryChange(p world.Proc, change func() error) error {
	err := change()
	for try := 1; err != nil && try < changeTries; try++ {
		p.Sleep(changePause)
		err = change()
	}
	return err
}

// changePeer requests changes of the replica on one store in order, with retries, and stops at the
// first failure. Each attempt rechecks that the change is safe, because PD may have changed the
// region or a disk may have been corrupted in between.
func changePeer(s *fault.Scope, region uint64, on world.NodeID, kinds ...target.PeerChangeKind) error {
	for _, kind := range kinds {
		err := retryChange(s, func() error {
			if kind != target.MakeVoter {
				if err := checkDemotion(s.Target, region, on); err != nil {
					return err
				}
			}
			change := []target.PeerChange{{Kind: kind, Store: on}}
			return s.Capability[target.JointMembers]().ChangePeers(s, region, change, false /* explicitLeave */)
		})
		if err != nil {
			return fmt.Errorf("%s of region %d on %s: %w", kind, region, s.Name(on), err)
		}
	}
	return nil
}

// unsafeVotersReason returns the reason why a region must not be left with the given voters, or "".
// A nemesis may make a region unavailable, but must not lose its data. Voters that are being
// demoted do not count.
func unsafeVotersReason(t target.Target, before target.Region, left []world.NodeID) string {
	if why := corruptedStoreReason(t, before.ID, append(before.Stores(), left...)); why != "" {
		return why
	}
	gone := xslices.Difference(before.Voters(), left)
	left = xslices.Difference(left, before.StoresWhere(func(p target.Peer) bool { return p.Demoting }))
	if len(left) < ReplicasMin {
		return fmt.Sprintf("region %d has only %s", before.ID, phrase.Plural(len(before.Voters()), "replica"))
	}
	if up, quorum := len(target.UpOnly(t, left)), len(left)/2+1; up < quorum {
		why := fmt.Sprintf("region %d would lose its quorum, with only %d of %d replicas up", before.ID, up, len(left))
		if len(gone) > 0 { // no voter is removed when a learner is replaced
			why = fmt.Sprintf("without %s, %s", target.NameOf(t, gone[0]), why)
		}
		return why
	}
	return ""
}

// corruptedStoreReason returns a message that names a corrupted store among the given stores, or ""
// if there is none. The stores are those that have or will get a replica of the region. A region
// with such a store must not be changed, because it is unknown which replicas are lost until the
// corruption is repaired.
func corruptedStoreReason(t target.Target, region uint64, stores []world.NodeID) string {
	for _, d := range UnrepairedDamages(t) {
		if slices.Contains(stores, d.Store) {
			return fmt.Sprintf("the corruption on %s, which has or will get a replica of region %d, "+
				"has not been repaired yet", target.NameOf(t, d.Store), region)
		}
	}
	return ""
}

// checkDemotion returns an error if the region's replica on a store must remain a voter. It checks
// the region's current state, which PD may have changed since the fault began.
func checkDemotion(t target.Target, region uint64, on world.NodeID) error {
	if r, ok := target.RegionByID(t, region); ok && slices.Contains(r.Voters(), on) {
		if why := unsafeVotersReason(t, r, xslices.Without(r.Voters(), on)); why != "" {
			return errors.New(why)
		}
	}
	return nil
}

// membershipEvidence returns the evidence for a membership change. If wait is set, it waits for
// conf_ver to increase by steps.
func membershipEvidence(s *fault.Scope, before target.Region, steps uint64, wait bool) fault.Evidence {
	isComplete := func(r target.Region) bool { return r.ConfVer >= before.ConfVer+steps }
	now, _ := awaitRegion(s, before.ID, wait, isComplete)
	if now.ConfVer <= before.ConfVer {
		return fault.WithoutEffect("membership of %s did not change (still at conf_ver %d)",
			phrase.Region(before.ID), before.ConfVer)
	}
	return fault.WithEffect("%s changed from %s to %s (conf_ver %d to %d)",
		phrase.Region(before.ID), formatMembers(before, s.Target), formatMembers(now, s.Target),
		before.ConfVer, now.ConfVer)
}

// formatMembers formats the stores of the voters, followed by "+" and those of the learners.
func formatMembers(r target.Region, t target.Target) string {
	text := target.NamesOf(t, r.Voters())
	if learners := LearnersOf(r); len(learners) > 0 {
		text += " + " + target.NamesOf(t, learners)
	}
	if r.Joint {
		text += ", joint"
	}
	return text
}

var learners = fault.Variant{
	Name:      "conf-change/learner",
	About:     "learners are added, promoted, demoted and removed",
	Change:    world.MembershipChange,
	Busy:      400 * time.Millisecond,
	StoresMin: 2,
	Traits:    fault.NeedsSpareStore | fault.ChangesReplicas,
	Needs:     []fault.Requirement{fault.NeedRegions, needJointMembers},
	Generate:  randomLearner,
	Forms: []fault.Form{{
		Text:      "learner region({Region}) on({On}) {End:stays|removed|promoted|demoted}",
		Prototype: Learner{},
		About:     "adds a learner and then keeps it, removes it, promotes it, or promotes, demotes and removes it",
		Step:      "adds a learner of {Region} on {On}; its fate: {End}",
	}, {
		Text:      "role region({Region}) on({On}) {Kind:voter|learner}",
		Prototype: RoleChange{},
		Written:   true,
		About:     "promotes or demotes the region's replica at index ON",
		Step:      "makes the replica of {Region} on {On} a {Kind}",
	}},
}

// RoleChange promotes a learner or demotes a voter.
type RoleChange struct {
	Region uint64
	// On is an index into the stores that hold the region.
	On uint64
	// Kind is MakeVoter or MakeLearner.
	Kind target.PeerChangeKind
}

// Inject requests the change once, and waits briefly for the epoch to increase.
func (f RoleChange) Inject(s *fault.Scope) (fault.Evidence, error) {
	before := s.SelectRegion(f.Region)
	on := s.ChooseNode("On", before.Stores(), f.On)
	if slices.Contains(before.Voters(), on) == (f.Kind == target.MakeVoter) {
		s.Skipf("the replica of region %d on %s is already a %s", before.ID, s.Name(on), f.Kind)
	}
	if f.Kind == target.MakeLearner {
		s.SkipFor(unsafeVotersReason(s.Target, before, xslices.Without(before.Voters(), on)))
	}
	change := []target.PeerChange{{Kind: f.Kind, Store: on}}
	err := s.Capability[target.JointMembers]().ChangePeers(s, before.ID, change, false /* explicitLeave */)
	return membershipEvidence(s, before, 1 /* steps */, err == nil), err
}

// LearnersOf returns the stores with a replica of r that does not vote.
func LearnersOf(r target.Region) []world.NodeID { return xslices.Difference(r.Stores(), r.Voters()) }

// learnerEnd is the last step in a learner's life cycle.
type learnerEnd uint8

// The possible life cycles. Each starts with the addition of the learner.
const (
	// LearnerStays leaves the learner in the region.
	LearnerStays learnerEnd = iota + 1
	// learnerRemoved removes it again.
	learnerRemoved
	// learnerPromoted makes it a voter.
	learnerPromoted
	// learnerDemoted makes it a voter, demotes it, and then removes it.
	learnerDemoted
)

var learnerChanges = map[learnerEnd][]target.PeerChangeKind{
	LearnerStays:    {target.MakeLearner},
	learnerRemoved:  {target.MakeLearner, target.Drop},
	learnerPromoted: {target.MakeLearner, target.MakeVoter},
	learnerDemoted:  {target.MakeLearner, target.MakeVoter, target.MakeLearner, target.Drop},
}

// Learner adds a non-voting replica to a region.
type Learner struct {
	Region uint64
	// On is an index into the running stores that have no replica of the region.
	On uint64
	// End selects the learner's life cycle.
	End learnerEnd
}

// Inject issues the commands in order and stops at the first failure. PD may undo any of them.
func (f Learner) Inject(s *fault.Scope) (fault.Evidence, error) {
	before := s.SelectRegion(f.Region)
	on := s.SelectSpareStore("On", before, f.On)
	if f.End == learnerDemoted && len(before.Voters()) < ReplicasMin {
		s.Skipf("region %d has only 1 replica, and would need the new one as a voter", before.ID)
	}
	steps := learnerChanges[f.End]
	err := changePeer(s, before.ID, on, steps...)
	evidence := membershipEvidence(s, before, uint64(len(steps)), err == nil)
	if evidence.TookEffect {
		evidence.Text = fmt.Sprintf("learner on %s, %s", s.Name(on), evidence.Text)
	}
	return evidence, err
}

func randomLearner(d *fault.Dice) fault.Fault {
	end := xrand.Pick(d.Rand, LearnerStays, learnerRemoved, learnerPromoted, learnerDemoted)
	return Learner{Region: d.Region(), On: d.Ordinal(), End: end}
}

var jointChanges = fault.Variant{
	Name:      "conf-change/joint",
	About:     "voters are replaced through a joint configuration",
	Change:    world.MembershipChange,
	Busy:      700 * time.Millisecond,
	StoresMin: 2,
	Traits:    fault.NeedsSpareStore | fault.ChangesReplicas,
	Lasts:     true,
	Needs:     []fault.Requirement{fault.NeedRegions, needJointMembers},
	Generate:  randomJoint,
	Forms: []fault.Form{
		{
			Text:      "joint region({Region}) {From}->{To} swaps({Swaps}) [explicit]",
			Prototype: JointChange{},
			About: "atomically replaces SWAPS voters, starting at index FROM, with replicas on other " +
				"stores, starting at index TO. With explicit, the region stays in the joint " +
				"configuration until the fault ends",
			Step: "demotes {From}[ and promotes {To}] in {Region}, through a joint configuration[ that lasts " +
				"until the fault ends{Explicit}]",
		},
		{
			Text:      "joint region({Region}) {From}->{To} swaps({Swaps}) [explicit] kill",
			Prototype: JointChange{Kill: true},
			Traits:    fault.TakesStore,
			About:     "also cuts the leader's power during the joint configuration",
			Step: "demotes {From}[ and promotes {To}] in {Region}, and cuts the leader's power during the " +
				"joint configuration",
		},
		{
			Text:      "joint region({Region}) {From}->{To} swaps({Swaps}) [explicit] learners",
			Prototype: JointChange{Learners: true},
			Written:   true,
			About:     "promotes existing learners, starting at index TO, instead of new replicas",
			Step: "demotes {From}[ and promotes the learner on {To}] in {Region}, through a joint " +
				"configuration",
		},
	},
}

// JointChange atomically replaces voters of a region through a joint configuration, in which
// decisions need a majority of both the old and the new voters. If Explicit is set, the region
// stays in the joint configuration until the fault ends; otherwise the leader ends that
// configuration as soon as possible. Demoted voters remain as learners. If no store is available
// for new voters, the old voters are demoted anyway, as long as two voters remain.
type JointChange struct {
	Region uint64
	// From is an index into the stores of the region's voters. Each further swap uses the next
	// index.
	From uint64
	// To is an index into the running stores that have no replica of the region. Each further swap
	// uses the next index.
	To uint64
	// Swaps is the number of voters to replace or demote.
	Swaps uint64
	// Explicit keeps the region in the joint configuration until the fault is healed.
	Explicit bool
	// Kill cuts the leader's power as soon as the region has entered the joint configuration, so
	// that its successor must finish the change.
	Kill bool
	// Learners makes To an index into the region's learners, so that no replica is added.
	Learners bool
}

// Parts implements fault.Composite.
func (f JointChange) Parts() []fault.Fault { return fault.PartsIf(f.Kill, Blackout()) }

// Inject adds learners on the new stores, and swaps them with the voters once they have caught up.
func (f JointChange) Inject(s *fault.Scope) (fault.Evidence, error) {
	before := s.SelectRegion(f.Region)
	if before.Joint {
		s.Skipf("region %d is already in a joint configuration", before.ID)
	}
	changes := f.planChanges(s, before)

	if f.Explicit {
		s.AfterHeal(func(p world.Proc) (fault.Evidence, error) {
			return LeaveJoints(p, s.Target, before.ID, healTimeout)
		})
	}
	var err error
	if f.Learners {
		err = s.Capability[target.JointMembers]().ChangePeers(s, before.ID, changes, f.Explicit)
	} else {
		err = enterJoint(s, before.ID, changes, f.Explicit)
	}
	evidence := membershipEvidence(s, before, uint64(len(changes)), err == nil)
	if err != nil || !f.Kill {
		return evidence, err
	}

	now, _ := target.RegionByID(s.Target, before.ID)
	if !target.HasLiveLeader(s.Target, now) {
		return evidence.Merge(fault.Evidence{Text: "no leader to kill"}), nil
	}
	killed, err := s.Attempt(Kill{Nodes: fault.Store(now.Leader)}.Inject)
	return evidence.Merge(killed), err
}

// planChanges returns the promotions and demotions that make up the change of r. It skips the fault
// if there are none, or if the resulting set of voters would be unsafe.
func (f JointChange) planChanges(s *fault.Scope, r target.Region) []target.PeerChange {
	voters := r.Voters()
	spare := target.SpareStores(s.Target, r)
	if f.Learners {
		spare = LearnersOf(r)
	}
	// One voter stays, because a leader cannot demote itself and needs a voter to hand over to.
	swaps := min(f.Swaps, uint64(max(len(voters)-1, 1)), uint64(len(spare)))
	if len(spare) == 0 {
		// Voters are only demoted, down to the minimum.
		surplus := max(len(voters)-ReplicasMin, 0)
		swaps = min(f.Swaps, uint64(surplus))
	}
	if swaps == 0 {
		s.Skipf("no running store can take a replica of region %d, which has %s", r.ID,
			phrase.Plural(len(voters), "voter"))
	}

	var changes []target.PeerChange
	newVoters := voters
	for i := range swaps {
		from := xslices.Nth(voters, f.From+i)
		newVoters = xslices.Without(newVoters, from)
		if len(spare) > 0 {
			to := xslices.Nth(spare, f.To+i)
			changes = append(changes, target.PeerChange{Kind: target.MakeVoter, Store: to})
			newVoters = append(newVoters, to)
		}
		changes = append(changes, target.PeerChange{Kind: target.MakeLearner, Store: from})
	}
	s.SkipFor(unsafeVotersReason(s.Target, r, newVoters))
	s.NoteNodes("From", xslices.Difference(voters, newVoters)...)
	s.NoteNodes("To", xslices.Difference(newVoters, voters)...)
	return changes
}

// enterJoint issues the admin commands. Each new voter starts as a learner, because a peer without
// data cannot be promoted. explicit is as in JointChange.
func enterJoint(s *fault.Scope, region uint64, changes []target.PeerChange, explicit bool) error {
	for _, c := range changes {
		if c.Kind != target.MakeVoter {
			continue
		}
		if err := changePeer(s, region, c.Store, target.MakeLearner); err != nil {
			return err
		}
	}
	err := retryChange(s, func() error {
		return s.Capability[target.JointMembers]().ChangePeers(s, region, changes, explicit)
	})
	return fault.Wrapf(err, "joint change of region %d", region)
}

const (
	// leavePoll is the interval at which HealAll checks that every region has a leader.
	leavePoll = 500 * time.Millisecond
	// ledPollsMin is the number of consecutive checks that must succeed.
	ledPollsMin = 2
)

// LeaveJoints takes a region, or AllRegions, out of its explicit joint configuration. Once the
// timeout has expired, it stops issuing commands at the first failure.
func LeaveJoints(p world.Proc, t target.Target, region uint64, within time.Duration) (fault.Evidence, error) {
	var left []uint64
	end := p.Now().Add(within)
	for {
		var err error // the failures of this pass
		for _, r := range target.RegionsOf(t) {
			if region != target.AllRegions && r.ID != region {
				continue
			}
			if !r.Joint || !r.ExplicitLeave {
				continue // the region must leave an implicit one on its own
			}
			if err != nil && p.Now() >= end {
				err = fault.JoinErrors(err,
					fmt.Errorf("region %d is still in its joint configuration: timed out", r.ID))
				continue
			}
			if leaveErr := target.Capability[target.JointMembers](t).LeaveJoint(p, r.ID); leaveErr != nil {
				err = fault.JoinErrors(err,
					fmt.Errorf("region %d is still in its joint configuration: %w", r.ID, leaveErr))
				continue
			}
			left = append(left, r.ID)
		}
		if err == nil || p.Now() >= end {
			return fault.WithoutEffect("regions %d left their joint configurations", left).OnlyIf(len(left) > 0), err
		}
		p.Sleep(healPause)
	}
}

// leaveAllJoints repeats LeaveJoints until every region has had a leader for a while, because a new
// leader may still commit a change that enters a joint configuration.
func leaveAllJoints(p world.Proc, t target.Target) (fault.Evidence, error) {
	if !target.Has[target.JointMembers](t) {
		return fault.Evidence{}, nil
	}
	var evidence fault.Evidence
	ledPolls := 0 // consecutive polls at which every region had a leader
	for end := p.Now().Add(healAllTimeout); ; p.Sleep(leavePoll) {
		left, err := LeaveJoints(p, t, target.AllRegions, max(end.Sub(p.Now()), 0))
		evidence = evidence.Merge(left)
		if slices.ContainsFunc(target.RegionsOf(t), func(r target.Region) bool { return r.Leader == 0 }) {
			ledPolls = 0
		} else {
			ledPolls++
		}
		if err != nil || ledPolls >= ledPollsMin || p.Now() >= end {
			return evidence, err
		}
	}
}

// jointSwapsMax bounds the generated swaps. A region with three replicas on five stores allows two.
const jointSwapsMax = 2

func randomJoint(d *fault.Dice) fault.Fault {
	f := JointChange{
		Region: d.Region(),
		From:   d.Ordinal(),
		To:     d.Ordinal(),
		Swaps:  1 + d.Rand.Uint64N(jointSwapsMax),
	}
	f.Explicit = xrand.OneIn(d.Rand, 2)
	f.Kill = xrand.OneIn(d.Rand, 3) && d.DownMax() > 0
	return f
}
