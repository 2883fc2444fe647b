package client_test

import (
	"context"
	"errors"
	"math"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/clustertest"
	"ordeal/system/client"
	"ordeal/system/kvclient"
)

// unreachable is the address of a cluster that is down.
var unreachable = []string{"127.0.0.1:1"}

// callAll makes each call of a client with a new context, and returns the errors by method.
func callAll(t *testing.T, c *client.Client, newContext func() context.Context) map[string]error {
	key := []byte("a")
	errs := map[string]error{}
	_, _, errs["Get"] = c.Get(newContext(), key)
	errs["Put"] = c.Put(newContext(), key, nil)
	errs["Delete"] = c.Delete(newContext(), key)
	_, _, errs["CompareAndSwap"] = c.CompareAndSwap(newContext(), key, client.Value{}, nil)
	_, errs["Scan"] = c.Scan(newContext(), nil, nil, math.MaxInt)
	errs["DeleteRange"] = c.DeleteRange(newContext(), nil, nil)
	errs["Transact"] = c.Transact(newContext(), [][]byte{key}, func([]client.Value) ([]client.Write, error) {
		return []client.Write{{Key: key}}, nil
	})
	errs["Do"] = c.Do(newContext(), func(kv *kvclient.Client) error {
		_, first := kv.Put(key, nil)
		_, second := kv.Delete(key)
		return errors.Join(first, second)
	})
	require.Len(t, errs, reflect.TypeOf(c).NumMethod()-1, "want all methods but Close")
	return errs
}

// after returns a source of contexts with the given timeout.
func after(t *testing.T, timeout time.Duration) func() context.Context {
	return func() context.Context {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		t.Cleanup(cancel)
		return ctx
	}
}

// requireNotDone requires that all errors are ErrNotDone.
func requireNotDone(t *testing.T, errs map[string]error) {
	t.Helper()
	for method, err := range errs {
		require.ErrorIs(t, err, client.ErrNotDone, method)
	}
}

// TestShortDeadlines lets deadlines pass at many points of each call.
func TestShortDeadlines(t *testing.T) {
	t.Parallel()
	down := connect(t, unreachable, client.Options{})
	raw := connect(t, clustertest.Start(t, nil).PDs, client.Options{})
	txn := connect(t, clustertest.StartTxn(t).PDs, client.Options{})
	requireNotDone(t, callAll(t, raw, after(t, math.MinInt64)))
	for timeout := time.Duration(0); timeout < 2*time.Millisecond; timeout += 1 + timeout/8 {
		requireNotDone(t, callAll(t, down, after(t, timeout)))
		for _, c := range []*client.Client{raw, txn} {
			for method, err := range callAll(t, c, after(t, timeout)) {
				if err != nil && !errors.Is(err, client.ErrUnknown) {
					require.ErrorIs(t, err, client.ErrNotDone, method)
				}
			}
		}
	}
}

func TestCancellationEndsCallWithDistantDeadline(t *testing.T) {
	t.Parallel()
	c := connect(t, unreachable, client.Options{Timeout: math.MaxInt64})
	requireNotDone(t, callAll(t, c, func() context.Context {
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(5*time.Millisecond, cancel)
		return ctx
	}))
}

func TestCloseEndsCalls(t *testing.T) {
	t.Parallel()
	c := connect(t, unreachable, client.Options{Timeout: time.Hour})
	time.AfterFunc(5*time.Millisecond, func() { _ = c.Close() })
	requireNotDone(t, callAll(t, c, t.Context))
	require.ErrorContains(t, c.Put(t.Context(), []byte("a"), nil), "the client is closed")
}

func TestExtremeOptions(t *testing.T) {
	t.Parallel()
	for _, o := range []client.Options{{Timeout: -1}, {CallsMax: -1}} {
		_, err := client.New(unreachable, o)
		require.ErrorContains(t, err, "want 0 or more")
	}
	c := connect(t, []string{"", "%", "no port"}, client.Options{Timeout: 5 * time.Millisecond})
	requireNotDone(t, callAll(t, c, t.Context))

	c = connect(t, clustertest.Start(t, nil).PDs, client.Options{Timeout: math.MaxInt64, CallsMax: math.MaxInt})
	for method, err := range callAll(t, c, t.Context) {
		require.Equal(t, method == "Transact", err != nil, "%s: %v", method, err)
	}
}

func TestInvalidCalls(t *testing.T) {
	t.Parallel()
	c := connect(t, clustertest.Start(t, nil).PDs, client.Options{Timeout: time.Minute})
	require.NoError(t, c.Do(t.Context(), func(kv *kvclient.Client) error {
		_, err := kv.Stores()
		require.ErrorIs(t, err, client.ErrInvalid)
		_, err = kv.Split([]byte("a"))
		require.ErrorIs(t, err, client.ErrInvalid)
		return nil
	}))
	require.ErrorIs(t, c.Do(t.Context(), nil), client.ErrInvalid)
	require.ErrorIs(t, c.Transact(t.Context(), nil, nil), client.ErrInvalid)
}

func TestAbandonedTransactionWritesNothing(t *testing.T) {
	t.Parallel()
	c := connect(t, clustertest.StartTxn(t).PDs, client.Options{Timeout: time.Minute})
	keys := [][]byte{[]byte("a")}
	writes := []client.Write{{Key: keys[0], Value: []byte("1")}}
	refusal := errors.New("insufficient funds")
	err := c.Transact(t.Context(), keys, func([]client.Value) ([]client.Write, error) { return writes, refusal })
	require.Same(t, refusal, err)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err = c.Transact(ctx, keys, func([]client.Value) ([]client.Write, error) {
		cancel()
		return writes, nil
	})
	require.ErrorIs(t, err, client.ErrNotDone)

	require.NoError(t, c.Transact(t.Context(), keys, func(read []client.Value) ([]client.Write, error) {
		require.False(t, read[0].Found)
		return nil, nil
	}))
}
