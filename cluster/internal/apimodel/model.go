// Package apimodel is a reference model of the store's client API, raw and transactional. It keeps
// plain maps, shares no logic with the store, and predicts the response to any call of a single
// client that owns the keys with a certain prefix.
//
// For each call, the client gets a prediction from [Model.Step], sends the call unless it is
// [Step.Forbidden], and passes the response to [Step.Check]. If the call was executed, the client
// continues with [Step.Next], and first sends the call of [Model.Probe] if there is one.
//
// To model a new call, add a case to Step.raw or Step.transactional. Read the state with Step.key,
// which also validates the key, and write the new state to Step.Next.
package apimodel

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/errorpb"
	kv "ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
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

// Step is the prediction for one call.
type Step struct {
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
	// invalid is set if the store must reject the call.
	invalid bool
	// optional is set if the store may reject the call although it is valid.
	optional bool
	// touches is set if the call has a key or a nonempty range. A store may accept or reject a call
	// that has neither, whatever else is wrong with it.
	touches bool
}

// Step predicts the result of a call to the region with the given range. If misaddressed is true,
// the call has the wrong epoch, peer or cluster.
func (m *Model) Step(call wire.Call, region Span, misaddressed bool) *Step {
	return m.predict(call, region, misaddressed, choice{})
}

// predict is like Step, for a given choice of the store.
func (m *Model) predict(call wire.Call, region Span, misaddressed bool, chosen choice) *Step {
	next := *m
	next.keys = maps.Clone(m.keys)
	next.commits = maps.Clone(m.commits)
	s := &Step{
		Next:    &next,
		before:  m,
		call:    call,
		choice:  chosen,
		region:  region,
		scanned: Span{Start: m.prefix, End: m.prefix},
		invalid: misaddressed,
	}

	s.want = s.raw()
	isTxnCall := s.want == nil
	s.require(m.txn == isTxnCall) // a cluster serves only one API
	if isTxnCall {
		s.want = s.transactional()
		s.recordRead()
	}

	if !s.touches {
		s.invalid = false
	}
	// A call that is rejected as a whole is harmless.
	if s.invalid && !s.InParts {
		s.Forbidden = false
	}
	return s
}

// IsRead reports whether a call leaves the state unchanged, whenever it is executed.
func IsRead(call wire.Call) bool {
	name := string(call.ProtoReflect().Descriptor().Name())
	return strings.Contains(name, "Get") || strings.Contains(name, "Scan") || strings.Contains(name, "Checksum")
}

// Effect rates how much the call does: the size of a read's response, or 1 for a write that changes
// the state. It is -1 for a call that is invalid, forbidden or without keys, and 0 otherwise.
func (s *Step) Effect() int {
	same := func(a, b keyState) bool {
		return a.lock == b.lock && bytes.Equal(a.at(latest).value, b.at(latest).value)
	}
	switch {
	case s.invalid || s.Forbidden || !s.touches:
		return -1
	case IsRead(s.call):
		return wire.Size(s.want)
	case !maps.EqualFunc(s.before.keys, s.Next.keys, same):
		return 1
	}
	return 0
}

// Refusal names the kind of the call and of its first predicted key error. It returns "" if there
// is no such error, or if the call is invalid or forbidden.
func (s *Step) Refusal() string {
	var first *kv.KeyError
	switch want := s.want.(type) {
	case interface{ GetError() *kv.KeyError }:
		first = want.GetError()
	case interface{ GetErrors() []*kv.KeyError }:
		first = cmp.Or(want.GetErrors()...)
	}
	if first == nil || s.invalid || s.Forbidden {
		return ""
	}
	return fmt.Sprintf("%T: %s", s.call, cmp.Or(first.Abort, "locked"))
}

// require marks the call as invalid unless ok is true.
func (s *Step) require(ok bool) { s.invalid = s.invalid || !ok }

// forbidIf marks the call as forbidden if cond is true.
func (s *Step) forbidIf(cond bool) { s.Forbidden = s.Forbidden || cond }

// key validates a key of the call, and returns its state before the call.
func (s *Step) key(key []byte) keyState {
	s.require(s.isValidKey(key) && s.region.Has(string(key)))
	s.touches = true
	s.keys = append(s.keys, string(key))
	s.forbidIf(!strings.HasPrefix(string(key), s.before.prefix))
	return s.before.keys[string(key)]
}

// isValidKey reports whether the size of a key is within the limits of the cluster's API.
func (s *Step) isValidKey(key []byte) bool {
	if s.before.txn && len(key) > mvcc.KeySizeMax {
		return false
	}
	return len(key) > 0 && len(key) <= region.MaxKeySize
}

// keysIn returns the existing keys that lie in both span and the region, in order.
func (s *Step) keysIn(span Span) []string {
	outside := func(k string) bool { return !span.Has(k) || !s.region.Has(k) }
	keys := slices.Sorted(maps.Keys(s.before.keys))
	keys = slices.DeleteFunc(keys, outside)
	s.keys = append(s.keys, keys...)
	return keys
}

// Objects returns the keys and the range of the call. It omits keys that are too long to be stored.
func (s *Step) Objects() (o world.Objects) {
	o.Keys = xslices.Filter(s.keys, func(key string) bool { return len(key) <= region.MaxKeySize })
	if s.scanned != (Span{}) && (s.scanned.End == "" || s.scanned.Start < s.scanned.End) {
		o.Ranges = []world.KeyRange{{Start: s.scanned.Start, End: s.scanned.End}}
	}
	return o
}

// SharesKeys reports whether the call names or scans a key of an earlier call.
func (s *Step) SharesKeys(earlier *Step) bool {
	return slices.ContainsFunc(earlier.keys, func(key string) bool {
		return slices.Contains(s.keys, key) || s.scanned.Has(key)
	})
}

// Check returns an error if a response differs from the prediction, and reports whether the call
// was executed. The envelope's error and its flag for a truncated result are passed as rejection
// and more. Check modifies got, and updates s.Next with the timestamps that the store has chosen.
func (s *Step) Check(got proto.Message, rejection string, more bool) (executed bool, err error) {
	rejection += wire.Rejection(got)
	regionErr := got.(interface{ GetRegionError() *errorpb.Error }).GetRegionError()
	// These two region errors reject the call itself. The others, such as a change of leader, may
	// answer any call.
	if regionErr.GetRaftEntryTooLarge() != nil || regionErr.GetKeyNotInRegion() != nil {
		rejection += regionErr.GetMessage()
	}
	switch {
	case rejection != "" && s.mustBeAccepted():
		return false, fmt.Errorf("got the rejection %.200q, want {%.400v}", rejection, s.want)
	case rejection != "" || regionErr != nil:
		return false, nil
	case s.invalid:
		return true, fmt.Errorf("got {%.300v}, want a rejection", got)
	}
	s.adoptChoices(got)
	s.normalize(got, more)
	if !proto.Equal(got, s.want) {
		return true, fmt.Errorf("got {%.400v}, want {%.400v}", got, s.want)
	}
	return true, nil
}

// mustBeAccepted reports whether the store has no reason to reject the call.
func (s *Step) mustBeAccepted() bool { return s.touches && !s.invalid && !s.optional }

// normalize removes the parts of a response that the model does not predict.
func (s *Step) normalize(got proto.Message, more bool) {
	switch g := got.(type) {
	case *kv.RawScanResponse:
		align(s, &g.Kvs, &s.want.(*kv.RawScanResponse).Kvs, more)
	case *kv.ScanResponse:
		align(s, &g.Pairs, &s.want.(*kv.ScanResponse).Pairs, more)
	case *kv.ScanLockResponse:
		align(s, &g.Locks, &s.want.(*kv.ScanLockResponse).Locks, more)
	case *kv.BatchGetResponse:
		g.Pairs = distinct(g.Pairs)
		align(s, &g.Pairs, &s.want.(*kv.BatchGetResponse).Pairs, more)
	case *kv.PessimisticLockResponse:
		// A call that waits for a lock reports only why the wait ended.
		want := s.want.(*kv.PessimisticLockResponse).Errors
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
func align[T interface{ GetKey() []byte }](s *Step, got, want *[]T, more bool) {
	n := len(*got)
	*got = slices.DeleteFunc(*got, func(item T) bool {
		key := string(item.GetKey())
		return s.scanned.Has(key) && s.region.Has(key) && !strings.HasPrefix(key, s.before.prefix)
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
		if last != "" {
			e.Abort = last
		}
	}
}
