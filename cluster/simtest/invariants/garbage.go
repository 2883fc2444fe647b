package invariants

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"strings"
	"unicode"

	"ordeal/cluster/simtest/internal/apimodel"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/system/mvcc"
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
	// versionSuffix marks a committed version. One of its two timestamps follows.
	versionSuffix = "\x01"
	// outcomeSuffix marks the outcome of a transaction. The start timestamp follows.
	outcomeSuffix = "\x02"
	// valueSuffix marks a long value. The start timestamp of its transaction follows.
	valueSuffix = "\x03"
	// endSuffix sorts after all records of the key.
	endSuffix = "\x04"
)

// The value of a version record holds its other timestamp, followed by a letter for its kind.
const (
	// timestampBytes is the size of an encoded timestamp.
	timestampBytes = 8
	// deletionKind marks a deletion.
	deletionKind = 'd'
	// referenceKind marks a reference to a long value.
	referenceKind = 'r'
)

// encodedKey returns the encoded key to which a record belongs.
func encodedKey(record string) string { return string(mvcc.EncodedPrefix([]byte(record))) }

// encodedKeys returns the distinct encoded keys to which the sorted records belong.
func encodedKeys(records []string) []string { return slices.Compact(xslices.Map(records, encodedKey)) }

// timestampOf decodes the big-endian timestamp in the first 8 bytes of s. A timestamp from a
// record's key must be inverted afterward.
func timestampOf(s string) uint64 { return binary.BigEndian.Uint64([]byte(s[:timestampBytes])) }

// timestampSuffix encodes a timestamp for a record's key. It is inverted, so that newer records
// sort first.
func timestampSuffix(ts uint64) string { return string(binary.BigEndian.AppendUint64(nil, ^ts)) }

// decodeState decodes the state of a key. An empty value gives an empty state.
func decodeState(value string) *ordealpb.TxnKey {
	state := &ordealpb.TxnKey{}
	_ = wire.Unmarshal([]byte(value), state) // the store panics on an invalid state
	return state
}

// versionRecord is the record of a committed write.
type versionRecord struct {
	startTS, commitTS uint64
	// kind is in lower case.
	kind rune
	// isOutcome is set if the record also is the outcome of its transaction.
	isOutcome bool
}

// decodeVersion decodes the record of a version. A capital letter means that its key has the start
// timestamp.
func decodeVersion(record, value string) versionRecord {
	inKey, kind := ^timestampOf(record[len(record)-timestampBytes:]), rune(value[timestampBytes])
	if unicode.IsUpper(kind) {
		return versionRecord{startTS: inKey, commitTS: timestampOf(value), kind: unicode.ToLower(kind), isOutcome: true}
	}
	return versionRecord{startTS: timestampOf(value), commitTS: inKey, kind: kind}
}

// dueRecord is a record that a garbage scan must report.
type dueRecord struct {
	// record is the key of the record.
	record string
	// noticedAt is the record at which a scan must notice it. It differs from record only for a
	// long value, which a scan finds through its lock or version.
	noticedAt string
}

// recordsOf returns the sorted records of an encoded key, including those among the deleted pairs.
func (ob *Observer) recordsOf(key string, deleted map[string]pair) []string {
	keys := keyRange{start: key, end: key + endSuffix}
	records, _ := ob.pairsIn(keys)
	for _, record := range slices.Sorted(maps.Keys(deleted)) {
		if keys.contains(record) {
			records = append(records, record)
		}
	}
	slices.Sort(records)
	return records
}

// isStateNeeded reports whether the state of a key has a lock or a value, or shows activity that a
// transaction at the safe point may conflict with.
func isStateNeeded(s *ordealpb.TxnKey, safePoint uint64) bool {
	inUse := s.GetLock() != nil || s.GetValueTs() != 0
	committedLater := s.GetCommitTs() > safePoint
	endedLater := s.GetEndedTs() != 0 && s.GetEndedTs() >= safePoint
	return inUse || committedLater || endedLater
}

// divide divides the records of an encoded key at a safe point. The deleted pairs count as present.
// A deletion that hides older versions is in neither result: a scan that stops inside the key may
// leave it.
func (ob *Observer) divide(key string, safePoint uint64, deleted map[string]pair) (live []string, garbage []dueRecord) {
	// Versions sort from newest to oldest. The first one at or before the safe point hides all that
	// follow.
	hidden := false
	for _, record := range ob.recordsOf(key, deleted) {
		p, _ := ob.pairs.Get(record)
		value := cmp.Or(p.value, deleted[record].value)
		suffix := record[len(key):]
		needed := false
		// owned holds the record and its long value, if any, which share the record's fate.
		owned := []string{record}

		switch suffix[:1] {
		case stateSuffix:
			s := decodeState(value)
			needed = isStateNeeded(s, safePoint)
			if s.GetValueApart() {
				owned = append(owned, key+valueSuffix+timestampSuffix(s.GetLock().GetLockVersion()))
			}
		case versionSuffix:
			v := decodeVersion(record, value)
			needed = !hidden
			hidden = v.commitTS <= safePoint
			if needed && hidden && v.kind == deletionKind {
				continue
			}
			if v.kind == referenceKind {
				owned = append(owned, key+valueSuffix+timestampSuffix(v.startTS))
			}
		case outcomeSuffix:
			startTS := ^timestampOf(suffix[1:])
			needed = startTS >= safePoint || timestampOf(value) > safePoint
		default:
			continue // a long value belongs to its lock or version
		}

		for _, r := range owned {
			_, exists := ob.pairs.Get(r)
			wasDeleted := deleted[r].hash != 0
			if needed && (exists || wasDeleted) {
				live = append(live, r)
			} else if exists {
				garbage = append(garbage, dueRecord{record: r, noticedAt: record})
			}
		}
	}
	return live, garbage
}

func init() { register(watchGarbage) }

// watchGarbage checks each removal of garbage and each scan for it, as long as the tracked data is
// at the same index as the store's.
func watchGarbage(ob *Observer) {
	w := &garbageWatcher{Observer: ob, collectedAt: map[string]uint64{}}
	event.On(&ob.TxnApplied, w.onTxnApplied)
	event.On(&ob.GarbageRemoved, w.onGarbageRemoved)
	event.On(&ob.GarbageScanned, w.onGarbageScanned)
}

// garbageWatcher is the state of watchGarbage.
type garbageWatcher struct {
	*Observer
	// collectedAt holds the safe point of the last collection of each encoded key.
	collectedAt map[string]uint64
}

// onTxnApplied checks the safe point with which a command is applied. Whichever region holds a key
// after splits, merges, snapshots and restarts must still reject the transactions that need its
// collected records.
func (w *garbageWatcher) onTxnApplied(e event.TxnApplied) {
	for _, key := range mvcc.Keys(e.Request) {
		collectedAt := w.collectedAt[string(mvcc.Encode(key))]
		if e.SafePoint < collectedAt && e.Index == w.region(e.Region).data.applied {
			w.fail(checkGarbageInvisible,
				untimedEvent("records of key %q were collected at safe point %d", phrase.Key(key), collectedAt),
				w.eventNow("%s serves the key in %s with the earlier safe point %d",
					phrase.Store(e.Store), phrase.Region(e.Region), e.SafePoint))
		}
	}
}

// onGarbageRemoved checks that an entry has deleted nothing that a client can observe.
func (w *garbageWatcher) onGarbageRemoved(e event.GarbageRemoved) {
	data := &w.region(e.Region).data
	if e.Index != data.applied || data.lost {
		return
	}
	deleted := slices.Sorted(maps.Keys(data.deleted))
	for _, key := range encodedKeys(deleted) {
		w.collectedAt[key] = e.SafePoint
		w.countCheck(checkGarbageInvisible)
		before, _ := w.divide(key, e.SafePoint, data.deleted)
		after, _ := w.divide(key, e.SafePoint, nil)
		if !slices.Equal(before, after) {
			w.fail(checkGarbageInvisible,
				untimedEvent("at safe point %d, clients could observe the records %q", e.SafePoint, before),
				w.eventNow("entry %d of %s collected garbage, and they now observe %q",
					e.Index, phrase.Region(e.Region), after))
		}
	}

	if lock := w.orphanedLock(data.deleted); lock != "" {
		w.fail(checkGarbageInvisible,
			untimedEvent("the key %q is still locked by a committed transaction", phrase.Key(lock)),
			w.eventNow("entry %d of %s collected a record of that commit, at safe point %d",
				e.Index, phrase.Region(e.Region), e.SafePoint))
	}
	clear(data.deleted) // other stores apply the entry too
}

// onGarbageScanned checks that a scan has reported everything in the part of its region that it has
// covered.
func (w *garbageWatcher) onGarbageScanned(e event.GarbageScanned) {
	whole := keysOf(e.Region)
	scanned := keyRange{
		start: max(whole.start, string(e.Request.GetStartKey())),
		end:   cmp.Or(string(e.Next), whole.end),
	}
	missed := w.missedRecord(scanned, e)
	if missed != "" && w.tracksDataAt(e.Region, e.Index) {
		w.fail(checkGarbageComplete,
			untimedEvent("%s scanned %s at safe point %d, and for locks until %d",
				phrase.Store(e.Store), scanned, e.Request.GetSafePoint(), e.Request.GetLocksUntil()),
			w.eventNow("it did not report the record %q", missed))
	}
}

// orphanedLock returns a key that is prewritten by a transaction whose commit is among the deleted
// records, or "". A client that finds such a lock may roll it back.
func (ob *Observer) orphanedLock(deleted map[string]pair) (key string) {
	committed := map[uint64]bool{} // by start timestamp
	for _, record := range slices.Sorted(maps.Keys(deleted)) {
		suffix := record[len(encodedKey(record)):]
		isCommit := suffix[:1] == outcomeSuffix && timestampOf(deleted[record].value) != 0
		if suffix[:1] == versionSuffix {
			isCommit = decodeVersion(record, deleted[record].value).isOutcome
		}
		if isCommit && !isGenerated(record) {
			committed[^timestampOf(suffix[1:])] = true
		}
	}
	if len(committed) == 0 {
		return ""
	}

	ob.pairs.Scan(func(record string, p pair) bool {
		encoded, hasSuffix := strings.CutSuffix(record, stateSuffix)
		if !hasSuffix || !mvcc.IsEncodedKey([]byte(encoded)) {
			return true
		}
		lock := decodeState(p.value).GetLock()
		prewritten := lock.GetLockType() != kvrpcpb.Op_PessimisticLock
		if committed[lock.GetLockVersion()] && prewritten && !isGenerated(record) {
			key = string(mvcc.Decode([]byte(record)))
		}
		return key == ""
	})

	isLost := func(id uint64) bool { return ob.regions[id].data.lost }
	if key != "" && slices.ContainsFunc(slices.Sorted(maps.Keys(ob.regions)), isLost) {
		return "" // the tracked lock may be out of date
	}
	return key
}

// isGenerated reports whether a record belongs to the generated calls, which need not follow the
// protocol.
func isGenerated(record string) bool { return isGeneratedKey(mvcc.Decode([]byte(record))) }

// isGeneratedKey is like isGenerated for a user key.
func isGeneratedKey(key []byte) bool { return bytes.Contains(key, []byte(apimodel.Marker)) }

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
	for _, key := range encodedKeys(records) {
		_, due := ob.divide(key, e.Request.GetSafePoint(), nil)
		state, _ := ob.pairs.Get(key + stateSuffix)
		lock := decodeState(state.value).GetLock()
		if lock != nil && lock.GetLockVersion() <= e.Request.GetLocksUntil() {
			due = append(due, dueRecord{record: key + stateSuffix, noticedAt: key + stateSuffix})
		}
		for _, d := range due {
			if keys.contains(d.noticedAt) && !reported[d.record] {
				return d.record
			}
		}
	}
	return ""
}

// CheckCollected checks that complete passes of garbage collection have left neither locks nor
// garbage at the safe point, in any region.
func (ob *Observer) CheckCollected(safePoint uint64) {
	request := &ordealpb.CollectGarbageRequest{SafePoint: safePoint, LocksUntil: safePoint}
	// The whole key space must look like the result of a scan that reported nothing.
	missed := ob.missedRecord(keyRange{}, event.GarbageScanned{Request: request})
	if missed != "" {
		ob.fail(checkGarbageComplete,
			untimedEvent("garbage collection finished at safe point %d", safePoint),
			ob.eventNow("it left the record %q", missed))
	}
}
