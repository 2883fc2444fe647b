// Command clientgo is a client program for `ordeal test`. It performs the workload txn with TiKV's
// Go client, which is unmodified:
//
//	ordeal test ./system/interop/clientgo
//
// Each transaction chooses how it reads, locks and commits (transaction.go). Some requests and
// responses are lost or late, and some transactions are abandoned (network.go). The program checks
// nothing itself. It logs these events, and ordeal.yaml counts them.
//
// The arguments are the client addresses of PD's members, separated by commas, and a number N. One
// in N requests to stores is disturbed.
//
// This is a module of its own, because go-ycsb limits package interop to an older client.
package main

import (
	"context"
	"fmt"
	"log"
	"math"
	"math/rand/v2"
	"os"
	"strconv"
	"time"

	tikvlog "github.com/pingcap/log"
	"github.com/tikv/client-go/v2/config"
	"github.com/tikv/client-go/v2/oracle"
	"github.com/tikv/client-go/v2/txnkv"
	tikvtxn "github.com/tikv/client-go/v2/txnkv/transaction"
	"go.uber.org/zap/zapcore"
)

const (
	// gcPauseMax bounds the pause between two garbage collections of one process. A run has more
	// than a dozen processes.
	gcPauseMax = time.Minute
	// A collection retains the versions of a period between gcLifeTimeMin and gcLifeTimeMax.
	gcLifeTimeMin = 20 * time.Millisecond
	gcLifeTimeMax = time.Second
	// gcTimeout bounds a collection.
	gcTimeout = 5 * time.Second
)

// conn is the type that ordeal.go passes to each operation.
type conn = *cluster

// cluster is the process's client, with its current transaction.
type cluster struct {
	*txnkv.Client
	// current is the transaction of the latest begin.
	current *transaction
}

func main() {
	log.SetFlags(0)
	if len(os.Args) != 3 {
		log.Fatal("usage: clientgo PD_ADDRESSES FAULT_ODDS")
	}
	if err := configureLibrary(); err != nil {
		log.Fatal(err)
	}
	serve(client{connectCluster: connect, get: get, begin: begin, commit: commit})
}

// configureLibrary sets the global options of client-go.
func configureLibrary() error {
	tikvtxn.ManagedLockTTL = uint64(lockTTL.Milliseconds())
	config.UpdateGlobal(func(c *config.Config) { c.TiKVClient.GrpcConnectionCount = 1 })

	// By default, the library logs to the standard output, which belongs to Ordeal.
	stderr := zapcore.Lock(os.Stderr)
	options := &tikvlog.Config{Level: "error", DisableStacktrace: true, DisableErrorVerbose: true}
	logger, properties, err := tikvlog.InitLoggerWithWriteSyncer(options, stderr, stderr)
	if err != nil {
		return err
	}
	tikvlog.ReplaceGlobals(logger, properties)
	return nil
}

// connect creates the client. It outlasts the context while PD is unavailable, because the
// library's constructor cannot be canceled.
func connect(_ context.Context, pdAddrs []string) (conn, error) {
	faultOdds, err := strconv.Atoi(os.Args[2])
	if err != nil || faultOdds < 1 {
		log.Fatalf("invalid FAULT_ODDS %q: want a positive integer", os.Args[2])
	}
	library, err := txnkv.NewClient(pdAddrs)
	if err != nil {
		return nil, err
	}
	c := &cluster{Client: library}
	c.SetOracle(uncanceledOracle{c.GetOracle()})
	c.SetTiKVClient(&network{Client: c.GetTiKVClient(), faultOdds: faultOdds})
	go func() {
		for {
			time.Sleep(rand.N(gcPauseMax))
			if err := c.collectGarbage(); err != nil {
				log.Print("garbage collection failed: ", err)
			}
		}
	}()
	return c, nil
}

// uncanceledOracle avoids a bug of PD's client, which docs/findings.md lists. If a context
// ends just as its request for a timestamp is queued, later requests return 0 without an error.
type uncanceledOracle struct{ oracle.Oracle }

// GetTimestamp implements oracle.Oracle.
func (o uncanceledOracle) GetTimestamp(ctx context.Context, options *oracle.Option) (uint64, error) {
	return await(ctx, func() (uint64, error) {
		return o.Oracle.GetTimestamp(context.WithoutCancel(ctx), options)
	})
}

// collectGarbage ends old transactions, resolves their locks and advances the safe point. PD's
// leader does the same with the store's own client, and then removes the old versions.
func (c *cluster) collectGarbage() error {
	ctx, cancel := context.WithTimeout(context.Background(), gcTimeout)
	defer cancel()
	now, err := c.GetTimestamp(ctx)
	if err != nil {
		return err
	}
	oldest := oracle.GetTimeFromTS(now).Add(-logUniform(gcLifeTimeMin, gcLifeTimeMax))
	safePoint, err := c.GC(ctx, oracle.GoTimeToTS(oldest))
	if err != nil {
		return err
	}
	log.Printf("garbage collected safe_point=%d", safePoint)
	return nil
}

// await returns the result of f, or the error of ctx if that ends first. f then keeps running.
func await[T any](ctx context.Context, f func() (T, error)) (none T, err error) {
	var value T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = f()
		done <- err
	}()
	select {
	case err := <-done:
		return value, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// rejected marks err as the error of an operation that had no effect.
func rejected(err error) error { return fmt.Errorf("%w: %w", errRejected, err) }

// oneIn returns true with a probability of 1/n.
func oneIn(n int) bool { return rand.IntN(n) == 0 }

// pick returns one of its arguments at random.
func pick[T any](choices ...T) T { return choices[rand.IntN(len(choices))] }

// logUniform returns a duration between two positive bounds. Each order of magnitude is equally
// likely.
func logUniform(low, high time.Duration) time.Duration {
	return time.Duration(float64(low) * math.Pow(float64(high)/float64(low), rand.Float64()))
}
