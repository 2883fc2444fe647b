package nemesis

import (
	"fmt"
	"slices"
	"time"

	"ordeal/world"
)

var delayedMessages = Family{
	Name: "delay-messages", About: "a part of what a replica is sent comes late, while its region changes", Weight: 4,
	storesMin: 3, heal: releaseMessages, needs: []Capability{needRegions, needHeldMessages, needJointMembers}, draw: drawDelayMessages,
	forms: []form{
		{text: "delay-messages log region({Region}) on({On}): {Fault:instant}", is: DelayMessages{What: HeldLog},
			about: "one of the region's followers gets no entries. FAULT is done in an instant, such as split region(0); its ordinals count from this region"},
		{text: "delay-messages snapshot region({Region}) on({On}) [renew]: {Fault:instant}", is: DelayMessages{What: HeldSnapshot},
			about: "the same for the snapshot that a new replica needs. Others to that store get lost. With renew, regions that FAULT has brought about get later replicas there than they began with"},
		{text: "delay-messages removal region({Region}) on({On})", is: DelayMessages{What: HeldVotes}, needs: []Capability{needStates, needMembers},
			about: "a replica hears nothing of its region, and is removed. Its requests for votes arrive when the first other one has applied that"},
	},
}

// DelayMessages keeps messages about a region from one of its replicas, while others arrive and the region changes.
// They come when the fault ends, and speak of a region that is no more.
type DelayMessages struct {
	What HeldKind
	// Region is an ordinal among the regions, On one among the stores that follow in it. For a snapshot that one's
	// replica moves.
	Region, On uint64
	// Renew has the store get later replicas of all regions that come about meanwhile.
	Renew bool
	// Fault changes the region meanwhile. It is done in an instant. HeldVotes has none: the replica is removed.
	Fault Fault
}

// heldMax is how long a message is waited for that is to be held back, with a look every heldLook.
const (
	heldMax  = 2500 * time.Millisecond
	heldLook = 5 * time.Millisecond
)

// Apply changes the region and leaves the messages held back.
func (f DelayMessages) Apply(p world.Proc, t Target) (Evidence, error) {
	r, ok := ledRegion(t, f.Region)
	if !ok {
		return skipped("no region has a known leader")
	}
	stores := upOnly(t, without(r.stores(), []world.NodeID{r.Leader}))
	if len(stores) == 0 {
		return skipped("region %d has no replica beside its leader", r.ID)
	}
	on := pick(stores, f.On)
	switch f.What {
	case HeldVotes:
		return f.remove(p, t, r, on)
	case HeldSnapshot:
		var err error
		if on, err = f.move(p, t, r, on); err != nil || on == 0 {
			return withoutEffect("region %d got no new replica", r.ID), err
		}
	default:
		capability[HeldMessages](t).HoldMessages(Held{f.What, r.ID, on})
	}
	before := regionsOf(t)
	done, err := f.Fault.Apply(p, matchTarget{t, Match{Store: on, Region: r.ID}})
	if f.Renew {
		err = joinErrors(err, renewed(p, t, before, on))
	}
	return withoutEffect("region %d on s%d: %s%s", r.ID, on, done.Text, done.Skipped), err
}

// move takes a replica away, and holds back the snapshot for the one that PD then has made, there or on another store.
func (f DelayMessages) move(p world.Proc, t Target, r Region, from world.NodeID) (to world.NodeID, err error) {
	capability[HeldMessages](t).HoldMessages(Held{Kind: f.What, Region: r.ID})
	if err := changePeer(p, t, r.ID, Drop, from); err != nil {
		return 0, err
	}
	awaitCaught(p, t)
	_, to = capability[HeldMessages](t).HeldCount()
	return to, nil
}

// renewed takes the replicas away that a store has of regions that were not there before. PD has others made.
func renewed(p world.Proc, t Target, before []Region, on world.NodeID) (err error) {
	for _, r := range regionsOf(t) {
		old := slices.ContainsFunc(before, func(o Region) bool { return o.ID == r.ID })
		if old || !slices.Contains(r.stores(), on) {
			continue
		}
		err = joinErrors(err, changePeer(p, t, r.ID, Drop, on))
		awaitRegion(p, t, r.ID, err == nil, func(now Region) bool { return now.ConfVer >= r.ConfVer+2 })
	}
	return err
}

// removalApplied is the state that ends the wait of a removed replica's requests.
const removalApplied = "removal-applied"

// remove removes a replica that hears nothing of it and asks for votes. Its requests arrive right after another replica
// has applied the removal, which may not be on the disk yet.
func (f DelayMessages) remove(p world.Proc, t Target, r Region, on world.NodeID) (Evidence, error) {
	held := capability[HeldMessages](t)
	held.HoldMessages(Held{f.What, r.ID, on})
	awaitCaught(p, t)
	caught, _ := held.HeldCount()
	if caught == 0 {
		held.ReleaseMessages()
		return withoutEffect("the replica of region %d on s%d did not ask for votes", r.ID, on), nil
	}
	_, err := capability[StateWatch](t).Await(Condition{State: removalApplied}, r.ID, func(world.Proc, Match) { held.ReleaseMessages() })
	if err == nil {
		err = mayGo(t, r.ID, on)
	}
	if err == nil {
		err = capability[Members](t).RemovePeer(p, r.ID, on)
	}
	return Evidence{TookEffect: err == nil,
		Text: fmt.Sprintf("region %d leaves s%d, whose %s late", r.ID, on, Plural(caught, "vote request")+" came")}, err
}

// awaitCaught waits a while until there is a message that is held back.
func awaitCaught(p world.Proc, t Target) {
	waitUntil(p, heldMax, heldLook, func() bool {
		n, _ := capability[HeldMessages](t).HeldCount()
		return n > 0
	})
}

// releaseMessages lets all messages go.
func releaseMessages(_ Fault, _ world.Proc, t Target) (Evidence, error) {
	held := capability[HeldMessages](t)
	caught, _ := held.HeldCount()
	held.ReleaseMessages()
	return Evidence{TookEffect: caught > 0, Text: Plural(caught, "packet") + " held back"}, nil
}

// drawDelayMessages leaves out what only makes sense together with other faults.
func drawDelayMessages(d *generator) Fault {
	f := DelayMessages{What: HeldKind(1 + d.weighted([]float64{2, 3, 1})), Region: d.region(), On: d.ordinal()}
	switch f.What {
	case HeldLog:
		f.Fault = d.change(BatchSplit{Keys: 2}, Split{}, Merge{Right: d.rng.IntN(2) == 0}, ConfChange{Kind: AddReplica})
	case HeldSnapshot:
		if f.Renew = d.rng.IntN(2) == 0; f.Renew {
			f.Fault = BatchSplit{Keys: 2, Right: d.rng.IntN(2) == 0}
			break
		}
		f.Fault = d.change(BatchSplit{Keys: 2}, ConfChange{Kind: AddReplica, To: d.ordinal()},
			ConfChange{Kind: RemoveReplica, From: d.ordinal()}, ConfChange{Kind: ReplaceReplica, From: d.ordinal(), To: d.ordinal()})
	}
	return f
}

// change draws one of some faults.
func (d *generator) change(of ...Fault) Fault { return of[d.rng.IntN(len(of))] }
