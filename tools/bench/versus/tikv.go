package main

import (
	"context"
	"io"

	"github.com/pingcap/log"
	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/rawkv"
	"github.com/tikv/client-go/v2/txnkv"
)

// tikvClient makes gets, puts and transactions through TiKV's Go client, and leaves the other calls to
// the embedded client.
type tikvClient struct {
	client
	io.Closer
	// One of raw and txn is nil.
	raw *rawkv.Client
	txn *txnkv.Client
}

func newTiKVClient(ctx context.Context, pdAddrs []string, own client, isTransactional bool) (*tikvClient, error) {
	logger, properties, err := log.InitLogger(&log.Config{Level: "fatal"}) // the client logs each conflict
	if err != nil {
		return nil, err
	}
	log.ReplaceGlobals(logger, properties)
	c := &tikvClient{client: own}
	if isTransactional {
		c.txn, err = txnkv.NewClient(pdAddrs)
		c.Closer = c.txn
	} else {
		c.raw, err = rawkv.NewClientWithOpts(ctx, pdAddrs)
		c.Closer = c.raw
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

func (c *tikvClient) get(ctx context.Context, key []byte) ([]byte, error) { return c.raw.Get(ctx, key) }

func (c *tikvClient) put(ctx context.Context, key, value []byte) error {
	return c.raw.Put(ctx, key, value)
}

func (c *tikvClient) update(ctx context.Context, keys [][]byte, change func([][]byte) [][]byte, retry func() bool) error {
	for {
		if err := c.transact(ctx, keys, change); !tikverr.IsErrWriteConflict(err) {
			return err
		}
		if !retry() {
			return errConflict
		}
	}
}

// transact runs one optimistic transaction, with the commit protocols that TiDB enables.
func (c *tikvClient) transact(ctx context.Context, keys [][]byte, change func([][]byte) [][]byte) error {
	txn, err := c.txn.Begin()
	if err != nil {
		return err
	}
	txn.SetEnable1PC(true)
	txn.SetEnableAsyncCommit(true)
	found, err := txn.BatchGet(ctx, keys)
	if err != nil {
		return err
	}
	values := make([][]byte, len(keys))
	for i, k := range keys {
		values[i] = found[string(k)].Value
	}
	for i, value := range change(values) {
		if err := txn.Set(keys[i], value); err != nil {
			return err
		}
	}
	return txn.Commit(ctx)
}
