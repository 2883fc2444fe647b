package server

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/kvrpcpb"
)

// The tests of this file run on the virtual clock of package synctest, on which sleeps take no time.

const mib = 1 << 20

// fakeClient is a connection with one claim, which is released when the server disconnects it.
type fakeClient struct {
	*connBudget
	claim
	disconnected chan struct{}
}

func newFakeClient(t *testing.T, b *budget, id poolID) *fakeClient {
	c := &fakeClient{disconnected: make(chan struct{})}
	c.connBudget = b.connect(func() {
		close(c.disconnected)
		c.transfers.close()
		c.release()
	})
	c.account = &c.accounts[id]
	t.Cleanup(c.transfers.close)
	return c
}

// overdraw grows the claim until it has the overdraft.
func (c *fakeClient) overdraw(t *testing.T) {
	for bytes := mib; !c.account.isOverdrawn(); bytes += mib {
		require.NoError(t, c.resize(t.Context(), bytes, time.Hour))
	}
}

func TestLargeScansTakeTurnsInOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const scans = 4
		b := newBudget()
		first := newFakeClient(t, b, scanPool)
		first.overdraw(t)
		served := make(chan int, scans)
		for i := range scans {
			c := newFakeClient(t, b, scanPool)
			go func() {
				c.overdraw(t)
				time.Sleep(time.Second) // the others grow as far as they can
				served <- i
				c.release()
			}()
			synctest.Wait()
		}
		require.Empty(t, served)
		first.release()
		for i := range scans {
			require.Equal(t, i, <-served)
		}
	})
}

func TestLargeScansDoNotWaitForAnUnreadResponse(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBudget()
		unread, next := newFakeClient(t, b, scanPool), newFakeClient(t, b, scanPool)
		unread.overdraw(t)
		unread.transfers.begin(&transfer{direction: sending})
		began := time.Now()

		require.True(t, next.tryResize(partBytes), "a smaller scan needs no turn")
		next.overdraw(t)
		require.Equal(t, transferLagMax, time.Since(began))

		next.transfers.begin(&transfer{direction: sending})
		<-next.disconnected
		require.Equal(t, transferLagMax+transferTimeMax, time.Since(began), "no overdraft lasts")
	})
}

func TestSlowClientsAreDisconnectedOnlyForOthers(t *testing.T) {
	t.Parallel()
	for d := range numDirections {
		synctest.Test(t, func(t *testing.T) {
			b := newBudget()
			for c := newFakeClient(t, b, requestPool); c.tryResize(mib); c = newFakeClient(t, b, requestPool) {
				c.transfers.begin(&transfer{direction: d})
			}
			time.Sleep(2 * transferTimeMax)
			synctest.Wait()
			require.Zero(t, b.evictions.Load())
			require.NoError(t, newFakeClient(t, b, requestPool).resize(t.Context(), mib, 2*transferCheckInterval))
		})
	}
}

func TestSteadyTransfersAreNotSlow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBudget()
		steady, other := newFakeClient(t, b, responsePool), newFakeClient(t, b, responsePool)
		steady.settle(b.pools[responsePool].capacity)
		steady.transfers.begin(&transfer{direction: sending})
		for range transferTimeMax/time.Second - 1 {
			steady.transfers.moved[sending].Add(transferRateMin)
			require.Error(t, other.resize(t.Context(), mib, time.Second))
		}
		require.NoError(t, other.resize(t.Context(), mib, 2*time.Second))
	})
}

func TestSmallClaimsOvertakeLargeOnesForAWhile(t *testing.T) {
	t.Parallel()
	const large = 10
	a := &account{pool: &pool{capacity: 1}}
	holder, waiting := &claim{account: a}, &claim{account: a}
	holder.settle(1)
	a.pool.enqueue(waiting, large)
	overtaken := 0
	for ; waiting.bytes == 0 && overtaken < 2*large*overtakeFactor; overtaken++ {
		next := &claim{account: a}
		a.pool.enqueue(next, 1)
		holder.release()
		holder = next
	}
	require.InDelta(t, large*overtakeFactor, overtaken, overtakeFactor)
}

func TestPausedStreamsAreBounded(t *testing.T) {
	t.Parallel()
	const pausedMax = unclaimedBytesMax / 2 / streamWindowBytes
	synctest.Test(t, func(t *testing.T) {
		b := newBudget()
		greedy, modest := newFakeClient(t, b, requestPool), newFakeClient(t, b, requestPool)
		greedy.settle(b.pools[requestPool].capacity)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 2*pausedMax)
		start := func(c *fakeClient) {
			go func() {
				_, err := c.admitCall(ctx, mib, withinMessage)
				ended <- err
			}()
			synctest.Wait()
		}
		for range pausedMax {
			start(greedy)
		}
		start(modest)
		require.Empty(t, ended)
		start(greedy)
		require.Len(t, ended, 1)
		require.ErrorIs(t, <-ended, errOverloaded)
		cancel()
		synctest.Wait()
		require.Zero(t, b.unclaimedBytes.Load())
	})
}

// TestRandomClaims checks that claims that grow, settle and give up in any order all end, keep the
// pool within its bound, and leave nothing behind.
func TestRandomClaims(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const stepMax = 30
		p := &pool{capacity: 100, allowsOverdraft: true}
		accounts := make([]account, 20)
		for i := range accounts {
			accounts[i].pool = p
		}
		var all sync.WaitGroup
		for seed := range uint64(500) {
			r := rand.New(rand.NewPCG(seed, 0))
			c := &claim{account: &accounts[r.IntN(len(accounts))]}
			timeout := []time.Duration{time.Millisecond, 100 * time.Millisecond, time.Hour}[r.IntN(3)]
			all.Go(func() {
				for range r.IntN(8) {
					err := c.resize(t.Context(), c.bytes+1+r.IntN(stepMax), timeout)
					p.mu.Lock()
					if p.used >= p.capacity+stepMax || (err != nil && timeout == time.Hour) {
						t.Errorf("%d bytes are used, and resize returned %v", p.used, err)
					}
					p.mu.Unlock()
					time.Sleep(time.Duration(r.IntN(3)) * time.Millisecond)
				}
				c.settle(r.IntN(c.bytes + 1))
				time.Sleep(time.Millisecond)
				c.release()
			})
		}
		all.Wait()
		bytes, waiters := p.usage()
		require.Zero(t, bytes)
		require.Zero(t, waiters)
		require.Nil(t, p.overdrawn)
	})
}

// TestLockWaitersLeaveMemoryForCommits starts more lock calls than all pools could hold. Those that
// may wait never end.
func TestLockWaitersLeaveMemoryForCommits(t *testing.T) {
	t.Parallel()
	conn := newBudget().connect(nil)
	waiting := 0
	for i := range 20_000 {
		c, err := conn.admitCall(t.Context(), []int{100, mib}[i/10_000], pause{timeout: 0})
		require.NoError(t, err)
		req := &kvrpcpb.PessimisticLockRequest{}
		require.NoError(t, c.prepare(req, nil /* window */, pause{}))
		if req.GetWaitTimeout() < 0 {
			c.release()
		} else {
			waiting++
		}
	}
	require.InDelta(t, 1000, waiting, 100)
}

func TestReadWindowFollowsTheResponses(t *testing.T) {
	t.Parallel()
	conn := newBudget().connect(nil)
	// round starts as many gets as possible, ends them all, and returns their number.
	round := func(responseBytes int) int {
		var running []*call
		for {
			c, err := conn.admitCall(t.Context(), 1, pause{})
			require.NoError(t, err)
			defer c.release()
			if c.prepare(&kvrpcpb.GetRequest{}, conn.unaryReads, pause{}) != nil {
				break
			}
			running = append(running, c)
		}
		for _, c := range running {
			c.settleResponse(responseBytes)
			c.finish(&kvrpcpb.GetResponse{})
		}
		return len(running)
	}
	require.Equal(t, []int{25, 50, 100, 25}, []int{round(1), round(1), round(mib), round(1)})
}
