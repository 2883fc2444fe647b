// Command overload puts a load of large values on a transactional cluster through TiKV's Go client,
// with that client's default settings. The benchmark tools/bench/realsize runs it:
//
//	overload writers|batch-gets PD_ADDRESS...
//
// It exits with status 1 if a value is not written, or not read correctly.
package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"

	"github.com/pingcap/log"
	"github.com/tikv/client-go/v2/txnkv"
	"golang.org/x/sync/errgroup"
)

const (
	// valueBytes is the size of all values.
	valueBytes = 1 << 20
	// writers is the number of concurrent transactions, each of which writes one value.
	writers = 400
	// attemptsMax is how often a transaction is tried.
	attemptsMax = 10
	// batchGets is the number of concurrent batch gets, each of which reads batchKeys values.
	batchGets = 96
	batchKeys = 16
)

var loads = map[string]func(context.Context, *txnkv.Client) error{
	"writers":    writeConcurrently,
	"batch-gets": readConcurrently,
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "overload:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) < 2 || loads[args[0]] == nil {
		return errors.New("usage: overload writers|batch-gets PD_ADDRESS")
	}
	logger, properties, err := log.InitLogger(&log.Config{Level: "fatal"}) // the client logs each retry
	if err != nil {
		return err
	}
	log.ReplaceGlobals(logger, properties)
	client, err := txnkv.NewClient(args[1:])
	if err != nil {
		return err
	}
	return errors.Join(loads[args[0]](context.Background(), client), client.Close())
}

// writeConcurrently starts all writers at once, and then verifies their values.
func writeConcurrently(ctx context.Context, client *txnkv.Client) error {
	values := generate(writers)
	var all errgroup.Group
	for i, value := range values {
		all.Go(func() error { return write(ctx, client, i, value) })
	}
	err := all.Wait()
	for i := 0; i < writers && err == nil; i++ {
		err = verify(ctx, client, i, values[i:i+1])
	}
	return err
}

// readConcurrently writes a few values, and then starts all batch gets of them at once.
func readConcurrently(ctx context.Context, client *txnkv.Client) error {
	values := generate(batchKeys)
	for i, value := range values {
		if err := write(ctx, client, i, value); err != nil {
			return err
		}
	}
	var all errgroup.Group
	for range batchGets {
		all.Go(func() error { return verify(ctx, client, 0, values) })
	}
	return all.Wait()
}

// generate returns n values that cannot be compressed.
func generate(n int) (values [][]byte) {
	source := rand.NewChaCha8([32]byte{})
	for range n {
		value := make([]byte, valueBytes)
		_, _ = source.Read(value) // never fails
		values = append(values, value)
	}
	return values
}

func key(i int) []byte { return binary.BigEndian.AppendUint32([]byte("large"), uint32(i)) }

// write commits a value for the key with index i.
func write(ctx context.Context, client *txnkv.Client, i int, value []byte) (err error) {
	for range attemptsMax {
		var txn *txnkv.KVTxn
		if txn, err = client.Begin(); err != nil {
			continue
		}
		if err = errors.Join(txn.Set(key(i), value), txn.Commit(ctx)); err == nil {
			return nil
		}
		fmt.Fprintf(os.Stderr, "overload: value %d: %v\n", i, err)
	}
	return err
}

// verify checks the values of the keys from the index first on, with one batch get.
func verify(ctx context.Context, client *txnkv.Client, first int, values [][]byte) error {
	var keys [][]byte
	for i := range values {
		keys = append(keys, key(first+i))
	}
	now, err := client.GetTimestamp(ctx)
	if err != nil {
		return err
	}
	got, err := client.GetSnapshot(now).BatchGet(ctx, keys)
	if err != nil {
		return err
	}
	for i, k := range keys {
		if !bytes.Equal(got[string(k)], values[i]) {
			return fmt.Errorf("value %d is missing or wrong", first+i)
		}
	}
	return nil
}
