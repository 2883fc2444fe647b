package apiclient

import (
	"bytes"
	"fmt"
	"math"

	"ordeal/cluster/simtest/internal/apimodel"
	"ordeal/internal/apigen"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xrand"
)

// Random bytes would almost never name an existing key, lock or transaction. Each pool therefore
// matches fields by name, in all messages, and draws from a few values that earlier calls have
// used. A new call or field of the API is covered without a change here if its name matches a pool,
// and gets arbitrary values otherwise.

// The client makes each of these choices with probability 1/N, where N is the constant.
const (
	// futureOdds applies to each timestamp of a hostile call, which then lies in the future.
	futureOdds = 3
	// onePhaseOdds applies to a prewrite that requests one-phase commit.
	onePhaseOdds = 4
)

// apiKeys are the suffixes of a generation's keys. Some are prefixes of others, which tests that a
// scan does not skip the next key when it resumes after a key.
var apiKeys = []string{"a", "a\x00", "a\x00b", "b", "b\xff"}

// pools returns the values of the fields for which arbitrary values would rarely be meaningful.
func (c *Client) pools() []apigen.Pool {
	// A number that is listed several times is more likely.
	numbers := func(all ...uint64) func() any {
		return func() any { return xrand.Pick(c.rand, all...) }
	}
	// These values make a call invalid, and package kvclient cannot send them.
	rarely := func(invalid, valid any) func() any {
		return func() any {
			if !c.library && c.hostile && xrand.OneIn(c.rand, 2) {
				return invalid
			}
			return valid
		}
	}

	// Any timestamp of a call may lie in the future.
	orFuture := func(valid func() any) func() any {
		return func() any {
			if !c.library && c.hostile && xrand.OneIn(c.rand, futureOdds) {
				return c.futureTimestamp()
			}
			return valid()
		}
	}

	return []apigen.Pool{
		apigen.Always("context|mutations|pairs|ranges|pessimistic_actions|assertion", nil),
		apigen.Always("key|keys|primary_key|primary_lock|secondaries", c.key),
		apigen.Always("start_key|end_key", c.bound),
		apigen.Always("value|previous_value", c.value),
		apigen.Always("start_version|lock_ts|txn", orFuture(c.startTimestamp)),
		apigen.Optional("resolved_locks|committed_locks", c.startTimestamp),
		apigen.Always("version|max_version|current_ts|caller_start_ts", orFuture(c.readTimestamp)),
		apigen.Always("use_async_commit|force_sync_commit|verify_is_primary", func() any {
			return xrand.OneIn(c.rand, 2)
		}),
		apigen.Always("try_one_pc", func() any { return xrand.OneIn(c.rand, onePhaseOdds) }),
		// A recent timestamp usually makes the store fall back to two phases.
		apigen.Optional("max_commit_ts", func() any {
			return xrand.Pick[any](c.rand, c.anyTimestamp(), c.recentTimestamp()+farFuture)
		}),
		apigen.Always("commit_version|status", orFuture(c.commitTimestamp)),
		apigen.Optional(`\w+_ts`, orFuture(c.anyTimestamp)),
		apigen.Always("op", c.op),
		apigen.Always("limit", numbers(0, 1, 1, 2, 3, 5, 9, 9, 300)),
		// Other clients may have to wait for the locks.
		apigen.Optional("lock_ttl|advise_lock_ttl", numbers(1, 20, 300)),
		apigen.Always("wait_timeout", numbers(math.MaxUint64, math.MaxUint64, 5, 70)),
		apigen.Optional("max_execution_duration_ms", numbers(20, 1000, math.MaxUint64)),
		apigen.Optional("cf", rarely([]byte("lock"), []byte("default"))),
		apigen.Optional("ttl|ttls", rarely(uint64(1), uint64(0))),
		apigen.Optional("key_only", func() any { return !c.library }),
		apigen.Optional("error", func() any { return &kvrpcpb.KeyError{} }),
	}
}

// ownKey returns a random one of the generation's keys.
func (c *Client) ownKey() string { return c.prefix + xrand.Pick(c.rand, apiKeys...) }

// key returns one of the generation's keys, or rarely an invalid key or one at the region's edge.
func (c *Client) key() any {
	// The first case that applies wins. At least 12 of the 20 numbers select the focus key.
	n := c.rand.IntN(20)
	other := c.ownKey()
	switch {
	case c.hostile && n == 0:
		return []byte{}
	case c.hostile && n == 1:
		return append([]byte(c.focus), make([]byte, region.MaxKeySize)...)
	case c.hostile && n < 5 && !c.library:
		return c.edge()
	case n < 8 && (c.hostile || c.span().Has(other)):
		return []byte(other)
	}
	return []byte(c.focus)
}

// edge returns a key at or next to a boundary of the region.
func (c *Client) edge() []byte {
	s := c.span()
	beforeStart := s.Start[:max(len(s.Start)-1, 0)]
	afterEnd := s.End + "\x00"
	return []byte(xrand.Pick(c.rand, beforeStart, s.Start, s.End, s.End, afterEnd))
}

// bound returns one end of a range.
func (c *Client) bound() any {
	if !c.library && xrand.OneIn(c.rand, 4) {
		return xrand.Pick(c.rand, c.edge(), c.edge(), nil, c.key().([]byte))
	}
	return []byte(xrand.Pick(c.rand, c.prefix, c.prefix+"~", c.ownKey(), c.ownKey()))
}

// value returns the value that a compare-and-swap needs to succeed, or a new one. Values that may
// be written are unique unless they are empty.
func (c *Client) value() any {
	c.values++
	cas, _ := c.call.(*kvrpcpb.RawCASRequest)
	// TxnClient sends only some values, so it might not reject an oversized one.
	viaTxnClient := c.library && c.env.Transactions

	// The first case that applies wins, so a case that does not apply leaves its share of the 400
	// numbers to the next.
	n := c.rand.IntN(400)
	switch {
	case n < 2 && c.hostile && !viaTxnClient:
		return make([]byte, region.MaxValueSize+1)
	case n < 80:
		return []byte{}
	case n < 160 && c.env.Transactions:
		// Long values are stored in separate records.
		padding := bytes.Repeat([]byte(" "), 250+n%10)
		return append(padding, fmt.Sprint(c.values)...)
	case n < 300 && cas.GetValue() != nil:
		// The new value is already set, so this is the expected one.
		return c.model.Value(string(cas.GetKey()))
	}
	return []byte(fmt.Sprint(c.values))
}

// op returns the operation of a mutation. Only a hostile call may get one that does not suit it.
func (c *Client) op() any {
	if c.hostile && xrand.OneIn(c.rand, 4) {
		return nil
	}
	if _, ok := c.call.(*kvrpcpb.PessimisticLockRequest); ok {
		return uint64(kvrpcpb.Op_PessimisticLock)
	}
	return uint64(xrand.Pick(c.rand, kvrpcpb.Op_Put, kvrpcpb.Op_Put, kvrpcpb.Op_Put,
		kvrpcpb.Op_Del, kvrpcpb.Op_Lock, kvrpcpb.Op_Insert, kvrpcpb.Op_CheckNotExists))
}

// recentTimestamp returns one of the last few timestamps, or 0 if there are none.
func (c *Client) recentTimestamp() uint64 {
	if len(c.timestamps) == 0 {
		return 0
	}
	age := xrand.Pick(c.rand, 0, 0, 0, 0, 1, 2, 5)
	newest := len(c.timestamps) - 1
	return c.timestamps[max(0, newest-age)]
}

// readTimestamp returns a valid timestamp for a read: a recent one, or the one for the latest
// version.
func (c *Client) readTimestamp() any {
	return xrand.Pick(c.rand, c.startTS, c.recentTimestamp(), c.recentTimestamp(), math.MaxUint64)
}

// startTimestamp usually returns the current transaction's timestamp, and otherwise a recent one.
func (c *Client) startTimestamp() any {
	return xrand.Pick(c.rand, c.startTS, c.startTS, c.startTS, c.recentTimestamp())
}

// futureTimestamp returns a timestamp that PD never allocates.
func (c *Client) futureTimestamp() uint64 {
	return xrand.Pick[uint64](c.rand, apimodel.Unallocated, math.MaxUint64-1, math.MaxUint64)
}

// anyTimestamp returns a timestamp at or right after one that other calls use, or the maximum.
func (c *Client) anyTimestamp() any {
	ts := c.recentTimestamp()
	return xrand.Pick(c.rand, ts, ts, ts, ts+1, c.startTS, math.MaxUint64)
}

// commitTimestamp returns a recent timestamp or, one time in eight, 0, which means a rollback.
// It also tries both sides of the bound in the lock of the focus key.
func (c *Client) commitTimestamp() any {
	ts := c.recentTimestamp()
	if xrand.OneIn(c.rand, 8) {
		return uint64(0)
	}
	bound := c.model.Lock(c.focus).GetMinCommitTs()
	if bound != 0 && xrand.OneIn(c.rand, 2) {
		return xrand.Pick(c.rand, bound, bound, bound-1)
	}
	return ts
}
