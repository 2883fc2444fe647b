package kvclient

import (
	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/wire"
)

// This file has the calls that TiKV's client makes in the background, and that can thus arrive at any
// point of a transaction, or never.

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

// postpone offers a job that removes locks to TxnOptions.Postpone, and reports whether it was taken.
// If the job fails, other transactions resolve the locks.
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
