package kvclient

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/system/mvcc"
)

// Txn is a transaction with snapshot isolation, for a cluster that uses the transactional API. It
// reads from a snapshot no older than its start, and commits all of its writes or none. It fails if
// another transaction has written one of its keys since the snapshot. Package mvcc implements the
// protocol.
//
// A Txn needs exclusive use of its Client, and Options.OpTimeout applies to the whole transaction.
// Keys are unencoded.
type Txn struct {
	o    *op
	opts TxnOptions
	// startTS is the start timestamp, which identifies the transaction.
	startTS uint64
	// readTS is the snapshot timestamp. It equals startTS until Lock advances it.
	readTS uint64
	// primary is the key whose lock determines the transaction's outcome.
	primary []byte
	pessimisticLocks
	// bypassed are the transactions whose locks reads may ignore, because they are rolled back or
	// commit after readTS.
	bypassed []uint64
	// visible are the transactions whose locks hold values that were committed up to readTS.
	visible []uint64
	// outcomes holds the commit timestamps, or 0, of the ended transactions whose locks this one has met.
	outcomes map[lockGroup]uint64
	// writes holds the mutations of a commit by key.
	writes map[string]*kvrpcpb.Mutation
	// callKeysMax, if positive, limits the keys of one call once many locks are in the way.
	callKeysMax int
	// holdsLocks is set once the transaction has locked a key.
	holdsLocks bool
	// unanswered is set once an attempt of a command has had an unknown outcome.
	unanswered bool
	// commitTS is the commit timestamp.
	commitTS uint64
	// uncommitted holds the keys that are still locked although the transaction is committed.
	uncommitted [][]byte
}

// Protocol selects how a transaction commits. A store may decline one-phase and async commit, and
// the transaction then continues with two phases.
type Protocol uint8

// The commit protocols.
const (
	// OnePhase commits with a single request if all keys are in one region, and is otherwise like
	// Async.
	OnePhase Protocol = iota
	// Async commits as soon as all keys are locked. Like OnePhase, it is limited to 256 keys.
	Async
	// TwoPhase locks all keys, obtains a timestamp, and commits the primary key.
	TwoPhase
)

// TxnOptions configures a transaction.
type TxnOptions struct {
	// LockTTL is the minimum lifetime of the transaction's locks if the client crashes. The default
	// is 3s.
	LockTTL time.Duration
	// Protocol is the preferred commit protocol.
	Protocol Protocol
	// CommitAheadMax bounds how far ahead of PD's time a store may choose a commit timestamp. The
	// default is 2s. If it is negative, stores decline in regions that were read since the start.
	CommitAheadMax time.Duration
	// PrimaryFirst sends the prewrite of the primary key before the others instead of after them.
	// The protocol must allow both orders.
	PrimaryFirst bool
	// CommitWithPrimary makes the call that commits the primary key include other keys of its
	// region.
	CommitWithPrimary bool
	// OrderedCommit obtains a timestamp before a one-phase or async commit, which thus follows all
	// commits that have completed.
	OrderedCommit bool
	// BatchKeysMax, if positive, limits the keys of one call.
	BatchKeysMax int
	// BlindWrites lets a pessimistic transaction overwrite concurrent writes to the keys that it
	// has not locked, as TiKV's client does by default. Those keys then lack snapshot isolation.
	BlindWrites bool
	// Postpone, if not nil, is offered each cleanup of locks for which the transaction need not
	// wait. If it returns true, the caller may run the cleanup between any later calls of the
	// Client, or never.
	Postpone func(cleanup func()) bool
	// Crash, if not nil, is called before each request. If it returns true, the transaction
	// simulates a client crash: it fails with ErrClientCrashed and leaves its locks in place.
	Crash func() bool
}

// ErrConflict indicates that another transaction wrote or locked one of this transaction's keys,
// or rolled it back.
var ErrConflict = errors.New("transaction conflict")

// ErrClientCrashed indicates that a transaction simulated a client crash before it committed; see
// TxnOptions.
var ErrClientCrashed = errors.New("client crashed")

const (
	// lockTTLDefault is the default for TxnOptions.LockTTL, as in TiKV's client.
	lockTTLDefault = 3 * time.Second
	// lockPollInterval is the interval at which a transaction polls another transaction's lock.
	lockPollInterval = 10 * time.Millisecond
	// lockTriesMax is the number of lock conflicts after which a transaction that holds locks
	// aborts, since it may be deadlocked.
	lockTriesMax = 20
)

// Begin starts a transaction. It returns an error if it cannot get a start timestamp from PD.
func (c *Client) Begin(opts TxnOptions) (*Txn, error) {
	if opts.LockTTL <= 0 {
		opts.LockTTL = lockTTLDefault
	}
	t := &Txn{o: c.newOp(readOp, "transaction", nil), opts: opts}
	start, err := t.timestamp()
	t.startTS = start
	t.readTS = start
	return t, err
}

// shouldCrash reports whether the client crashes before its next request.
func (t *Txn) shouldCrash() bool { return t.opts.Crash != nil && t.opts.Crash() }

// timestamp returns a new timestamp from PD, unless the client crashes first.
func (t *Txn) timestamp() (ts uint64, err error) {
	if t.shouldCrash() {
		return 0, ErrClientCrashed
	}
	return t.o.timestamp()
}

// regionCall is a call for the keys of one region, with its response.
type regionCall struct {
	ctx    *kvrpcpb.Context
	region *metapb.Region
	keys   [][]byte
	*ordealpb.Response
}

// callBuilder creates the call for the keys of one region.
type callBuilder func(regionCall) wire.Call

// send sends one call for all keys that lie in the same region as keys[0], and returns the
// remaining keys. The build function creates the call. If command is set, the call is a write
// command: it is idempotent and may be retried, but must go to the leader.
func (t *Txn) send(keys [][]byte, command bool, build callBuilder) (p regionCall, rest [][]byte, err error) {
	if t.shouldCrash() {
		return p, nil, ErrClientCrashed
	}
	err = t.o.run(func() *failure {
		e, f := t.o.locate(mvcc.Encode(keys[0]))
		if f != nil {
			return f
		}
		p = regionCall{ctx: t.o.context(e), region: e.region}
		p.keys, rest = t.divideKeys(keys, e.region)
		if command {
			t.o.replica = nil
			p.ctx = e.context()
		}
		p.Response, f = t.o.send(e, build(p))
		// Commands are idempotent, so a successful attempt settles the outcome of earlier ones.
		if !command || f == nil {
			t.o.indeterminate = false
		} else if f.cause.actions[writeOp] == unknown {
			t.o.indeterminate = true
		}
		t.unanswered = t.unanswered || t.o.indeterminate
		return f
	})
	return p, rest, err
}

// divideKeys returns the keys for one call to a region and the other keys, in their order.
func (t *Txn) divideKeys(keys [][]byte, r *metapb.Region) (inside, outside [][]byte) {
	keysMax := min(cmp.Or(t.opts.BatchKeysMax, mvcc.KeysMax), cmp.Or(t.callKeysMax, mvcc.KeysMax))
	keysMax = min(keysMax, region.BatchBytesMax/max(len(t.primary), 1)) // see mvcc.PrimaryCopyBytes
	room := region.BatchBytesMax
	for _, k := range keys {
		if len(inside) < keysMax && room >= 0 && region.Contains(r, mvcc.Encode(k)) {
			room -= len(k) + len(t.writes[string(k)].GetValue())
			if room >= 0 {
				inside = append(inside, k)
				continue
			}
		}
		outside = append(outside, k)
	}
	return inside, outside
}

// sendCommand sends a command for keys to each of their regions in sequence. It passes each
// response to onResponse, which may be nil, and stops at the first error.
func (t *Txn) sendCommand(keys [][]byte, build callBuilder, onResponse func(proto.Message) error) error {
	for len(keys) > 0 {
		p, rest, err := t.send(keys, true /* command */, build)
		if err != nil {
			return err
		}
		if onResponse != nil {
			if err := onResponse(wire.Inner(p.GetTxn())); err != nil {
				return err
			}
		}
		keys = rest
	}
	return nil
}

// txnError converts a store's key error to an error.
func txnError(e *kvrpcpb.KeyError) error {
	reason := "refused"
	switch {
	case e.GetConflict() != nil:
		reason = fmt.Sprintf("%s was written at %d",
			region.FormatKey(e.GetConflict().GetKey()), e.GetConflict().GetConflictCommitTs())
	case e.GetLocked() != nil:
		reason = fmt.Sprintf("%s is locked by transaction %d",
			region.FormatKey(e.GetLocked().GetKey()), e.GetLocked().GetLockVersion())
	case e.GetTxnLockNotFound() != nil:
		reason = "rolled back by another transaction"
	case e.GetDeadlock() != nil:
		reason = "deadlock"
	case e.GetAlreadyExist() != nil:
		reason = region.FormatKey(e.GetAlreadyExist().GetKey()) + " already exists"
	case e.GetAssertionFailed() != nil:
		reason = "false assertion about " + region.FormatKey(e.GetAssertionFailed().GetKey())
	case e.GetAbort() != "":
		reason = e.GetAbort()
	}
	if e.GetConflict() != nil || e.GetTxnLockNotFound() != nil || e.GetDeadlock() != nil {
		return fmt.Errorf("%w: %w: %s", ErrNotExecuted, ErrConflict, reason)
	}
	return fmt.Errorf("%w: %s", ErrNotExecuted, reason)
}

// Get returns the values of keys in the transaction's snapshot, in the same order.
func (t *Txn) Get(keys ...[]byte) ([]Value, error) {
	if err := CheckTxnKeys(keys); err != nil {
		return nil, err
	}
	found := map[string][]byte{}
	// The keys must be distinct, because a truncated response names the key at which to resume.
	rest := slices.SortedFunc(slices.Values(keys), bytes.Compare)
	rest = slices.CompactFunc(rest, bytes.Equal)
	rest = slices.DeleteFunc(rest, func(k []byte) bool { return t.held[string(k)].value != nil })
	for len(rest) > 0 {
		parts, others, err := t.readSome(rest)
		if err != nil {
			return nil, err
		}
		rest = others
		var keyErrs []*kvrpcpb.KeyError
		for _, p := range parts {
			pairs := p.GetTxn().GetBatchGet().GetPairs()
			if one := p.GetTxn().GetGet(); one != nil && !one.GetNotFound() {
				pairs = []*kvrpcpb.KvPair{{Key: p.keys[0], Value: one.GetValue(), Error: one.GetError()}}
			}
			if p.GetMore() {
				resume := slices.IndexFunc(p.keys, func(k []byte) bool { return string(k) == string(p.GetNextKey()) })
				rest = append(rest, p.keys[resume:]...)
			}

			for _, pair := range pairs {
				if pair.GetError() == nil {
					found[string(pair.GetKey())] = pair.GetValue()
				} else {
					// Read the key again, once its lock is resolved, bypassed or older.
					rest = append(rest, pair.GetError().GetLocked().GetKey())
				}
			}
			keyErrs = append(keyErrs, errorsOf(pairs)...)
		}
		if err := t.handleReadLocks(keyErrs); err != nil {
			return nil, err
		}
	}

	values := make([]Value, len(keys))
	for i, k := range keys {
		values[i].Value, values[i].Found = found[string(k)]
		if known := t.held[string(k)].value; known != nil {
			values[i] = *known
		}
	}
	return values, nil
}

// readSome reads the keys of at least one region, and returns the other keys. It first makes one attempt
// in several regions at once, if the caller can and the reads go to the leaders.
func (t *Txn) readSome(keys [][]byte) (parts []regionCall, rest [][]byte, err error) {
	build := func(p regionCall) wire.Call {
		p.ctx.ResolvedLocks = t.bypassed
		p.ctx.CommittedLocks = t.visible
		if len(p.keys) == 1 {
			return &kvrpcpb.GetRequest{Context: p.ctx, Key: p.keys[0], Version: t.readTS}
		}
		return &kvrpcpb.BatchGetRequest{Context: p.ctx, Keys: p.keys, Version: t.readTS}
	}
	if t.o.readsFromLeaders() {
		round, others, err := t.sendRound(keys, build)
		if err != nil {
			return nil, nil, err
		}
		for i, part := range round.parts {
			if f := t.receivePart(&part, round.calls[i]); f != nil {
				others = append(others, part.keys...)
			} else {
				parts = append(parts, part.regionCall)
			}
		}
		if len(parts) > 0 {
			return parts, others, nil
		}
	}
	p, rest, err := t.send(keys, false /* command */, build)
	return []regionCall{p}, rest, err
}

// hasError reports whether a read has failed for a key.
func hasError(pair *kvrpcpb.KvPair) bool { return pair.GetError() != nil }

// errorsOf returns the errors among the results of a read.
func errorsOf(pairs []*kvrpcpb.KvPair) []*kvrpcpb.KeyError {
	return xslices.Select(pairs, hasError, (*kvrpcpb.KvPair).GetError)
}

// CheckTxnKeys returns ErrInvalid if a transaction cannot use one of the keys.
func CheckTxnKeys(keys [][]byte) error {
	for _, key := range keys {
		if err := mvcc.CheckKey(key); err != nil {
			return wrapInvalid(err)
		}
	}
	return nil
}

// checkWrites returns ErrInvalid if a transaction cannot make one of the writes.
func checkWrites(writes []*kvrpcpb.Mutation) error {
	for _, m := range writes {
		if err := wrapInvalid(mvcc.CheckKey(m.GetKey()), region.CheckValue(m.GetValue())); err != nil {
			return err
		}
	}
	return nil
}

// Scan returns up to limit pairs in [start, end) from the transaction's snapshot.
func (t *Txn) Scan(start, end []byte, limit int) (pairs []*kvrpcpb.KvPair, err error) {
	for last := false; !last && len(pairs) < limit; {
		var page []*kvrpcpb.KvPair
		page, start, last, err = t.scanPart(start, end, limit-len(pairs))
		if err != nil {
			return nil, err
		}
		pairs = append(pairs, page...)
	}
	return pairs, nil
}

// scanPart returns the first page of a Scan, from one region. next is the key at which to continue,
// unless last is true.
func (t *Txn) scanPart(start, end []byte, limit int) (pairs []*kvrpcpb.KvPair, next []byte, last bool, err error) {
	p, _, err := t.send([][]byte{start}, false /* command */, func(p regionCall) wire.Call {
		p.ctx.ResolvedLocks = t.bypassed
		p.ctx.CommittedLocks = t.visible
		return &kvrpcpb.ScanRequest{
			Context:  p.ctx,
			StartKey: start,
			EndKey:   end,
			Version:  t.readTS,
			Limit:    uint32(min(limit, math.MaxUint32)),
		}
	})
	if err != nil {
		return nil, nil, false, err
	}

	pairs = p.GetTxn().GetScan().GetPairs()
	if i := slices.IndexFunc(pairs, hasError); i >= 0 {
		// Return the pairs before the lock, and resume at the locked key.
		err := t.handleReadLocks(errorsOf(pairs))
		return pairs[:i], pairs[i].GetError().GetLocked().GetKey(), false, err
	}
	if p.GetMore() {
		next = slices.Clone(p.GetNextKey())
		return pairs, next, len(end) > 0 && bytes.Compare(next, end) >= 0, nil
	}
	// The region has no more pairs. Its boundaries are encoded keys.
	next = p.region.GetEndKey()
	if len(next) == 0 {
		return pairs, nil, true, nil
	}
	next = mvcc.Decode(next)
	last = len(end) > 0 && bytes.Compare(next, end) >= 0
	return pairs, next, last, nil
}

// TiKV's client makes the following calls in the background, so they can arrive at any point of a
// transaction, or never.

// detached returns an empty transaction whose calls do not affect the state of t. It has the time
// for one call.
func (t *Txn) detached() *Txn {
	c := t.o.c
	last := c.last
	o := c.newOp(readOp, "background call", nil)
	o.deadline = o.start.Add(c.opts.CallTimeout)
	c.last = last
	return &Txn{o: o}
}

// postpone offers a job that removes locks to TxnOptions.Postpone, and reports whether it was
// taken. If the job fails, other transactions resolve the locks.
func (t *Txn) postpone(job func(*Txn) error) bool {
	return t.opts.Postpone != nil && t.opts.Postpone(func() { _ = job(t.detached()) })
}

// cleanUp postpones a job that removes the transaction's own locks, or else runs it.
func (t *Txn) cleanUp(job func(*Txn) error) {
	if !t.postpone(job) {
		t.extendDeadline()
		_ = job(t)
	}
}

// Heartbeat extends the life of the transaction's primary lock to TxnOptions.LockTTL from now. It
// does nothing before the first attempt to lock a key, and fails if the primary is not locked.
func (t *Txn) Heartbeat() error {
	if t.primary == nil {
		return nil
	}
	sender := t.detached()
	now, err := sender.timestamp()
	if err != nil {
		return err
	}
	return sender.sendCommand([][]byte{t.primary}, func(p regionCall) wire.Call {
		return &kvrpcpb.TxnHeartBeatRequest{
			Context:       p.ctx,
			PrimaryLock:   t.primary,
			StartVersion:  t.startTS,
			AdviseLockTtl: uint64(Elapsed(t.startTS, now).Milliseconds()) + t.ttl(),
		}
	}, func(resp proto.Message) error {
		if e := resp.(*kvrpcpb.TxnHeartBeatResponse).GetError(); e != nil {
			return txnError(e)
		}
		return nil
	})
}
