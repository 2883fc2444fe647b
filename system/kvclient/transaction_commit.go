package kvclient

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/wire"
	"ordeal/internal/xslices"
)

// Lock acquires pessimistic locks on keys, which must not be empty. It must precede any read. Reads
// then see everything committed so far, and no other transaction can modify the locked keys.
func (t *Txn) Lock(keys ...[]byte) error {
	t.primary, t.locked = keys[0], keys
	var err error
	if t.forUpdateTS, err = t.timestamp(); err != nil {
		return notCommitted(err)
	}
	err = t.write(keys, func(p regionCall) wire.Call {
		return &kvrpcpb.PessimisticLockRequest{
			Context: p.ctx, Mutations: mutations(kvrpcpb.Op_PessimisticLock, p.keys), PrimaryLock: t.primary, StartVersion: t.startTS,
			LockTtl: t.ttl(), ForUpdateTs: t.forUpdateTS, MinCommitTs: t.forUpdateTS + 1,
		}
	}, func() (err error) {
		t.forUpdateTS, err = t.timestamp()
		return err
	})
	if err == nil {
		t.readTS, err = t.timestamp()
	}
	return t.rollback(err, keys)
}

func mutations(op kvrpcpb.Op, keys [][]byte) []*kvrpcpb.Mutation {
	return xslices.Map(keys, func(k []byte) *kvrpcpb.Mutation { return &kvrpcpb.Mutation{Op: op, Key: k} })
}

func (t *Txn) ttl() uint64 { return uint64(t.opts.LockTTL / time.Millisecond) }

// write sends a command that locks keys, waiting for other transactions' locks. On a write
// conflict, it calls onConflict and retries, unless onConflict is nil.
func (t *Txn) write(keys [][]byte, build callBuilder, onConflict func() error) error {
	holdsLocks := t.forUpdateTS != 0
	for tries := 0; len(keys) > 0; {
		var keyErrs []*kvrpcpb.KeyError
		p, rest, err := t.send(keys, true, build)
		if err != nil {
			return err
		}
		if keyErrs = p.GetTxn().GetPrewrite().GetErrors(); keyErrs == nil {
			keyErrs = p.GetTxn().GetPessimisticLock().GetErrors()
		}
		if len(keyErrs) == 0 {
			keys, holdsLocks = rest, true
			continue
		}
		if holdsLocks {
			tries++
		}
		if tries == lockTriesMax {
			return txnError(keyErrs[0])
		}
		switch {
		case keyErrs[0].GetLocked() != nil:
			resolved, _, err := t.resolve(keyErrs[0].GetLocked(), 0)
			if err != nil {
				return err
			}
			if !resolved {
				t.o.c.p.Sleep(lockPollInterval)
			}
		case keyErrs[0].GetConflict() != nil && onConflict != nil:
			if err := onConflict(); err != nil {
				return err
			}
		default:
			return txnError(keyErrs[0])
		}
	}
	return nil
}

// Commit atomically applies writes. ErrOutcomeUnknown means that the transaction may have
// committed; any other error means that nothing was written.
func (t *Txn) Commit(writes []*kvrpcpb.Mutation) error {
	byKey := map[string]*kvrpcpb.Mutation{}
	for _, m := range slices.Concat(mutations(kvrpcpb.Op_Lock, t.locked), writes) {
		byKey[string(m.GetKey())] = m
	}
	keys := slices.Clone(t.locked)
	for _, m := range writes {
		if !slices.ContainsFunc(t.locked, func(k []byte) bool { return string(k) == string(m.GetKey()) }) {
			keys = append(keys, m.GetKey())
		}
	}
	if len(keys) == 0 {
		return nil
	}
	t.primary = keys[0]
	// TiKV's clients lock in any order, so the protocol must work even if the primary is last
	slices.Reverse(keys)
	err := t.write(keys, func(p regionCall) wire.Call {
		req := &kvrpcpb.PrewriteRequest{Context: p.ctx, PrimaryLock: t.primary, StartVersion: t.startTS, LockTtl: t.ttl(),
			MinCommitTs: max(t.startTS, t.forUpdateTS) + 1, ForUpdateTs: t.forUpdateTS}
		for _, k := range p.keys {
			if req.Mutations = append(req.Mutations, byKey[string(k)]); t.forUpdateTS != 0 {
				req.PessimisticActions = append(req.PessimisticActions, kvrpcpb.PrewriteRequest_DO_PESSIMISTIC_CHECK)
			}
		}
		return req
	}, nil)
	if err != nil {
		return t.rollback(err, keys)
	}
	at, err := t.commitPrimary()
	if err == nil && len(keys) > 1 {
		// The transaction is committed even if this fails. Readers resolve the secondary locks from
		// the primary.
		_ = t.commitAt(at, keys[:len(keys)-1])
	}
	return err
}

// commitPrimary commits the primary key, which is the transaction's commit point, and returns the
// commit timestamp.
func (t *Txn) commitPrimary() (at uint64, err error) {
	for {
		if at, err = t.timestamp(); err != nil {
			return 0, notCommitted(err)
		}
		err = t.commitAt(at, [][]byte{t.primary})
		if !errors.Is(err, errCommitTSExpired) {
			return at, err
		}
	}
}

// errCommitTSExpired indicates that a commit timestamp was rejected because a key was read at a later
// timestamp.
var errCommitTSExpired = errors.New("a key was read at a later timestamp")

func (t *Txn) commitAt(at uint64, keys [][]byte) error {
	return t.sendCommand(keys, func(p regionCall) wire.Call {
		return &kvrpcpb.CommitRequest{Context: p.ctx, StartVersion: t.startTS, Keys: p.keys, CommitVersion: at}
	}, func(resp proto.Message) error {
		switch e := resp.(*kvrpcpb.CommitResponse).GetError(); {
		case e.GetCommitTsExpired() != nil:
			return errCommitTSExpired
		case e != nil:
			return txnError(e)
		}
		return nil
	})
}

// rollback rolls back a transaction that failed with err, so that others need not wait for its locks.
func (t *Txn) rollback(err error, keys [][]byte) error {
	if err == nil || errors.Is(err, ErrClientCrashed) {
		return err
	}
	// If the rollback fails, other transactions must wait for the locks to expire, so allow it some
	// time even past the deadline.
	t.o.deadline = max(t.o.deadline, t.o.c.p.Now().Add(t.o.c.opts.CallTimeout))
	_ = t.sendCommand(keys, func(p regionCall) wire.Call {
		return &kvrpcpb.BatchRollbackRequest{Context: p.ctx, StartVersion: t.startTS, Keys: p.keys}
	}, nil)
	return notCommitted(err)
}

// notCommitted returns the error for a transaction whose primary was never committed. Such a
// transaction has no effect, even if the outcome of the failed call is unknown.
func notCommitted(err error) error {
	if errors.Is(err, ErrNotExecuted) || errors.Is(err, ErrClientCrashed) {
		return err
	}
	return fmt.Errorf("%w: %s", ErrNotExecuted, err.Error())
}
