package mvcc

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
)

// Reader reads single records of a region, including the writes of all earlier commands. An error
// means that the data is corrupt.
type Reader interface {
	Read(key []byte) (value []byte, ok bool, err error)
}

// Layout selects the records that a command writes. All replicas must use the same one for a command, but
// the commands of one transaction may differ. Reads understand every layout.
type Layout struct {
	// InlineBytes is the size of the largest value that its lock and its version hold themselves. 0 selects
	// the original layout of cluster versions 1 and 2, in which every commit has a record of its outcome.
	InlineBytes int
	// SafePoint is the region's safe point. Versions up to it may outlive the state that names them.
	SafePoint uint64
}

// isOriginal reports whether l is the original layout.
func (l Layout) isOriginal() bool { return l.InlineBytes == 0 }

// storesApart reports whether a value gets a record of its own.
func (l Layout) storesApart(value []byte, onePhase bool) bool {
	if l.isOriginal() {
		return !onePhase && len(value) > shortValueMax
	}
	// The engine's log can then refer to the value in the Raft entry, and garbage collection need not read it.
	return len(value) > l.InlineBytes
}

// Write is a put, a deletion or a range deletion. Its fields are those of an ordealpb.Op, which is three times
// as large.
type Write struct {
	Kind       ordealpb.Op_Kind
	Key, Value []byte
}

// typicalWrites is the number of writes of a key that is committed.
const typicalWrites = 2

// Execute evaluates a write command and returns its response and the writes to apply. If a read
// fails, it returns only the error. It panics if req is not a write command.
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
		resp = c.deleteRange(r)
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
		wire.MustDecodeInto(b, r.TxnKey)
	}
	return r
}

// decodeState decodes the value of a state record. It panics if b is malformed.
func decodeState(b []byte) *ordealpb.TxnKey { return wire.MustDecode[ordealpb.TxnKey](b) }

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

// lockedError returns the error for a request that is blocked by the lock.
func (r record) lockedError() *kvrpcpb.KeyError { return &kvrpcpb.KeyError{Locked: r.lockInfo()} }

// lockInfo returns a copy of the lock for a response.
func (r record) lockInfo() *kvrpcpb.LockInfo {
	lock := proto.CloneOf(r.Lock)
	lock.Key = r.key
	return lock
}

// loadOutcome returns a transaction's commit timestamp at a key, or 0 if it was rolled back. ok is
// false if no outcome is recorded.
func (c *command) loadOutcome(r record, start uint64) (commit uint64, ok bool) {
	if b, ok := c.read(timestampedKey(r.encoded, recordOutcome, start)); ok {
		return binary.BigEndian.Uint64(b), true
	}
	// A version under its commit timestamp belongs to another transaction.
	if v, ok := c.readVersion(r, start); ok && v.underStart {
		return v.commitTS, true
	}
	return 0, false
}

// loadRecentOutcome is like loadOutcome for a transaction that started at or after the safe point.
// It usually needs no read.
func (c *command) loadRecentOutcome(r record, start uint64) (commit uint64, ok bool) {
	// A commit of this transaction would have raised CommitTs above start, and any other outcome
	// would have raised EndedTs to at least start.
	if start >= r.CommitTs && start > r.EndedTs {
		return 0, false
	}
	return c.loadOutcome(r, start)
}

// finishTxn records a transaction's outcome at a key and releases its lock, if it holds one. commit
// is 0 for a rollback. The outcome outlives the lock, so that a duplicate or delayed request
// of the transaction finds the decision. Only garbage collection and range deletions remove it.
func (c *command) finishTxn(r record, start, commit uint64) {
	// EndedTs tells loadRecentOutcome about outcomes that CommitTs does not reveal.
	if commit == 0 || !r.isPrewrittenBy(start) {
		r.EndedTs = max(r.EndedTs, start)
	}
	isRecorded := false
	if r.isLockedBy(start) {
		if commit != 0 {
			isRecorded = c.commitValue(r, commit)
		} else if r.ValueApart {
			c.delete(timestampedKey(r.encoded, recordValue, start))
		}
		c.unlock(r)
	} else {
		c.save(r)
	}
	if !isRecorded {
		c.put(timestampedKey(r.encoded, recordOutcome, start), binary.BigEndian.AppendUint64(nil, commit))
	}
}

// commitValue turns the value stored in the lock into a committed version. It updates r's state,
// which the caller must save. A lock of type Lock creates no version, but still advances CommitTs
// and so conflicts with concurrent writers. commitValue reports whether the version also records the
// transaction's outcome.
func (c *command) commitValue(r record, commit uint64) (recordsOutcome bool) {
	if r.Lock.GetLockType() == kvrpcpb.Op_PessimisticLock {
		// The key is not part of the commit. A delayed request may have locked it after later
		// commits, which must stay the latest.
		return false
	}
	v := version{startTS: r.Lock.GetLockVersion(), commitTS: commit}
	// Others may commit the key between the start of a pessimistic transaction and its lock.
	isInOrder := max(r.CommitTs, c.layout.SafePoint) < v.startTS && v.startTS < commit
	v.underStart = isInOrder && !c.layout.isOriginal()
	r.CommitTs = commit
	r.StartTs = v.startTS
	switch r.Lock.GetLockType() {
	case kvrpcpb.Op_Put:
		r.ValueTs = commit
		v.kind = versionPut
		v.value = r.Value
		if r.ValueApart {
			v.kind = versionLongValue
		}
	case kvrpcpb.Op_Del:
		r.ValueTs = 0
		v.kind = versionDelete
	default:
		return false // a lock without a write creates no version
	}
	r.ValueStartTs = 0
	if v.underStart && v.kind != versionDelete {
		r.ValueStartTs = v.startTS
	}
	c.put(v.marshal(r.encoded))
	return v.underStart
}

// commit atomically commits the given keys. If all of them are already committed, the response
// carries the timestamp of that earlier commit. That timestamp can differ from the one in the
// request, because a client retries with a later timestamp after CommitTsExpired, and a duplicate
// of its first request may still arrive.
func (c *command) commit(req *kvrpcpb.CommitRequest) *kvrpcpb.CommitResponse {
	start := req.GetStartVersion()
	at := req.GetCommitVersion()
	// earlier is the commit timestamp of the keys that are already committed.
	var earlier uint64
	for _, key := range req.GetKeys() {
		r := c.load(key)
		if !r.isLockedBy(start) {
			if commit, ok := c.loadOutcome(r, start); ok && commit != 0 {
				earlier = commit
				continue // duplicate request, or another client resolved the lock
			}
			return c.failCommit(&kvrpcpb.KeyError{
				Retryable:       fmt.Sprintf("transaction %d has no lock on the key", start),
				TxnLockNotFound: &kvrpcpb.TxnLockNotFound{Key: key},
			})
		}
		if minCommitTS := r.Lock.GetMinCommitTs(); at < minCommitTS {
			return c.failCommit(&kvrpcpb.KeyError{CommitTsExpired: &kvrpcpb.CommitTsExpired{
				StartTs: start, AttemptedCommitTs: at, Key: key, MinCommitTs: minCommitTS,
			}})
		}
		c.finishTxn(r, start, at)
	}
	if len(c.writes) == 0 {
		at = earlier
	}
	return &kvrpcpb.CommitResponse{CommitVersion: at}
}

// failCommit discards the command's writes and returns an error response.
func (c *command) failCommit(keyErr *kvrpcpb.KeyError) *kvrpcpb.CommitResponse {
	c.writes = nil
	return &kvrpcpb.CommitResponse{Error: keyErr}
}

// batchRollback rolls back the given keys. It records the rollback even if the transaction holds no
// lock, so that a delayed prewrite fails.
func (c *command) batchRollback(req *kvrpcpb.BatchRollbackRequest) *kvrpcpb.BatchRollbackResponse {
	start := req.GetStartVersion()
	for _, key := range req.GetKeys() {
		r := c.load(key)
		commit, ok := c.loadOutcome(r, start)
		if commit != 0 {
			c.writes = nil
			return &kvrpcpb.BatchRollbackResponse{Error: &kvrpcpb.KeyError{
				Abort: fmt.Sprintf("transaction %d was committed at %d", start, commit),
			}}
		}
		if !ok {
			c.finishTxn(r, start, 0)
		}
	}
	return &kvrpcpb.BatchRollbackResponse{}
}

// heartbeat extends the TTL of a transaction's primary lock, so that other clients do not roll back
// a long transaction. It never shortens the TTL.
func (c *command) heartbeat(req *kvrpcpb.TxnHeartBeatRequest) *kvrpcpb.TxnHeartBeatResponse {
	r := c.load(req.GetPrimaryLock())
	if !r.isLockedBy(req.GetStartVersion()) {
		return &kvrpcpb.TxnHeartBeatResponse{Error: &kvrpcpb.KeyError{TxnNotFound: &kvrpcpb.TxnNotFound{
			StartTs:    req.GetStartVersion(),
			PrimaryKey: req.GetPrimaryLock(),
		}}}
	}
	if req.GetAdviseLockTtl() > r.Lock.GetLockTtl() {
		r.Lock.LockTtl = req.GetAdviseLockTtl()
		c.save(r)
	}
	return &kvrpcpb.TxnHeartBeatResponse{LockTtl: r.Lock.GetLockTtl()}
}

// resolveLock commits or rolls back the locks of one or more transactions according to their known
// outcomes. If a request lists a transaction twice, the first outcome in txn_infos counts.
func (c *command) resolveLock(req *kvrpcpb.ResolveLockRequest) *kvrpcpb.ResolveLockResponse {
	c.writes = slices.Grow(c.writes, typicalWrites*len(req.GetKeys()))
	commits := map[uint64]uint64{req.GetStartVersion(): req.GetCommitVersion()}
	for _, txn := range slices.Backward(req.GetTxnInfos()) {
		commits[txn.GetTxn()] = txn.GetStatus()
	}
	for _, key := range req.GetKeys() {
		r := c.load(key)
		if commit, known := commits[r.Lock.GetLockVersion()]; known && r.Lock != nil {
			c.finishTxn(r, r.Lock.GetLockVersion(), commit)
		}
	}
	return &kvrpcpb.ResolveLockResponse{}
}

// deleteRange removes all records in a range, including locks and old versions. It is not
// transactional: reads at earlier timestamps lose the data too.
func (c *command) deleteRange(req *kvrpcpb.DeleteRangeRequest) *kvrpcpb.DeleteRangeResponse {
	if !req.GetNotifyOnly() {
		c.writes = append(c.writes, Write{
			// A range deletion carries its end key in Value.
			Kind:  ordealpb.Op_DELETE_RANGE,
			Key:   Encode(req.GetStartKey()),
			Value: EncodeEnd(req.GetEndKey()),
		})
	}
	return &kvrpcpb.DeleteRangeResponse{}
}
