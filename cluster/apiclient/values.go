package apiclient

import (
	"bytes"
	"fmt"
	"math"
	"regexp"

	"ordeal/cluster/apigen"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/region"
)

// Random bytes would almost never name an existing key, lock or transaction. Each pool therefore
// matches fields by name, in all messages, and draws from a few values that earlier calls have
// used. A new call or field of the API is covered without a change here if its name matches a pool,
// and gets arbitrary values otherwise.

// apiKeys are the suffixes of a generation's keys. Some are prefixes of others, which tests that a
// scan does not skip the next key when it resumes after a key.
var apiKeys = []string{"a", "a\x00", "a\x00b", "b", "b\xff"}

// pools returns the values of the fields for which arbitrary values would rarely be meaningful.
func (c *Client) pools() []apigen.Pool {
	pool := func(names string, always bool, draw func() any) apigen.Pool {
		return apigen.Pool{Fields: regexp.MustCompile(`\.(` + names + `)$`), Always: always, Draw: draw}
	}
	numbers := func(all ...uint64) func() any { return func() any { return apigen.OneOf(c.p.Rand(), all...) } }
	// These values make a call invalid, and package kvclient cannot send them.
	rarely := func(set, unset any) func() any {
		return func() any {
			if !c.library && c.hostile && c.oneIn(2) {
				return set
			}
			return unset
		}
	}
	return []apigen.Pool{
		pool("context|mutations|pairs|ranges|pessimistic_actions", true, nil),
		pool("key|keys|primary_key|primary_lock", true, c.key),
		pool("start_key|end_key", true, c.bound),
		pool("value|previous_value", true, c.value),
		pool("start_version|lock_ts|txn", true, c.startTimestamp),
		pool("resolved_locks|committed_locks", false, c.startTimestamp),
		// A read beyond PD's timestamps would push the commits of other clients into the future.
		pool("version|max_version|current_ts|caller_start_ts", true, func() any {
			return apigen.OneOf(c.p.Rand(), c.startTS, c.recentTimestamp(), c.recentTimestamp(), math.MaxUint64)
		}),
		// The model cannot predict a timestamp that the store chooses. Calls through kvclient use
		// these.
		pool("use_async_commit|try_one_pc", false, func() any { return false }),
		pool("secondaries", false, func() any { return []byte(c.focus) }),
		pool("commit_version|status", true, c.commitTimestamp),
		pool(`\w+_ts`, false, c.anyTimestamp),
		pool("op", true, c.op),
		pool("limit", true, numbers(0, 1, 1, 2, 3, 5, 9, 9, 300)),
		// Other clients may have to wait for the locks.
		pool("lock_ttl|advise_lock_ttl", false, numbers(1, 20, 300)),
		pool("wait_timeout", true, numbers(math.MaxUint64, math.MaxUint64, 5, 70)),
		pool("max_execution_duration_ms", false, numbers(20, 1000, math.MaxUint64)),
		pool("cf", false, rarely([]byte("lock"), []byte("default"))),
		pool("ttl|ttls", false, rarely(uint64(1), uint64(0))),
		pool("key_only", false, func() any { return !c.library }),
		pool("error", false, func() any { return &kvrpcpb.KeyError{} }),
	}
}

// ownKey returns a random one of the generation's keys.
func (c *Client) ownKey() string { return c.prefix + apigen.OneOf(c.p.Rand(), apiKeys...) }

// key returns one of the generation's keys, or rarely an invalid key or one at the region's edge.
func (c *Client) key() any {
	switch n, other := c.p.Rand().IntN(20), c.ownKey(); {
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
	return []byte(apigen.OneOf(c.p.Rand(), s.Start[:max(len(s.Start)-1, 0)], s.Start, s.End, s.End, s.End+"\x00"))
}

// bound returns one end of a range.
func (c *Client) bound() any {
	if !c.library && c.oneIn(4) {
		return apigen.OneOf(c.p.Rand(), c.edge(), c.edge(), nil, c.key().([]byte))
	}
	return []byte(apigen.OneOf(c.p.Rand(), c.prefix, c.prefix+"~", c.ownKey(), c.ownKey()))
}

// value returns the value that a compare-and-swap needs to succeed, or a new one. Values that may
// be written are unique unless they are empty.
func (c *Client) value() any {
	c.values++
	r, _ := c.call.(*kvrpcpb.RawCASRequest)
	switch n := c.p.Rand().IntN(400); {
	case n < 2 && c.hostile && !(c.library && c.env.Transactions): // TxnClient sends only some values
		return make([]byte, region.MaxValueSize+1)
	case n < 80:
		return []byte{}
	case n < 160 && c.env.Transactions: // long values are stored in separate records
		return append(bytes.Repeat([]byte(" "), 250+n%10), fmt.Sprint(c.values)...)
	case n < 300 && r.GetValue() != nil:
		return c.model.Value(string(r.GetKey()))
	}
	return []byte(fmt.Sprint(c.values))
}

// op returns the operation of a mutation. Only a hostile call may get one that does not suit it.
func (c *Client) op() any {
	if c.hostile && c.oneIn(4) {
		return nil
	}
	if _, ok := c.call.(*kvrpcpb.PessimisticLockRequest); ok {
		return uint64(kvrpcpb.Op_PessimisticLock)
	}
	return uint64(apigen.OneOf(c.p.Rand(), kvrpcpb.Op_Put, kvrpcpb.Op_Put, kvrpcpb.Op_Put,
		kvrpcpb.Op_Del, kvrpcpb.Op_Lock, kvrpcpb.Op_Insert, kvrpcpb.Op_CheckNotExists))
}

// recentTimestamp returns one of the last few timestamps, or 0 if there are none.
func (c *Client) recentTimestamp() uint64 {
	if n := len(c.timestamps); n > 0 {
		return c.timestamps[max(0, n-1-apigen.OneOf(c.p.Rand(), 0, 0, 0, 0, 1, 2, 5))]
	}
	return 0
}

// startTimestamp usually returns the current transaction's timestamp, and otherwise a recent one.
func (c *Client) startTimestamp() any {
	return apigen.OneOf(c.p.Rand(), c.startTS, c.startTS, c.startTS, c.recentTimestamp())
}

// anyTimestamp returns a timestamp at or right after one that other calls use, or the maximum.
func (c *Client) anyTimestamp() any {
	ts := c.recentTimestamp()
	return apigen.OneOf(c.p.Rand(), ts, ts, ts, ts+1, c.startTS, math.MaxUint64)
}

// commitTimestamp returns a recent timestamp or, one time in eight, 0, which means a rollback.
func (c *Client) commitTimestamp() any {
	ts := c.recentTimestamp()
	if c.oneIn(8) {
		return uint64(0)
	}
	return ts
}
