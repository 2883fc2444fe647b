package nemesis

import (
	"fmt"
	"slices"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// A store notices corruption only when it reads the block, which may never happen under the
// clients' load. The fault therefore has two halves. Injection corrupts one copy of data that has
// enough other copies. Healing runs consistency checks, which read every replica, until the store
// has quarantined the affected replicas. PD then replaces them.

var bitRot = Variant{
	Name:      CorruptionVariant,
	About:     "a file, a data block or the write-ahead log of a store is corrupted",
	weight:    lossWeight,
	busy:      900 * time.Millisecond,
	storesMin: 3,
	traits:    losesReplicas,
	lasts:     true,
	generate:  randomBitRot,
	forms: []form{
		{
			text:      "bit-rot {Nodes} {How:flip|truncate|zero}({Choice})",
			prototype: damageFile{},
			needs:     []requirement{needFileDamage},
			traits:    takesStore,
			about:     "restarts a real server with a file in which a bit is flipped, or which is truncated or zeroed",
			step:      "restarts {Nodes} with a damaged file",
		},
		{
			text:      "bit-rot {Nodes} block({Block})",
			prototype: bitRotFault{},
			needs:     []requirement{needDiskDamage, needHealth},
			traits:    takesDisk | needsSpareStore,
			about: "cuts a store's power, corrupts a data block, and restarts the store. Healing runs a " +
				"consistency check, so that the corruption is detected",
			step: "cuts the power of {Nodes}, corrupts a data block, and restarts it",
		},
		{
			text:      "bit-rot {Nodes} block({Block}) sent",
			prototype: bitRotFault{Sent: true},
			needs:     []requirement{needDiskDamage, needHealth, needTransfers, needJointMembers},
			traits:    takesDisk | needsSpareStore,
			about: "the store then becomes leader of a region with data in that block, and must send a " +
				"snapshot of the region to a new learner",
			step: "corrupts a data block on {Nodes}, which must then send a snapshot with that block",
		},
		{
			text:      "bit-rot {Nodes} block({Block}) merged",
			prototype: bitRotFault{Merged: true},
			needs: []requirement{
				needDiskDamage, needHealth, needRegions, needSplits, needMerges, needStates, needDisks,
			},
			traits: takesDisk | needsSpareStore,
			about:  "a region with data in that block is merged while the store detects the corruption",
			step:   "corrupts a data block on {Nodes}, and merges a region with data in that block",
		},
		{
			text:      "bit-rot {Nodes} last-block",
			prototype: bitRotFault{Last: true},
			needs:     []requirement{needDiskDamage, needHealth},
			traits:    takesDisk | needsSpareStore,
			about:     "corrupts the last eligible block",
			step:      "cuts the power of {Nodes}, corrupts its last data block, and restarts it",
		},
		{
			text:      "bit-rot {Nodes} last-record({Record})",
			prototype: corruptLog{Last: true},
			needs:     []requirement{needDiskDamage, needHealth, needDecommissions},
			traits:    takesDisk | needsSpareStore | takesStore,
			about:     "corrupts the last record of the write-ahead log, which must not be mistaken for a torn write",
			step:      "cuts the power of {Nodes}, and corrupts the last record of its write-ahead log",
		},
		{
			text:      "bit-rot {Nodes} log({Record})",
			prototype: corruptLog{},
			needs:     []requirement{needDiskDamage, needHealth, needDecommissions},
			traits:    takesDisk | needsSpareStore | takesStore,
			about: "corrupts a record of the write-ahead log: the store must refuse to start, and is " +
				"permanently lost",
			step: "cuts the power of {Nodes}, and corrupts a record of its write-ahead log",
		},
	},
}

// bitRotFault corrupts a block on a store's disk, destroying one copy of some data. It is injected
// only if all stores are up, no store has unrepaired corruption, and the regions in the block have
// enough healthy replicas.
type bitRotFault struct {
	// Nodes selects the store. If it selects several, the first is used.
	Nodes Selector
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
func (f bitRotFault) Parts() []Fault {
	sending := PartsIf(f.Sent, TransferLeader{}, learnerFault{End: learnerStays})
	return append(sending, PartsIf(f.Merged, Merge{})...)
}

// corruptionVotersMin is the minimum number of voters that a region needs to keep a quorum when one
// is corrupted.
const corruptionVotersMin = 3

// Inject cuts the power of the first selected store, corrupts its disk, and restarts it.
func (f bitRotFault) Inject(s *Scope) (Evidence, error) {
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
	s.AfterHeal(func(p world.Proc) (Evidence, error) { return healBitRot(p, s.Target) })
	what, err := s.Capability[target.Losses]().CorruptBlock(on, regions, ordinalOrLast(f.Block, f.Last))
	err = wrapf(err, "corrupt %s", s.Name(on))
	if what == "" {
		return withoutEffect("%s has no block that holds only data of healthy regions", s.Name(on)), err
	}
	evidence := withEffect("%s: %s", s.Name(on), what)
	if err != nil {
		return evidence, err
	}
	if f.Sent {
		evidence = evidence.merge(forceSnapshotSend(s, on))
	}
	if f.Merged {
		evidence = evidence.merge(mergeCorruptedRegion(s))
	}
	return evidence, nil
}

// eligibleRegions returns the IDs of the regions whose replicas on a store may be corrupted.
func (f bitRotFault) eligibleRegions(t target.Target, on world.NodeID) (ids []uint64) {
	unhealthy := capability[target.Losses](t).Unhealthy()
	all := regionsOf(t)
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
func forceSnapshotSend(s *Scope, on world.NodeID) Evidence {
	damages := damagesOf(s.Target)
	regions := damages[len(damages)-1].Undetected
	for end := s.Now().Add(rejoinTimeout); len(regions) > 0 && s.Now() < end; s.Sleep(settleInterval) {
		r, ok := regionByID(s.Target, regions[0])
		free := spareStores(s.Target, r)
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
			return withoutEffect("%s must receive a snapshot of %s from the corrupted store",
				s.Name(free[0]), phrase.Region(r.ID))
		}
	}
	return Evidence{Text: "no other store needs a snapshot of the corrupted data"}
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
func randomBitRot(d *Dice) Fault {
	if d.opts.supports(needDataFaults) {
		return randomFileDamage(d)
	}
	end := d.randomExtremity()
	if xrand.OneIn(d.rng, 4) {
		f := corruptLog{Nodes: d.store(), Last: end == lastEnd}
		if end != firstEnd {
			f.Record = d.rng.Uint64N(logRecordOrdinalLimit)
		}
		return f
	}
	f := bitRotFault{Nodes: d.leader(), Last: end == lastEnd}
	if !f.Last {
		use := d.rng.IntN(3)
		f.Sent = use == 1
		f.Merged = use == 2
	}
	if end == noEnd {
		f.Block = d.ordinal()
	}
	if xrand.OneIn(d.rng, 2) {
		f.Nodes = d.store()
	}
	return f
}

// corruptLog cuts a store's power and corrupts its write-ahead log. The log holds acknowledged
// votes and entries of all its regions, so the store must refuse to start and is permanently lost,
// as with Wipe.
type corruptLog struct {
	// Nodes selects the store: the first selected one that is not being decommissioned.
	Nodes Selector
	// Record is an index into the log's records, modulo their number, and also selects the bit to
	// flip.
	Record uint64
	// Last selects the last record instead.
	Last bool
}

// Inject cuts the power of the first selected store, corrupts its log, and tries to restart it.
func (f corruptLog) Inject(s *Scope) (Evidence, error) {
	on := selectStoreToLose(s, f.Nodes)
	replicas := replicasOn(s.Target, on)
	s.RiskData(on)
	s.AfterHeal(func(p world.Proc) (Evidence, error) { return healBitRot(p, s.Target) })
	what, refused, err := s.Capability[target.Losses]().CorruptLog(on, ordinalOrLast(f.Record, f.Last))
	switch {
	case err != nil:
		return Evidence{TookEffect: what != "", Text: what}, fmt.Errorf("corrupt the log of %s: %w",
			s.Name(on), err)
	case what == "":
		return withoutEffect("%s has an empty log", s.Name(on)), nil
	case refused == "":
		return withEffect("%s: %s; the store did not detect the corruption at startup", s.Name(on), what), nil
	}
	joined, err := addReplacementStores(s, s.Target)
	evidence := withEffect("%s: %s; the store, which held %s, refused to start",
		s.Name(on), what, phrase.Plural(replicas, "replica"))
	return evidence.merge(joined), err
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
func mergeCorruptedRegion(s *Scope) Evidence {
	damages := damagesOf(s.Target)
	hit := damages[len(damages)-1].Undetected
	if len(hit) == 0 {
		return Evidence{Text: "no replica uses the corrupted data anymore"}
	}
	cancel, err := onState(s.Target, "merging", hit[0], func(world.Proc, target.Match) {
		for _, n := range upOnly(s.Target, storesOf(s.Target)) {
			// on failure the region is just frozen for a shorter time
			_ = s.ImpairDisk(n, world.DiskFault{Slow: frozenSyncDelay})
		}
	})
	if err != nil {
		return Evidence{Text: err.Error()}
	}
	defer s.UndoKind(world.DiskImpaired)
	defer cancel()
	for end := s.Now().Add(rejoinTimeout); s.Now() < end; s.Sleep(settleInterval) {
		source, into, ok := colocatedNeighbor(regionsOf(s.Target), hit[0])
		if !ok {
			break
		}
		if source.Leader == 0 || s.Capability[target.Losses]().Check(s, source.ID) != nil ||
			s.Capability[target.Merges]().Merge(s, source.ID, into.ID) != nil {
			continue // the store has just restarted, and others may not know yet
		}
		s.Sleep(2 * frozenSyncDelay)
		return withoutEffect("requested a merge of %s into %s", phrase.Region(source.ID), phrase.Region(into.ID))
	}
	return withoutEffect("%s was not merged", phrase.Region(hit[0]))
}

// repairAllTimeout replaces healAllTimeout for the consistency checks that make stores detect and
// repair corruption.
const repairAllTimeout = 20 * time.Second

// healBitRot runs consistency checks on stores with undetected corruption and waits briefly for the
// repair. It also reports lost stores to PD.
func healBitRot(p world.Proc, t target.Target) (Evidence, error) {
	reported, err := decommissionLost(p, t, healTimeout)
	return repair(p, t, healTimeout).merge(reported), err
}

func unrepairedDamages(t target.Target) []target.Damage {
	return slices.DeleteFunc(damagesOf(t), func(d target.Damage) bool { return d.Repaired })
}

// repair makes stores detect their corruption, and returns the status of the most recent
// corruption. The store and PD do the actual repair. A block may hold the data of a hundred
// regions, all of which may be unresponsive during faults, so no new check is started after the
// timeout.
func repair(p world.Proc, t target.Target, within time.Duration) Evidence {
	for end := p.Now().Add(within); ; p.Sleep(healPause) {
		// Hidden corruption cannot be read, and lost stores need no check.
		left := slices.DeleteFunc(unrepairedDamages(t), func(d target.Damage) bool {
			return d.Hidden || d.Lost && len(d.Undetected) == 0
		})
		if len(left) == 0 || p.Now() >= end {
			break
		}
		for _, d := range left {
			for _, region := range d.Undetected {
				if p.Now() < end {
					// failures are retried in the next round
					_ = capability[target.Losses](t).Check(p, region)
				}
			}
		}
	}
	all := damagesOf(t)
	if len(all) == 0 {
		return Evidence{}
	}
	return Evidence{Text: damageStatus(all[len(all)-1], t)}
}

func damageStatus(d target.Damage, t target.Target) string {
	switch {
	case d.Lost && d.Repaired:
		return fmt.Sprintf("%s was lost, and all of its replicas have been replaced", NameOf(t, d.Store))
	case d.Lost && len(d.Undetected) == 0:
		return fmt.Sprintf("%s was lost, and some of its replicas have not been replaced yet", NameOf(t, d.Store))
	}
	text := fmt.Sprintf("%s quarantined %s", NameOf(t, d.Store), phrase.Plural(d.Quarantined, "replica"))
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
	for _, d := range unrepairedDamages(t) {
		if len(d.Undetected) > 0 && !d.AwaitingSnapshot {
			err = joinErrors(err, fmt.Errorf("%s has not detected the corruption of regions %d (%s)",
				NameOf(t, d.Store),
				d.Undetected, d.Description))
		}
	}
	return err
}
