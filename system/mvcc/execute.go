package mvcc

import (
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
)

// Reader reads one record of the region, as of the last command. An error says that the data can't be trusted.
type Reader interface {
	Read(key []byte) (value []byte, ok bool, err error)
}

// Execute evaluates a command. It returns the answer, and what it puts and deletes. If reading fails there is neither.
func Execute(data Reader, call proto.Message) (proto.Message, []*ordealpb.Op, error) {
	c := &command{data: data}
	var answer proto.Message
	switch r := call.(type) {
	case *kvrpcpb.PrewriteRequest:
		answer = c.prewrite(r)
	case *kvrpcpb.PessimisticLockRequest:
		answer = c.pessimisticLock(r)
	case *kvrpcpb.PessimisticRollbackRequest:
		answer = c.pessimisticRollback(r)
	case *kvrpcpb.CommitRequest:
		answer = c.commit(r)
	case *kvrpcpb.BatchRollbackRequest:
		answer = c.batchRollback(r)
	case *kvrpcpb.CheckTxnStatusRequest:
		answer = c.checkTxnStatus(r)
	case *kvrpcpb.TxnHeartBeatRequest:
		answer = c.heartbeat(r)
	case *kvrpcpb.ResolveLockRequest:
		answer = c.resolveLock(r)
	case *kvrpcpb.DeleteRangeRequest:
		answer = c.deleteRange(r)
	default:
		panic(fmt.Sprintf("mvcc: %T is no command", call))
	}
	if c.err != nil {
		return nil, nil, c.err
	}
	return answer, c.writes, nil
}

// command is the evaluation of one command.
type command struct {
	data   Reader
	writes []*ordealpb.Op
	// err is the first error of data. The command goes on as if it had found nothing.
	err error
}

func (c *command) read(key []byte) ([]byte, bool) {
	v, ok, err := c.data.Read(key)
	if c.err == nil {
		c.err = err
	}
	return v, ok && err == nil
}

func (c *command) put(key, value []byte) {
	c.writes = append(c.writes, &ordealpb.Op{Kind: ordealpb.Op_PUT, Key: key, Value: value})
}

// record is a key with its state.
type record struct {
	key, encoded []byte
	*ordealpb.TxnKey
}

func (c *command) load(key []byte) record {
	r := record{key: key, encoded: Encode(key), TxnKey: &ordealpb.TxnKey{}}
	if b, ok := c.read(stateKey(r.encoded)); ok {
		r.TxnKey = readState(b)
	}
	return r
}

func readState(b []byte) *ordealpb.TxnKey {
	t := &ordealpb.TxnKey{}
	if err := proto.Unmarshal(b, t); err != nil {
		panic(fmt.Sprintf("mvcc: read the state of a key: %v", err))
	}
	return t
}

func (c *command) save(r record) {
	if r.Lock == nil && r.CommitTs == 0 {
		c.writes = append(c.writes, &ordealpb.Op{Kind: ordealpb.Op_DELETE, Key: stateKey(r.encoded)})
		return
	}
	c.put(stateKey(r.encoded), wire.Marshal(r.TxnKey))
}

// locks says whether a transaction has the lock.
func (r record) locks(start uint64) bool { return r.Lock != nil && r.Lock.GetLockVersion() == start }

// locked is the error for those who meet the lock.
func (r record) locked() *kvrpcpb.KeyError { return &kvrpcpb.KeyError{Locked: r.lockInfo()} }

// lockInfo is the lock as clients see it.
func (r record) lockInfo() *kvrpcpb.LockInfo {
	lock := proto.CloneOf(r.Lock)
	lock.Key = r.key
	return lock
}

// ended says whether a transaction has ended at a key: when it was committed, or 0 for a rollback.
func (c *command) ended(r record, start uint64) (commit uint64, ok bool) {
	b, ok := c.read(timeKey(r.encoded, recordEnd, start))
	if !ok {
		return 0, false
	}
	return binary.BigEndian.Uint64(b), true
}

// end ends a transaction at a key, at which it may have the lock. commit is 0 for a rollback.
func (c *command) end(r record, start, commit uint64) {
	if r.locks(start) {
		if commit != 0 {
			c.release(r, commit)
		} else if r.ValueApart {
			c.writes = append(c.writes, &ordealpb.Op{Kind: ordealpb.Op_DELETE, Key: timeKey(r.encoded, recordValue, start)})
		}
		c.unlock(r)
	}
	c.put(timeKey(r.encoded, recordEnd, start), binary.BigEndian.AppendUint64(nil, commit))
}

// release makes the value in the lock a version.
func (c *command) release(r record, commit uint64) {
	v := version{startTS: r.Lock.GetLockVersion()}
	r.CommitTs, r.StartTs = commit, v.startTS
	switch r.Lock.GetLockType() {
	case kvrpcpb.Op_Put:
		r.ValueTs = commit
		if v.kind, v.value = versionPut, r.Value; r.ValueApart {
			v.kind = versionApart
		}
	case kvrpcpb.Op_Del:
		r.ValueTs, v.kind = 0, versionDelete
	default:
		return // the key was only kept from changing
	}
	c.put(timeKey(r.encoded, recordVersion, commit), v.marshal())
}

// commit commits the transaction's keys, all or none. If all of them are committed already, the
// response has the timestamp of that commit. It can differ from the request's: a client retries
// with a later timestamp after CommitTsExpired, and a copy of its first request may still arrive.
func (c *command) commit(req *kvrpcpb.CommitRequest) *kvrpcpb.CommitResponse {
	start, at := req.GetStartVersion(), req.GetCommitVersion()
	var earlier uint64
	for _, key := range req.GetKeys() {
		r := c.load(key)
		if !r.locks(start) {
			if commit, ok := c.ended(r, start); ok && commit != 0 {
				earlier = commit
				continue // the client repeats itself, or somebody else has resolved the lock
			}
			return c.failCommit(&kvrpcpb.KeyError{
				Retryable:       fmt.Sprintf("transaction %d has no lock on the key", start),
				TxnLockNotFound: &kvrpcpb.TxnLockNotFound{Key: key},
			})
		}
		if least := r.Lock.GetMinCommitTs(); at < least {
			return c.failCommit(&kvrpcpb.KeyError{CommitTsExpired: &kvrpcpb.CommitTsExpired{
				StartTs: start, AttemptedCommitTs: at, Key: key, MinCommitTs: least,
			}})
		}
		c.end(r, start, at)
	}
	if len(c.writes) == 0 {
		at = earlier
	}
	return &kvrpcpb.CommitResponse{CommitVersion: at}
}

// failCommit takes back what the command has done to other keys.
func (c *command) failCommit(why *kvrpcpb.KeyError) *kvrpcpb.CommitResponse {
	c.writes = nil
	return &kvrpcpb.CommitResponse{Error: why}
}

// batchRollback leaves a record even where the transaction has no lock, so that a late prewrite fails.
func (c *command) batchRollback(req *kvrpcpb.BatchRollbackRequest) *kvrpcpb.BatchRollbackResponse {
	start := req.GetStartVersion()
	for _, key := range req.GetKeys() {
		r := c.load(key)
		commit, ok := c.ended(r, start)
		if commit != 0 {
			c.writes = nil
			return &kvrpcpb.BatchRollbackResponse{Error: &kvrpcpb.KeyError{
				Abort: fmt.Sprintf("transaction %d was committed at %d", start, commit),
			}}
		}
		if !ok {
			c.end(r, start, 0)
		}
	}
	return &kvrpcpb.BatchRollbackResponse{}
}

func (c *command) heartbeat(req *kvrpcpb.TxnHeartBeatRequest) *kvrpcpb.TxnHeartBeatResponse {
	r := c.load(req.GetPrimaryLock())
	if !r.locks(req.GetStartVersion()) {
		return &kvrpcpb.TxnHeartBeatResponse{Error: &kvrpcpb.KeyError{TxnNotFound: &kvrpcpb.TxnNotFound{
			StartTs: req.GetStartVersion(), PrimaryKey: req.GetPrimaryLock(),
		}}}
	}
	if req.GetAdviseLockTtl() > r.Lock.GetLockTtl() {
		r.Lock.LockTtl = req.GetAdviseLockTtl()
		c.save(r)
	}
	return &kvrpcpb.TxnHeartBeatResponse{LockTtl: r.Lock.GetLockTtl()}
}

// resolveLock ends the locks of a transaction as the transaction itself has ended.
func (c *command) resolveLock(req *kvrpcpb.ResolveLockRequest) *kvrpcpb.ResolveLockResponse {
	for _, key := range req.GetKeys() {
		if r := c.load(key); r.locks(req.GetStartVersion()) {
			c.end(r, req.GetStartVersion(), req.GetCommitVersion())
		}
	}
	return &kvrpcpb.ResolveLockResponse{}
}

func (c *command) deleteRange(req *kvrpcpb.DeleteRangeRequest) *kvrpcpb.DeleteRangeResponse {
	if !req.GetNotifyOnly() {
		c.writes = append(c.writes, &ordealpb.Op{
			Kind: ordealpb.Op_DELETE_RANGE, Key: Encode(req.GetStartKey()), Value: EncodeEnd(req.GetEndKey()),
		})
	}
	return &kvrpcpb.DeleteRangeResponse{}
}
