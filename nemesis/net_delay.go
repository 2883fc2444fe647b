package nemesis

import (
	"slices"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var delayedMessages = Variant{
	Name:      "net/delay",
	About:     "some messages to a replica are delayed while its region changes",
	busy:      time.Second,
	storesMin: 3,
	lasts:     true,
	needs:     []requirement{needRegions, needHeldMessages, needJointMembers},
	generate:  randomDelayMessages,
	traits:    changesReplicas,
	forms: []form{
		{
			text:      "delay-messages log region({Region}) on({On}): {Fault:instant}",
			prototype: delayMessages{What: target.HeldLog},
			about: "delays log replication to one of the region's followers while FAULT is injected. " +
				"FAULT must be instantaneous, such as split region(0); region indexes in FAULT are " +
				"relative to this region",
			step: "delays the replication of {Region} to {On}, and meanwhile {Fault}",
		},
		{
			text:      "delay-messages snapshot region({Region}) on({On}) [renew]: {Fault:instant}",
			prototype: delayMessages{What: target.HeldSnapshot},
			about: "delays the snapshot for a new replica instead, and drops other snapshots to that " +
				"store. With renew, that store's replicas of any regions created by FAULT are also " +
				"replaced",
			step: "removes the replica of {Region} from {On}, delays the snapshot for its replacement, and " +
				"meanwhile {Fault}",
		},
		{
			text:      "delay-messages removal region({Region}) on({On})",
			prototype: delayMessages{What: target.HeldVotes},
			needs:     []requirement{needStates, needMembers},
			about: "isolates and removes a replica, and delays its vote requests until another replica " +
				"has applied the removal",
			step: "isolates and removes the replica of {Region} on {On}, and delays its vote requests",
		},
		heldMessagesForm,
		messageDropForm,
	},
}

// delayMessages holds some of a region's messages to one replica while others are delivered and the
// region changes. The held messages are delivered when the fault ends, and by then refer to an
// obsolete state of the region.
type delayMessages struct {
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
	Fault Fault
}

// Parts implements fault.Composite.
func (f delayMessages) Parts() []Fault {
	change := PartsIf(f.What != target.HeldLog, ConfChange{Kind: AddReplica})
	return append(change, PartsIf(f.Fault != nil, f.Fault)...)
}

// holdTimeout is the time to wait for a message to be held, and heldPoll is the polling interval.
const (
	holdTimeout = 2500 * time.Millisecond
	heldPoll    = 5 * time.Millisecond
)

// Inject changes the region and returns with the messages still held.
func (f delayMessages) Inject(s *Scope) (Evidence, error) {
	r := s.SelectRegionWithLeader(f.Region)
	stores := s.NonEmpty(upOnly(s.Target, r.Followers()),
		"region %d has no running follower", r.ID)
	on := s.ChooseNode("On", stores, f.On)
	switch f.What {
	case target.HeldVotes:
		return f.removeReplica(s, r, on)
	case target.HeldSnapshot:
		var err error
		on, err = f.moveReplica(s, r, on)
		if err != nil || on == 0 {
			return withoutEffect("no replica was added to %s", phrase.Region(r.ID)), err
		}
	default:
		s.HoldMessages(target.MessageSelector{Kind: f.What, Region: r.ID, Store: on})
	}
	before := regionsOf(s.Target)
	// The match makes region(0) in the inner fault refer to this region.
	done, err := s.Nested(target.Match{Store: on, Region: r.ID}).Attempt(f.Fault.Inject)
	if f.Renew {
		err = joinErrors(err, recreateNewReplicas(s, before, on))
	}
	return withoutEffect("%s on %s: %s%s", phrase.Region(r.ID), s.Name(on), done.Text, done.Skipped), err
}

// moveReplica removes a replica and holds the snapshot for the replacement that PD creates, on the
// same store or another.
func (f delayMessages) moveReplica(s *Scope, r target.Region, from world.NodeID) (to world.NodeID, err error) {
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
func recreateNewReplicas(s *Scope, before []target.Region, on world.NodeID) (err error) {
	for _, r := range regionsOf(s.Target) {
		old := slices.ContainsFunc(before, func(o target.Region) bool { return o.ID == r.ID })
		if !old && slices.Contains(r.Stores(), on) {
			err = joinErrors(err, changePeer(s, r.ID, on, target.Drop))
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
func (f delayMessages) removeReplica(s *Scope, r target.Region, on world.NodeID) (Evidence, error) {
	hold := s.HoldMessages(target.MessageSelector{Kind: f.What, Region: r.ID, Store: on})
	awaitHeld(s, hold)
	caught, _ := hold.Caught()
	if caught == 0 {
		hold.Release()
		return withoutEffect("the replica of %s on %s did not request votes", phrase.Region(r.ID), s.Name(on)), nil
	}
	evidence := withoutEffect("removed the replica of %s from %s; %s delayed",
		phrase.Region(r.ID), s.Name(on), phrase.Plural(caught, "vote request"))
	release := func(world.Proc, target.Match) { hold.Release() }
	if _, err := onState(s.Target, removalApplied, r.ID, release); err != nil {
		return evidence, err
	}
	if err := removePeer(s, r.ID, on); err != nil {
		return evidence, err
	}
	evidence.TookEffect = true
	return evidence, nil
}

func awaitHeld(p world.Proc, hold target.MessageHold) {
	waitUntil(p, holdTimeout, heldPoll, func() bool {
		n, _ := hold.Caught()
		return n > 0
	})
}

// randomDelayMessages delays one kind of message. A delayed log or snapshot gets a fault that
// changes the region meanwhile, so that the messages are stale when they arrive. If no such change
// is selected, a store merely misses the log.
func randomDelayMessages(d *Dice) Fault {
	if !slices.ContainsFunc([]Variant{splits, batchSplits, merges, confChanges}, d.IsSelected) {
		return MessageDrop{Type: LogMessages, To: d.storeAt(d.rng.IntN(d.stores)).N}
	}
	what := xrand.Pick(d.rng, target.HeldLog, target.HeldSnapshot, target.HeldVotes)
	f := delayMessages{What: what, Region: d.region(), On: d.ordinal()}
	switch f.What {
	case target.HeldLog:
		f.Fault = xrand.Pick[Fault](d.rng,
			batchSplit{Keys: 2},
			Split{},
			Merge{Right: xrand.OneIn(d.rng, 2)},
			absorbFault{},
			ConfChange{Kind: AddReplica},
		)
	case target.HeldSnapshot:
		f.Renew = xrand.OneIn(d.rng, 2)
		if f.Renew {
			f.Fault = batchSplit{Keys: 2, Right: xrand.OneIn(d.rng, 2)}
			break
		}
		f.Fault = xrand.Pick[Fault](d.rng,
			batchSplit{Keys: 2},
			ConfChange{Kind: AddReplica, To: d.ordinal()},
			ConfChange{Kind: RemoveReplica, From: d.ordinal()},
			ConfChange{Kind: ReplaceReplica, From: d.ordinal(), To: d.ordinal()},
		)
	}
	return f
}
