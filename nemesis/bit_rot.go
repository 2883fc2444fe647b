package nemesis

import (
	"fmt"
	"slices"
	"time"

	"ordeal/world"
)

var bitRot = Family{
	Name: "bit-rot", About: "a block of a store's data, or its log, is damaged", Weight: 2,
	storesMin: 3, takes: takesDisk | asksRoom, heal: healRot, needs: []Capability{needCorruption, needHealth}, draw: drawBitRot,
	forms: []form{
		{text: "bit-rot {Nodes} block({Block})", is: BitRot{},
			about: "a store loses power, a block of its data is damaged, and it starts again. When the fault ends, replicas are compared, so that the damage is noticed"},
		{text: "bit-rot {Nodes} block({Block}) sent", is: BitRot{Sent: true}, needs: []Capability{needTransfers, needJointMembers},
			about: "the store then leads a region of that block, and a new learner needs it"},
		{text: "bit-rot {Nodes} block({Block}) merged", is: BitRot{Merged: true},
			needs: []Capability{needRegions, needSplits, needMerges, needStates, needDisks},
			about: "such a region merges while the store finds the damage"},
		{text: "bit-rot {Nodes} last-block", is: BitRot{Last: true}, about: "the block is the last one that may be damaged"},
		{text: "bit-rot {Nodes} last-record({Record})", is: RotLog{Last: true}, needs: []Capability{needDecommissions, needReplacements},
			takes: takesStore, about: "the last record of its write-ahead log is damaged, which must not pass for a torn write"},
		{text: "bit-rot {Nodes} log({Record})", is: RotLog{}, needs: []Capability{needDecommissions, needReplacements},
			takes: takesStore, about: "a record of its write-ahead log is damaged: the store must refuse to start, and is lost with its disk"},
	},
}

// BitRot damages a block on a store's disk, so that one copy of some data is lost. It strikes only when all stores are
// up, no store has damage that is not repaired yet, and the regions in the block have enough healthy replicas.
type BitRot struct {
	Nodes Selector
	// Block is an ordinal among the blocks that may be damaged. Last takes the last one instead.
	Block uint64
	Last  bool
	// Sent makes the store lead a region with data in the block, and adds a learner on another store, which needs all
	// the data.
	Sent bool
	// Merged has a region with data in the block merged into its neighbour, while the store finds the damage.
	Merged bool
}

// rotVotersMin is how many voters a region has at least if one of them may be damaged: without it, most of them are
// left.
const rotVotersMin = 3

// Apply takes the power from the first of the stores, damages its disk, and starts it again.
func (f BitRot) Apply(p world.Proc, t Target) (Evidence, error) {
	nodes, why := f.Nodes.resolve(t)
	if why != "" {
		return skipped("%s", why)
	}
	on := nodes[0]
	if why := missingReplica(t); why != "" {
		return skipped("%s", why)
	}
	if f.Merged {
		if r, err := (Merge{Region: f.Block}).prepare(p, t); !r.TookEffect {
			return r, err
		}
	}
	var regions []uint64
	unhealthy := capability[Health](t).Unhealthy()
	all := regionsOf(t)
	for _, r := range all {
		if _, _, ok := together(all, r.ID); f.Merged && !ok {
			continue
		}
		if !r.Joint && len(r.voters()) >= rotVotersMin && slices.Contains(r.stores(), on) && unhealthy[r.ID] == "" {
			regions = append(regions, r.ID)
		}
	}
	if len(regions) == 0 {
		return skipped("s%d has no region with %d voters that are all well", on, rotVotersMin)
	}
	what, err := capability[Corruption](t).CorruptBlock(on, regions, ordinalOrLast(f.Block, f.Last))
	if err != nil {
		err = fmt.Errorf("damage s%d: %w", on, err)
	}
	if what == "" {
		return withoutEffect("s%d has no block that holds nothing but data of regions that are well", on), err
	}
	r := withEffect("s%d: %s", on, what)
	if f.Sent && err == nil {
		r = r.and(send(p, t, on))
	}
	if f.Merged && err == nil {
		r = r.and(mergeDamaged(p, t))
	}
	return r, err
}

// sendWithin is how long a damaged store has to become the leader of the region that it is to send.
const sendWithin = time.Second

// send makes another store need the damaged data. The store may find the damage before that, or never become the
// leader.
func send(p world.Proc, t Target, on world.NodeID) Evidence {
	damages := damagesOf(t)
	regions := damages[len(damages)-1].Undetected
	for end := p.Now().Add(sendWithin); len(regions) > 0 && p.Now() < end; p.Sleep(settleEvery) {
		r, ok := regionByID(t, regions[0])
		free := roomFor(t, r)
		if !ok || len(free) == 0 {
			break
		}
		if r.Leader != on {
			_ = capability[Transfers](t).TransferLeader(p, r.ID, on) // until it has caught up, others refuse
			continue
		}
		if err := capability[JointMembers](t).ChangePeers(p, r.ID, []PeerChange{{MakeLearner, free[0]}}, false); err == nil {
			return withoutEffect("s%d gets region %d from there", free[0], r.ID)
		}
	}
	return Evidence{Text: "no other store needs that data"}
}

// How long a heal has replicas compared until the damage is noticed and repaired, with a pause between two rounds.
// While other faults last it gives up soon. HealAll takes as long as regions may need to find their leaders.
const (
	repairWithin    = time.Second
	repairAllWithin = 20 * time.Second
	repairPause     = 200 * time.Millisecond
)

// healRot compares replicas on stores that have not noticed their damage, and waits a little until they are repaired. It
// tells PD of lost stores.
func healRot(_ Fault, p world.Proc, t Target) (Evidence, error) {
	told, err := giveUpLost(p, t, giveUpWithin)
	return repair(p, t, repairWithin).and(told), err
}

// unrepaired returns the damage that is not repaired yet.
func unrepaired(t Target) []Damage {
	return slices.DeleteFunc(damagesOf(t), func(d Damage) bool { return d.Repaired })
}

// repair makes stores notice their damage, and says what became of the last one. Repairing it is the work of the store
// and PD. A block may hold data of a hundred regions, and none of them may answer while faults last,
// so no command begins after the time is up.
func repair(p world.Proc, t Target, within time.Duration) Evidence {
	for end := p.Now().Add(within); ; p.Sleep(repairPause) {
		// Nobody can be made to read hidden damage, and lost stores need not be.
		left := slices.DeleteFunc(unrepaired(t), func(d Damage) bool {
			return d.Hidden || d.Lost && len(d.Undetected) == 0
		})
		if len(left) == 0 || p.Now() >= end {
			break
		}
		for _, d := range left {
			for _, region := range d.Undetected {
				if p.Now() < end {
					_ = capability[Health](t).Check(p, region) // who refuses is asked again
				}
			}
		}
	}
	all := damagesOf(t)
	if len(all) == 0 {
		return Evidence{}
	}
	return Evidence{Text: all[len(all)-1].fate()}
}

// fate says what became of the damage.
func (d Damage) fate() string {
	switch {
	case d.Lost && d.Repaired:
		return fmt.Sprintf("s%d is lost, and all its replicas are replaced", d.Store)
	case d.Lost && len(d.Undetected) == 0:
		return fmt.Sprintf("s%d is lost, and not all its replicas are replaced yet", d.Store)
	}
	text := fmt.Sprintf("s%d quarantined %s", d.Store, Plural(uint64(d.Quarantined), "replica"))
	switch {
	case len(d.Undetected) > 0:
		return text + fmt.Sprintf(", and has not noticed the damage of regions %d", d.Undetected)
	case d.Hidden:
		return text + ": the damaged data were deleted, and nothing has read the block yet"
	case d.Repaired && d.Quarantined == 0:
		return text + ": what was damaged had gone before anybody read it"
	case d.Repaired:
		return text + ", and is repaired"
	default:
		return text + ", and is not repaired yet"
	}
}

// Repair makes stores notice damage that has become readable since HealAll: the data that hid a block may be gone, or
// new keys may lie beside it. Only a read of the block shows that it is damaged.
func Repair(p world.Proc, t Target) error {
	repair(p, t, repairAllWithin)
	return unnoticed(t)
}

// unnoticed is the error for damage that no store has noticed although all replicas were compared.
func unnoticed(t Target) (err error) {
	for _, d := range unrepaired(t) {
		if len(d.Undetected) > 0 && !d.Behind {
			err = joinErrors(err, fmt.Errorf("s%d has not noticed the damage of regions %d (%s)", d.Store,
				d.Undetected, d.What))
		}
	}
	return err
}

// rotRecordEnd bounds ordinals of records; what is beyond their number decides which bit is flipped.
const rotRecordEnd = 1 << 20

// ordinalOrLast is an ordinal as Corruption takes it.
func ordinalOrLast(n uint64, last bool) uint64 {
	if last {
		return n | world.LastOrdinal
	}
	return n
}

// drawBitRot aims a quarter of the damage at logs, and half of the rest at leaders, whose data are read most. Half of it
// goes to the first or the last record or block, where code has its special cases.
func drawBitRot(d *generator) Fault {
	end := d.aim()
	if d.rng.IntN(4) == 0 {
		f := RotLog{Nodes: d.store(), Last: end == lastEnd}
		if end != firstEnd {
			f.Record = d.rng.Uint64N(rotRecordEnd)
		}
		return f
	}
	f := BitRot{Nodes: d.leader(), Last: end == lastEnd}
	if f.Sent = !f.Last && d.rng.IntN(2) == 0; end == noEnd {
		f.Block = d.ordinal()
	}
	if d.rng.IntN(2) == 0 {
		f.Nodes = d.store()
	}
	return f
}

// RotLog damages the write-ahead log of a store that has lost power. The log holds acknowledged votes and entries of
// all its regions, so the store must refuse to start, and is lost with its disk, as in Wipe.
type RotLog struct {
	Nodes Selector
	// Record is an ordinal among the records of the log; which bit of it is flipped follows from it. Last takes the
	// last record instead.
	Record uint64
	Last   bool
}

// Apply takes the power from the first of the stores, damages its log, and tries to start it.
func (f RotLog) Apply(p world.Proc, t Target) (Evidence, error) {
	on, why := f.Nodes.staying(t)
	if why != "" {
		return skipped("%s", why)
	}
	if why := indispensable(t, on); why != "" {
		return skipped("%s", why)
	}
	held := replicasOn(t, on)
	what, refused, err := capability[Corruption](t).CorruptLog(on, ordinalOrLast(f.Record, f.Last))
	switch {
	case err != nil:
		return Evidence{TookEffect: what != "", Text: what}, fmt.Errorf("damage the log of s%d: %w", on, err)
	case what == "":
		return withoutEffect("s%d has nothing in its log", on), nil
	case refused == "":
		return withEffect("s%d: %s, and did not notice it at its start", on, what), nil
	}
	joined, err := replenish(p, t)
	r := withEffect("s%d: %s, and did not start with its %s", on, what, Plural(held, "replica"))
	return r.and(joined), err
}

// slowAbsorb is how much longer an fsync takes while a damaged region is frozen: its store has to come to the damage
// before the region is part of another one.
const slowAbsorb = 200 * time.Millisecond

// together says whether a region, one of regions, has its replicas where a neighbour has them, and returns that one.
func together(regions []Region, id uint64) (source, target Region, ok bool) {
	at := slices.IndexFunc(regions, func(r Region) bool { return r.ID == id })
	for _, i := range []int{at - 1, at + 1} {
		if at >= 0 && i >= 0 && i < len(regions) && slices.Equal(regions[at].stores(), regions[i].stores()) {
			return regions[at], regions[i], true
		}
	}
	return Region{}, Region{}, false
}

// mergeDamaged merges the region whose data were damaged last, and has its replicas compared right before: they apply
// that, are frozen, and read their data only then.
func mergeDamaged(p world.Proc, t Target) Evidence {
	damages := damagesOf(t)
	hit := damages[len(damages)-1].Undetected
	if len(hit) == 0 {
		return Evidence{Text: "nobody has that data any more"}
	}
	forget, err := capability[StateWatch](t).Await(Condition{State: "merging"}, hit[0], func(world.Proc, Match) {
		for _, n := range upOnly(t, storesOf(t)) {
			_ = capability[Disks](t).InjectDiskFault(n, DiskFault{Slow: slowAbsorb}) // without it the region is frozen for less
		}
	})
	if err != nil {
		return Evidence{Text: err.Error()}
	}
	defer capability[Disks](t).HealDisks()
	defer forget()
	for end := p.Now().Add(sendWithin); p.Now() < end; p.Sleep(settleEvery) {
		source, target, ok := together(regionsOf(t), hit[0])
		if !ok {
			break
		}
		if source.Leader == 0 || capability[Health](t).Check(p, source.ID) != nil ||
			capability[Merges](t).Merge(p, source.ID, target.ID) != nil {
			continue // the store has just started, and others may not have heard of it yet
		}
		p.Sleep(2 * slowAbsorb)
		return withoutEffect("region %d was told to merge into region %d", source.ID, target.ID)
	}
	return withoutEffect("region %d was not merged", hit[0])
}
