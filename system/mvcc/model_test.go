package mvcc

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
)

// execute evaluates a command and applies its writes. The layout varies between commands, as in an upgrade.
func execute[R proto.Message](t *testing.T, m memSnapshot, call proto.Message) R {
	layout := Layout{InlineBytes: []int{512, 16, 0}[(len(m)+proto.Size(call))%3]}
	result, writes, err := Execute(m, layout, call)
	require.NoError(t, err)
	m.write(writes)
	return result.(R)
}

func (m memSnapshot) write(writes []Write) {
	for _, w := range writes {
		m.apply([]*ordealpb.Op{{Kind: w.Kind, Key: w.Key, Value: w.Value}})
	}
}

func (m memSnapshot) apply(writes []*ordealpb.Op) {
	for _, w := range writes {
		switch w.GetKind() {
		case ordealpb.Op_DELETE:
			delete(m, string(w.GetKey()))
		case ordealpb.Op_DELETE_RANGE:
			for _, key := range m.keysIn(w.GetKey(), w.GetValue()) {
				delete(m, key)
			}
		case ordealpb.Op_COMPARE_AND_DELETE:
			if bytes.Equal(m[string(w.GetKey())], w.GetExpect()) {
				delete(m, string(w.GetKey()))
			}
		default:
			m[string(w.GetKey())] = w.GetValue()
		}
	}
}

// commit prewrites and commits a single key.
func commit(t *testing.T, data memSnapshot, start, at uint64, key, value string) {
	t.Helper()
	require.Empty(t, execute[*kvrpcpb.PrewriteResponse](t, data, &kvrpcpb.PrewriteRequest{
		Mutations:    []*kvrpcpb.Mutation{{Key: []byte(key), Value: []byte(value)}},
		PrimaryLock:  []byte(key),
		StartVersion: start,
	}).GetErrors())
	require.Nil(t, execute[*kvrpcpb.CommitResponse](t, data, &kvrpcpb.CommitRequest{
		StartVersion:  start,
		CommitVersion: at,
		Keys:          [][]byte{[]byte(key)},
	}).GetError())
}

// transaction is the state of a client, which may crash after any step.
type transaction struct {
	start, commit uint64
	keys          []string
	// conflictTS holds, for each key, the timestamp after which no other transaction may commit it.
	// For a pessimistic transaction, this is the timestamp of its lock.
	conflictTS  map[string]uint64
	pessimistic bool
	// forUpdate is the timestamp of the latest pessimistic lock.
	forUpdate uint64
	// numPrewritten counts the prewritten keys.
	numPrewritten int
	// numCommitted counts the committed keys.
	numCommitted int
}

// model runs clients against a region and tracks the expected results.
type model struct {
	t    *testing.T
	rng  *rand.Rand
	data memSnapshot
	last uint64
	open []*transaction
	// all holds every transaction started, whose requests may be delayed or duplicated.
	all []*transaction
	// committed holds the transactions whose primary is committed.
	committed []*transaction
	// readResults holds the result of the read at each timestamp. Later commits must not change it.
	readResults map[uint64]map[string]string
	// safePoint is the timestamp before which versions were removed.
	safePoint uint64
}

const modelTTL = 3 // milliseconds

// nextTS returns a new timestamp, occasionally advancing the physical time.
func (m *model) nextTS() uint64 {
	if m.last++; m.rng.IntN(20) == 0 {
		m.last += 1 << 18
	}
	return m.last
}

func valueForTxn(start uint64, key string) string {
	if start%5 == 0 {
		return "" // deleted
	}
	return strings.Repeat(fmt.Sprintf("%s by %d ", key, start), 1+int(start%3)*20)
}

// expectedValue returns the expected value of key at ts, or "" if the key does not exist.
func (m *model) expectedValue(key string, ts uint64) string {
	newest := &transaction{}
	for _, x := range m.committed {
		if x.commit <= ts && x.commit > newest.commit && slices.Contains(x.keys, key) {
			newest = x
		}
	}
	if newest.commit == 0 {
		return ""
	}
	return valueForTxn(newest.start, key)
}

func (m *model) begin() {
	all := []string{"a", "b", "c", "longer-than-eight", "longer-than-eight2"}
	m.rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	x := &transaction{
		start:       m.nextTS(),
		keys:        all[:1+m.rng.IntN(3)],
		conflictTS:  map[string]uint64{},
		pessimistic: m.rng.IntN(3) == 0,
	}
	if !x.pessimistic {
		for _, key := range x.keys {
			x.conflictTS[key] = x.start
		}
	}
	m.open = append(m.open, x)
	m.all = append(m.all, m.open[len(m.open)-1])
}

// lock takes a pessimistic lock.
func (m *model) lock(x *transaction, key string) bool {
	if x.start < m.safePoint {
		return false
	}
	x.forUpdate = m.nextTS()
	resp := execute[*kvrpcpb.PessimisticLockResponse](m.t, m.data, &kvrpcpb.PessimisticLockRequest{
		Mutations:    []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_PessimisticLock, Key: []byte(key)}},
		PrimaryLock:  []byte(x.keys[0]),
		StartVersion: x.start,
		ForUpdateTs:  x.forUpdate,
		MinCommitTs:  x.forUpdate + 1,
		LockTtl:      modelTTL,
		ReturnValues: true,
	})
	if errs := resp.GetErrors(); len(errs) > 0 {
		return m.handleLockError(x, errs[0])
	}
	require.Equal(m.t, m.expectedValue(key, x.forUpdate), string(resp.GetValues()[0]))
	x.conflictTS[key] = x.forUpdate
	return true
}

// handleLockError handles a failure to lock a key. It resolves a conflicting lock, and rolls x back on any
// other error.
func (m *model) handleLockError(x *transaction, e *kvrpcpb.KeyError) bool {
	if e.GetLocked() == nil {
		m.rollback(x)
		return false
	}
	m.resolve(e.GetLocked(), m.nextTS())
	return true
}

// step makes a transaction's next request and reports whether more will follow.
func (m *model) step(x *transaction) bool {
	if len(x.conflictTS) < len(x.keys) {
		return m.lock(x, x.keys[len(x.conflictTS)])
	}
	if x.numPrewritten < len(x.keys) {
		if errs := m.prewrite(x, x.keys[x.numPrewritten]); len(errs) > 0 {
			return m.handleLockError(x, errs[0])
		}
		x.numPrewritten++
		return true
	}
	if x.commit == 0 {
		x.commit = m.nextTS()
		return true
	}
	resp := execute[*kvrpcpb.CommitResponse](m.t, m.data, &kvrpcpb.CommitRequest{
		StartVersion:  x.start,
		CommitVersion: x.commit,
		Keys:          [][]byte{[]byte(x.keys[x.numCommitted])},
	})
	e := resp.GetError()
	switch {
	case e.GetCommitTsExpired() != nil && x.numCommitted == 0:
		x.commit = 0
		return true
	case e != nil:
		require.Zero(m.t, x.numCommitted, "commit of a secondary failed after the primary committed: %v", e)
		require.NotNil(m.t, e.GetTxnLockNotFound())
		return false
	}
	if x.numCommitted == 0 {
		m.committed = append(m.committed, x)
	}
	x.numCommitted++
	return x.numCommitted < len(x.keys)
}

func (m *model) prewrite(x *transaction, key string) []*kvrpcpb.KeyError {
	op := kvrpcpb.Op_Put
	if valueForTxn(x.start, key) == "" {
		op = kvrpcpb.Op_Del
	}
	if x.start < m.safePoint {
		return []*kvrpcpb.KeyError{safePointError(x.start, m.safePoint)}
	}
	return execute[*kvrpcpb.PrewriteResponse](m.t, m.data, &kvrpcpb.PrewriteRequest{
		ForUpdateTs: x.forUpdate,
		PessimisticActions: []kvrpcpb.PrewriteRequest_PessimisticAction{
			kvrpcpb.PrewriteRequest_DO_PESSIMISTIC_CHECK,
		},
		Mutations:    []*kvrpcpb.Mutation{{Op: op, Key: []byte(key), Value: []byte(valueForTxn(x.start, key))}},
		StartVersion: x.start,
		PrimaryLock:  []byte(x.keys[0]),
		LockTtl:      modelTTL,
		MinCommitTs:  x.start + 1,
	}).GetErrors()
}

func (m *model) rollback(x *transaction) {
	var keys [][]byte
	for _, k := range x.keys {
		keys = append(keys, []byte(k))
	}
	resp := execute[*kvrpcpb.BatchRollbackResponse](m.t, m.data, &kvrpcpb.BatchRollbackRequest{
		StartVersion: x.start,
		Keys:         keys,
	})
	require.Nil(m.t, resp.GetError())
}

// resolve handles a lock as a client would, and reports whether the caller can proceed.
func (m *model) resolve(l *kvrpcpb.LockInfo, caller uint64) (out bool) {
	pessimistic := l.GetLockType() == kvrpcpb.Op_PessimisticLock
	status := execute[*kvrpcpb.CheckTxnStatusResponse](m.t, m.data, &kvrpcpb.CheckTxnStatusRequest{
		PrimaryKey:               l.GetPrimaryLock(),
		LockTs:                   l.GetLockVersion(),
		CallerStartTs:            caller,
		CurrentTs:                m.nextTS(),
		RollbackIfNotExist:       true,
		ResolvingPessimisticLock: pessimistic,
	})
	require.Nil(m.t, status.GetError())
	if status.GetLockTtl() > 0 {
		return status.GetAction() == kvrpcpb.Action_MinCommitTSPushed
	}
	if pessimistic {
		execute[*kvrpcpb.PessimisticRollbackResponse](m.t, m.data, &kvrpcpb.PessimisticRollbackRequest{
			StartVersion: l.GetLockVersion(),
			ForUpdateTs:  l.GetLockForUpdateTs(),
			Keys:         [][]byte{l.GetKey()},
		})
		return true
	}
	execute[*kvrpcpb.ResolveLockResponse](m.t, m.data, &kvrpcpb.ResolveLockRequest{
		StartVersion:  l.GetLockVersion(),
		CommitVersion: status.GetCommitVersion(),
		Keys:          [][]byte{l.GetKey()},
	})
	return true
}

// read scans all keys at ts and compares the result with the model.
func (m *model) read(ts uint64) {
	region := Region{BytesMax: m.rng.IntN(200), StepsMax: m.rng.IntN(40)}
	scan := &kvrpcpb.ScanRequest{
		Version: ts,
		Limit:   uint32(1 + m.rng.IntN(4)),
		Reverse: m.rng.IntN(2) == 0,
		Context: &kvrpcpb.Context{},
	}
	got := map[string]string{}
	for range 1000 {
		region.Snapshot = m.data.reader()
		result, next, err := Read(region, scan)
		require.NoError(m.t, err)
		blocked := false
		for _, p := range result.(*kvrpcpb.ScanResponse).GetPairs() {
			if l := p.GetError().GetLocked(); l != nil {
				blocked = true
				if m.resolve(l, ts) {
					scan.Context.ResolvedLocks = append(scan.Context.ResolvedLocks, l.GetLockVersion())
				}
				continue
			}
			got[string(p.GetKey())] = string(p.GetValue())
		}
		if blocked {
			scan.Context.ResolvedLocks = slices.DeleteFunc(scan.Context.ResolvedLocks, func(start uint64) bool {
				return slices.ContainsFunc(m.committed, func(x *transaction) bool { return x.start == start })
			})
			continue
		}
		if !next.More {
			m.readResults[ts] = got
			m.compare(ts, got)
			return
		}
		scan.StartKey = next.Key
	}
	m.t.Fatal("read is permanently blocked by locks")
}

func (m *model) compare(ts uint64, got map[string]string) {
	for _, key := range []string{"a", "b", "c", "longer-than-eight", "longer-than-eight2"} {
		require.Equal(m.t, m.expectedValue(key, ts), got[key], "%s at %d", key, ts)
		result, _, err := Read(Region{Snapshot: m.data.reader()}, &kvrpcpb.GetRequest{
			Key:          []byte(key),
			Version:      ts,
			NeedCommitTs: true,
		})
		require.NoError(m.t, err)
		if get := result.(*kvrpcpb.GetResponse); get.GetError() == nil {
			require.Equal(m.t, m.expectedValue(key, ts), string(get.GetValue()))
		}
	}
}

// collectGarbage resolves all locks up to safePoint and then collects garbage in small batches.
func (m *model) collectGarbage(safePoint uint64) {
	m.last += modelTTL << 19 // all locks expire
	whole := Region{Snapshot: m.data.reader(), BytesMax: 1 << 20, StepsMax: 1 << 20}
	result, _, err := Read(whole, &kvrpcpb.ScanLockRequest{MaxVersion: safePoint})
	require.NoError(m.t, err)
	for _, l := range result.(*kvrpcpb.ScanLockResponse).GetLocks() {
		m.resolve(l, 0)
	}
	region := Region{Snapshot: m.data.reader(), BytesMax: m.rng.IntN(400)}
	m.safePoint = safePoint
	m.open = slices.DeleteFunc(m.open, func(x *transaction) bool { return x.start < safePoint })
	for from := []byte(nil); ; {
		found, next, err := FindGarbage(region, from, safePoint, safePoint)
		require.NoError(m.t, err)
		require.Empty(m.t, found.Locks)
		m.data.apply(found.Ops)
		if next == nil {
			return
		}
		from = next
	}
}

// checkIsolation checks that if two committed transactions write the same key, one of them started
// or locked the key after the other committed.
func (m *model) checkIsolation() {
	for i, x := range m.committed {
		for _, y := range m.committed[:i] {
			for _, k := range x.keys {
				if slices.Contains(y.keys, k) && x.conflictTS[k] < y.commit && y.conflictTS[k] < x.commit {
					m.t.Fatalf("%+v and %+v both wrote %s", x, y, k)
				}
			}
		}
	}
}

// TestAgainstModel runs clients that crash at random points, and reads at random timestamps.
func TestAgainstModel(t *testing.T) {
	t.Parallel()
	total := 0
	for seed := range uint64(100) {
		m := &model{
			t:           t,
			rng:         rand.New(rand.NewPCG(seed, 0)),
			data:        memSnapshot{},
			readResults: map[uint64]map[string]string{},
		}
		for range 300 {
			n := m.rng.IntN(10)
			switch {
			case n == 0 || len(m.open) == 0:
				m.begin()
			case n == 1:
				m.read(m.nextTS())
			case n == 2:
				m.read(max(m.safePoint, 1+m.rng.Uint64N(m.nextTS())))
			case n == 3 && m.rng.IntN(10) == 0:
				m.collectGarbage(max(m.safePoint, 1+m.rng.Uint64N(m.nextTS())))
			case n == 3:
				late := m.all[m.rng.IntN(len(m.all))]
				if late.numPrewritten > 0 {
					m.prewrite(late, late.keys[m.rng.IntN(late.numPrewritten)])
				}
			default:
				i := m.rng.IntN(len(m.open))
				if crashes := m.rng.IntN(20) == 0; !m.step(m.open[i]) || crashes {
					m.open = slices.Delete(m.open, i, i+1)
				}
			}
		}
		m.open = nil
		m.last += modelTTL << 19
		m.read(m.nextTS())
		for ts, got := range m.readResults {
			if ts >= m.safePoint {
				m.compare(ts, got)
			}
		}
		m.checkIsolation()
		m.collectGarbage(m.nextTS())
		require.LessOrEqual(t, len(m.data), 3*5, "want at most a state, a version and a long value per key: %v", m.data)
		total += len(m.committed)
	}
	require.Greater(t, total, 500, "too few transactions committed for a meaningful test")
}

// TestCommandsAreAtomic checks that a command that fails on one key changes no keys.
func TestCommandsAreAtomic(t *testing.T) {
	t.Parallel()
	keys := [][]byte{[]byte("good"), []byte("bad")}
	mutations := []*kvrpcpb.Mutation{{Key: keys[0]}, {Key: keys[1]}}
	for _, call := range []proto.Message{
		&kvrpcpb.PrewriteRequest{StartVersion: 5, PrimaryLock: keys[0], Mutations: mutations},
		&kvrpcpb.PessimisticLockRequest{StartVersion: 5, ForUpdateTs: 5, PrimaryLock: keys[0], Mutations: mutations},
		&kvrpcpb.CommitRequest{StartVersion: 7, CommitVersion: 20, Keys: keys},
		&kvrpcpb.BatchRollbackRequest{StartVersion: 10, Keys: keys},
	} {
		data := memSnapshot{}
		commit(t, data, 10, 11, "bad", "")
		if call, ok := call.(*kvrpcpb.CommitRequest); ok {
			require.Empty(t, execute[*kvrpcpb.PrewriteResponse](t, data, &kvrpcpb.PrewriteRequest{
				StartVersion: call.GetStartVersion(),
				PrimaryLock:  keys[0],
				Mutations:    mutations[:1],
			}).GetErrors())
		}
		before := maps.Clone(data)
		result := execute[proto.Message](t, data, call)
		require.Contains(t, fmt.Sprint(result), "error", "%T", call)
		require.Equal(t, before, data, "%T", call)
	}
}

// TestDelayedCommit delivers a commit request after its retry at a later timestamp has succeeded.
func TestDelayedCommit(t *testing.T) {
	t.Parallel()
	data := memSnapshot{}
	key := []byte("a")
	require.Empty(t, execute[*kvrpcpb.PrewriteResponse](t, data, &kvrpcpb.PrewriteRequest{
		Mutations:    []*kvrpcpb.Mutation{{Key: key}},
		PrimaryLock:  key,
		StartVersion: 5,
		MinCommitTs:  9,
	}).GetErrors())
	commit := func(at uint64) *kvrpcpb.CommitResponse {
		return execute[*kvrpcpb.CommitResponse](t, data, &kvrpcpb.CommitRequest{
			StartVersion:  5,
			CommitVersion: at,
			Keys:          [][]byte{key},
		})
	}
	require.NotNil(t, commit(8).GetError().GetCommitTsExpired())
	require.EqualValues(t, 10, commit(10).GetCommitVersion())
	require.EqualValues(t, 10, commit(8).GetCommitVersion())
}
