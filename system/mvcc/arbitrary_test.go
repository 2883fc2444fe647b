package mvcc

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/apigen"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/testutil"
	"ordeal/internal/xrand"
)

// TestArbitraryCalls sends calls that follow no protocol: any command, with any fields and timestamps,
// in any order. Garbage is collected in between, at arbitrary safe points. See keyRecords.check and
// anarchy.checkChange for the invariants.
func TestArbitraryCalls(t *testing.T) {
	t.Parallel()
	effects := map[string]int{}
	for seed := range uint64(testutil.Size(400, 40_000)) {
		a := newAnarchy(seed, effects)
		require.NoError(t, a.run(), "seed %d:\n%s", seed, &a.log)
	}
	for _, kind := range commandKinds() {
		name := string(kind.Call.Descriptor().Name())
		require.Greater(t, effects[name], 20, "%s seldom had an effect", name)
	}
}

// TestArbitraryCallsBreakLenientRules shows that TestArbitraryCalls can fail. It also checks that the
// records that earlier builds may have left cause no panic.
func TestArbitraryCallsBreakLenientRules(t *testing.T) {
	t.Parallel()
	failures := 0
	for seed := range uint64(200) {
		a := newAnarchy(seed, map[string]int{})
		a.lenient = true
		if a.run() == nil {
			continue
		}
		failures++
		for range callsPerSequence {
			_ = a.step()
		}
	}
	require.Greater(t, failures, 10)
}

const callsPerSequence = 80

// anarchyKeys are few, so that calls meet.
var anarchyKeys = []string{"a", "b"}

// commandKinds returns the kinds of calls that Execute evaluates.
func commandKinds() []wire.Kind {
	return slices.DeleteFunc(slices.Clone(wire.Kinds), func(k wire.Kind) bool {
		call := k.Call.New().Interface()
		return IsRead(call) || errors.Is(Check(call), ErrNotTransactional)
	})
}

// anarchy applies arbitrary calls to the records of a region, as a store does.
type anarchy struct {
	rand      *rand.Rand
	generator *apigen.Generator
	kinds     []wire.Kind
	// lenient selects the rules of cluster version 3.
	lenient bool

	data      memSnapshot
	safePoint uint64
	// now is the highest timestamp in use. It rises slowly, so that timestamps often coincide.
	now uint64
	// call is the call that is being generated.
	call proto.Message
	// collection, if not nil, applies the result of an earlier scan for garbage.
	collection func()
	// resumeAt is the start of the next such scan.
	resumeAt []byte

	log callLog
	// effects counts the calls that have written, by their types.
	effects map[string]int
}

// callLog holds the calls and collections of a sequence.
type callLog []proto.Message

func (l *callLog) String() string {
	var text strings.Builder
	for _, call := range *l {
		fmt.Fprintf(&text, "%T %v\n", call, apigen.Text{Message: call})
	}
	return text.String()
}

func newAnarchy(seed uint64, effects map[string]int) *anarchy {
	r := rand.New(rand.NewPCG(seed, 0))
	a := &anarchy{rand: r, kinds: commandKinds(), data: memSnapshot{}, now: 4, effects: effects}
	key := func() any { return []byte(xrand.Pick(r, anarchyKeys...)) }
	a.generator = apigen.New(apigen.Swarm(seed),
		apigen.Always("mutations|pessimistic_actions", nil),
		apigen.Always("key|keys|primary_key|primary_lock|secondaries|start_key", key),
		apigen.Always("value", func() any { return fmt.Appendf(nil, "%*d", xrand.Pick(r, 1, 20, 600), r.Uint32()) }),
		apigen.Always("op", a.op),
		apigen.Always("start_version|lock_ts|txn", a.startTimestamp),
		apigen.Always("commit_version|status", a.timestamp),
		apigen.Always("current_ts", func() any { return xrand.Pick(r, a.timestamp(), any(uint64(latestTS))) }),
		apigen.Always(`Pessimistic\w+\.for_update_ts`, a.timestamp),
		apigen.Optional(`\w+_ts`, a.timestamp),
	)
	a.generator.DeclaredEnums = true // the store drops the others
	return a
}

func (a *anarchy) op() any {
	if _, ok := a.call.(*kvrpcpb.PessimisticLockRequest); ok {
		return uint64(kvrpcpb.Op_PessimisticLock)
	}
	return uint64(xrand.Pick(a.rand, kvrpcpb.Op_Put, xrand.Pick(a.rand, prewriteOps...)))
}

// timestamp returns any timestamp up to now, and most often a recent one.
func (a *anarchy) timestamp() any {
	return xrand.Pick(a.rand, a.now, a.now-a.rand.Uint64N(4), a.now-a.rand.Uint64N(4), a.rand.Uint64N(a.now), 0)
}

// startTimestamp is like timestamp, but prefers the transactions that hold locks.
func (a *anarchy) startTimestamp() any {
	lock := parseRecords(a.data, xrand.Pick(a.rand, anarchyKeys...)).state.GetLock()
	if lock != nil && !xrand.OneIn(a.rand, 4) {
		return lock.GetLockVersion()
	}
	return a.timestamp()
}

// run performs a sequence of calls, and returns the first violation.
func (a *anarchy) run() error {
	for range callsPerSequence {
		if err := a.step(); err != nil {
			return err
		}
	}
	return nil
}

// step performs one call, or one half of a collection, and checks all keys.
func (a *anarchy) step() (err error) {
	before := maps.Clone(a.data)
	a.call = nil
	if xrand.OneIn(a.rand, 4) {
		a.now++
	}
	if xrand.OneIn(a.rand, 12) {
		err = a.collect()
	} else {
		a.generate()
		err = a.execute()
	}
	if maps.EqualFunc(before, a.data, bytes.Equal) {
		return err
	}
	for _, key := range anarchyKeys {
		records := parseRecords(a.data, key)
		violation := errors.Join(records.check(), a.checkChange(parseRecords(before, key), records), a.checkReads(records))
		if violation != nil {
			err = errors.Join(err, fmt.Errorf("key %s: %w", key, violation))
		}
	}
	return err
}

// generate chooses a.call.
func (a *anarchy) generate() {
	if len(a.log) > 0 && xrand.OneIn(a.rand, 6) {
		a.call = xrand.Pick(a.rand, a.log...) // a delayed duplicate
		return
	}
	a.call = xrand.Pick(a.rand, a.kinds...).Call.New().Interface()
	_, deletesRange := a.call.(*kvrpcpb.DeleteRangeRequest)
	if xrand.OneIn(a.rand, 4) || (deletesRange && !xrand.OneIn(a.rand, 8)) {
		a.call = &kvrpcpb.PrewriteRequest{}
	}
	a.generator.Fill(a.rand, a.call)
	if r, ok := a.call.(*kvrpcpb.PrewriteRequest); ok && len(r.PessimisticActions) > 0 {
		r.PessimisticActions = slices.Repeat(r.PessimisticActions, len(r.Mutations))[:len(r.Mutations)]
	}
}

// execute applies a.call, unless a store would reject it.
func (a *anarchy) execute() error {
	// Earlier builds did not check the timestamps of ResolveLock.
	_, resolves := a.call.(*kvrpcpb.ResolveLockRequest)
	isUnchecked := a.lenient && resolves
	if (Check(a.call) != nil && !isUnchecked) || CheckSafePoint(a.call, a.safePoint) != nil {
		return nil
	}
	a.log = append(a.log, a.call)
	if deletion, ok := a.call.(*kvrpcpb.DeleteRangeRequest); ok {
		a.effects["DeleteRangeRequest"]++
		return a.data.deleteRange(deletion, a.safePoint, xrand.Pick(a.rand, 0, math.MaxInt))
	}
	layout := Layout{InlineBytes: xrand.Pick(a.rand, 512, 16, 0), SafePoint: a.safePoint, Lenient: a.lenient}
	resp, writes, err := Execute(a.data, layout, a.call)
	if len(writes) == 0 {
		return err
	}
	if hasKeyError(resp) {
		return fmt.Errorf("the call wrote, although it failed with {%v}", resp)
	}
	a.effects[string(a.call.ProtoReflect().Descriptor().Name())]++
	a.data.write(writes)
	return err
}

func hasKeyError(resp proto.Message) bool {
	switch r := resp.(type) {
	case interface{ GetError() *kvrpcpb.KeyError }:
		return r.GetError() != nil
	case interface{ GetErrors() []*kvrpcpb.KeyError }:
		return len(r.GetErrors()) > 0
	}
	return false
}

// collect scans for garbage, or deletes what the last scan has found. It resolves no locks first.
func (a *anarchy) collect() error {
	if a.collection != nil {
		a.collection()
		a.collection = nil
		return nil
	}
	safePoint := a.rand.Uint64N(a.now)
	part := Region{Snapshot: a.data.reader(), BytesMax: xrand.Pick(a.rand, 0, 200, math.MaxInt)}
	found, next, err := FindGarbage(part, a.resumeAt, safePoint, 0)
	a.resumeAt = next
	a.collection = func() {
		a.log = append(a.log, &ordealpb.CollectGarbageCommand{SafePoint: safePoint, Ops: found.Ops})
		a.safePoint = max(a.safePoint, safePoint)
		a.data.apply(found.Ops)
	}
	if len(found.Broken) > 0 {
		return found.Broken[0]
	}
	return err
}

// checkChange checks that a step has not rewritten the past of a key.
func (a *anarchy) checkChange(before, after keyRecords) error {
	for start, commit := range before.outcomes {
		if now, ok := after.outcomes[start]; (!ok || now != commit) && start >= a.safePoint {
			return fmt.Errorf("transaction %d has lost its outcome %d", start, commit)
		}
	}
	deletion, deletes := a.call.(*kvrpcpb.DeleteRangeRequest)
	if deletes && region.InRange([]byte(before.key), deletion.GetStartKey(), deletion.GetEndKey()) {
		return checkDeletion(before, after)
	}
	for ts := a.safePoint; ts <= before.state.GetCommitTs(); ts++ {
		if before.valueAt(ts) != after.valueAt(ts) {
			return fmt.Errorf("the value at %d has changed", ts)
		}
	}

	lock := before.state.GetLock()
	if lock == nil || lock.GetLockType() == kvrpcpb.Op_PessimisticLock {
		return nil
	}
	commit, ended := after.outcomes[lock.GetLockVersion()]
	_, isQuery := a.call.(*kvrpcpb.CheckTxnStatusRequest)
	switch {
	case !ended && (after.state.GetLock().GetLockVersion() != lock.GetLockVersion() || after.pending() != before.pending()):
		return errors.New("a prewrite was lost without an outcome")
	case ended && isQuery && string(lock.GetPrimaryLock()) != before.key:
		return errors.New("a secondary key has decided its transaction")
	case commit != 0 && lock.GetLockType() != kvrpcpb.Op_Lock && after.valueAt(latestTS) != before.pending():
		return errors.New("the committed value is not the prewritten one")
	}
	return nil
}

// checkDeletion checks that a range deletion has removed all values of a key, but not its lock.
func checkDeletion(before, after keyRecords) error {
	if before.state.GetLock().GetLockVersion() != after.state.GetLock().GetLockVersion() {
		return errors.New("a range deletion has removed a lock")
	}
	if len(after.versions) > 0 || after.pending() != "" {
		return errors.New("a range deletion has left a value")
	}
	return nil
}

// checkReads checks that gets and scans return what the versions say, at every timestamp.
func (a *anarchy) checkReads(k keyRecords) error {
	ignoreLocks := &kvrpcpb.Context{IsolationLevel: kvrpcpb.IsolationLevel_RC}
	data := Region{Snapshot: a.data.reader(), BytesMax: math.MaxInt, StepsMax: math.MaxInt}
	key := []byte(k.key)
	for ts := a.safePoint; ts <= k.state.GetCommitTs()+1; ts++ {
		for _, read := range []proto.Message{
			&kvrpcpb.BatchGetRequest{Context: ignoreLocks, Version: ts, Keys: [][]byte{key}},
			&kvrpcpb.ScanRequest{Context: ignoreLocks, Version: ts, StartKey: key, EndKey: successor(key), Limit: 1},
		} {
			resp, _, err := Read(data, read)
			if err != nil {
				return err
			}
			pair := cmp.Or(resp.(interface{ GetPairs() []*kvrpcpb.KvPair }).GetPairs()...)
			if string(pair.GetValue()) != k.valueAt(ts) {
				return fmt.Errorf("%T at %d returned another value than the versions have", read, ts)
			}
		}
	}
	return nil
}
