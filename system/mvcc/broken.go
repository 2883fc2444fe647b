package mvcc

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"ordeal/internal/kv/proto/ordealpb"
)

// BrokenError reports that the records of a key are malformed or contradict each other. Commands of
// cluster versions 1 to 3 could leave such records. Unlike a corrupt block, they are the same on
// every replica, so only the requests for that key fail.
type BrokenError struct {
	// Prefix starts the keys of the records. It is an encoded key, unless a record's key is
	// malformed.
	Prefix []byte
	// Reason describes the first defect that was found.
	Reason string
}

// brokenf returns the error for the key to which a record belongs. record may also be an encoded
// key.
func brokenf(record []byte, format string, args ...any) *BrokenError {
	if encoded := EncodedPrefix(record); len(encoded) > 0 {
		record = encoded
	}
	return &BrokenError{Prefix: bytes.Clone(record), Reason: fmt.Sprintf(format, args...)}
}

// Key returns the user key, or e.Prefix if that is malformed.
func (e *BrokenError) Key() []byte {
	if IsEncodedKey(e.Prefix) {
		return Decode(e.Prefix)
	}
	return e.Prefix
}

// Error implements error.
func (e *BrokenError) Error() string { return fmt.Sprintf("key %q is broken: %s", e.Key(), e.Reason) }

// missingValueError returns the error for a lock or a version whose separate value does not exist.
func missingValueError(encoded []byte, start uint64) *BrokenError {
	return brokenf(encoded, "the value of transaction %d is missing", start)
}

// IsRepaired reports whether the key of e is intact now, because its broken records were deleted or
// collected. It returns false if they cannot be read, or exceed r.BytesMax.
func (e *BrokenError) IsRepaired(r Region) bool {
	r.End = slices.Concat(e.Prefix, []byte{0xff})
	found, next, err := FindGarbage(r, e.Prefix, 0, 0)
	return err == nil && next == nil && len(found.Broken) == 0
}

// keyAudit checks that the records of one key agree. It must receive them in their order.
type keyAudit struct {
	// isPartial is set if a scan has begun or ended within the key's records.
	isPartial bool
	// named is the timestamp in the key of the version that the state names as the current value,
	// or 0.
	named uint64
	// current is that timestamp for the newest version, or 0 if the key has no value.
	current uint64
	// lastCommit is the commit timestamp of the previous version, or 0 before the first.
	lastCommit uint64
	// missing holds the start timestamps of the separate values that are yet to come.
	missing []uint64
	// err is the first defect.
	err error
}

// fail records a defect, unless err is nil.
func (a *keyAudit) fail(err error) { a.err = cmp.Or(a.err, err) }

// addState records what the key's state refers to.
func (a *keyAudit) addState(state *ordealpb.TxnKey) {
	a.named = record{TxnKey: state}.valueRecordTS()
	if state.GetValueApart() {
		a.missing = append(a.missing, state.GetLock().GetLockVersion())
	}
}

// addVersion checks the version whose record has the timestamp ts in its key.
func (a *keyAudit) addVersion(encoded []byte, ts uint64, v version) {
	isNewest := a.lastCommit == 0
	if isNewest && v.kind != versionDelete {
		a.current = ts
	}
	if v.commitTS <= v.startTS || (!isNewest && v.commitTS >= a.lastCommit) {
		a.fail(brokenf(encoded, "transaction %d was committed out of order, at %d", v.startTS, v.commitTS))
	}
	a.lastCommit = v.commitTS
	if v.kind == versionLongValue {
		a.missing = append(a.missing, v.startTS)
	}
}

// addValue records that a transaction's separate value exists.
func (a *keyAudit) addValue(start uint64) {
	// The values usually have the order of their versions, so the search ends at once.
	if i := slices.Index(a.missing, start); i >= 0 {
		a.missing[i] = a.missing[0]
		a.missing = a.missing[1:]
	}
}

// result returns the first defect of the key, or nil.
func (a *keyAudit) result(encoded []byte) error {
	switch {
	case a.err != nil || a.isPartial:
		return a.err
	case a.named != a.current:
		return brokenf(encoded, "its state names version %d as the newest, instead of %d", a.named, a.current)
	case len(a.missing) > 0:
		return missingValueError(encoded, a.missing[0])
	}
	return nil
}
