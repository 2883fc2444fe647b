package kvclient

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/system/mvcc"
)

// Txn is a transaction in a cluster that takes transactional calls. It reads as of one moment, not before it began, and
// writes all keys or none, unless somebody else has written one of them since (snapshot isolation). Package mvcc has the
// rules.
//
// It has the client for itself, and Options.OpTimeout for everything together. Keys are plain.
type Txn struct {
	o    *op
	opts TxnOptions
	// start names the transaction, read is the timestamp that it reads at.
	start, read uint64
	// primary is the key whose lock decides about all others.
	primary []byte
	// locked are the keys with pessimistic locks, forUpdate is the timestamp of the last one.
	locked    [][]byte
	forUpdate uint64
	// passed are transactions whose locks are not in the way of reads: they end later than read.
	passed []uint64
}

// TxnOptions tune one transaction.
type TxnOptions struct {
	// LockTTL is how long its locks stand at least if the client dies. Default 3 s.
	LockTTL time.Duration
	// Dies, if not nil, is asked before each request whether the client dies there. The transaction then ends with
	// ErrClientDied, and leaves its locks as they are.
	Dies func() bool
}

// ErrClientDied ends a transaction by TxnOptions.Dies, before it was committed.
var ErrClientDied = errors.New("the client died")

const (
	// lockPause is how long a transaction waits for the lock of another one before it looks again.
	lockPause = 10 * time.Millisecond
	// lockTriesMax is how often a transaction that holds locks meets those of others until it gives up: they may wait for
	// each other.
	lockTriesMax = 20
)

// Begin begins a transaction.
func (c *Client) Begin(opts TxnOptions) (*Txn, error) {
	if opts.LockTTL <= 0 {
		opts.LockTTL = lockTTL * time.Millisecond
	}
	t := &Txn{o: c.begin(read, "transaction", nil), opts: opts}
	start, err := t.timestamp()
	t.start, t.read = start, start
	return t, err
}

// dies says whether the client dies before its next request.
func (t *Txn) dies() bool { return t.opts.Dies != nil && t.opts.Dies() }

func (t *Txn) timestamp() (ts uint64, err error) {
	if t.dies() {
		return 0, ErrClientDied
	}
	return t.o.timestamp()
}

// part is a call for the keys of one region, and its answer.
type part struct {
	ctx    *kvrpcpb.Context
	region *metapb.Region
	keys   [][]byte
	*ordealpb.Response
}

// builder makes such a call.
type builder func(part) wire.Call

// ask sends the call that build makes for those of keys that lie in the region of the first. Commands may be repeated, since
// a second one changes nothing, but only the leader takes them.
func (t *Txn) ask(keys [][]byte, command bool, build builder) (p part, rest [][]byte, err error) {
	if t.dies() {
		return p, nil, ErrClientDied
	}
	err = t.o.run(func() *failure {
		e, f := t.o.locate(mvcc.Encode(keys[0]))
		if f != nil {
			return f
		}
		p, rest = part{ctx: t.o.context(e), region: e.region}, nil
		for _, k := range keys {
			if region.Contains(e.region, mvcc.Encode(k)) {
				p.keys = append(p.keys, k)
			} else {
				rest = append(rest, k)
			}
		}
		if command {
			t.o.replica, p.ctx = nil, e.context()
		}
		p.Response, f = t.o.ask(e, build(p))
		t.o.unsure = command && f != nil && (t.o.unsure || policy[f.cause][write] == unknown)
		return f
	})
	return p, rest, err
}

// command sends a command for some keys to all of their regions, one after the other, until take returns an error.
func (t *Txn) command(keys [][]byte, build builder, take func(proto.Message) error) error {
	for len(keys) > 0 {
		p, rest, err := t.ask(keys, true, build)
		if err == nil && take != nil {
			err = take(wire.Inner(p.GetTxn()))
		}
		if err != nil {
			return err
		}
		keys = rest
	}
	return nil
}

// txnError is the error for what a store has against a transaction.
func txnError(e *kvrpcpb.KeyError) error {
	why := "refused"
	switch {
	case e.GetConflict() != nil:
		why = fmt.Sprintf("%s was written at %d", region.FormatKey(e.GetConflict().GetKey()), e.GetConflict().GetConflictCommitTs())
	case e.GetLocked() != nil:
		why = fmt.Sprintf("%s is locked by transaction %d", region.FormatKey(e.GetLocked().GetKey()), e.GetLocked().GetLockVersion())
	case e.GetTxnLockNotFound() != nil:
		why = "somebody has rolled the transaction back"
	case e.GetAbort() != "":
		why = e.GetAbort()
	}
	if e.GetConflict() != nil || e.GetTxnLockNotFound() != nil {
		return fmt.Errorf("%w: %w: %s", ErrNotExecuted, ErrConflict, why)
	}
	return fmt.Errorf("%w: %s", ErrNotExecuted, why)
}

// ErrConflict: another transaction has written a key, or has rolled this one back.
var ErrConflict = errors.New("another transaction was faster")

// Get reads keys.
func (t *Txn) Get(keys ...[]byte) ([]Value, error) {
	found := map[string][]byte{}
	for rest := slices.Clone(keys); len(rest) > 0; {
		p, others, err := t.ask(rest, false, func(p part) wire.Call {
			if p.ctx.ResolvedLocks = t.passed; len(p.keys) == 1 {
				return &kvrpcpb.GetRequest{Context: p.ctx, Key: p.keys[0], Version: t.read}
			}
			return &kvrpcpb.BatchGetRequest{Context: p.ctx, Keys: p.keys, Version: t.read}
		})
		if err != nil {
			return nil, err
		}
		pairs := p.GetTxn().GetBatchGet().GetPairs()
		if one := p.GetTxn().GetGet(); one != nil && !one.GetNotFound() {
			pairs = []*kvrpcpb.KvPair{{Key: p.keys[0], Value: one.GetValue(), Error: one.GetError()}}
		}
		rest = others
		if p.GetMore() {
			rest = append(rest, p.keys[slices.IndexFunc(p.keys, func(k []byte) bool { return string(k) == string(p.GetNextKey()) }):]...)
		}
		for _, pair := range pairs {
			if pair.GetError() == nil {
				found[string(pair.GetKey())] = pair.GetValue()
				continue
			}
			if err := t.pass(pair.GetError()); err != nil {
				return nil, err
			}
			rest = append(rest, pair.GetError().GetLocked().GetKey())
		}
	}
	values := make([]Value, len(keys))
	for i, k := range keys {
		values[i].Value, values[i].Found = found[string(k)]
	}
	return values, nil
}

// Scan reads up to limit pairs of [start, end).
func (t *Txn) Scan(start, end []byte, limit int) (pairs []*kvrpcpb.KvPair, err error) {
	for last := false; !last && len(pairs) < limit; {
		var some []*kvrpcpb.KvPair
		if some, start, last, err = t.scanPart(start, end, limit-len(pairs)); err != nil {
			return nil, err
		}
		pairs = append(pairs, some...)
	}
	return pairs, nil
}

// scanPart reads the beginning of what Scan would read, from one region. next is where the rest begins; last says that there
// is none.
func (t *Txn) scanPart(start, end []byte, limit int) (pairs []*kvrpcpb.KvPair, next []byte, last bool, err error) {
	p, _, err := t.ask([][]byte{start}, false, func(p part) wire.Call {
		p.ctx.ResolvedLocks = t.passed
		return &kvrpcpb.ScanRequest{
			Context: p.ctx, StartKey: start, EndKey: end, Version: t.read, Limit: uint32(min(limit, math.MaxUint32)),
		}
	})
	if err != nil {
		return nil, nil, false, err
	}
	pairs = p.GetTxn().GetScan().GetPairs()
	if i := slices.IndexFunc(pairs, func(pair *kvrpcpb.KvPair) bool { return pair.GetError() != nil }); i >= 0 {
		met := pairs[i].GetError()
		return pairs[:i], met.GetLocked().GetKey(), false, t.pass(met)
	}
	if p.GetMore() {
		return pairs, slices.Clone(p.GetNextKey()), false, nil
	}
	if next = p.region.GetEndKey(); len(next) == 0 {
		return pairs, nil, true, nil
	}
	next = mvcc.Decode(next)
	return pairs, next, len(end) > 0 && bytes.Compare(next, end) >= 0, nil
}

// pass gets a lock out of the way of a read.
func (t *Txn) pass(e *kvrpcpb.KeyError) error {
	lock := e.GetLocked()
	if lock == nil {
		return txnError(e)
	}
	gone, later, err := t.resolve(lock, t.read)
	if later {
		t.passed = append(t.passed, lock.GetLockVersion())
	} else if !gone {
		t.o.c.p.Sleep(lockPause)
	}
	return err
}

// resolve finds out by its primary what became of a transaction, and ends one of its locks alike. The transaction may live:
// then it says whether that will be committed later than reader, which is the timestamp of a read, or 0.
func (t *Txn) resolve(l *kvrpcpb.LockInfo, reader uint64) (gone, later bool, err error) {
	now, err := t.timestamp()
	if err != nil {
		return false, false, err
	}
	is, err := t.status(l, reader, now)
	if err != nil || is.GetLockTtl() > 0 || is.GetError() != nil {
		return false, is.GetAction() == kvrpcpb.Action_MinCommitTSPushed, err
	}
	if l.GetLockType() != kvrpcpb.Op_PessimisticLock {
		return true, false, t.endLocks(l.GetLockVersion(), is.GetCommitVersion(), [][]byte{l.GetKey()})
	}
	return true, false, t.command([][]byte{l.GetKey()}, func(p part) wire.Call {
		return &kvrpcpb.PessimisticRollbackRequest{
			Context: p.ctx, StartVersion: l.GetLockVersion(), ForUpdateTs: l.GetLockForUpdateTs(), Keys: p.keys,
		}
	}, nil)
}

// status asks the primary of a lock what became of the transaction, which it rolls back if it has expired at now. The error in
// the answer is that the primary is not locked yet. With latest as now the transaction ends for good, also if it has taken
// pessimistic locks only; else it may take them again.
func (t *Txn) status(l *kvrpcpb.LockInfo, reader, now uint64) (is *kvrpcpb.CheckTxnStatusResponse, err error) {
	err = t.command([][]byte{l.GetPrimaryLock()}, func(p part) wire.Call {
		return &kvrpcpb.CheckTxnStatusRequest{
			Context: p.ctx, PrimaryKey: l.GetPrimaryLock(), LockTs: l.GetLockVersion(), CallerStartTs: reader, CurrentTs: now,
			RollbackIfNotExist:       l.GetLockVersion()>>logicalBits+l.GetLockTtl() < now>>logicalBits,
			ResolvingPessimisticLock: l.GetLockType() == kvrpcpb.Op_PessimisticLock && now != latest,
		}
	}, func(answer proto.Message) error {
		is = answer.(*kvrpcpb.CheckTxnStatusResponse)
		if e := is.GetError(); e != nil && e.GetTxnNotFound() == nil {
			return txnError(e)
		}
		return nil
	})
	return is, err
}

// endLocks ends the locks of a transaction, as it has ended: at its commit timestamp, 0 for a rollback.
func (t *Txn) endLocks(start, commit uint64, keys [][]byte) error {
	return t.command(keys, func(p part) wire.Call {
		return &kvrpcpb.ResolveLockRequest{Context: p.ctx, StartVersion: start, CommitVersion: commit, Keys: p.keys}
	}, nil)
}
