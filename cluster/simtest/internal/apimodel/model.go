// Package apimodel is a reference model of the store's client API, raw and transactional. It keeps
// plain maps, shares no logic with the store, and predicts the response to any call of a single
// client that owns the keys with a certain prefix.
//
// For each call, the client calls [Model.Predict], sends the call unless it is
// [Prediction.Forbidden], and passes the response to [Prediction.Check]. If the call was executed,
// the client continues with [Prediction.Next], and first sends the call of [Model.Probe] if there
// is one.
//
// To model a new call, add a case to Prediction.raw or Prediction.transactional. Read the state
// with Prediction.key, which also validates the key, and write the new state to Prediction.Next.
package apimodel

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/errorpb"
	kv "ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/system/mvcc"
	"ordeal/world"
)

// Marker is part of every prefix. Checks that assume well-behaved clients ignore such keys.
const Marker = "/api/"

// Unallocated is a timestamp more than a thousand years in the future. PD allocates none from there
// on in any run, whatever happens to its clock.
const Unallocated = 1<<63 - 1

// Model is the state of the keys with one prefix. It is immutable.
type Model struct {
	// prefix starts every key that the client owns.
	prefix string
	// txn is true if the cluster serves the transactional API, and false for the raw API.
	txn bool
	// keys holds the keys that have been written, locked or rolled back.
	keys map[string]keyState
	// commits holds the commit timestamp of each transaction that has committed any key, by start
	// timestamp.
	commits map[uint64]uint64
	// lastCommit is the highest of those commit timestamps.
	lastCommit uint64
	// readAt holds the highest timestamp at which the client has read each key.
	readAt map[string]uint64
	// impliedRead is the highest timestamp that some client must have read at, or PD must have
	// allocated, to explain the timestamps that stores have chosen.
	impliedRead uint64
}

// keyState is the state of a key. Its fields are replaced, never modified in place.
type keyState struct {
	// versions holds the committed writes, oldest first. A raw key has at most one.
	versions []version
	// committedAt is the timestamp of the last commit, even of one that only locked the key.
	committedAt uint64
	// lock is the key's lock, or nil.
	lock *kv.LockInfo
	// boundUnknown is true if the lock's minimum commit timestamp may be higher; see Model.Probe.
	boundUnknown bool
	// pending is the value that the lock's transaction will write.
	pending []byte
	// outcomes holds the commit timestamp of each finished transaction, or rolledBack.
	outcomes map[uint64]uint64
}

// version is one committed write of a key.
type version struct {
	// ts is the commit timestamp. It is 0 for a raw key.
	ts uint64
	// value is the value written.
	value []byte
	// exists is false if the write is a deletion.
	exists bool
}

// at returns the newest version at or before ts.
func (k keyState) at(ts uint64) (found version) {
	for _, v := range k.versions {
		if v.ts <= ts {
			found = v
		}
	}
	return found
}

// New returns a model without keys, for a cluster that serves the transactional or the raw API.
func New(prefix string, txn bool) *Model {
	return &Model{
		prefix:  prefix,
		txn:     txn,
		keys:    map[string]keyState{},
		commits: map[uint64]uint64{},
		readAt:  map[string]uint64{},
	}
}

// Value returns the latest value of a key, or nil.
func (m *Model) Value(key string) []byte { return m.keys[key].at(latest).value }

// Lock returns the lock of a key, or nil. The caller must not modify it.
func (m *Model) Lock(key string) *kv.LockInfo { return m.keys[key].lock }

// Span is the range of unencoded keys [Start, End). An empty End means no upper bound.
type Span struct {
	// Start is the inclusive lower bound.
	Start string
	// End is the exclusive upper bound.
	End string
}

// Has reports whether key lies in s.
func (s Span) Has(key string) bool { return key >= s.Start && (s.End == "" || key < s.End) }

// clip returns the intersection of two spans. If they are disjoint, the result contains no key.
func (s Span) clip(to Span) Span {
	if s.End == "" || (to.End != "" && to.End < s.End) {
		s.End = to.End
	}
	return Span{Start: max(s.Start, to.Start), End: s.End}
}

// Prediction holds the response and the effect that the model expects of one call.
type Prediction struct {
	// Next is the state after the call, if the store executes it.
	Next *Model
	// Forbidden is set if the call must not be sent: it would affect other clients' keys, or it
	// violates the protocol in a way that a store cannot detect.
	Forbidden bool
	// InParts is set if a rejected call may have had a partial effect.
	InParts bool

	// before is the state before the call.
	before *Model
	// keys lists the keys that the call names, and the existing ones in its ranges.
	keys []string
	// call is the request.
	call wire.Call
	// choice is the decision that the prediction of a prewrite assumes.
	choice choice
	// want is the predicted response, if the store executes the call.
	want proto.Message
	// region is the range of the addressed region.
	region Span
	// scanned is the last range that the call covers. It is empty if the call has no range.
	scanned Span
	// flaw is the first reason why the store must reject the call, or "".
	flaw string
	// optional is set if the store may reject the call although it is valid.
	optional bool
	// touches is set if the call has a key or a nonempty range. A store may accept or reject a call
	// that has neither, whatever else is wrong with it.
	touches bool
}

// Predict returns the expected result of a call to the region with the given range. If misaddressed
// is true, the call has the wrong epoch, peer or cluster.
func (m *Model) Predict(call wire.Call, region Span, misaddressed bool) *Prediction {
	return m.predictChoice(call, region, misaddressed, choice{})
}

// predictChoice is like Predict, for a given choice of the store.
func (m *Model) predictChoice(call wire.Call, region Span, misaddressed bool, chosen choice) *Prediction {
	next := *m
	next.keys = maps.Clone(m.keys)
	next.commits = maps.Clone(m.commits)
	pr := &Prediction{
		Next:    &next,
		before:  m,
		call:    call,
		choice:  chosen,
		region:  region,
		scanned: Span{Start: m.prefix, End: m.prefix},
	}
	pr.require(!misaddressed, "a wrong context")

	pr.want = pr.raw()
	isTxnCall := pr.want == nil
	pr.require(m.txn == isTxnCall, "a call of the other API")
	if isTxnCall {
		pr.want = pr.transactional()
		pr.recordRead()
	}

	if !pr.touches {
		pr.flaw = ""
	}
	// A call that is rejected as a whole is harmless.
	if pr.flaw != "" && !pr.InParts {
		pr.Forbidden = false
	}
	return pr
}

// IsRead reports whether a call leaves the state unchanged, whenever it is executed.
func IsRead(call wire.Call) bool {
	name := string(call.ProtoReflect().Descriptor().Name())
	return strings.Contains(name, "Get") || strings.Contains(name, "Scan") || strings.Contains(name, "Checksum")
}

// Effect rates how much the call does: the size of a read's response, or 1 for a write that changes
// the state. It is -1 for a call that is invalid, forbidden or without keys, and 0 otherwise.
func (pr *Prediction) Effect() int {
	same := func(a, b keyState) bool {
		return a.lock == b.lock && bytes.Equal(a.at(latest).value, b.at(latest).value)
	}
	switch {
	case pr.flaw != "" || pr.Forbidden || !pr.touches:
		return -1
	case IsRead(pr.call):
		return wire.Size(pr.want)
	case !maps.EqualFunc(pr.before.keys, pr.Next.keys, same):
		return 1
	}
	return 0
}

// Refusal names the kind of the call and of its first predicted key error. It returns "" if there
// is no such error, or if the call is invalid or forbidden.
func (pr *Prediction) Refusal() string {
	var first *kv.KeyError
	switch want := pr.want.(type) {
	case interface{ GetError() *kv.KeyError }:
		first = want.GetError()
	case interface{ GetErrors() []*kv.KeyError }:
		first = cmp.Or(want.GetErrors()...)
	}
	if first == nil || pr.flaw != "" || pr.Forbidden {
		return ""
	}
	return fmt.Sprintf("%T: %s", pr.call, cmp.Or(first.Abort, "locked"))
}

// require marks the call as invalid unless ok is true. flaw describes such a call.
func (pr *Prediction) require(ok bool, flaw string) {
	if !ok && pr.flaw == "" {
		pr.flaw = flaw
	}
}

// forbidIf marks the call as forbidden if cond is true.
func (pr *Prediction) forbidIf(cond bool) { pr.Forbidden = pr.Forbidden || cond }

// key validates a key of the call, and returns its state before the call.
func (pr *Prediction) key(key []byte) keyState {
	pr.require(pr.isValidKey(key), "an empty or oversized key")
	pr.require(pr.region.Has(string(key)), "a key outside the region")
	pr.touches = true
	pr.keys = append(pr.keys, string(key))
	pr.forbidIf(!strings.HasPrefix(string(key), pr.before.prefix))
	return pr.before.keys[string(key)]
}

// isValidKey reports whether the size of a key is within the limits of the cluster's API.
func (pr *Prediction) isValidKey(key []byte) bool {
	if pr.before.txn && len(key) > mvcc.KeySizeMax {
		return false
	}
	return len(key) > 0 && len(key) <= region.MaxKeySize
}

// keysIn returns the existing keys that lie in both span and the region, in order.
func (pr *Prediction) keysIn(span Span) []string {
	outside := func(k string) bool { return !span.Has(k) || !pr.region.Has(k) }
	keys := slices.Sorted(maps.Keys(pr.before.keys))
	keys = slices.DeleteFunc(keys, outside)
	pr.keys = append(pr.keys, keys...)
	return keys
}

// Objects returns the keys and the range of the call. It omits keys that are too long to be stored.
func (pr *Prediction) Objects() (o world.Objects) {
	o.Keys = xslices.Filter(pr.keys, func(key string) bool { return len(key) <= region.MaxKeySize })
	if pr.scanned != (Span{}) && (pr.scanned.End == "" || pr.scanned.Start < pr.scanned.End) {
		o.Ranges = []world.KeyRange{{Start: pr.scanned.Start, End: pr.scanned.End}}
	}
	return o
}

// SharesKeys reports whether the call names or scans a key of an earlier call.
func (pr *Prediction) SharesKeys(earlier *Prediction) bool {
	return slices.ContainsFunc(earlier.keys, func(key string) bool {
		return slices.Contains(pr.keys, key) || pr.scanned.Has(key)
	})
}

// Check returns an error if a response differs from the prediction, and reports whether the call
// was executed. The envelope's error and its flag for a truncated result are passed as rejection
// and more. Check modifies got, and updates pr.Next with the timestamps that the store has chosen.
func (pr *Prediction) Check(got proto.Message, rejection string, more bool) (executed bool, err error) {
	rejection += wire.Rejection(got)
	regionErr := got.(interface{ GetRegionError() *errorpb.Error }).GetRegionError()
	// These two region errors reject the call itself. The others, such as a change of leader, may
	// answer any call.
	if regionErr.GetRaftEntryTooLarge() != nil || regionErr.GetKeyNotInRegion() != nil {
		rejection += regionErr.GetMessage()
	}
	switch {
	case rejection != "" && pr.mustBeAccepted():
		return false, fmt.Errorf("got the rejection %.200q, want {%.400v}", rejection, pr.want)
	case rejection != "" || regionErr != nil:
		return false, nil
	case pr.flaw != "":
		return true, fmt.Errorf("got {%.300v}, want the rejection of %s", got, pr.flaw)
	}
	pr.adoptChoices(got)
	pr.normalize(got, more)
	if difference := wire.Difference(got, pr.want); difference != "" {
		return true, fmt.Errorf("%s: got {%.400v}, want {%.400v}", difference, got, pr.want)
	}
	return true, nil
}

// mustBeAccepted reports whether the store has no reason to reject the call.
func (pr *Prediction) mustBeAccepted() bool { return pr.touches && pr.flaw == "" && !pr.optional }

// normalize removes the parts of a response that the model does not predict.
func (pr *Prediction) normalize(got proto.Message, more bool) {
	switch g := got.(type) {
	case *kv.RawScanResponse:
		align(pr, &g.Kvs, &pr.want.(*kv.RawScanResponse).Kvs, more)
	case *kv.ScanResponse:
		align(pr, &g.Pairs, &pr.want.(*kv.ScanResponse).Pairs, more)
	case *kv.ScanLockResponse:
		align(pr, &g.Locks, &pr.want.(*kv.ScanLockResponse).Locks, more)
	case *kv.BatchGetResponse:
		g.Pairs = distinct(g.Pairs)
		align(pr, &g.Pairs, &pr.want.(*kv.BatchGetResponse).Pairs, more)
	case *kv.PessimisticLockResponse:
		// A call that waits for a lock reports only why the wait ended.
		want := pr.want.(*kv.PessimisticLockResponse).Errors
		mayWait := len(want) > 0 && want[0].Locked != nil
		waitEnded := len(g.Errors) == 1 && (g.Errors[0].Deadlock != nil || g.Errors[0].Conflict != nil)
		if mayWait && waitEnded {
			g.Errors = want
			return
		}
	}
	switch g := got.(type) {
	case interface{ GetError() *kv.KeyError }:
		summarize(g.GetError())
	case interface{ GetErrors() []*kv.KeyError }:
		summarize(g.GetErrors()...)
	}
}

// align removes other clients' keys from the result of a scan. If the result is incomplete, or such
// keys may have used up the limit, align truncates the prediction to the same length.
func align[T interface{ GetKey() []byte }](pr *Prediction, got, want *[]T, more bool) {
	n := len(*got)
	*got = slices.DeleteFunc(*got, func(item T) bool {
		key := string(item.GetKey())
		return pr.scanned.Has(key) && pr.region.Has(key) && !strings.HasPrefix(key, pr.before.prefix)
	})
	if more || len(*got) < n {
		*want = (*want)[:min(len(*want), len(*got))]
	}
}

// distinct removes all but the first pair of each key.
func distinct(pairs []*kv.KvPair) (first []*kv.KvPair) {
	for _, p := range pairs {
		if !slices.ContainsFunc(first, func(q *kv.KvPair) bool { return string(q.Key) == string(p.Key) }) {
			first = append(first, p)
		}
	}
	return first
}

// failure returns the summary of a key error, given the name of its field.
func failure(field string) *kv.KeyError { return &kv.KeyError{Abort: field} }

// summarize replaces key errors other than locks with the result of failure.
// The model thus predicts the kind of an error, but not its details.
func summarize(errs ...*kv.KeyError) {
	for _, e := range errs {
		if e == nil || e.Locked != nil {
			continue
		}
		m := e.ProtoReflect()
		fields := m.Descriptor().Fields()
		last := "" // the name of the last field that is set
		for i := range fields.Len() {
			if f := fields.Get(i); m.Has(f) {
				m.Clear(f)
				last = string(f.Name())
			}
		}
		e.Abort = cmp.Or(last, e.Abort)
	}
}
