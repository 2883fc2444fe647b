package mvcc

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
)

// Reader reads single records of a region, including the writes of all earlier commands. An error
// means that the data is corrupt.
type Reader interface {
	Read(key []byte) (value []byte, ok bool, err error)
}

// Layout selects the records that a command writes. All replicas must use the same one for a
// command, but the commands of one transaction may differ. Reads understand every layout.
type Layout struct {
	// InlineBytes is the size of the largest value that its lock and its version hold themselves. 0
	// selects the original layout of cluster versions 1 and 2, in which every commit has a record
	// of its outcome.
	InlineBytes int
	// SafePoint is the region's safe point. Versions up to it may outlive the state that names
	// them.
	SafePoint uint64
	// Lenient selects the rules of cluster versions 1 to 3, which logs may still require. They
	// trust a client to commit each key in order, and to ask only a primary key for an outcome.
	Lenient bool
}

// isOriginal reports whether l is the original layout.
func (l Layout) isOriginal() bool { return l.InlineBytes == 0 }

// storesApart reports whether a value gets a record of its own.
func (l Layout) storesApart(value []byte, onePhase bool) bool {
	if l.isOriginal() {
		return !onePhase && len(value) > shortValueMax
	}
	// The engine's log can then refer to the value in the Raft entry, and garbage collection need
	// not read it.
	return len(value) > l.InlineBytes
}

// Write is a put, a deletion or a range deletion. Its fields are those of an ordealpb.Op, which is
// three times as large.
type Write struct {
	Kind       ordealpb.Op_Kind
	Key, Value []byte
}

// typicalWrites is the number of writes of a key that is committed.
const typicalWrites = 2

// Execute evaluates a write command and returns its response and the writes to apply. If a read
// fails or a key is broken (see [BrokenError]), it returns only the error.
// It panics if req is not a write command.
func Execute(data Reader, layout Layout, req proto.Message) (proto.Message, []Write, error) {
	c := &command{data: data, layout: layout}
	var resp proto.Message
	switch r := req.(type) {
	case *kvrpcpb.PrewriteRequest:
		resp = c.prewrite(r)
	case *kvrpcpb.PessimisticLockRequest:
		resp = c.pessimisticLock(r)
	case *kvrpcpb.PessimisticRollbackRequest:
		resp = c.pessimisticRollback(r)
	case *kvrpcpb.CommitRequest:
		resp = c.commit(r)
	case *kvrpcpb.BatchRollbackRequest:
		resp = c.batchRollback(r)
	case *kvrpcpb.CheckTxnStatusRequest:
		resp = c.checkTxnStatus(r)
	case *kvrpcpb.CheckSecondaryLocksRequest:
		resp = c.checkSecondaryLocks(r)
	case *kvrpcpb.TxnHeartBeatRequest:
		resp = c.heartbeat(r)
	case *kvrpcpb.ResolveLockRequest:
		resp = c.resolveLock(r)
	case *kvrpcpb.DeleteRangeRequest:
		resp = c.eraseRange(r)
	default:
		panic(fmt.Sprintf("mvcc: %T is not a write command", req))
	}
	if c.err != nil {
		return nil, nil, c.err
	}
	return resp, c.writes, nil
}

// command holds the state of a command being evaluated.
type command struct {
	// data is the region's state before the command.
	data Reader
	// layout selects the records of the writes.
	layout Layout
	// writes holds the command's writes, in order. Reads do not see them. A command that fails
	// discards them, which makes it atomic.
	writes []Write
	// err is the first read error. Evaluation continues as if the record were absent.
	err error
}

// read returns a record and whether it exists. It saves a failure in c.err.
func (c *command) read(key []byte) ([]byte, bool) {
	v, ok, err := c.data.Read(key)
	c.err = cmp.Or(c.err, err)
	return v, ok && err == nil
}

// readVersion is like read, for the version of r whose record has the timestamp ts in its key.
func (c *command) readVersion(r record, ts uint64) (version, bool) {
	v, ok, err := readVersion(c.data, r.encoded, ts)
	c.err = cmp.Or(c.err, err)
	return v, ok
}

func (c *command) put(key, value []byte) {
	c.writes = append(c.writes, Write{Kind: ordealpb.Op_PUT, Key: key, Value: value})
}

func (c *command) delete(key []byte) {
	c.writes = append(c.writes, Write{Kind: ordealpb.Op_DELETE, Key: key})
}

// record is a key with its state.
type record struct {
	// key is the user key.
	key []byte
	// encoded is Encode(key), the prefix of all of the key's records.
	encoded []byte
	// stateKey is the key of the state. Only load sets it.
	stateKey []byte
	*ordealpb.TxnKey
}

// load returns a user key with its state, which is zero if the key has none. Changes to the state
// take effect only with save.
func (c *command) load(key []byte) record {
	state := StateKey(key)
	r := record{key: key, encoded: slices.Clip(state[:len(state)-1]), stateKey: state, TxnKey: &ordealpb.TxnKey{}}
	if b, ok := c.read(r.stateKey); ok {
		c.err = cmp.Or(c.err, decodeState(r.encoded, b, r.TxnKey))
	}
	return r
}

// decodeState decodes the value of a key's state record into state. It returns a [BrokenError] if b
// is malformed.
func decodeState(encoded, b []byte, state *ordealpb.TxnKey) error {
	if wire.DecodeStored[ordealpb.TxnKey](b, state) != nil {
		return brokenf(encoded, "its state is malformed")
	}
	return nil
}

// save writes the state of a key. An empty state is deleted instead, so that a key that was only
// locked leaves nothing behind.
func (c *command) save(r record) {
	if r.Lock == nil && r.CommitTs == 0 && r.EndedTs == 0 {
		c.delete(r.stateKey)
		return
	}
	c.put(r.stateKey, wire.Marshal(r.TxnKey))
}

// valueRecordTS returns the timestamp in the key of the version that holds the current value.
func (r record) valueRecordTS() uint64 { return cmp.Or(r.ValueStartTs, r.ValueTs) }

// isLockedBy reports whether the transaction with the given start timestamp holds the lock.
func (r record) isLockedBy(start uint64) bool {
	return r.Lock != nil && r.Lock.GetLockVersion() == start
}

// isPrimary reports whether the key has a lock that names the key itself as its primary.
func (r record) isPrimary() bool { return bytes.Equal(r.Lock.GetPrimaryLock(), r.key) }

// lockedError returns the error for a request that is blocked by the lock.
func (r record) lockedError() *kvrpcpb.KeyError { return &kvrpcpb.KeyError{Locked: r.lockInfo()} }

// lockInfo returns a copy of the lock for a response.
func (r record) lockInfo() *kvrpcpb.LockInfo {
	lock := proto.CloneOf(r.Lock)
	lock.Key = r.key
	return lock
}

// detailBytesMax is the size after which a response gets no more key errors or details of locks.
// Each repeats a primary key, so they could be hundreds of times as large as their request.
const detailBytesMax = 64 << 10

// keyErrors collects the first errors of a command. Its client meets the others when it retries.
type keyErrors struct {
	list []*kvrpcpb.KeyError
	// size is the encoded size of list, in bytes.
	size int
}

// add appends an error, unless the list is full.
func (e *keyErrors) add(keyErr *kvrpcpb.KeyError) {
	if e.size <= detailBytesMax {
		e.list = append(e.list, keyErr)
		e.size += wire.Size(keyErr)
	}
}
