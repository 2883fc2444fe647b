package invariants

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/system/mvcc"
)

// A leader's estimate of its region's size is the result of its last scan plus all later writes.
// This file compares each scan with the region's data, follows the estimate from there, and demands
// the next scan once the estimate can no longer be trusted; see docs/decisions/regions.md.

var checkSizeScan = newCheck("region measured wrongly",
	"A leader scans its region exactly when it needs to, finds its true size, and chooses split keys that "+
		"divide an oversized region evenly.")

const (
	// negligibleBytes is the amount of data that justifies no scan for the sake of PD.
	negligibleBytes = 4096
	// splitKeysPerLimit is the number of split keys that a scan considers in as much data as a
	// limit allows.
	splitKeysPerLimit = 32
)

// sizeBasis is the source of a replica's estimate.
type sizeBasis uint8

const (
	// basisNone means that the replica has to scan its region.
	basisNone sizeBasis = iota
	// basisUnknown means that the replica may have derived a valid estimate from an earlier one.
	basisUnknown
	// basisScan means that the estimate is sizing.scanned plus sizing.later.
	basisScan
)

// amount is an amount of data.
type amount struct{ bytes, keys uint64 }

// plus returns the sum of two amounts.
func (a amount) plus(b amount) amount { return amount{bytes: a.bytes + b.bytes, keys: a.keys + b.keys} }

// changes sums up the writes to a region. A deletion adds the size of its key to bytes.
type changes struct {
	amount
	deletions uint64
}

// sizing is a replica's knowledge of its region's size.
type sizing struct {
	// keys is the range to which the other fields refer.
	keys  keyRange
	basis sizeBasis
	// isPartial is true if the estimate is too poor to be reported.
	isPartial bool
	// scanned is the result of the last scan, and largestBytes bounds the size of its largest key.
	scanned      amount
	largestBytes uint64
	// isQuiet is true if nothing was written during that scan.
	isQuiet bool
	// splitKeys holds the split keys that the scan has chosen, and formerSplitKeys those that the
	// replica had when its range last changed.
	splitKeys, formerSplitKeys []string
	// later holds the writes since the start of that scan, and concurrent those since the start of
	// any scan.
	later, concurrent changes
	isScanning        bool
	// isChecked is true if a consistency check has followed one of the later writes.
	isChecked bool
	// mayHalve is true if PD has requested a split in half, and mustHalve if the request was valid.
	mayHalve, mustHalve bool
	// halvingBytes is the estimate at the start of a scan for such a request, or 0.
	halvingBytes uint64
}

// watchSizes checks the scans of regions.
func (pc *preconditions) watchSizes() {
	pc.trackEstimates()
	pc.trackChanges()
	pc.onAction(&pc.SizeScanStarted, func(r *replica) {
		pc.verify(checkSizeScan, r, "started to scan the region", r.objectToScan())
		z := &r.sizing
		z.isScanning = true
		z.concurrent = changes{}
		z.halvingBytes = 0
		if z.mustHalve && z.basis == basisScan {
			z.halvingBytes = z.scanned.bytes + z.later.bytes
		}
		r.schedule.finish(dutyScan)
	})
	event.On(&pc.SizeScanned, func(e event.SizeScanned) {
		pc.withReplica(e.Store, e.Region, func(r *replica) { pc.onScanned(r, e) })
	})
	event.On(&pc.Hibernated, func(e event.Hibernation) {
		if r := pc.replica(e.Store, e.Region); r != nil && e.Leader {
			pc.verify(checkSizeScan, r, "let the leader hibernate", r.objectToUnfinishedSizing())
		}
	})
}

// trackEstimates records the events that replace or invalidate an estimate.
func (pc *preconditions) trackEstimates() {
	event.On(&pc.Started, func(e event.Started) {
		pc.withReplica(e.Store, e.Region.GetId(), func(r *replica) {
			r.sizing = sizing{keys: keysOf(r.region), isPartial: true}
		})
	})
	event.On(&pc.SnapshotApplied, func(e event.SnapshotApplied) {
		pc.withReplica(e.Store, e.Region.GetId(), func(r *replica) {
			r.sizing = sizing{keys: keysOf(r.region), isPartial: true}
		})
	})
	event.On(&pc.RegionChanged, func(e event.RegionChanged) {
		if r := pc.replica(e.Store, e.Region.GetId()); r != nil && r.sizing.keys != keysOf(r.region) {
			r.sizing = sizing{keys: keysOf(r.region), isPartial: r.sizing.isPartial, formerSplitKeys: r.sizing.splitKeys}
		}
	})
	// A split at the keys that a scan has chosen may divide the result of that scan.
	event.On(&pc.Split, func(e event.Split) {
		parent := pc.replica(e.Store, e.Region.GetId())
		startsAt := func(key string, part *metapb.Region) bool { return key == string(part.GetStartKey()) }
		if parent == nil || !slices.EqualFunc(parent.sizing.formerSplitKeys, e.Parts[1:], startsAt) {
			return
		}
		for _, part := range e.Parts {
			pc.withReplica(e.Store, part.GetId(), func(r *replica) { r.sizing.basis = basisUnknown })
		}
	})
	// Followers do not scan, so the estimate of a new leader may consist mostly of overwrites.
	event.On(&pc.Elected, func(e event.Elected) {
		pc.withReplica(e.Store, e.Region, func(r *replica) {
			if z := &r.sizing; z.basis == basisScan && z.later.bytes > max(z.scanned.bytes/4, negligibleBytes) {
				z.basis = basisNone
				z.isPartial = true
			}
		})
	})
	event.On(&pc.CheckpointAdopted, func(e event.CheckpointAdopted) {
		s := pc.stores[e.Store]
		if e.SplitLimits == s.SplitLimits {
			return
		}
		s.SplitLimits = e.SplitLimits
		s.hot.endedAt = s.ticks - s.ticks%s.LoadSplitTicks // the limits also enable splits by load
		//tidy:maporder each replica is changed independently
		for _, r := range s.replicas {
			r.sizing = sizing{keys: r.sizing.keys, basis: basisUnknown, mayHalve: r.sizing.mayHalve}
		}
	})
}

// trackChanges records the writes to each replica, and the requests that call for a scan.
func (pc *preconditions) trackChanges() {
	event.On(&pc.Wrote, func(e event.Wrote) {
		if r := pc.replica(e.Store, e.Region); r != nil {
			pc.recordChange(r, amount{bytes: uint64(len(e.Key) + len(e.Value)), keys: 1}, 0 /* deletions */)
		}
	})
	event.On(&pc.Deleted, func(e event.Deleted) {
		r := pc.replica(e.Store, e.Region)
		switch {
		case r == nil:
		case e.IsRange:
			r.sizing.basis = basisNone
			r.sizing.splitKeys = nil
			r.sizing.isScanning = false
		default:
			pc.recordChange(r, amount{bytes: uint64(len(e.Start))}, 1 /* deletions */)
		}
	})
	event.On(&pc.PacketReceived, func(e event.PacketReceived) {
		command := e.Packet.GetPd().GetRegionHeartbeat()
		if split := command.GetSplitRegion(); split == nil || len(split.GetKeys()) > 0 {
			return
		}
		pc.withReplica(e.Store, command.GetRegionId(), func(r *replica) {
			isCurrent := epochOf(&metapb.Region{RegionEpoch: command.GetRegionEpoch()}) == epochOf(r.region)
			r.sizing.mayHalve = true
			if isCurrent && pc.isActingLeader(r) && r.store.hasExactClock() && len(r.sizing.splitKeys) == 0 {
				r.sizing.mustHalve = true
			}
		})
	})
	// Any amount may be written between two ticks, so a region that reaches a limit cannot wait for
	// one.
	event.On(&pc.Load, func(e event.Load) {
		s := pc.stores[e.Store]
		if s == nil {
			return
		}
		for _, r := range s.upkeep.grown {
			if s.replicas[r.region.GetId()] == r && pc.isActingLeader(r) && r.frozen() == nil && !r.sizing.isScanning {
				pc.verify(checkSizeScan, r, "ended its turn without a scan", r.objectToGrowth())
			}
		}
		s.upkeep.grown = s.upkeep.grown[:0]
	})
}

// recordChange records a write to r.
func (pc *preconditions) recordChange(r *replica, written amount, deletions uint64) {
	z := &r.sizing
	for _, c := range [...]*changes{&z.later, &z.concurrent} {
		c.amount = c.plus(written)
		c.deletions += deletions
	}
	if !z.isScanning && r.objectToGrowth() != "" && pc.isActingLeader(r) {
		r.store.upkeep.grown = append(r.store.upkeep.grown, r)
	}
}

// tracksSizes reports whether the store's leaders scan their regions of their own accord.
func (s *storeModel) tracksSizes() bool {
	return s.MeasuresSizes || s.SplitLimits != event.SplitLimits{}
}

// objectToGrowth objects if r's estimate has reached a limit, and has grown by an eighth since its
// scan.
func (r *replica) objectToGrowth() string {
	z, limits := &r.sizing, r.store.SplitLimits
	hasGrown := func(scanned, later, limit uint64) bool {
		return limit > 0 && scanned+later >= limit && later >= max(limit/8, scanned/8, 1)
	}
	switch {
	case z.basis != basisScan || len(z.splitKeys) > 0:
		return ""
	case hasGrown(z.scanned.bytes, z.later.bytes, limits.Bytes):
		return "the region may have reached its limit of bytes"
	case hasGrown(z.scanned.keys, z.later.keys, limits.Keys):
		return "the region may have reached its limit of keys"
	}
	return ""
}

// reasonToScan returns the reason that the leader r needs a scan, or "".
func (r *replica) reasonToScan() string {
	z := &r.sizing
	isReported := r.store.MeasuresSizes && z.basis == basisScan && len(z.splitKeys) == 0
	switch {
	case z.mustHalve:
		return "PD has requested a split in half"
	case z.basis == basisNone && r.store.tracksSizes():
		return "the region's size is unknown"
	case isReported && z.later.bytes > max(z.scanned.bytes, negligibleBytes):
		return "the writes since the last scan exceed its result"
	case isReported && z.later.deletions >= max(z.scanned.keys/4, 1):
		return "a quarter of the keys may have been deleted since the last scan"
	case isReported && z.isChecked:
		return "the region was written between its last scan and a consistency check"
	}
	return r.objectToGrowth()
}

// objectToScan objects if a scan cannot change any decision about r.
func (r *replica) objectToScan() string {
	z := &r.sizing
	writes := z.later.keys + z.later.deletions
	mayHaveShrunk := r.store.MeasuresSizes && z.scanned.bytes > negligibleBytes &&
		writes*z.largestBytes >= z.scanned.bytes/4
	mayBeObsolete := len(z.splitKeys) > 0 && (z.later.deletions > 0 || z.isChecked)
	if z.basis == basisUnknown || z.mayHalve || mayHaveShrunk || mayBeObsolete || r.reasonToScan() != "" {
		return ""
	}
	return fmt.Sprintf("it has had only %d writes with %d bytes since a scan found %d keys with %d bytes",
		writes, z.later.bytes, z.scanned.keys, z.scanned.bytes)
}

// objectToUnfinishedSizing returns the scan or the split for which the leader r must stay awake, or
// "".
func (r *replica) objectToUnfinishedSizing() string {
	if r.sizing.isScanning || len(r.sizing.splitKeys) > 0 {
		return "a scan of the region, or its split, is in progress"
	}
	return r.reasonToScan()
}

// sizedKey is a key with the size of all its pairs.
type sizedKey struct {
	key   string
	bytes uint64
}

// dataOf returns the keys of r in ascending order, and their total. ok is false if they are
// unknown.
func (pc *preconditions) dataOf(r *replica) (data []sizedKey, total amount, ok bool) {
	if !pc.tracksDataAt(r.region, r.applied.index) {
		return nil, total, false
	}
	pairs, _ := pc.pairsIn(keysOf(r.region))
	for _, key := range pairs {
		p, _ := pc.pairs.Get(key)
		if r.store.Txn {
			key = key[:len(mvcc.EncodedPrefix([]byte(key)))]
		}
		if len(data) == 0 || data[len(data)-1].key != key {
			data = append(data, sizedKey{key: key})
		}
		data[len(data)-1].bytes += uint64(p.size)
		total.bytes += uint64(p.size)
	}
	total.keys = uint64(len(data))
	return data, total, true
}

// onScanned checks the result of a scan, and makes it the basis of r's estimate.
func (pc *preconditions) onScanned(r *replica, e event.SizeScanned) {
	found := amount{bytes: e.Bytes, keys: e.Keys}
	next := sizing{
		keys:         r.sizing.keys,
		basis:        basisScan,
		scanned:      found,
		largestBytes: found.bytes,
		splitKeys:    e.SplitKeys,
		later:        r.sizing.concurrent,
		isQuiet:      r.sizing.concurrent == changes{},
	}
	objection := r.objectToSplitDecision(found, e.SplitKeys)
	data, want, isKnown := pc.dataOf(r)
	switch most := found.plus(next.later.amount); {
	case !isKnown:
	case most.bytes < want.bytes || most.keys < want.keys || (next.isQuiet && found != want):
		objection = fmt.Sprintf("it found %d keys with %d bytes, want %d with %d; %d were written meanwhile",
			found.keys, found.bytes, want.keys, want.bytes, next.later.keys)
	case next.isQuiet && len(data) > 0:
		next.largestBytes = slices.MaxFunc(data, func(a, b sizedKey) int { return cmp.Compare(a.bytes, b.bytes) }).bytes
		objection = cmp.Or(objection, r.objectToParts(data, &next))
	}
	pc.verify(checkSizeScan, r, "finished a scan", objection)
	r.sizing = next
}

// reaches reports whether n has reached a limit. A limit of 0 is never reached.
func reaches(n, limit uint64) bool { return limit > 0 && n >= limit }

// objectToSplitDecision returns the reason that a scan of r must or must not choose split keys, or
// "".
func (r *replica) objectToSplitDecision(found amount, splitKeys []string) string {
	limits := r.store.SplitLimits
	isOversized := reaches(found.bytes, limits.Bytes) || reaches(found.keys, limits.Keys)
	must := found.keys > 1 && (isOversized || r.sizing.mustHalve)
	may := found.keys > 1 && (isOversized || r.sizing.mayHalve)
	if splits := len(splitKeys) > 0; (must && !splits) || (splits && !may) {
		return fmt.Sprintf("it chose %d split keys for %d keys with %d bytes; the limits are %d and %d",
			len(splitKeys), found.keys, found.bytes, limits.Keys, limits.Bytes)
	}
	return ""
}

// objectToParts objects unless the split keys of a scan of r yield parts of about half of a limit
// that the data has reached. A scan with more keys than it can consider chooses less precisely.
func (r *replica) objectToParts(data []sizedKey, scan *sizing) string {
	total, limits := scan.scanned, r.store.SplitLimits
	if len(scan.splitKeys) == 0 || total.keys > r.store.SplitCandidatesMax {
		return ""
	}
	var part, largest amount
	rest := scan.splitKeys
	for _, k := range data {
		if len(rest) > 0 && k.key == rest[0] && part.keys > 0 {
			part, rest = amount{}, rest[1:]
		}
		part = part.plus(amount{bytes: k.bytes, keys: 1})
		largest = amount{bytes: max(largest.bytes, part.bytes), keys: max(largest.keys, part.keys)}
	}
	if len(rest) > 0 {
		return fmt.Sprintf("split key %s does not separate two keys", region.FormatKey([]byte(rest[0])))
	}

	// Each end of a part may be off by the distance between two of the keys that the scan
	// considers.
	parts := uint64(len(scan.splitKeys) + 1)
	isEven := func(largest, total, limit, spanned, largestKey uint64) bool {
		ideal := max(limit*5/8, total/region.SplitKeysMax)
		return reaches(total, limit) && parts <= 2*total/limit+1 &&
			largest <= ideal+2*(spanned/splitKeysPerLimit+1+largestKey)
	}
	isHalved := !reaches(total.bytes, limits.Bytes) && !reaches(total.keys, limits.Keys)
	switch halving := r.sizing.halvingBytes; {
	case isHalved && (halving == 0 || isEven(largest.bytes, total.bytes, total.bytes, halving, scan.largestBytes)):
	case isEven(largest.bytes, total.bytes, limits.Bytes, limits.Bytes, scan.largestBytes):
	case isEven(largest.keys, total.keys, limits.Keys, limits.Keys, 1):
	default:
		return fmt.Sprintf("%d keys with %d bytes become %d parts of up to %d keys and %d bytes; the limits are %d and %d",
			total.keys, total.bytes, parts, largest.keys, largest.bytes, limits.Keys, limits.Bytes)
	}
	return ""
}
