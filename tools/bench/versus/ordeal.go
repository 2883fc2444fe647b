package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"syscall"

	"ordeal/cluster/daemon"
	"ordeal/cluster/daemon/local"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
	ordeal "ordeal/system/client"
	"ordeal/system/kvclient"
)

// ordealCluster has three stores and three members of PD.
type ordealCluster struct {
	program, dir string
	data         *dataSet
	// running is nil while the cluster is stopped.
	running *local.Cluster
	// own is the client of package client, and tikv is nil until it is needed.
	own  *ordeal.Client
	tikv *tikvClient
}

func (c *ordealCluster) start(context.Context) (err error) {
	o := local.Options{Dir: c.dir, Program: c.program, Out: io.Discard, API: region.APIRaw}
	if c.data.isTransactional {
		o.API = region.APITxn
	}
	// `ordeal up` halves the default of a node, which equals etcd's.
	o.Overrides = daemon.Overrides{daemon.RoleStore.TickTunable(): "100ms", daemon.RolePD.TickTunable(): "100ms"}
	if c.running, err = local.Start(o); err != nil {
		return err
	}
	c.own, err = ordeal.New(c.pdAddrs(), ordeal.Options{})
	return err
}

func (c *ordealCluster) pdAddrs() []string {
	return xslices.Map(c.running.Topology.PD, func(at daemon.NodeAddrs) string { return at.Clients })
}

// ctl runs a command of `ordeal ctl`.
func (c *ordealCluster) ctl(args ...string) error {
	return execute("", c.program, append([]string{"ctl", "-data=" + c.dir}, args...)...)
}

// prepare waits for all replicas. It makes the regions of the data set, and leaves all else to PD.
func (c *ordealCluster) prepare(ctx context.Context) error {
	err := c.running.Ready(ctx)
	for i := 1; i < c.data.regions && err == nil; i++ {
		err = c.ctl("split", string(key(i*c.data.keys/c.data.regions)))
	}
	return err
}

func (c *ordealCluster) connect(ctx context.Context, l library) (_ client, err error) {
	var own client = rawClient{c.own}
	if c.data.isTransactional {
		own = txnClient{rawClient{c.own}}
	}
	if l == ownLibrary {
		return own, nil
	}
	if c.tikv == nil {
		c.tikv, err = newTiKVClient(ctx, c.pdAddrs(), own, c.data.isTransactional)
	}
	return c.tikv, err
}

func (c *ordealCluster) connectAnew(context.Context) (client, io.Closer, error) {
	own, err := ordeal.New(c.pdAddrs(), ordeal.Options{})
	return rawClient{own}, own, err
}

func (c *ordealCluster) checkRegions(context.Context) error {
	resp, err := http.Get("http://" + c.pdAddrs()[0] + "/pd/api/v1/regions")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	var regions struct{ Count int }
	err = json.NewDecoder(resp.Body).Decode(&regions)
	if err == nil && c.data.regions != 0 && regions.Count != c.data.regions {
		return fmt.Errorf("the cluster has %d regions instead of %d", regions.Count, c.data.regions)
	}
	return err
}

func (c *ordealCluster) pids() []int { return c.running.PIDs() }

func (c *ordealCluster) killLeader(ctx context.Context) error {
	return c.own.Do(ctx, func(kv *kvclient.Client) error {
		if _, _, _, err := kv.Get(key(0)); err != nil {
			return err
		}
		storePIDs := c.pids()[len(c.running.Topology.PD):]
		return syscall.Kill(storePIDs[kv.ServedBy()-1], syscall.SIGKILL)
	})
}

func (c *ordealCluster) kill() {
	if c.running == nil {
		return
	}
	if c.tikv != nil {
		_ = c.tikv.Close() // the measurements are over
	}
	_ = c.own.Close()
	for _, pid := range c.pids() {
		_ = syscall.Kill(pid, syscall.SIGKILL) // it may have exited already
	}
	_ = c.running.Stop()
	c.running, c.own, c.tikv = nil, nil, nil
}

func (c *ordealCluster) backUp(_ context.Context, path string) error { return c.ctl("backup", path) }

func (c *ordealCluster) restore(ctx context.Context, path string) error {
	if err := c.start(ctx); err != nil {
		return err
	}
	if err := c.running.Ready(ctx); err != nil {
		return err
	}
	return c.ctl("restore", path)
}

// rawClient is a client for the raw API. Its update needs the other API.
type rawClient struct{ c *ordeal.Client }

func (r rawClient) get(ctx context.Context, key []byte) ([]byte, error) {
	value, _, err := r.c.Get(ctx, key)
	return value, err
}

func (r rawClient) put(ctx context.Context, key, value []byte) error { return r.c.Put(ctx, key, value) }

func (r rawClient) delete(ctx context.Context, key []byte) error { return r.c.Delete(ctx, key) }

func (r rawClient) compareAndSwap(ctx context.Context, key, old, value []byte) (bool, error) {
	swapped, _, err := r.c.CompareAndSwap(ctx, key, ordeal.Value{Value: old, Found: true}, value)
	return swapped, err
}

func (r rawClient) putAll(ctx context.Context, keys, values [][]byte) error {
	pairs := make([]*kvrpcpb.KvPair, len(keys))
	for i := range pairs {
		pairs[i] = &kvrpcpb.KvPair{Key: keys[i], Value: values[i]}
	}
	return r.c.Do(ctx, func(kv *kvclient.Client) (err error) {
		for done := 0; len(pairs) > 0 && err == nil; pairs = pairs[done:] {
			done, err = kv.BatchPutPart(pairs)
		}
		return err
	})
}

func (r rawClient) scan(ctx context.Context, start, end []byte, n int) ([][]byte, error) {
	pairs, err := r.c.Scan(ctx, start, end, n)
	return xslices.Map(pairs, func(p ordeal.Pair) []byte { return p.Value }), err
}

func (r rawClient) update(ctx context.Context, keys [][]byte, change func([][]byte) [][]byte, retry func() bool) error {
	for {
		err := r.c.Transact(ctx, keys, func(read []ordeal.Value) ([]ordeal.Write, error) {
			return writes(keys, change(xslices.Map(read, func(v ordeal.Value) []byte { return v.Value }))), nil
		})
		if !errors.Is(err, ordeal.ErrConflict) {
			return err
		}
		if !retry() {
			return errConflict
		}
	}
}

func writes(keys, values [][]byte) []ordeal.Write {
	all := make([]ordeal.Write, len(keys))
	for i := range all {
		all[i] = ordeal.Write{Key: keys[i], Value: values[i]}
	}
	return all
}

// txnClient is a client for the transactional API. Besides update, it has the calls that fill and
// verify a cluster.
type txnClient struct{ rawClient }

func (t txnClient) get(ctx context.Context, key []byte) (value []byte, err error) {
	err = t.c.Transact(ctx, [][]byte{key}, func(read []ordeal.Value) ([]ordeal.Write, error) {
		value = read[0].Value
		return nil, nil
	})
	return value, err
}

func (t txnClient) put(ctx context.Context, key, value []byte) error {
	return t.putAll(ctx, [][]byte{key}, [][]byte{value})
}

func (t txnClient) putAll(ctx context.Context, keys, values [][]byte) error {
	return t.c.Transact(ctx, nil, func([]ordeal.Value) ([]ordeal.Write, error) { return writes(keys, values), nil })
}
