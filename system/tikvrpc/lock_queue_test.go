package tikvrpc

import (
	"context"
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/world"
)

var hotKey = []byte("hot")

// lockHost is a Host whose store has one key, and whose time is that of package synctest.
type lockHost struct {
	Host
	ctx   context.Context
	store *Store
	// ended receives the lock calls that have returned.
	ended chan endedCall

	mu sync.Mutex
	// holder is the transaction that has the lock, or 0.
	holder uint64
	// regionErr, if not nil, is the response to all requests.
	regionErr *errorpb.Error
	// deadlocked is a transaction for which no other can wait without a deadlock.
	deadlocked uint64
	requests   int
}

type endedCall struct {
	txn uint64
	*kvrpcpb.PessimisticLockResponse
}

// withLockedKey runs a test in virtual time. Transaction 1 holds the lock.
func withLockedKey(t *testing.T, test func(*testing.T, *lockHost)) {
	synctest.Test(t, func(t *testing.T) {
		h := &lockHost{ctx: t.Context(), holder: 1, ended: make(chan endedCall, 2*keyWaitersMax)}
		h.store = &Store{Host: h}
		test(t, h)
	})
}

func (*lockHost) Now() time.Time             { return time.Now() }
func (*lockHost) Go(f func())                { go f() }
func (*lockHost) IsOtherCluster(uint64) bool { return false }
func (*lockHost) NewSignal() Signal          { return make(channelSignal, 1) }

func (*lockHost) Wait(n int, start func(done func())) {
	var all sync.WaitGroup
	all.Add(n)
	start(all.Done)
	all.Wait()
}

func (h *lockHost) CallPD(_ context.Context, req *ordealpb.PDRequest, _ time.Duration) (*ordealpb.PDResponse, error) {
	resp := &ordealpb.WaitForResponse{}
	if edge := req.GetWaitFor().GetEntry(); edge.GetWaitForTxn() == h.deadlocked {
		resp.Chain = append(resp.Chain, edge)
	}
	return wire.Wrap(&ordealpb.PDResponse{}, resp), nil
}

func (h *lockHost) Start(_ context.Context, _ world.Addr, request any, _ time.Duration, onReply func(any, error)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.requests++
	call := wire.Inner(request.(*ordealpb.Request)).(wire.Call)
	resp := wire.Reject(call, h.regionErr, "")
	if h.regionErr == nil {
		h.execute(call, resp)
	}
	onReply(wire.Wrap(&ordealpb.Response{}, resp), nil)
}

// execute fills in the response to a call. Any call other than a lock or a scan releases the lock.
func (h *lockHost) execute(call wire.Call, resp proto.Message) {
	lock := &kvrpcpb.LockInfo{Key: hotKey, LockVersion: h.holder}
	switch r := resp.(type) {
	case *kvrpcpb.PessimisticLockResponse:
		if h.holder != 0 {
			r.Errors = []*kvrpcpb.KeyError{{Locked: lock}}
		} else {
			h.holder = call.(*kvrpcpb.PessimisticLockRequest).GetStartVersion()
		}
	case *kvrpcpb.ScanLockResponse:
		if h.holder != 0 {
			r.Locks = append(r.Locks, lock)
		}
	case *kvrpcpb.PrewriteResponse:
		r.OnePcCommitTs = h.holder + 1
		h.holder = 0
	default:
		h.holder = 0
	}
}

type channelSignal chan struct{}

func (s channelSignal) Notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}

func (s channelSignal) Wait(ctx context.Context, timeout time.Duration) {
	select {
	case <-s:
	case <-time.After(timeout):
	case <-ctx.Done():
	}
}

// lock starts a call for each of the transactions from last down to first.
func (h *lockHost) lock(first, last uint64, mode kvrpcpb.PessimisticLockWakeUpMode) {
	for txn := last; txn >= first; txn-- {
		h.store.Start(h.ctx, &kvrpcpb.PessimisticLockRequest{
			Context:      &kvrpcpb.Context{},
			Mutations:    []*kvrpcpb.Mutation{{Key: hotKey}},
			StartVersion: txn,
			WaitTimeout:  math.MaxInt64,
			WakeUpMode:   mode,
		}, func(resp proto.Message) { h.ended <- endedCall{txn, resp.(*kvrpcpb.PessimisticLockResponse)} })
		synctest.Wait()
	}
}

// release ends a transaction, with a kind of call that depends on its number.
func (h *lockHost) release(txn uint64) {
	keys := [][]byte{hotKey}
	ctx := &kvrpcpb.Context{}
	calls := []wire.Call{
		&kvrpcpb.CommitRequest{Context: ctx, StartVersion: txn, Keys: keys},
		&kvrpcpb.PrewriteRequest{Context: ctx, StartVersion: txn, Mutations: []*kvrpcpb.Mutation{{Key: hotKey}}},
		&kvrpcpb.PessimisticRollbackRequest{Context: ctx, StartVersion: txn, Keys: keys},
		&kvrpcpb.ResolveLockRequest{Context: ctx, StartVersion: txn, Keys: keys},
		&kvrpcpb.CheckTxnStatusRequest{Context: ctx, LockTs: txn, PrimaryKey: hotKey},
	}
	h.store.Start(h.ctx, calls[int(txn)%len(calls)], func(proto.Message) {})
	synctest.Wait()
}

// change modifies the store without a call.
func (h *lockHost) change(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
}

const (
	normalMode = kvrpcpb.PessimisticLockWakeUpMode_WakeUpModeNormal
	forceMode  = kvrpcpb.PessimisticLockWakeUpMode_WakeUpModeForceLock
)

func TestReleaseWakesOnlyTheOldestWaiter(t *testing.T) {
	t.Parallel()
	for _, mode := range []kvrpcpb.PessimisticLockWakeUpMode{normalMode, forceMode} {
		withLockedKey(t, func(t *testing.T, h *lockHost) {
			const last = 100
			h.lock(2, last, mode)
			for txn := uint64(2); txn <= last; txn++ {
				time.Sleep(30 * time.Millisecond) // in all, more than holderWaitMax
				h.release(txn - 1)
				require.Equal(t, 1, len(h.ended))
				got := <-h.ended
				require.Equal(t, txn, got.txn)
				if mode == normalMode {
					require.NotNil(t, got.GetErrors()[0].GetConflict())
					h.lock(txn, txn, mode)
					got = <-h.ended
				}
				require.Empty(t, got.GetErrors())
			}
			require.Less(t, h.requests, 4*last)
			require.Empty(t, h.store.locks.byKey)
		})
	}
}

// TestUnseenReleaseEndsAllWaits also checks that woken transactions need not return.
func TestUnseenReleaseEndsAllWaits(t *testing.T) {
	t.Parallel()
	withLockedKey(t, func(t *testing.T, h *lockHost) {
		h.lock(2, 257, normalMode)
		h.change(func() { h.holder = 0 })
		for range 256 {
			require.NotNil(t, (<-h.ended).GetErrors()[0].GetConflict())
		}
	})
}

func TestRegionChangeEndsAllWaits(t *testing.T) {
	t.Parallel()
	for _, err := range []*errorpb.Error{{NotLeader: &errorpb.NotLeader{}}, {EpochNotMatch: &errorpb.EpochNotMatch{}}} {
		withLockedKey(t, func(t *testing.T, h *lockHost) {
			h.lock(2, 11, normalMode)
			h.change(func() { h.regionErr = err })
			for range 10 {
				require.Same(t, err, (<-h.ended).GetRegionError())
			}
		})
	}
}

// TestTimeoutReportsTheCurrentLock checks that a client gets the chance to resolve an expired lock.
func TestTimeoutReportsTheCurrentLock(t *testing.T) {
	t.Parallel()
	withLockedKey(t, func(t *testing.T, h *lockHost) {
		h.lock(2, 3, forceMode)
		h.release(1)
		<-h.ended
		began := time.Now()
		require.EqualValues(t, 2, (<-h.ended).GetErrors()[0].GetLocked().GetLockVersion())
		require.Equal(t, holderWaitMax, time.Since(began))
	})
}

func TestDeadlockWithALaterHolder(t *testing.T) {
	t.Parallel()
	withLockedKey(t, func(t *testing.T, h *lockHost) {
		h.deadlocked = 2
		h.lock(2, 4, forceMode)
		time.Sleep(holderWaitMax / 2)
		h.release(1)
		<-h.ended
		for range 2 {
			require.EqualValues(t, 2, (<-h.ended).GetErrors()[0].GetDeadlock().GetLockTs())
		}
	})
}

func TestQueueIsBoundedAndForgetsCanceledCalls(t *testing.T) {
	t.Parallel()
	withLockedKey(t, func(t *testing.T, h *lockHost) {
		ctx, cancel := context.WithCancel(h.ctx)
		h.ctx = ctx
		h.lock(2, 2+keyWaitersMax, normalMode)
		require.NotNil(t, (<-h.ended).GetRegionError().GetServerIsBusy())
		cancel()
		synctest.Wait()
		require.True(t, h.store.locks.isEmpty())
		require.Empty(t, h.store.locks.byKey)
	})
}
