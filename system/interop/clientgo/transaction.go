package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"maps"
	"slices"
	"strings"
	"time"

	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/txnkv"
	tikvtxn "github.com/tikv/client-go/v2/txnkv/transaction"
)

const (
	// One in forUpdateOdds pessimistic transactions reads its accounts by locking them.
	forUpdateOdds = 8
	// One in entriesOdds other transactions reads their entries.
	entriesOdds = 100
	// lockAttemptsMax bounds the attempts to lock a key that other transactions keep writing.
	lockAttemptsMax = 3
	// lockWaitMS is the time in milliseconds for which some statements wait for a lock. The others
	// wait until their deadline, or not at all.
	lockWaitMS = 50
	// The timeout of an optional statement is between statementTimeoutMin and statementTimeoutMax.
	statementTimeoutMin = 200 * time.Microsecond
	statementTimeoutMax = 20 * time.Millisecond
)

// transaction is a transaction of client-go. It meets the conditions of snapshot isolation that
// docs/store/protocol.md states.
type transaction struct {
	*txnkv.KVTxn
	cluster *cluster
	// seen holds the values that the transaction has read, by account.
	seen map[string]string
	// hasPrimary is set once a statement has locked its keys.
	hasPrimary bool
	// newPrimary is set if an earlier statement has failed. The library then chooses the primary
	// key again, although locks that name the old one may remain.
	newPrimary bool
}

// begin starts a transaction with random options, and reads the accounts.
func begin(ctx context.Context, c conn, accounts []string) ([]*string, error) {
	startTS, err := c.GetTimestamp(ctx)
	if err != nil {
		return nil, rejected(err)
	}
	txn, err := c.Begin(tikv.WithStartTS(startTS))
	if err != nil {
		return nil, rejected(err)
	}
	t := &transaction{KVTxn: txn, cluster: c, seen: map[string]string{}}
	t.SetPessimistic(oneIn(2))
	t.SetEnableAsyncCommit(oneIn(2))
	t.SetEnable1PC(oneIn(3))
	t.SetCommitCallback(t.logCommit)
	// A tiny batch gives each key a request of its own, as in a large transaction.
	kv.TxnCommitBatchSize.Store(pick(1, kv.DefTxnCommitBatchSize, kv.DefTxnCommitBatchSize))
	t.GetSnapshot().SetReplicaRead(pick(kv.ReplicaReadLeader, kv.ReplicaReadLeader, kv.ReplicaReadMixed))
	if err := t.read(ctx, accounts); err != nil {
		return nil, t.abort(err)
	}
	c.current = t

	values := make([]*string, len(accounts))
	for i, account := range accounts {
		if value := t.seen[account]; value != "" {
			values[i] = &value
		}
	}
	return values, nil
}

// read fills t.seen.
func (t *transaction) read(ctx context.Context, accounts []string) (err error) {
	var read reader
	switch {
	case t.IsPessimistic() && oneIn(forUpdateOdds):
		// These values may be newer than the snapshot, but stay current until the commit.
		t.seen, err = t.lock(ctx, toKeys(accounts))
		return err
	case oneIn(entriesOdds):
		read = scanEntries
	case oneIn(2):
		read = pick[reader](readKey, readKey, scanKey)
	default:
		entries, err := t.BatchGet(ctx, toKeys(accounts))
		for _, account := range accounts {
			t.seen[account] = string(entries[account].Value)
		}
		return err
	}
	for _, account := range accounts {
		t.seen[account], err = read(ctx, t.GetSnapshot(), account)
		if err != nil {
			return err
		}
	}
	return nil
}

// commit writes the accounts and commits the current transaction. Like an application, it relies
// on the library to report when the outcome is unknown.
func commit(ctx context.Context, c conn, writes map[string]string) error {
	t := c.current
	if t.IsPessimistic() && len(writes) > 0 {
		if err := t.lockUnchanged(ctx, slices.Collect(maps.Keys(writes))); err != nil {
			return t.abort(err)
		}
	}
	for account, value := range writes {
		if err := t.write(ctx, account, value); err != nil {
			return t.abort(err)
		}
	}
	err := t.Commit(ctx)
	if err == nil {
		return nil
	}
	err = fmt.Errorf("commit of %d: %w", t.StartTS(), err)
	if errors.Is(err, tikverr.ErrResultUndetermined) {
		return err
	}
	return rejected(err)
}

// write buffers the new value of an account, and the entry for the text that was appended.
func (t *transaction) write(ctx context.Context, account, value string) error {
	old := t.seen[account]
	appended, ok := strings.CutPrefix(value, old)
	if !ok {
		return fmt.Errorf("write %s: this program supports only appends", account)
	}
	if err := t.Set([]byte(account), []byte(value)); err != nil || appended == "" {
		return err
	}
	// No other transaction writes this key, so its lock is optional.
	key := entryKey(account, len(old), t.StartTS())
	if t.IsPessimistic() && oneIn(4) {
		if _, err := t.lock(ctx, [][]byte{key}); err != nil {
			return err
		}
	}
	return t.Set(key, []byte(appended))
}

// lockUnchanged locks the accounts, and returns an error if one has changed since it was read.
// Accounts only grow, so an equal value is the same version.
func (t *transaction) lockUnchanged(ctx context.Context, accounts []string) error {
	current := map[string]string{}
	if oneIn(2) {
		maps.Copy(current, t.lockOptionally(ctx))
	}
	// Separate statements lock in a random order, and so can deadlock.
	for statement := range slices.Chunk(accounts, pick(1, len(accounts))) {
		values, err := t.lock(ctx, toKeys(statement))
		if err != nil {
			return err
		}
		maps.Copy(current, values)
	}
	for _, account := range accounts {
		// An account without a value here has been locked since it was read.
		if value, ok := current[account]; ok && value != t.seen[account] {
			return fmt.Errorf("write conflict on %s", account)
		}
	}
	return nil
}

// lockOptionally runs a statement that locks random keys within a short timeout. It returns the
// result of lockOnce, or nil after an error. As in SQL, the transaction survives that error.
func (t *transaction) lockOptionally(ctx context.Context) map[string]string {
	var keys [][]byte
	for account := range t.seen {
		keys = append(keys, unusedKeys(account, t.StartTS())...)
		if oneIn(8) {
			keys = append(keys, []byte(account))
		}
	}
	forUpdateTS, err := t.cluster.GetTimestamp(ctx)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, logUniform(statementTimeoutMin, statementTimeoutMax))
	defer cancel()
	values, _ := t.lockOnce(ctx, forUpdateTS, keys)
	return values
}

// lock is like lockOnce, but retries after write conflicts, each time with a new timestamp.
func (t *transaction) lock(ctx context.Context, keys [][]byte) (map[string]string, error) {
	for attempt := 1; ; attempt++ {
		forUpdateTS, err := t.cluster.GetTimestamp(ctx)
		if err != nil {
			return nil, err
		}
		values, err := t.lockOnce(ctx, forUpdateTS, keys)
		if !tikverr.IsErrWriteConflict(err) || attempt == lockAttemptsMax {
			return values, err
		}
	}
}

// lockOnce runs a statement that locks keys. It returns the latest values of those that the
// transaction had not locked before, with "" for an absent key.
func (t *transaction) lockOnce(ctx context.Context, forUpdateTS uint64, keys [][]byte) (map[string]string, error) {
	options := kv.NewLockCtx(forUpdateTS, pick(kv.LockNoWait, lockWaitMS, kv.LockAlwaysWait), time.Now())
	options.InitReturnValues(len(keys))
	// In this mode, which TiDB calls fair locking, a write conflict does not prevent the lock.
	isFair := len(keys) == 1 && oneIn(3)
	if isFair {
		t.StartAggressiveLocking()
	}
	if err := t.LockKeys(ctx, options, keys...); err != nil {
		if isFair {
			t.CancelAggressiveLocking(ctx)
		}
		t.newPrimary = t.newPrimary || !t.hasPrimary
		return nil, err
	}
	if isFair {
		t.DoneAggressiveLocking(ctx)
	}
	t.hasPrimary = true
	values := map[string]string{}
	options.IterateValuesNotLocked(func(key, value []byte) { values[string(key)] = string(value) })
	return values, nil
}

// abort rolls the transaction back, and returns the operation's error. The rollback runs in the
// background, because it takes no context.
func (t *transaction) abort(cause error) error {
	go func() { _ = t.Rollback() }() // any remaining locks expire
	return rejected(cause)
}

// logCommit logs the protocol that a successful commit has used. The library may have fallen back
// from the one that was requested. infoJSON encodes a TxnInfo.
func (t *transaction) logCommit(infoJSON string, commitErr error) {
	if commitErr != nil {
		return
	}
	var info tikvtxn.TxnInfo
	if err := json.Unmarshal([]byte(infoJSON), &info); err != nil {
		log.Fatal("decode the description of a commit: ", err)
	}
	locking := "optimistic"
	if t.IsPessimistic() {
		locking = "pessimistic"
	}
	log.Printf("committed %s %s start_ts=%d commit_ts=%d new_primary=%t",
		locking, info.TxnCommitMode, info.StartTS, info.CommitTS, t.newPrimary)
}

// toKeys returns the keys of accounts. Each has a buffer of its own, which the library may keep.
func toKeys(accounts []string) (keys [][]byte) {
	for _, account := range accounts {
		keys = append(keys, []byte(account))
	}
	return keys
}
