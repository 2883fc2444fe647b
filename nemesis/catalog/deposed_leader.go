package catalog

import (
	"cmp"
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

// General faults find most planted bugs as fast as these do. The exceptions are
// lease-starts-at-response and vote-by-length, which these faults find within about a dozen runs.
// With partitions, delays and restarts in their place, 400 runs missed each.

// DeposedLeaders is the variant of leaders that are replaced without noticing.
var DeposedLeaders = fault.Variant{
	Name:      "deposed-leader/isolated",
	About:     "a region elects a new leader while the old leader still acts as leader",
	Busy:      1200 * time.Millisecond,
	StoresMin: 3,
	Traits:    fault.TakesLinks,
	Lasts:     true,
	Needs:     []fault.Requirement{needLinks, fault.NeedLeader},
	Generate:  randomDeposedLeader,
	Forms: []fault.Form{
		{
			Text:      "deposed-leader restart region({Region}) clients={Clients:0x0..} after {After}",
			Prototype: DeposedLeader{},
			Traits:    fault.AlwaysEffective,
			About: "disconnects one follower from the leader for TIME, then isolates the leader from all " +
				"stores and restarts the other followers. Only the clients in MASK can reach the " +
				"leader",
			Step: "disconnects a follower of {Region} for {After}, then isolates the leader and restarts the " +
				"other followers",
		},
		{
			Text:      "deposed-leader transfer region({Region})",
			Prototype: DeposedLeader{Transfer: true},
			Needs:     []fault.Requirement{NeedTransfers},
			About:     "starts a leadership transfer, and then drops all messages to the old leader",
			Step:      "starts a leader transfer in {Region}, and then drops all messages to the old leader",
		},
		{
			Text:      "deposed-leader merge region({Region}) {Right:left|right}",
			Prototype: DeposedLeader{Merge: true},
			Needs:     mergeByTransfer,
			Traits:    fault.ChangesReplicas,
			About:     "merges the region, and drops all messages to its leader once the region is frozen",
			Step:      "merges {Region}, and drops all messages to its leader once it is frozen",
		},
		{
			Text:      "deposed-leader merge region({Region}) {Right:left|right} after {After:1ns..}",
			Prototype: DeposedLeader{Merge: true},
			Needs:     mergeByTransfer,
			Traits:    fault.ChangesReplicas,
			About:     "merges the region after a follower has been isolated for TIME",
			Step:      "isolates a follower of {Region} for {After}, and then merges the region",
		},
		{
			Text:      "deposed-leader merge region({Region}) {Right:left|right} after {After} long",
			Prototype: DeposedLeader{Merge: true, Long: true},
			Needs:     append(mergeByTransfer, needHealth),
			Traits:    fault.ChangesReplicas,
			About:     "also grows the Raft log until the isolated follower needs a snapshot",
			Step:      "isolates a follower of {Region} until it needs a snapshot, and then merges the region",
		},
		{
			Text:      "deposed-leader late({Late:1ns..}) region({Region}) clients={Clients:0x0..} after {After}",
			Prototype: DeposedLeader{},
			Needs:     []fault.Requirement{needLinkQuality},
			Traits:    fault.AlwaysEffective,
			About: "delays all of the leader's messages by up to the first TIME. After the second TIME " +
				"its outgoing messages are dropped, while stale responses still arrive",
			Step: "delays the messages of the leader of {Region} by up to {Late}, and drops its outgoing " +
				"ones after {After}",
		},
		{
			Text:      "deposed-leader newcomer region({Region})",
			Prototype: isolatedNewVoter{},
			Needs:     []fault.Requirement{fault.NeedRegions, needJointMembers},
			Traits:    fault.NeedsSpareStore | fault.OutlastsTimeouts | fault.ChangesReplicas,
			About: "isolates half of the followers while a new voter joins, then partitions those " +
				"followers and the new voter from the rest of the region",
			Step: "isolates half of the followers of {Region} while a new voter joins, and then separates " +
				"them and the new voter from the rest",
		},
		{
			Text:      "deposed-leader removal region({Region}) on({On})",
			Prototype: InheritedRemoval{},
			Needs:     []fault.Requirement{fault.NeedRegions, needMembers},
			Traits:    fault.OutlastsTimeouts | fault.ChangesReplicas,
			About: "lets the leader send the removal of a follower only to that follower, and then isolates " +
				"the leader",
			Step: "lets the leader of {Region} send the removal of {On} only to that node, and then isolates " +
				"the leader",
		},
		{
			Text:      "deposed-leader tail region({Region}) clients={Clients:0x0..} after {After}",
			Prototype: DivergentLog{},
			About: "isolates the leader together with the clients in MASK until a new leader is elected, " +
				"then reconnects the old leader for TIME and restarts it",
			Step: "isolates the leader of {Region} until another is elected, then reconnects it for {After} " +
				"and restarts it",
		},
		{
			Text:      "deposed-leader tail region({Region}) clients={Clients:0x0..} after {After} asks",
			Prototype: DivergentLog{Campaigns: true},
			Needs:     []fault.Requirement{needHeldMessages, needHealth},
			About: "instead reconnects the old leader to every store except the new leader, so that it " +
				"campaigns with the longest log but the oldest last term",
			Step: "isolates the leader of {Region} until another is elected, and then reconnects it to all " +
				"nodes except the new leader",
		},
	},
}

// mergeByTransfer lists the capabilities needed to merge regions whose leaders must be on different
// stores.
var mergeByTransfer = slices.Concat([]fault.Requirement{NeedTransfers}, Merges.Needs)

// DeposedLeader makes a region elect a new leader without the old leader noticing. A leader that
// serves lease reads assumes that the other replicas have not voted for another candidate. Each
// form of this fault is a way in which that assumption can fail.
type DeposedLeader struct {
	Region uint64
	// If Transfer is set, the fault requests a leadership transfer and cuts the leader off as soon
	// as the leader has accepted the request.
	Transfer bool
	// If Merge is set, the region is merged into a neighbor that another store leads. Once the
	// region is frozen, its leader can send but not receive messages, so it does not learn of the
	// merge.
	//
	// If After is also set, a follower of both regions misses the merge instead of the leader. That
	// follower is isolated for the duration After before the merge, so it lacks the last entries of
	// both logs.
	Merge bool
	// Right selects the right neighbor for a merge instead of the left one.
	Right bool
	// If Long is set, the fault grows the target region's log after a merge that a follower missed,
	// so that the isolated follower needs a snapshot.
	Long bool
	// Late, if positive, is a delay that is applied to all of the leader's messages. The delay is
	// ramped up over the duration After. From then on the leader's outgoing messages are dropped,
	// while stale responses still arrive.
	Late time.Duration
	// After has the following meaning if Transfer, Merge and Late are unset. One replica is cut off
	// from the leader for this duration, so that it campaigns but gets no votes. The leader is then
	// cut off from the other replicas too. Those replicas restart, which makes them forget their
	// recent contact with the leader.
	After time.Duration
	// Clients is a bit mask of the clients that can still reach the leader. If those clients only
	// read, the isolated replica misses no writes, so the leader's lease is the only reason for the
	// other replicas to withhold their votes.
	Clients uint64
}

// Parts implements fault.Composite.
func (f DeposedLeader) Parts() []fault.Fault { return fault.PartsIf(f.Merge, Merge{}) }

// replicationWait is the time allowed for the clients' last writes to reach every replica.
const replicationWait = 50 * time.Millisecond

// Inject deposes the leader, which is still cut off when Inject returns. PD stays connected to all
// stores.
func (f DeposedLeader) Inject(s *fault.Scope) (fault.Evidence, error) {
	if f.Merge {
		return f.merge(s)
	}
	r := s.SelectRegionWithLeader(f.Region)
	others := selectTwoFollowers(s, r)
	if f.Late > 0 {
		return f.delayLeaderMessages(s, r)
	}
	next := others[0]
	if f.Transfer {
		if err := s.Capability[target.Transfers]().TransferLeader(s, r.ID, next); err != nil {
			err = fmt.Errorf("transfer region %d from %s to %s: %w", r.ID, s.Name(r.Leader), s.Name(next), err)
			return fault.Evidence{Text: "the leader rejected the request"}, err
		}
		s.CutLinks(target.StoresOf(s.Target), []world.NodeID{r.Leader}, true /* oneWay */)
		return fault.WithoutEffect("started a leadership transfer of %s to %s; dropping all messages to %s",
			phrase.Region(r.ID), s.Name(next), s.Name(r.Leader)), nil
	}
	cutClients(s, f.Clients, r.Leader)
	s.Sleep(target.TimeScaleOf(s.Target).Scale(replicationWait))
	s.CutAll(others[:1], []world.NodeID{r.Leader})
	s.Sleep(f.After)
	s.CutAll(target.StoresOf(s.Target), []world.NodeID{r.Leader})
	restarted := target.UpOnly(s.Target, others[1:])
	_, err := s.Crash(restarted, false /* isFirst */)
	restartErr := s.BringUp(restarted...)
	return fault.WithoutEffect("%s is campaigning against %s, the leader of %s; %s restarted",
		s.Name(next), s.Name(r.Leader), phrase.Region(r.ID),
		cmp.Or(s.Names(restarted), "no follower")), fault.JoinErrors(err, restartErr)
}

// selectTwoFollowers returns the region's running followers that may be elected. It skips the fault
// if there are fewer than two.
func selectTwoFollowers(s *fault.Scope, r target.Region) []world.NodeID {
	followers := target.UpOnly(s.Target, target.ElectableFollowers(s.Target, r))
	if len(followers) < 2 {
		s.Skipf("region %d has fewer than two running followers", r.ID)
	}
	return followers
}

// merge merges a region, and drops messages to its leader once the leader has confirmed that the
// region is frozen.
func (f DeposedLeader) merge(s *fault.Scope) (fault.Evidence, error) {
	m := Merge{Region: f.Region, Right: f.Right}
	if prepared, err := m.prepare(s); !prepared.TookEffect {
		return prepared, err
	}
	source, into, ok := m.colocatedPair(target.RegionsOf(s.Target))
	if !ok || !target.HasLiveLeader(s.Target, source) {
		s.Skipf("no region with a known leader has its replicas on the same stores as its neighbor on that side")
	}
	s.NoteRegion(source)
	others := selectTwoFollowers(s, source)
	if f.After > 0 {
		return f.mergeWithIsolatedFollower(s, source, into)
	}
	// The store that is cut off below must not lead the target, which has to commit the merge.
	if into.Leader == source.Leader {
		if err := s.Capability[target.Transfers]().TransferLeader(s, into.ID, others[0]); err != nil {
			err = fmt.Errorf("transfer region %d to %s: %w", into.ID, s.Name(others[0]), err)
			return fault.Evidence{Text: "the leadership transfer in the target region was rejected"}, err
		}
		s.Sleep(replicationWait)
	}
	if err := requestMerge(s, source, into); err != nil {
		return fault.Evidence{Text: "the leader rejected the request"}, err
	}
	s.CutLinks(target.StoresOf(s.Target), []world.NodeID{source.Leader}, true /* oneWay */)
	return fault.WithoutEffect("merging %s into %s; dropping all messages to %s",
		phrase.Region(source.ID), phrase.Region(into.ID), s.Name(source.Leader)), nil
}

// mergeWithIsolatedFollower merges a region while a store that leads neither the source nor the
// target has been isolated for a while.
func (f DeposedLeader) mergeWithIsolatedFollower(s *fault.Scope, source, into target.Region) (fault.Evidence, error) {
	away := s.NonEmpty(xslices.Difference(target.UpOnly(s.Target, source.Stores()),
		[]world.NodeID{source.Leader, into.Leader}),
		"no store is a follower of both region %d and region %d", source.ID, into.ID)
	s.CutAll(target.StoresOf(s.Target), away[:1])
	s.Sleep(f.After)
	merging := fault.WithoutEffect("merging %s into %s after isolating %s for %s",
		phrase.Region(source.ID), phrase.Region(into.ID),
		s.Name(away[0]), phrase.Seconds(f.After))
	if err := retryChange(s, func() error { return requestMerge(s, source, into) }); err != nil {
		return merging, err
	}
	if merged, _ := awaitMerge(s, source, into, len(target.RegionsOf(s.Target)), nil); merged.TookEffect && f.Long {
		growLog(s, into.ID)
	}
	return merging, nil
}

const (
	// growLogEntriesMax is the maximum number of entries that growLog adds.
	growLogEntriesMax = 64
	// growLogTimeout is the time after which growLog adds no more.
	growLogTimeout = 500 * time.Millisecond
)

// growLog appends entries without side effects to a region's log.
func growLog(s *fault.Scope, region uint64) {
	end := s.Now().Add(growLogTimeout)
	for i := 0; i < growLogEntriesMax && s.Now() < end; i++ {
		if s.Capability[target.Losses]().Check(s, region) != nil {
			return
		}
	}
}

const delayRampSteps = 10

// delayLeaderMessages delays all of the leader's messages. Clients that are cut off from it write
// to the new leader.
func (f DeposedLeader) delayLeaderMessages(s *fault.Scope, r target.Region) (fault.Evidence, error) {
	// Applying the whole delay at once would cause a silence long enough to trigger an election.
	for i := time.Duration(1); i <= delayRampSteps; i++ {
		delay := world.LinkFault{Delay: f.Late * i / delayRampSteps}
		if err := s.DegradeLinks([]world.NodeID{r.Leader}, delay); err != nil {
			return fault.Evidence{}, err
		}
		s.Sleep(f.After / delayRampSteps)
	}
	delayed := s.RestoreLinks()
	s.CutLinks([]world.NodeID{r.Leader}, target.StoresOf(s.Target), true /* oneWay */)
	cutClients(s, f.Clients, r.Leader)
	s.Sleep(f.Late) // responses can keep arriving for this long
	return fault.WithoutEffect("messages of %s, the leader of %s, were delayed, "+
		"and its outgoing messages are now dropped",
		s.Name(r.Leader), phrase.Region(r.ID)).Merge(delayed), nil
}

// cutClients cuts a node off from the clients that are not in the mask.
func cutClients(s *fault.Scope, mask uint64, from world.NodeID) {
	connected, others := target.SplitByMask(mask, target.ClientsOf(s.Target))
	s.NoteNodes("Clients", connected...)
	s.CutAll(others, []world.NodeID{from})
}

// Bounds on how long a replica is cut off before the others restart, and on the leader's delay
// before its messages are dropped.
const (
	deposedAfterMin, deposedAfterMax = 200 * time.Millisecond, 2500 * time.Millisecond
	deposedLateMin, deposedLateMax   = 500 * time.Millisecond, 2500 * time.Millisecond
	// Bounds on how long a follower is isolated before a merge. After a longer isolation, the
	// follower would lag too far behind for the merge to proceed.
	followerIsolationMin, followerIsolationMax = 10 * time.Millisecond, 800 * time.Millisecond
	// Bounds on the time between a deposed leader reconnecting and losing power. The range covers a
	// few messages and fsyncs.
	deposedTailMin = 500 * time.Microsecond
	DeposedTailMax = 20 * time.Millisecond
)

// randomDeposedLeader chooses among the forms. The one that restarts the followers also
// replaces isolatedNewVoter if no store can take another replica.
func randomDeposedLeader(d *fault.Dice) fault.Fault {
	// In workloads with read-only clients, those are the first clients.
	someOfFirstTwoClients := func() uint64 { return 1 + d.Rand.Uint64N(0b11) }

	restarting := func() fault.Fault {
		f := DeposedLeader{Region: d.Region()}
		f.After = d.LogUniform(d.ScaleRange(deposedAfterMin, deposedAfterMax))
		f.Clients = d.Mask(d.Options.Clients)
		if !xrand.OneIn(d.Rand, 4) {
			f.Clients = someOfFirstTwoClients()
		}
		return f
	}
	transfer := func() fault.Fault { return DeposedLeader{Region: d.Region(), Transfer: true} }
	merge := func() fault.Fault {
		return DeposedLeader{Region: d.Region(), Merge: true, Right: xrand.OneIn(d.Rand, 2)}
	}
	late := func() fault.Fault {
		delay := d.LogUniform(d.ScaleRange(deposedLateMin, deposedLateMax))
		return DeposedLeader{Region: d.Region(), Late: delay, After: delay, Clients: someOfFirstTwoClients()}
	}
	newcomer := func() fault.Fault {
		if d.Options.FullyReplicated {
			return restarting()
		}
		return isolatedNewVoter{Region: d.Region()}
	}
	tail := func() fault.Fault {
		f := DivergentLog{Region: d.Region(), Clients: d.Mask(d.Options.Clients), After: DeposedTailMax}
		f.Campaigns = d.Options.Supports(needHeldMessages) && xrand.OneIn(d.Rand, 2)
		if !f.Campaigns {
			f.After = d.LogUniform(deposedTailMin, DeposedTailMax)
		}
		return f
	}
	missedMerge := func() fault.Fault {
		f := DeposedLeader{Region: d.Region(), Merge: true, Right: xrand.OneIn(d.Rand, 2)}
		f.After = d.LogUniform(d.ScaleRange(followerIsolationMin, followerIsolationMax))
		f.Long = xrand.OneIn(d.Rand, 2)
		return f
	}
	removal := func() fault.Fault { return InheritedRemoval{Region: d.Region(), On: d.Ordinal()} }
	generate := xrand.Pick(d.Rand, restarting, transfer, merge, late, newcomer, tail, missedMerge, removal)
	return generate()
}

// isolatedNewVoter makes a region depend on a voter that half of the other replicas do not know
// about. Those replicas are cut off while the new voter joins, and are then placed on the same side
// of a partition as the new voter. On that side only the new voter has all entries, so no other
// replica can be elected. The others must therefore vote for a peer that is not in their
// configuration.
type isolatedNewVoter struct{ Region uint64 }

// Parts implements fault.Composite.
func (isolatedNewVoter) Parts() []fault.Fault { return []fault.Fault{ConfChange{Kind: AddReplica}} }

// Inject injects the fault. The former leader's side of the partition is still cut off when Inject
// returns.
func (f isolatedNewVoter) Inject(s *fault.Scope) (fault.Evidence, error) {
	r := s.SelectRegionWithLeader(f.Region)
	free := target.SpareStores(s.Target, r)
	others := target.UpOnly(s.Target, xslices.Without(r.Voters(), r.Leader))
	quorum := len(r.Voters())/2 + 1
	if len(free) == 0 || r.Joint || len(others) < quorum {
		s.Skipf("cannot add a voter to region %d (joint: %v): %s running besides the leader, %s available",
			r.ID, r.Joint,
			phrase.Plural(len(others), "voter"), phrase.Plural(len(free), "store"))
	}
	// The voters that stay behind form a quorum once the new voter is added to them.
	behind := others[:quorum-1]
	leaving := others[quorum-1]
	joining := free[0]
	s.SkipFor(unsafeVotersReason(s.Target, r, append(xslices.Without(r.Voters(), leaving), joining)))
	s.CutAll(behind, target.StoresOf(s.Target))
	swap := []target.PeerChange{{Kind: target.MakeVoter, Store: joining}, {Kind: target.MakeLearner, Store: leaving}}
	if err := enterJoint(s, r.ID, swap, false /* explicit */); err != nil {
		return fault.Evidence{Text: s.Names(behind) + " isolated"}, err
	}
	now, changed := awaitRegion(s, r.ID, true, func(r target.Region) bool { return !r.Joint && r.Leader != 0 })
	if !changed {
		return fault.WithoutEffect("%s isolated; %s has not left its joint configuration",
			s.Names(behind), phrase.Region(r.ID)), nil
	}
	s.Sleep(replicationWait) // until the new peer learns that it is a voter
	newSide := append(behind, joining)
	s.UncutAll(newSide, target.StoresOf(s.Target))
	s.CutAll(newSide, xslices.Difference(now.Stores(), newSide))
	return fault.WithoutEffect("%s: partitioned %s from the other replicas; %s missed the addition of %s",
		phrase.Region(r.ID), s.Names(newSide), s.Names(behind), s.Name(joining)), nil
}

// InheritedRemoval leaves a voter with its own removal as the last entry of its log. No other follower has
// that entry, so the voter is likely to win the next election. It must then commit its own removal, which
// a leader never proposes.
type InheritedRemoval struct {
	Region uint64
	// On is an index into the region's running followers that vote.
	On uint64
}

// Parts implements fault.Composite.
func (InheritedRemoval) Parts() []fault.Fault { return []fault.Fault{ConfChange{Kind: AddReplica}} }

// Inject injects the fault. The former leader is still cut off when Inject returns.
func (f InheritedRemoval) Inject(s *fault.Scope) (fault.Evidence, error) {
	r := s.SelectRegionWithLeader(f.Region)
	leader := []world.NodeID{r.Leader}
	followers := target.UpOnly(s.Target, xslices.Difference(r.Voters(), leader))
	if r.Joint || len(followers) < 2 {
		s.Skipf("region %d is joint, or has fewer than two running followers that vote", r.ID)
	}
	heir := []world.NodeID{s.ChooseNode("On", followers, f.On)}
	s.SkipFor(unsafeVotersReason(s.Target, r, xslices.Difference(r.Voters(), heir)))

	s.CutAll(leader, xslices.Difference(target.StoresOf(s.Target), heir))
	s.CutLinks(heir, leader, true /* oneWay */)
	_ = removePeer(s, r.ID, heir[0]) // the leader cannot commit the request
	s.CutAll(leader, heir)
	return fault.WithoutEffect("%s: %s could send the removal of %s only to that store, and is now isolated",
		phrase.Region(r.ID), s.Name(r.Leader), s.Name(heir[0])), nil
}

// DivergentLog isolates a leader together with some clients. The leader keeps appending those
// clients' writes to its log until a new leader is elected. The old leader is then reconnected, and
// must truncate more entries than it receives as replacements. It loses power immediately
// afterward.
type DivergentLog struct {
	Region uint64
	// Clients is a bit mask of the clients that can reach only the old leader. The others reach no
	// store, so the new leader has little to write.
	Clients uint64
	// After is the time between the truncation and the power loss.
	After time.Duration
	// Campaigns selects a form in which the old leader is reconnected to all stores except the
	// new leader. The old leader then campaigns with the longest log, but with the oldest last
	// term. After that, the new leader is cut off, so the remaining replicas must hold an election.
	Campaigns bool
}

const (
	// The wait for a new leader lasts newLeaderTimeout or newLeaderElections of the target's
	// election times, whichever is longer. newLeaderPoll is the polling interval.
	newLeaderTimeout   = 4 * time.Second
	newLeaderElections = 4
	newLeaderPoll      = 5 * time.Millisecond
	// conflictTimeout is the time to wait for the old leader's log conflict, and conflictPoll is
	// the polling interval.
	conflictTimeout = time.Second
	conflictPoll    = 500 * time.Microsecond
	// campaignTimeout is the time to wait for the old leader to campaign.
	campaignTimeout = 2 * time.Second
)

// Inject implements fault.Fault.
func (f DivergentLog) Inject(s *fault.Scope) (fault.Evidence, error) {
	r := s.SelectRegionWithLeader(f.Region)
	old := r.Leader
	others := xslices.Without(target.StoresOf(s.Target), old)
	if !canLoseStore(s.Target) {
		s.Skipf("cannot isolate %s, the leader of region %d, without losing a quorum", s.Name(old), r.ID)
	}
	if f.Campaigns {
		f.appendUnreplicated(s, r.ID)
	}
	s.CutAll(others, []world.NodeID{old})
	clients := target.ClientsOf(s.Target)
	if target.IsPaced(s.Target) {
		clients = nil // the harness finds the new leader through the clients' links
	}
	withLeader, cutOff := target.SplitByMask(f.Clients, clients)
	s.NoteNodes("Clients", withLeader...)
	for _, c := range clients {
		s.CutAll([]world.NodeID{c}, others)
		if slices.Contains(cutOff, c) {
			s.CutAll([]world.NodeID{c}, []world.NodeID{old})
		}
	}
	next := world.NodeID(0)
	timeout := max(newLeaderTimeout, newLeaderElections*target.ElectionOf(s.Target))
	for end := s.Now().Add(timeout); next == 0 && s.Now() < end; s.Sleep(newLeaderPoll) {
		if now, ok := target.RegionByID(s.Target, r.ID); ok && now.Leader != old {
			next = now.Leader
		}
	}
	if next == 0 {
		s.UndoKind(world.LinksCut)
		return fault.WithoutEffect("no new leader was elected for %s after isolating %s",
			phrase.Region(r.ID), s.Name(old)), nil
	}
	if f.Campaigns {
		return f.campaign(s, r.ID, old, next)
	}
	awaitState(s, "log-conflict", r.ID, conflictTimeout, func() { s.UndoKind(world.LinksCut) })
	s.Sleep(f.After)
	if !s.Target.Up(old) {
		return fault.WithoutEffect("leadership of %s moved to %s; %s is already down",
			phrase.Region(r.ID), s.Name(next), s.Name(old)), nil
	}
	lost, err := s.PowerCycle(old)
	return fault.WithoutEffect("leadership of %s moved to %s; %s restarted%s",
		phrase.Region(r.ID), s.Name(next), s.Name(old), fault.LossEvidence(lost)), err
}

// unreplicatedEntries is the number of unreplicated entries added to the leader's log. Client
// writes would not suffice, because they wait for each other.
const unreplicatedEntries = 2

// appendUnreplicated appends entries to the leader's log while replication, but not heartbeats, is
// held.
func (f DivergentLog) appendUnreplicated(s *fault.Scope, region uint64) {
	hold := s.HoldMessages(target.MessageSelector{Kind: target.HeldLog, Region: region})
	for range unreplicatedEntries {
		_ = s.Capability[target.Losses]().Check(s, region) // always times out
	}
	hold.Release() // the links are cut before anything is delivered
}

// campaign lets the old leader campaign and then cuts off the new leader, so that the old leader
// and the remaining followers must hold an election.
func (f DivergentLog) campaign(s *fault.Scope, region uint64, old, next world.NodeID) (fault.Evidence, error) {
	s.Sleep(f.After)
	others := xslices.Difference(target.StoresOf(s.Target), []world.NodeID{old, next})
	awaitState(s, "longer-stale-log", region, campaignTimeout, func() {
		// clients still write only to the old leader
		s.UncutAll([]world.NodeID{old}, others)
	})
	s.UndoKind(world.LinksCut)
	s.CutAll([]world.NodeID{next}, append(others, old))
	return fault.WithoutEffect("leadership of %s moved to %s, which is now isolated; %s is campaigning",
		phrase.Region(region), s.Name(next), s.Name(old)), nil
}

// awaitState runs the given function, and then waits until the region reaches the state or the
// timeout expires.
func awaitState(s *fault.Scope, state string, region uint64, within time.Duration, do func()) {
	states, ok := target.As[target.StateWatch](s.Target)
	if !ok {
		do()
		return
	}
	seen := false
	cancel, err := states.Await(target.Condition{State: state}, region, func(world.Proc, target.Match) { seen = true })
	do()
	// After an error, the target does not report this state.
	if err == nil && !fault.WaitUntil(s, within, conflictPoll, func() bool { return seen }) {
		cancel()
	}
}
