package mvcc

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
)

// IsRead reports whether req is read-only.
func IsRead(req proto.Message) bool {
	switch req.(type) {
	case *kvrpcpb.GetRequest, *kvrpcpb.BatchGetRequest, *kvrpcpb.ScanRequest, *kvrpcpb.ScanLockRequest:
		return true
	}
	return false
}

// Keys returns the unencoded keys of a request, all of which must be in the region. Range bounds
// are not included. The result may alias the request, so callers must not modify it.
func Keys(req proto.Message) [][]byte {
	switch r := req.(type) {
	case *kvrpcpb.GetRequest:
		return [][]byte{r.GetKey()}
	case *kvrpcpb.CheckTxnStatusRequest:
		return [][]byte{r.GetPrimaryKey()}
	case *kvrpcpb.TxnHeartBeatRequest:
		return [][]byte{r.GetPrimaryLock()}
	case interface{ GetMutations() []*kvrpcpb.Mutation }:
		return xslices.Map(r.GetMutations(), (*kvrpcpb.Mutation).GetKey)
	case interface{ GetKeys() [][]byte }:
		return r.GetKeys()
	}
	return nil
}

const (
	// KeysMax is the maximum number of keys in a request. TiKV's client fills batches up to 16 KiB,
	// however small the keys are.
	KeysMax = 16 << 10
	// requestSizeMax is the maximum request size in bytes. It leaves space in a log entry for a
	// copy of the first key.
	requestSizeMax = region.RaftEntrySizeMax - 2*region.MaxKeySize
	// lockTTLMax is the maximum TTL of a lock, in milliseconds: about a thousand years. Every lock
	// has thus expired at latestTS, which clients pass as the current time to end a transaction.
	lockTTLMax = 1 << 45
)

// ErrNotTransactional is wrapped by the error of [Check] for a request of an unsupported type.
var ErrNotTransactional = errors.New("not a transactional request")

// prewriteOps lists the operations that can be prewritten.
var prewriteOps = []kvrpcpb.Op{
	kvrpcpb.Op_Put,
	kvrpcpb.Op_Del,
	kvrpcpb.Op_Lock,
	kvrpcpb.Op_Insert,
	kvrpcpb.Op_CheckNotExists,
}

// Check validates a request independently of its region. It returns an error if the request type or
// a mutation is unsupported, or if a size limit is exceeded. It also rejects an empty key, a
// missing primary key, a lock that would never expire, and all that [CheckTimestamps] rejects.
// Every request except a scan or a range deletion needs at least one key.
func Check(req proto.Message) error {
	return cmp.Or(checkContents(req), checkLockTTL(req), CheckTimestamps(req), checkIsolationLevel(req))
}

// CheckKey returns an error unless key has 1 to KeySizeMax bytes.
func CheckKey(key []byte) error {
	if len(key) == 0 || len(key) > KeySizeMax {
		return fmt.Errorf("invalid key size %d B (want 1 to %d B)", len(key), KeySizeMax)
	}
	return nil
}

// PrimaryCopyBytes returns the size of the copies of the primary key in the locks that req would write.
func PrimaryCopyBytes(req proto.Message) int {
	r, writesLocks := req.(interface {
		GetMutations() []*kvrpcpb.Mutation
		GetPrimaryLock() []byte
	})
	if !writesLocks {
		return 0
	}
	return len(r.GetMutations()) * len(r.GetPrimaryLock())
}

// checkContents validates the type of a request, and its keys and mutations.
func checkContents(req proto.Message) error {
	keys := Keys(req)
	if n := wire.Size(req); len(keys) > KeysMax || n > requestSizeMax {
		return fmt.Errorf("request too large: %d keys and %d B (limit: %d keys and %d B)",
			len(keys), n, KeysMax, requestSizeMax)
	}
	if r, ok := req.(interface{ GetPrimaryLock() []byte }); ok && len(r.GetPrimaryLock()) > KeySizeMax {
		return fmt.Errorf("primary key too large: %d B (limit: %d B)", len(r.GetPrimaryLock()), KeySizeMax)
	}
	if n := PrimaryCopyBytes(req); n > region.BatchBytesMax {
		return fmt.Errorf("request too large: its locks would hold %d B of copies of the primary key (limit: %d B); "+
			"send fewer keys at once", n, region.BatchBytesMax)
	}

	size := 0 // of the keys and values, in bytes
	for _, key := range keys {
		if err := CheckKey(key); err != nil {
			return err
		}
		size += len(key)
	}

	switch r := req.(type) {
	case *kvrpcpb.ScanRequest, *kvrpcpb.ScanLockRequest:
		return nil
	case *kvrpcpb.DeleteRangeRequest:
		return region.CheckRange(r.GetStartKey(), r.GetEndKey())
	case *kvrpcpb.PrewriteRequest:
		if n := len(r.GetPessimisticActions()); r.GetForUpdateTs() != 0 && n != len(keys) {
			return fmt.Errorf("prewrite: %d pessimistic_actions for %d mutations (want one per mutation)", n, len(keys))
		}
		if r.GetUseAsyncCommit() && len(r.GetSecondaries()) > 0 { // otherwise the lock could never be resolved
			if err := Check(&kvrpcpb.CheckSecondaryLocksRequest{Keys: r.GetSecondaries()}); err != nil {
				return fmt.Errorf("prewrite: secondaries: %w", err)
			}
		}
		for _, m := range r.GetMutations() {
			if !slices.Contains(prewriteOps, m.GetOp()) {
				return fmt.Errorf("prewrite: unsupported mutation type %d (shared locks are not implemented)",
					m.GetOp())
			}
			if err := region.CheckValue(m.GetValue()); err != nil {
				return err
			}
			size += len(m.GetValue())
		}
	case *kvrpcpb.PessimisticLockRequest:
		for _, m := range r.GetMutations() {
			if m.GetOp() != kvrpcpb.Op_PessimisticLock {
				return fmt.Errorf("pessimistic lock: unsupported lock type %d (shared locks are not implemented)",
					m.GetOp())
			}
		}
	case *kvrpcpb.GetRequest, *kvrpcpb.BatchGetRequest, *kvrpcpb.PessimisticRollbackRequest,
		*kvrpcpb.CommitRequest, *kvrpcpb.BatchRollbackRequest, *kvrpcpb.CheckTxnStatusRequest,
		*kvrpcpb.TxnHeartBeatRequest, *kvrpcpb.ResolveLockRequest, *kvrpcpb.CheckSecondaryLocksRequest:
	default:
		return fmt.Errorf("%T is %w", req, ErrNotTransactional)
	}

	if len(keys) == 0 || size > region.BatchBytesMax {
		return fmt.Errorf("invalid request size: %d keys and %d B of keys and values "+
			"(want at least one key and at most %d B)", len(keys), size, region.BatchBytesMax)
	}
	// A lock without a primary key could never be resolved, and would block garbage collection.
	if r, ok := req.(interface{ GetPrimaryLock() []byte }); ok && len(r.GetPrimaryLock()) == 0 {
		return errors.New("missing primary key")
	}
	return nil
}

// CheckTimestamps returns an error if req would lock keys without a start timestamp, or has a
// commit timestamp that is not after the start of its transaction.
func CheckTimestamps(req proto.Message) (err error) {
	switch r := req.(type) {
	case *kvrpcpb.PrewriteRequest:
		return checkStart(r.GetStartVersion())
	case *kvrpcpb.PessimisticLockRequest:
		return checkStart(r.GetStartVersion())
	case *kvrpcpb.CommitRequest:
		return checkCommit(r.GetStartVersion(), r.GetCommitVersion())
	case *kvrpcpb.ResolveLockRequest:
		// Here, a commit timestamp of 0 requests a rollback.
		if r.GetCommitVersion() != 0 {
			err = checkCommit(r.GetStartVersion(), r.GetCommitVersion())
		}
		for _, txn := range r.GetTxnInfos() {
			if err == nil && txn.GetStatus() != 0 {
				err = checkCommit(txn.GetTxn(), txn.GetStatus())
			}
		}
	}
	return err
}

// checkStart returns an error if start is 0, which other requests use for "no transaction".
func checkStart(start uint64) error {
	if start == 0 {
		return errors.New("missing start timestamp: obtain one from PD")
	}
	return nil
}

// checkCommit returns an error unless commit is after start.
func checkCommit(start, commit uint64) error {
	if commit <= start {
		return fmt.Errorf("commit: timestamp %d is not after the start timestamp %d", commit, start)
	}
	return nil
}

// checkIsolationLevel returns an error if req is a read at an unsupported level.
func checkIsolationLevel(req proto.Message) error {
	if !IsRead(req) {
		return nil
	}
	level := req.(wire.Call).GetContext().GetIsolationLevel()
	if level != kvrpcpb.IsolationLevel_SI && level != kvrpcpb.IsolationLevel_RC {
		return fmt.Errorf("unsupported isolation level %d: use SI or RC (RCCheckTS is not implemented)", level)
	}
	return nil
}

// checkLockTTL returns an error if req would give locks a TTL above lockTTLMax.
func checkLockTTL(req proto.Message) error {
	var ttl uint64
	switch r := req.(type) {
	case interface{ GetLockTtl() uint64 }:
		ttl = r.GetLockTtl()
	case *kvrpcpb.TxnHeartBeatRequest:
		ttl = r.GetAdviseLockTtl()
	}
	if ttl > lockTTLMax {
		return fmt.Errorf("lock TTL too large: %d ms (limit: %d ms)", ttl, uint64(lockTTLMax))
	}
	return nil
}
