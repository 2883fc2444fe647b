package invariants

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"ordeal/cluster/apimodel"
	"ordeal/internal/event"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/xslices"
	"ordeal/system/mvcc"
	"ordeal/world/phrase"
)

// This file checks garbage collection against the pairs that region_data.go tracks. It decodes the
// layout in the comment of package mvcc on its own, and divides the records of a key into those
// that a client can observe and garbage. Collection must keep the former and find the latter.

var checkGarbageInvisible = newCheck("garbage collection is visible",
	"Garbage collection changes no lock, no read at or after the safe point, and no outcome that is still needed.")

var checkGarbageComplete = newCheck("garbage collection misses a record",
	"A garbage scan reports every old lock and all garbage in the range that it covers.")

// These are the suffixes of an encoded key, by kind of record.
const (
	// stateSuffix marks the state of a key, which includes its lock.
	stateSuffix = "\x00"
	// versionSuffix marks a committed version. The commit timestamp follows.
	versionSuffix = "\x01"
	// outcomeSuffix marks the outcome of a transaction. The start timestamp follows.
	outcomeSuffix = "\x02"
	// valueSuffix marks a long value. The start timestamp of its transaction follows.
	valueSuffix = "\x03"
	// endSuffix sorts after all records of the key.
	endSuffix = "\x04"
)

// encodedKey returns the encoded key to which a record belongs.
func encodedKey(record string) string { return string(mvcc.EncodedPrefix([]byte(record))) }

// timestampOf decodes the big-endian timestamp in the first 8 bytes of s. A timestamp from a
// record's key must be inverted afterward.
func timestampOf(s string) uint64 { return binary.BigEndian.Uint64([]byte(s[:8])) }

// timestampSuffix encodes a timestamp for a record's key. It is inverted, so that newer records
// sort first.
func timestampSuffix(ts uint64) string { return string(binary.BigEndian.AppendUint64(nil, ^ts)) }

// decodeState decodes the state of a key. An empty value gives an empty state.
func decodeState(value string) *ordealpb.TxnKey {
	state := &ordealpb.TxnKey{}
	_ = proto.Unmarshal([]byte(value), state) // the store panics on an invalid state
	return state
}

// divide divides the records of an encoded key at a safe point. The deleted pairs count as present.
// Each garbage record comes with the record at which a scan must notice it. A deletion that hides
// older versions is in neither result: a scan that stops inside the key may leave it.
func (ob *Observer) divide(key string, safePoint uint64, deleted map[string]pair) (live []string, garbage [][2]string) {
	records, _ := ob.pairsIn(keyRange{start: key, end: key + endSuffix})
	records = append(records, slices.Sorted(maps.Keys(deleted))...)
	slices.Sort(records)
	// Versions sort from newest to oldest. The first one at or before the safe point hides all that
	// follow.
	hidden := false
	for _, record := range slices.DeleteFunc(records, func(r string) bool { return r < key || r >= key+endSuffix }) {
		p, _ := ob.pairs.Get(record)
		value := cmp.Or(p.value, deleted[record].value)
		suffix := record[len(key):]
		needed := false
		// owned holds the record and its long value, if any, which share the record's fate.
		owned := []string{record}
		switch suffix[:1] {
		case stateSuffix:
			s := decodeState(value)
			needed = s.GetLock() != nil || s.GetValueTs() != 0 || s.GetCommitTs() > safePoint ||
				s.GetEndedTs() >= max(safePoint, 1)
			if s.GetValueApart() {
				owned = append(owned, key+valueSuffix+timestampSuffix(s.GetLock().GetLockVersion()))
			}
		case versionSuffix:
			needed = !hidden
			hidden = ^timestampOf(suffix[1:]) <= safePoint
			// The kind of a version follows its start timestamp: 'd' for a deletion, and 'r' for a
			// reference to a long value.
			if needed && hidden && value[8] == 'd' {
				continue
			} else if value[8] == 'r' {
				owned = append(owned, key+valueSuffix+timestampSuffix(timestampOf(value)))
			}
		case outcomeSuffix:
			needed = ^timestampOf(suffix[1:]) >= safePoint || timestampOf(value) > safePoint
		default:
			continue // a long value belongs to its lock or version
		}
		for _, r := range owned {
			if _, exists := ob.pairs.Get(r); needed && (exists || deleted[r].hash != 0) {
				live = append(live, r)
			} else if exists {
				garbage = append(garbage, [2]string{r, record})
			}
		}
	}
	return live, garbage
}

// watchGarbage checks each removal of garbage and each scan for it, as long as the tracked data is
// at the same index as the store's.
func watchGarbage(v *Observer) {
	// Whichever region holds a key after splits, merges, snapshots and restarts must still reject
	// the transactions that need its collected records.
	collectedAt := map[string]uint64{}
	// A range deletion removes outcomes too, so a delayed prewrite may then lock a key again.
	rangeDeleted := false
	v.TxnApplied.On(func(e event.TxnApplied) {
		r, ok := e.Request.(*kvrpcpb.DeleteRangeRequest)
		if ok && !bytes.Contains(r.GetStartKey(), []byte(apimodel.Marker)) {
			rangeDeleted = true
		}
		for _, key := range mvcc.Keys(e.Request) {
			at := collectedAt[string(mvcc.Encode(key))]
			if e.SafePoint < at && e.Index == v.region(e.Region).data.applied {
				v.fail(checkGarbageInvisible,
					untimedEvent("records of key %q were collected at safe point %d", key, at),
					v.eventNow("%s serves the key in %s with the earlier safe point %d",
						phrase.Store(e.Store), phrase.Region(e.Region), e.SafePoint))
			}
		}
	})
	v.GarbageRemoved.On(func(e event.GarbageRemoved) {
		h := &v.region(e.Region).data
		if e.Index != h.applied || h.lost {
			return
		}
		for _, key := range slices.Compact(xslices.Map(slices.Sorted(maps.Keys(h.deleted)), encodedKey)) {
			collectedAt[key] = e.SafePoint
			before, _ := v.divide(key, e.SafePoint, h.deleted)
			v.countCheck(checkGarbageInvisible)
			if after, _ := v.divide(key, e.SafePoint, nil); !slices.Equal(before, after) {
				v.fail(checkGarbageInvisible,
					untimedEvent("at safe point %d, clients could observe the records %q", e.SafePoint, before),
					v.eventNow("entry %d of %s collected garbage, and they now observe %q",
						e.Index, phrase.Region(e.Region), after))
			}
		}
		if lock := v.orphanedLock(h.deleted); lock != "" && !rangeDeleted {
			v.fail(checkGarbageInvisible, untimedEvent("the key %q is still locked by a committed transaction", lock),
				v.eventNow("entry %d of %s collected a record of that commit, at safe point %d",
					e.Index, phrase.Region(e.Region), e.SafePoint))
		}
		clear(h.deleted) // other stores apply the entry too
	})
	v.GarbageScanned.On(func(e event.GarbageScanned) {
		keys := keysOf(e.Region)
		keys = keyRange{max(keys.start, string(e.Request.GetStartKey())), cmp.Or(string(e.Next), keys.end)}
		if missed := v.missedRecord(keys, e); missed != "" && v.tracksDataAt(e.Region, e.Index) {
			v.fail(checkGarbageComplete,
				untimedEvent("%s scanned %s at safe point %d, and for locks until %d",
					phrase.Store(e.Store), keys, e.Request.GetSafePoint(), e.Request.GetLocksUntil()),
				v.eventNow("it did not report the record %q", missed))
		}
	})
}

// orphanedLock returns a key that is prewritten by a transaction whose commit is among the deleted
// records, or "". A client that finds such a lock may roll it back.
func (ob *Observer) orphanedLock(deleted map[string]pair) (key string) {
	committed := map[uint64]bool{}
	for _, record := range slices.Sorted(maps.Keys(deleted)) {
		suffix := record[len(encodedKey(record)):]
		if suffix[:1] == outcomeSuffix && timestampOf(deleted[record].value) != 0 && !isGenerated(record) {
			committed[^timestampOf(suffix[1:])] = true
		}
	}
	ob.pairs.Scan(func(record string, p pair) bool {
		if strings.HasSuffix(record, stateSuffix) && mvcc.IsEncodedKey([]byte(record[:len(record)-1])) {
			lock := decodeState(p.value).GetLock()
			prewritten := lock.GetLockType() != kvrpcpb.Op_PessimisticLock
			if committed[lock.GetLockVersion()] && prewritten && !isGenerated(record) {
				key = string(mvcc.Decode([]byte(record)))
			}
		}
		return key == "" && len(committed) > 0
	})
	isLost := func(id uint64) bool { return ob.regions[id].data.lost }
	if key != "" && slices.ContainsFunc(slices.Sorted(maps.Keys(ob.regions)), isLost) {
		return "" // the tracked lock may be out of date
	}
	return key
}

// isGenerated reports whether a record belongs to the generated calls, which need not follow the
// protocol.
func isGenerated(record string) bool {
	return bytes.Contains(mvcc.Decode([]byte(record)), []byte(apimodel.Marker))
}

// missedRecord returns an old lock or garbage in a range that a scan did not report, or "".
func (ob *Observer) missedRecord(keys keyRange, e event.GarbageScanned) string {
	ob.countCheck(checkGarbageComplete)
	reported := map[string]bool{}
	for _, op := range e.Ops {
		reported[string(op.GetKey())] = true
	}
	for _, lock := range e.Locks {
		reported[string(mvcc.Encode(lock.GetKey()))+stateSuffix] = true
	}
	records, _ := ob.pairsIn(keys)
	for _, key := range slices.Compact(xslices.Map(records, encodedKey)) {
		_, due := ob.divide(key, e.Request.GetSafePoint(), nil)
		state, _ := ob.pairs.Get(key + stateSuffix)
		lock := decodeState(state.value).GetLock()
		if lock != nil && lock.GetLockVersion() <= e.Request.GetLocksUntil() {
			due = append(due, [2]string{key + stateSuffix, key + stateSuffix})
		}
		for _, d := range due {
			if d[1] >= keys.start && (keys.end == "" || d[1] < keys.end) && !reported[d[0]] {
				return d[0]
			}
		}
	}
	return ""
}

// CheckCollected checks that complete passes of garbage collection have left neither locks nor
// garbage at the safe point, in any region.
func (ob *Observer) CheckCollected(safePoint uint64) {
	request := &ordealpb.CollectGarbageRequest{SafePoint: safePoint, LocksUntil: safePoint}
	if missed := ob.missedRecord(keyRange{}, event.GarbageScanned{Request: request}); missed != "" {
		ob.fail(checkGarbageComplete, untimedEvent("garbage collection finished at safe point %d", safePoint),
			ob.eventNow("it left the record %q", missed))
	}
}
