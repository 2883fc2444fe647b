package interop

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/txnkv"
	"golang.org/x/sync/errgroup"
)

// lockStyle is the way in which a caller of LockKeys deals with write conflicts.
type lockStyle string

const (
	// retryLock repeats the call with a new for_update_ts.
	retryLock lockStyle = "retry"
	// restartTxn begins a new transaction.
	restartTxn lockStyle = "restart"
	// fairLock accepts a lock on a key that has changed, as TiDB's fair locking does.
	fairLock lockStyle = "fair"
)

const (
	// hotKeyWarmUp is the time for which the clients run before they are measured.
	hotKeyWarmUp = 2 * time.Second
	// hotKeyDuration is the duration of the measurement.
	hotKeyDuration = 8 * time.Second
)

// BenchmarkHotKey measures pessimistic transactions that all increment one counter. Each case has a
// new cluster and a fixed duration, so run it with -benchtime=1x.
func BenchmarkHotKey(b *testing.B) {
	for _, clients := range []int{4, 256} {
		for _, style := range []lockStyle{retryLock, restartTxn, fairLock} {
			b.Run(fmt.Sprintf("%d/%s", clients, style), func(b *testing.B) { measureHotKey(b, clients, style) })
		}
	}
}

// measureHotKey runs one case of BenchmarkHotKey, and checks that no increment was lost.
func measureHotKey(b *testing.B, clients int, style lockStyle) {
	c := &hotCounter{client: startTxnCluster(b), style: style, key: []byte("counter")}
	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	written := make([][]int, clients)
	var work errgroup.Group
	for i := range clients {
		work.Go(func() error {
			for ctx.Err() == nil {
				value, err := c.increment(ctx)
				if err == nil {
					written[i] = append(written[i], value)
				} else if ctx.Err() == nil && !tikverr.IsErrWriteConflict(err) {
					return err
				}
			}
			return nil
		})
	}
	time.Sleep(hotKeyWarmUp)
	c.commits.Store(0)
	c.conflicts.Store(0)
	began := time.Now()
	time.Sleep(hotKeyDuration)
	commits := float64(c.commits.Load())
	b.ReportMetric(commits/time.Since(began).Seconds(), "commits/s")
	b.ReportMetric(float64(c.conflicts.Load())/commits, "conflicts/commit")
	b.ReportMetric(0, "ns/op")
	stop()
	require.NoError(b, work.Wait())

	values := slices.Concat(written...)
	slices.Sort(values)
	require.Equal(b, len(values), len(slices.Compact(values)), "two transactions wrote the same value")
}

// hotCounter is a decimal number that many clients increment.
type hotCounter struct {
	client    *txnkv.Client
	style     lockStyle
	key       []byte
	commits   atomic.Int64
	conflicts atomic.Int64
}

// increment runs one transaction, and returns the value that it has written.
func (c *hotCounter) increment(ctx context.Context) (int, error) {
	txn, err := c.client.Begin()
	if err != nil {
		return 0, err
	}
	txn.SetPessimistic(true)
	value, err := c.lock(ctx, txn)
	for c.style == retryLock && tikverr.IsErrWriteConflict(err) {
		value, err = c.lock(ctx, txn)
	}
	if err != nil {
		_ = txn.Rollback() // it holds no lock
		return 0, err
	}
	if err := txn.Set(c.key, []byte(strconv.Itoa(value+1))); err != nil {
		return 0, err
	}
	if err := txn.Commit(ctx); err != nil {
		return 0, err
	}
	c.commits.Add(1)
	return value + 1, nil
}

// lock makes one attempt to lock the counter, and returns its value.
func (c *hotCounter) lock(ctx context.Context, txn *txnkv.KVTxn) (int, error) {
	forUpdateTS, err := c.client.GetTimestamp(ctx)
	if err != nil {
		return 0, err
	}
	if c.style == fairLock {
		txn.StartAggressiveLocking()
		defer txn.DoneAggressiveLocking(ctx)
	}
	lockCtx := kv.NewLockCtx(forUpdateTS, kv.LockAlwaysWait, time.Now())
	lockCtx.InitReturnValues(1)
	err = txn.LockKeys(ctx, lockCtx, c.key)
	if tikverr.IsErrWriteConflict(err) {
		c.conflicts.Add(1)
	}
	value, _ := strconv.Atoi(string(lockCtx.Values[string(c.key)].Value)) // an absent key is 0
	return value, err
}
