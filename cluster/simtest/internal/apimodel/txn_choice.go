package apimodel

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	kv "ordeal/internal/kv/proto/kvrpcpb"
)

// For one-phase and async commit, the store chooses a timestamp above all reads of the region, or
// declines. The model does not know other clients' reads. It first predicts the lowest permitted
// timestamp, and then repeats the prediction with the one in the response. A timestamp that is out
// of bounds does not survive the second prediction, so the responses differ.

// choice is a store's decision about a prewrite. The zero value is the lowest permitted timestamp.
type choice struct {
	// declined is true if the store falls back to two phases.
	declined bool
	// ts is the timestamp in the response.
	ts uint64
}

// chooseCommit completes a successful prewrite that requests one-phase or async commit. fresh lists
// the keys that it has locked, and held the locks that the transaction had already prewritten.
func (pr *Prediction) chooseCommit(r *kv.PrewriteRequest, fresh []string, held []*kv.LockInfo) *kv.PrewriteResponse {
	// A retry cannot commit in one phase, and cannot revoke an earlier fallback.
	onePhase := r.TryOnePc && len(held) == 0
	async := r.UseAsyncCommit
	heldBound := r.StartVersion + 1
	for _, lock := range held {
		async = async && lock.UseAsyncCommit
		heldBound = max(heldBound, lock.MinCommitTs)
	}
	if len(fresh) == 0 {
		return granted(onePhase, async, heldBound)
	}

	commit := pr.lowestCommit(r, fresh)
	// The response has the highest bound of all locks, which may conceal that of the fresh ones.
	concealed := len(held) > 0 && pr.choice.ts <= heldBound
	if !concealed && pr.choice.ts > commit {
		commit = pr.choice.ts
		pr.Next.impliedRead = max(pr.Next.impliedRead, commit-1)
	}
	exceedsLimit := func(ts uint64) bool { return r.MaxCommitTs != 0 && ts > r.MaxCommitTs }
	if pr.choice.declined || exceedsLimit(commit) {
		onePhase = false
		async = false
	}

	for _, key := range fresh {
		k := pr.Next.keys[key] // its lock is new, so no other state shares it
		switch {
		case onePhase:
			k = pr.recordOutcome(k, r.StartVersion, commit)
		case async:
			k.lock.UseAsyncCommit = true
			k.lock.MinCommitTs = commit
			k.boundUnknown = concealed
			if bytes.Equal(k.lock.Key, r.PrimaryLock) {
				k.lock.Secondaries = r.Secondaries
			}
		default:
			// A store that falls back may still raise the bound, but not beyond the limit.
			k.boundUnknown = !exceedsLimit(pr.before.readAt[key] + 1)
		}
		pr.Next.keys[key] = k
	}
	return granted(onePhase, async, max(commit, heldBound))
}

// lowestCommit returns the lowest timestamp at which a store may commit the freshly locked keys.
func (pr *Prediction) lowestCommit(r *kv.PrewriteRequest, fresh []string) uint64 {
	lowest := max(r.StartVersion, r.ForUpdateTs) + 1
	for _, key := range fresh {
		k := pr.Next.keys[key]
		lowest = max(lowest, k.lock.MinCommitTs, k.committedAt+1, pr.before.readAt[key]+1)
	}
	return lowest
}

// granted returns the response to a successful prewrite. One-phase commit takes precedence.
func granted(onePhase, async bool, ts uint64) *kv.PrewriteResponse {
	switch {
	case onePhase:
		return &kv.PrewriteResponse{OnePcCommitTs: ts}
	case async:
		return &kv.PrewriteResponse{MinCommitTs: ts}
	}
	return &kv.PrewriteResponse{}
}

// mayCommitOutOfOrder reports whether a client that resolves a transaction's locks could commit one
// of them below an earlier commit of its key. A real transaction rules this out by listing all of
// its keys, as secondaries or in a one-phase commit.
func (m *Model) mayCommitOutOfOrder(start uint64) bool {
	lowest, committed := m.commits[start]
	if !committed {
		lowest = latest
	}
	var lastCommit uint64
	//tidy:maporder computes a minimum and a maximum
	for _, k := range m.keys {
		if !k.isLockedBy(start) {
			continue
		}
		lastCommit = max(lastCommit, k.committedAt)
		if k.lock.UseAsyncCommit {
			lowest = min(lowest, k.lock.MinCommitTs)
		}
	}
	return lowest <= lastCommit
}

// recordRead records the timestamp at which the call has observed its keys, if there is one.
func (pr *Prediction) recordRead() {
	var ts uint64
	switch r := pr.call.(type) {
	case *kv.GetRequest:
		ts = r.Version
	case *kv.BatchGetRequest:
		ts = r.Version
	case *kv.ScanRequest:
		if r.Limit > 0 {
			ts = r.Version
		}
	case *kv.ScanLockRequest:
		ts = r.MaxVersion
	case *kv.CheckTxnStatusRequest:
		ts = r.CurrentTs
	case *kv.PessimisticLockRequest:
		ts = r.ForUpdateTs
	case *kv.PrewriteRequest:
		if slices.ContainsFunc(r.Mutations, func(m *kv.Mutation) bool { return m.Op == kv.Op_CheckNotExists }) {
			ts = r.StartVersion
		}
	}
	failed := pr.Next == pr.before
	if ts == 0 || ts == latest || failed {
		return
	}
	pr.Next.readAt = maps.Clone(pr.before.readAt)
	for _, key := range pr.keys {
		pr.Next.readAt[key] = max(pr.Next.readAt[key], ts)
	}
}

// adoptChoices repeats the prediction of a valid call with the choices that its response reveals.
func (pr *Prediction) adoptChoices(got proto.Message) {
	switch g := got.(type) {
	case *kv.PrewriteResponse:
		ts := max(g.OnePcCommitTs, g.MinCommitTs)
		*pr = *pr.before.predictChoice(pr.call, pr.region, false /* misaddressed */, choice{declined: ts == 0, ts: ts})
	case *kv.ScanLockResponse:
		*pr = *pr.before.withBounds(g.Locks).Predict(pr.call, pr.region, false /* misaddressed */)
	}
}

// withBounds returns a model whose unknown minimum commit timestamps are raised to those of locks.
// No commit was acknowledged at such a bound, so a reader may have pushed it ahead of PD.
func (m *Model) withBounds(locks []*kv.LockInfo) *Model {
	next := *m
	next.keys = maps.Clone(m.keys)
	for _, lock := range locks {
		k := m.keys[string(lock.Key)]
		if !k.boundUnknown {
			continue
		}
		k.boundUnknown = false
		if lock.MinCommitTs > k.lock.MinCommitTs {
			k.lock = proto.CloneOf(k.lock)
			k.lock.MinCommitTs = lock.MinCommitTs
		}
		next.keys[string(lock.Key)] = k
	}
	return &next
}

// Probe returns a call that reveals the timestamps that a store has put in locks without reporting
// them, or nil if there are none. The model cannot predict other calls until Probe returns nil. The
// call is for the region of its start key.
func (m *Model) Probe() *kv.ScanLockRequest {
	for _, key := range slices.Sorted(maps.Keys(m.keys)) {
		if m.keys[key].boundUnknown {
			return &kv.ScanLockRequest{
				Context:    &kv.Context{},
				StartKey:   []byte(key),
				EndKey:     []byte(m.prefix + "\xff"),
				MaxVersion: latest,
			}
		}
	}
	return nil
}

// CheckTimestamp returns an error if a store's choice lies in the future of now, a timestamp that
// PD has allocated after the last call. A transaction that starts later could miss such a commit.
func (m *Model) CheckTimestamp(now uint64) error {
	if m.impliedRead > now {
		return fmt.Errorf("a store chose the commit timestamp %d, but PD later allocated %d", m.impliedRead+1, now)
	}
	return nil
}
