package catalog

import (
	"fmt"
	"slices"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// A store notices corruption only when it reads the block, which may never happen under the
// clients' load. The fault therefore has two halves. Injection corrupts one copy of data that has
// enough other copies. Healing runs consistency checks, which read every replica, until the store
// has quarantined the affected replicas. PD then replaces them.

var bitRots = fault.Variant{
	Name:      CorruptionVariant,
	About:     "a file, a data block or the write-ahead log of a store is corrupted",
	Weight:    lossWeight,
	Busy:      900 * time.Millisecond,
	StoresMin: 3,
	Traits:    fault.LosesReplicas,
	Lasts:     true,
	Generate:  randomBitRot,
	Forms: []fault.Form{
		{
			Text:      "bit-rot {Nodes} {How:flip|truncate|zero}({Choice})",
			Prototype: DamageFile{},
			Needs:     []fault.Requirement{needFileDamage},
			Traits:    fault.TakesStore,
			About:     "restarts a real server with a file in which a bit is flipped, or which is truncated or zeroed",
			Step:      "restarts {Nodes} with a damaged file",
		},
		{
			Text:      "bit-rot {Nodes} block({Block})",
			Prototype: BitRot{},
			Needs:     []fault.Requirement{needDiskDamage, needHealth},
			Traits:    fault.TakesDisk | fault.NeedsSpareStore,
			About: "cuts a store's power, corrupts a data block, and restarts the store. Healing runs a " +
				"consistency check, so that the corruption is detected",
			Step: "cuts the power of {Nodes}, corrupts a data block, and restarts it",
		},
		{
			Text:      "bit-rot {Nodes} block({Block}) sent",
			Prototype: BitRot{Sent: true},
			Needs:     []fault.Requirement{needDiskDamage, needHealth, NeedTransfers, needJointMembers},
			Traits:    fault.TakesDisk | fault.NeedsSpareStore,
			About: "the store then becomes leader of a region with data in that block, and must send a " +
				"snapshot of the region to a new learner",
			Step: "corrupts a data block on {Nodes}, which must then send a snapshot with that block",
		},
		{
			Text:      "bit-rot {Nodes} block({Block}) merged",
			Prototype: BitRot{Merged: true},
			Needs: []fault.Requirement{
				needDiskDamage, needHealth, fault.NeedRegions, needSplits, needMerges, needStates, needDisks,
			},
			Traits: fault.TakesDisk | fault.NeedsSpareStore,
			About:  "a region with data in that block is merged while the store detects the corruption",
			Step:   "corrupts a data block on {Nodes}, and merges a region with data in that block",
		},
		{
			Text:      "bit-rot {Nodes} last-block",
			Prototype: BitRot{Last: true},
			Needs:     []fault.Requirement{needDiskDamage, needHealth},
			Traits:    fault.TakesDisk | fault.NeedsSpareStore,
			About:     "corrupts the last eligible block",
			Step:      "cuts the power of {Nodes}, corrupts its last data block, and restarts it",
		},
		{
			Text:      "bit-rot {Nodes} last-record({Record})",
			Prototype: corruptLog{Last: true},
			Needs:     []fault.Requirement{needDiskDamage, needHealth, needDecommissions},
			Traits:    fault.TakesDisk | fault.NeedsSpareStore | fault.TakesStore,
			About:     "corrupts the last record of the write-ahead log, which must not be mistaken for a torn write",
			Step:      "cuts the power of {Nodes}, and corrupts the last record of its write-ahead log",
		},
		{
			Text:      "bit-rot {Nodes} log({Record})",
			Prototype: corruptLog{},
			Needs:     []fault.Requirement{needDiskDamage, needHealth, needDecommissions},
			Traits:    fault.TakesDisk | fault.NeedsSpareStore | fault.TakesStore,
			About: "corrupts a record of the write-ahead log: the store must refuse to start, and is " +
				"permanently lost",
			Step: "cuts the power of {Nodes}, and corrupts a record of its write-ahead log",
		},
	},
}

// BitRot corrupts a block on a store's disk, destroying one copy of some data. It is injected
// only if all stores are up, no store has unrepaired corruption, and the regions in the block have
// enough healthy replicas.
type BitRot struct {
	// Nodes selects the store. If it selects several, the first is used.
	Nodes fault.Selector
	// Block is an index into the eligible blocks.
	Block uint64
	// Last selects the last eligible block instead of Block.
	Last bool
	// If Sent is set, the fault makes the store send the corrupted data in a snapshot. It makes the
	// store the leader of a region with data in the block, and adds a learner on another store.
	Sent bool
	// If Merged is set, a region with data in the block is merged into its neighbor while the store
	// detects the corruption.
	Merged bool
}

// Parts implements fault.Composite.
func (f BitRot) Parts() []fault.Fault {
	sending := fault.PartsIf(f.Sent, TransferLeader{}, Learner{End: LearnerStays})
	return append(sending, fault.PartsIf(f.Merged, Merge{})...)
}

// corruptionVotersMin is the minimum number of voters that a region needs to keep a quorum when one
// is corrupted.
const corruptionVotersMin = 3

// Inject cuts the power of the first selected store, corrupts its disk, and restarts it.
func (f BitRot) Inject(s *fault.Scope) (fault.Evidence, error) {
	on := s.Narrow(f.Nodes, s.Select(f.Nodes)[0])
	requireAllReplicas(s)
	if f.Merged {
		if prepared, err := (Merge{Region: f.Block}).prepare(s); !prepared.TookEffect {
			return prepared, err
		}
	}
	regions := f.eligibleRegions(s.Target, on)
	if len(regions) == 0 {
		s.Skipf("%s has no region with %d healthy voters", s.Name(on), corruptionVotersMin)
	}
	s.RiskData(on)
	s.AfterHeal(func(p world.Proc) (fault.Evidence, error) { return healBitRot(p, s.Target) })
	what, err := s.Capability[target.Losses]().CorruptBlock(on, regions, ordinalOrLast(f.Block, f.Last))
	err = fault.Wrapf(err, "corrupt %s", s.Name(on))
	if what == "" {
		return fault.WithoutEffect("%s has no block that holds only data of healthy regions", s.Name(on)), err
	}
	evidence := fault.WithEffect("%s: %s", s.Name(on), what)
	if err != nil {
		return evidence, err
	}
	if f.Sent {
		evidence = evidence.Merge(forceSnapshotSend(s, on))
	}
	if f.Merged {
		evidence = evidence.Merge(mergeCorruptedRegion(s))
	}
	return evidence, nil
}

// eligibleRegions returns the IDs of the regions whose replicas on a store may be corrupted.
func (f BitRot) eligibleRegions(t target.Target, on world.NodeID) (ids []uint64) {
	unhealthy := target.Capability[target.Losses](t).Unhealthy()
	all := target.RegionsOf(t)
	for _, r := range all {
		healthy := !r.Joint && len(r.Voters()) >= corruptionVotersMin && unhealthy[r.ID] == ""
		_, _, mergeable := colocatedNeighbor(all, r.ID)
		if healthy && slices.Contains(r.Stores(), on) && (mergeable || !f.Merged) {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

// rejoinTimeout is the time for which a corrupted store, which has just restarted, may keep the
// snapshot or the merge of its region from starting.
const rejoinTimeout = time.Second

// forceSnapshotSend adds a learner that needs the corrupted data. The store may detect the
// corruption first, or may never become leader.
func forceSnapshotSend(s *fault.Scope, on world.NodeID) fault.Evidence {
	damages := damagesOf(s.Target)
	regions := damages[len(damages)-1].Undetected
	for end := s.Now().Add(rejoinTimeout); len(regions) > 0 && s.Now() < end; s.Sleep(SettleInterval) {
		r, ok := target.RegionByID(s.Target, regions[0])
		free := target.SpareStores(s.Target, r)
		if !ok || len(free) == 0 {
			break
		}
		if r.Leader != on {
			// fails until the store has caught up
			_ = s.Capability[target.Transfers]().TransferLeader(s, r.ID, on)
			continue
		}
		addLearner := []target.PeerChange{{Kind: target.MakeLearner, Store: free[0]}}
		if err := s.Capability[target.JointMembers]().ChangePeers(s, r.ID, addLearner, false); err == nil {
			return fault.WithoutEffect("%s must receive a snapshot of %s from the corrupted store",
				s.Name(free[0]), phrase.Region(r.ID))
		}
	}
	return fault.Evidence{Text: "no other store needs a snapshot of the corrupted data"}
}

// logRecordOrdinalLimit is the upper bound for generated values of corruptLog.Record. That value
// modulo the number of records selects the record, and the quotient selects the bit to flip.
const logRecordOrdinalLimit = 1 << 20

// ordinalOrLast encodes an ordinal for the methods of Losses.
func ordinalOrLast(n uint64, last bool) uint64 {
	if last {
		return n | world.LastOrdinal
	}
	return n
}

// randomBitRot often corrupts a leader, whose data is read most often, and the first or last record
// or block, where code has edge cases.
func randomBitRot(d *fault.Dice) fault.Fault {
	if d.Options.Supports(needDataFaults) {
		return randomFileDamage(d)
	}
	end := d.RandomExtremity()
	if xrand.OneIn(d.Rand, 4) {
		f := corruptLog{Nodes: d.Store(), Last: end == fault.LastEnd}
		if end != fault.FirstEnd {
			f.Record = d.Rand.Uint64N(logRecordOrdinalLimit)
		}
		return f
	}
	f := BitRot{Nodes: d.Leader(), Last: end == fault.LastEnd}
	if !f.Last {
		use := d.Rand.IntN(3)
		f.Sent = use == 1
		f.Merged = use == 2
	}
	if end == fault.NoEnd {
		f.Block = d.Ordinal()
	}
	if xrand.OneIn(d.Rand, 2) {
		f.Nodes = d.Store()
	}
	return f
}

// corruptLog cuts a store's power and corrupts its write-ahead log. The log holds acknowledged
// votes and entries of all its regions, so the store must refuse to start and is permanently lost,
// as with Wipe.
type corruptLog struct {
	// Nodes selects the store: the first selected one that is not being decommissioned.
	Nodes fault.Selector
	// Record is an index into the log's records, modulo their number, and also selects the bit to
	// flip.
	Record uint64
	// Last selects the last record instead.
	Last bool
}

// Inject cuts the power of the first selected store, corrupts its log, and tries to restart it.
func (f corruptLog) Inject(s *fault.Scope) (fault.Evidence, error) {
	on := selectStoreToLose(s, f.Nodes)
	replicas := replicasOn(s.Target, on)
	s.RiskData(on)
	s.AfterHeal(func(p world.Proc) (fault.Evidence, error) { return healBitRot(p, s.Target) })
	what, refused, err := s.Capability[target.Losses]().CorruptLog(on, ordinalOrLast(f.Record, f.Last))
	switch {
	case err != nil:
		return fault.Evidence{TookEffect: what != "", Text: what}, fmt.Errorf("corrupt the log of %s: %w",
			s.Name(on), err)
	case what == "":
		return fault.WithoutEffect("%s has an empty log", s.Name(on)), nil
	case refused == "":
		return fault.WithEffect("%s: %s; the store did not detect the corruption at startup", s.Name(on), what), nil
	}
	joined, err := addReplacementStores(s, s.Target)
	evidence := fault.WithEffect("%s: %s; the store, which held %s, refused to start",
		s.Name(on), what, phrase.Plural(replicas, "replica"))
	return evidence.Merge(joined), err
}

// frozenSyncDelay is the extra fsync latency while a corrupted region is frozen, so that its store
// reads the corruption before the merge commits.
const frozenSyncDelay = 200 * time.Millisecond

// colocatedNeighbor returns the region with the given ID and a neighbor whose replicas are on the
// same stores, and reports whether there is such a neighbor.
func colocatedNeighbor(regions []target.Region, id uint64) (source, into target.Region, ok bool) {
	at := slices.IndexFunc(regions, func(r target.Region) bool { return r.ID == id })
	for _, i := range []int{at - 1, at + 1} {
		if at >= 0 && i >= 0 && i < len(regions) && slices.Equal(regions[at].Stores(), regions[i].Stores()) {
			return regions[at], regions[i], true
		}
	}
	return target.Region{}, target.Region{}, false
}

// mergeCorruptedRegion merges the most recently corrupted region right after starting a consistency
// check, so that the replicas apply the check, freeze, and only then read their data.
func mergeCorruptedRegion(s *fault.Scope) fault.Evidence {
	damages := damagesOf(s.Target)
	hit := damages[len(damages)-1].Undetected
	if len(hit) == 0 {
		return fault.Evidence{Text: "no replica uses the corrupted data anymore"}
	}
	cancel, err := target.OnState(s.Target, "merging", hit[0], func(world.Proc, target.Match) {
		for _, n := range target.UpOnly(s.Target, target.StoresOf(s.Target)) {
			// on failure the region is just frozen for a shorter time
			_ = s.ImpairDisk(n, world.DiskFault{Slow: frozenSyncDelay})
		}
	})
	if err != nil {
		return fault.Evidence{Text: err.Error()}
	}
	defer s.UndoKind(world.DiskImpaired)
	defer cancel()
	for end := s.Now().Add(rejoinTimeout); s.Now() < end; s.Sleep(SettleInterval) {
		source, into, ok := colocatedNeighbor(target.RegionsOf(s.Target), hit[0])
		if !ok {
			break
		}
		if source.Leader == 0 || s.Capability[target.Losses]().Check(s, source.ID) != nil ||
			s.Capability[target.Merges]().Merge(s, source.ID, into.ID) != nil {
			continue // the store has just restarted, and others may not know yet
		}
		s.Sleep(2 * frozenSyncDelay)
		return fault.WithoutEffect("requested a merge of %s into %s", phrase.Region(source.ID), phrase.Region(into.ID))
	}
	return fault.WithoutEffect("%s was not merged", phrase.Region(hit[0]))
}

// repairAllTimeout replaces healAllTimeout for the consistency checks that make stores detect and
// repair corruption.
const repairAllTimeout = 20 * time.Second

// healBitRot runs consistency checks on stores with undetected corruption and waits briefly for the
// repair. It also reports lost stores to PD.
func healBitRot(p world.Proc, t target.Target) (fault.Evidence, error) {
	reported, err := decommissionLost(p, t, healTimeout)
	return repair(p, t, healTimeout).Merge(reported), err
}

// UnrepairedDamages returns the corruptions and losses that await their repair.
func UnrepairedDamages(t target.Target) []target.Damage {
	return slices.DeleteFunc(damagesOf(t), func(d target.Damage) bool { return d.Repaired })
}

// repair makes stores detect their corruption, and returns the status of the most recent
// corruption. The store and PD do the actual repair. A block may hold the data of a hundred
// regions, all of which may be unresponsive during faults, so no new check is started after the
// timeout.
func repair(p world.Proc, t target.Target, within time.Duration) fault.Evidence {
	for end := p.Now().Add(within); ; p.Sleep(healPause) {
		// Hidden corruption cannot be read, and lost stores need no check.
		left := slices.DeleteFunc(UnrepairedDamages(t), func(d target.Damage) bool {
			return d.Hidden || d.Lost && len(d.Undetected) == 0
		})
		if len(left) == 0 || p.Now() >= end {
			break
		}
		for _, d := range left {
			for _, region := range d.Undetected {
				if p.Now() < end {
					// failures are retried in the next round
					_ = target.Capability[target.Losses](t).Check(p, region)
				}
			}
		}
	}
	all := damagesOf(t)
	if len(all) == 0 {
		return fault.Evidence{}
	}
	return fault.Evidence{Text: damageStatus(all[len(all)-1], t)}
}

func damageStatus(d target.Damage, t target.Target) string {
	switch {
	case d.Lost && d.Repaired:
		return fmt.Sprintf("%s was lost, and all of its replicas have been replaced", target.NameOf(t, d.Store))
	case d.Lost && len(d.Undetected) == 0:
		return fmt.Sprintf("%s was lost, and some of its replicas have not been replaced yet",
			target.NameOf(t, d.Store))
	}
	text := fmt.Sprintf("%s quarantined %s", target.NameOf(t, d.Store), phrase.Plural(d.Quarantined, "replica"))
	switch {
	case len(d.Undetected) > 0:
		return text + fmt.Sprintf(", and has not detected the corruption of regions %d", d.Undetected)
	case d.Hidden:
		return text + ": the corrupted data was deleted, and the block has not been read yet"
	case d.Repaired && d.Quarantined == 0:
		return text + ": the corrupted data was removed before it was read"
	case d.Repaired:
		return text + ", and has been repaired"
	default:
		return text + ", and has not been repaired yet"
	}
}

// Repair makes stores detect corruption that has become reachable by reads since HealAll. That
// happens if the data that hid a corrupted block was removed, or if new keys were written next to
// the block. A store detects corruption only by reading the block. Repair returns an error if any
// corruption remains undetected.
func Repair(p world.Proc, t target.Target) error {
	repair(p, t, repairAllTimeout)
	return undetectedCorruption(t)
}

// undetectedCorruption returns an error for each corruption that is still undetected after all
// replicas were checked.
func undetectedCorruption(t target.Target) (err error) {
	for _, d := range UnrepairedDamages(t) {
		if len(d.Undetected) > 0 && !d.AwaitingSnapshot {
			err = fault.JoinErrors(err, fmt.Errorf("%s has not detected the corruption of regions %d (%s)",
				target.NameOf(t, d.Store),
				d.Undetected, d.Description))
		}
	}
	return err
}

// CorruptionVariant names the variant of the faults of RunCorruption.
const CorruptionVariant = "corrupt/bit-rot"
