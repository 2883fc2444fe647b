package interop

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/txnkv"
	"golang.org/x/sync/errgroup"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/system/client"
	"ordeal/system/kvclient"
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
	// ownClient is like retryLock, with Ordeal's client instead of TiKV's.
	ownClient lockStyle = "own"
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
		b.Run(strconv.Itoa(clients), func(b *testing.B) {
			for _, style := range []lockStyle{retryLock, restartTxn, fairLock, ownClient} {
				b.Run(string(style), func(b *testing.B) { measureHotKey(b, clients, style) })
			}
		})
	}
}

// measureHotKey runs one case of BenchmarkHotKey, and checks that no increment was lost.
func measureHotKey(b *testing.B, clients int, style lockStyle) {
	c := &hotCounter{client: startTxnCluster(b), style: style, key: []byte("counter")}
	increment := c.increment
	if style == ownClient {
		leader := strings.TrimPrefix(c.client.GetPDClient().GetLeaderURL(), "http://")
		own, err := client.New([]string{leader}, client.Options{Timeout: time.Minute})
		require.NoError(b, err)
		defer own.Close()
		increment = func(ctx context.Context) (value int, err error) {
			err = own.Do(ctx, func(session *kvclient.Client) (err error) {
				value, err = c.incrementWith(session)
				return err
			})
			return value, err
		}
	}
	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	written := make([][]int, clients)
	var work errgroup.Group
	for i := range clients {
		work.Go(func() error {
			for ctx.Err() == nil {
				value, err := increment(ctx)
				if err == nil {
					c.commits.Add(1)
					written[i] = append(written[i], value)
				} else if ctx.Err() == nil && !tikverr.IsErrWriteConflict(err) && !errors.Is(err, client.ErrNotDone) {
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
	if style != ownClient { // which hides its conflicts
		b.ReportMetric(float64(c.conflicts.Load())/commits, "conflicts/commit")
	}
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
	return value + 1, txn.Commit(ctx)
}

// incrementWith is like increment, with Ordeal's client.
func (c *hotCounter) incrementWith(session *kvclient.Client) (int, error) {
	txn, err := session.Begin(kvclient.TxnOptions{})
	if err != nil {
		return 0, err
	}
	if err := txn.Lock(c.key); err != nil {
		return 0, err
	}
	got, err := txn.Get(c.key)
	if err != nil {
		return 0, err
	}
	value, _ := strconv.Atoi(string(got[0].Value)) // an absent key is 0
	return value + 1, txn.Commit([]*kvrpcpb.Mutation{{Key: c.key, Value: []byte(strconv.Itoa(value + 1))}})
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
