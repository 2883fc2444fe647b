package catalog

import (
	"slices"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var delayedMessages = fault.Variant{
	Name:      "net/delay",
	About:     "some messages to a replica are delayed while its region changes",
	Busy:      time.Second,
	StoresMin: 3,
	Lasts:     true,
	Needs:     []fault.Requirement{fault.NeedRegions, needHeldMessages, needJointMembers},
	Generate:  randomDelayMessages,
	Traits:    fault.ChangesReplicas,
	Forms: []fault.Form{
		{
			Text:      "delay-messages log region({Region}) on({On}): {Fault:instant}",
			Prototype: DelayMessages{What: target.HeldLog},
			About: "delays log replication to one of the region's followers while FAULT is injected. " +
				"FAULT must be instantaneous, such as split region(0); region indexes in FAULT are " +
				"relative to this region",
			Step: "delays the replication of {Region} to {On}, and meanwhile {Fault}",
		},
		{
			Text:      "delay-messages snapshot region({Region}) on({On}) [renew]: {Fault:instant}",
			Prototype: DelayMessages{What: target.HeldSnapshot},
			About: "delays the snapshot for a new replica instead, and drops other snapshots to that " +
				"store. With renew, that store's replicas of any regions created by FAULT are also " +
				"replaced",
			Step: "removes the replica of {Region} from {On}, delays the snapshot for its replacement, and " +
				"meanwhile {Fault}",
		},
		{
			Text:      "delay-messages removal region({Region}) on({On})",
			Prototype: DelayMessages{What: target.HeldVotes},
			Needs:     []fault.Requirement{needStates, needMembers},
			About: "isolates and removes a replica, and delays its vote requests until another replica " +
				"has applied the removal",
			Step: "isolates and removes the replica of {Region} on {On}, and delays its vote requests",
		},
		heldMessagesForm,
		messageDropForm,
	},
}

// DelayMessages holds some of a region's messages to one replica while others are delivered and the
// region changes. The held messages are delivered when the fault ends, and by then refer to an
// obsolete state of the region.
type DelayMessages struct {
	// What is the kind of messages to hold.
	What   target.HeldKind
	Region uint64
	// On is an index into the region's running followers. For HeldSnapshot, the selected follower's
	// replica is moved.
	On uint64
	// Renew replaces the store's replicas of all regions created during the fault.
	Renew bool
	// Fault is an instantaneous fault that changes the region. It is unused for HeldVotes, which
	// removes the replica instead.
	Fault fault.Fault
}

// Parts implements fault.Composite.
func (f DelayMessages) Parts() []fault.Fault {
	change := fault.PartsIf(f.What != target.HeldLog, ConfChange{Kind: AddReplica})
	return append(change, fault.PartsIf(f.Fault != nil, f.Fault)...)
}

// holdTimeout is the time to wait for a message to be held, and heldPoll is the polling interval.
const (
	holdTimeout = 2500 * time.Millisecond
	heldPoll    = 5 * time.Millisecond
)

// Inject changes the region and returns with the messages still held.
func (f DelayMessages) Inject(s *fault.Scope) (fault.Evidence, error) {
	r := s.SelectRegionWithLeader(f.Region)
	stores := s.NonEmpty(target.UpOnly(s.Target, r.Followers()),
		"region %d has no running follower", r.ID)
	on := s.ChooseNode("On", stores, f.On)
	switch f.What {
	case target.HeldVotes:
		return f.removeReplica(s, r, on)
	case target.HeldSnapshot:
		var err error
		on, err = f.moveReplica(s, r, on)
		if err != nil || on == 0 {
			return fault.WithoutEffect("no replica was added to %s", phrase.Region(r.ID)), err
		}
	default:
		s.HoldMessages(target.MessageSelector{Kind: f.What, Region: r.ID, Store: on})
	}
	before := target.RegionsOf(s.Target)
	// The match makes region(0) in the inner fault refer to this region.
	done, err := s.Nested(target.Match{Store: on, Region: r.ID}).Attempt(f.Fault.Inject)
	if f.Renew {
		err = fault.JoinErrors(err, recreateNewReplicas(s, before, on))
	}
	return fault.WithoutEffect("%s on %s: %s%s", phrase.Region(r.ID), s.Name(on), done.Text, done.Skipped), err
}

// moveReplica removes a replica and holds the snapshot for the replacement that PD creates, on the
// same store or another.
func (f DelayMessages) moveReplica(s *fault.Scope, r target.Region, from world.NodeID) (to world.NodeID, err error) {
	hold := s.HoldMessages(target.MessageSelector{Kind: f.What, Region: r.ID})
	if err := changePeer(s, r.ID, from, target.Drop); err != nil {
		return 0, err
	}
	awaitHeld(s, hold)
	_, to = hold.Caught()
	return to, nil
}

// recreateNewReplicas removes the store's replicas of all regions that are missing from the earlier
// list of regions, so that PD recreates those replicas.
func recreateNewReplicas(s *fault.Scope, before []target.Region, on world.NodeID) (err error) {
	for _, r := range target.RegionsOf(s.Target) {
		old := slices.ContainsFunc(before, func(o target.Region) bool { return o.ID == r.ID })
		if !old && slices.Contains(r.Stores(), on) {
			err = fault.JoinErrors(err, changePeer(s, r.ID, on, target.Drop))
			// The removal and the addition by PD each increase ConfVer.
			awaitRegion(s, r.ID, err == nil, func(now target.Region) bool { return now.ConfVer >= r.ConfVer+2 })
		}
	}
	return err
}

// removalApplied is the name of the state in which a replica has applied a removal. Reaching it
// releases the held vote requests of the removed replica.
const removalApplied = "removal-applied"

// removeReplica removes an isolated replica that is campaigning. Its vote requests are delivered
// right after another replica has applied the removal, which may not be durable yet.
func (f DelayMessages) removeReplica(s *fault.Scope, r target.Region, on world.NodeID) (fault.Evidence, error) {
	hold := s.HoldMessages(target.MessageSelector{Kind: f.What, Region: r.ID, Store: on})
	awaitHeld(s, hold)
	caught, _ := hold.Caught()
	if caught == 0 {
		hold.Release()
		return fault.WithoutEffect("the replica of %s on %s did not request votes", phrase.Region(r.ID),
			s.Name(on)), nil
	}
	evidence := fault.WithoutEffect("removed the replica of %s from %s; %s delayed",
		phrase.Region(r.ID), s.Name(on), phrase.Plural(caught, "vote request"))
	release := func(world.Proc, target.Match) { hold.Release() }
	if _, err := target.OnState(s.Target, removalApplied, r.ID, release); err != nil {
		return evidence, err
	}
	if err := removePeer(s, r.ID, on); err != nil {
		return evidence, err
	}
	evidence.TookEffect = true
	return evidence, nil
}

func awaitHeld(p world.Proc, hold target.MessageHold) {
	fault.WaitUntil(p, holdTimeout, heldPoll, func() bool {
		n, _ := hold.Caught()
		return n > 0
	})
}

// randomDelayMessages delays one kind of message. A delayed log or snapshot gets a fault that
// changes the region meanwhile, so that the messages are stale when they arrive. If no such change
// is selected, a store merely misses the log.
func randomDelayMessages(d *fault.Dice) fault.Fault {
	if !slices.ContainsFunc([]fault.Variant{splits, batchSplits, Merges, confChanges}, d.IsSelected) {
		return MessageDrop{Type: LogMessages, To: d.StoreAt(d.Rand.IntN(d.StoreCount)).N}
	}
	what := xrand.Pick(d.Rand, target.HeldLog, target.HeldSnapshot, target.HeldVotes)
	f := DelayMessages{What: what, Region: d.Region(), On: d.Ordinal()}
	switch f.What {
	case target.HeldLog:
		f.Fault = xrand.Pick[fault.Fault](d.Rand,
			BatchSplit{Keys: 2},
			Split{},
			Merge{Right: xrand.OneIn(d.Rand, 2)},
			Absorb{},
			ConfChange{Kind: AddReplica},
		)
	case target.HeldSnapshot:
		f.Renew = xrand.OneIn(d.Rand, 2)
		if f.Renew {
			f.Fault = BatchSplit{Keys: 2, Right: xrand.OneIn(d.Rand, 2)}
			break
		}
		f.Fault = xrand.Pick[fault.Fault](d.Rand,
			BatchSplit{Keys: 2},
			ConfChange{Kind: AddReplica, To: d.Ordinal()},
			ConfChange{Kind: RemoveReplica, From: d.Ordinal()},
			ConfChange{Kind: ReplaceReplica, From: d.Ordinal(), To: d.Ordinal()},
		)
	}
	return f
}
