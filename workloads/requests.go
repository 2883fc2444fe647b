package workloads

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/workloads/internal/padding"
)

// Requests is required by the revisions workload. It is the key-value API of a store that numbers
// its changes, as etcd does. Keys have a version, which counts the puts since their creation.
type Requests interface {
	// Execute performs a request atomically. Errors have the same meaning as for writes. A request
	// that names a compacted or a future revision is refused as a whole; in the second case the
	// error wraps ErrFutureRevision.
	Execute(ctx context.Context, r Request) (Response, error)
}

// ErrFutureRevision indicates that the store has not reached the revision of a request.
var ErrFutureRevision = errors.New("the revision is in the future")

// Request is a single step in Then or, if Txn is set, a transaction. A transaction performs Then if
// all conditions in If hold, and Else otherwise. Each branch consists of reads, then writes of
// disjoint keys, and then more reads.
type Request struct {
	// Txn is set for a transaction.
	Txn bool `json:"txn,omitempty"`
	// If holds the conditions of a transaction.
	If []Entry `json:"if,omitempty"`
	// Then is never empty.
	Then []RequestStep `json:"then,omitempty"`
	// Else is empty unless Txn is set.
	Else []RequestStep `json:"else,omitempty"`
}

// Kinds of steps in addition to checker.Get, Put, Delete and Compact. Grant creates
// RequestStep.Lease, which must not expire during the run. Revoke deletes the lease and its keys.
const (
	Grant  checker.OpKind = "grant"
	Revoke checker.OpKind = "revoke"
)

// RequestStep is one operation of a request. Transactions contain only gets, puts and deletes.
type RequestStep struct {
	// Kind decides which of the other fields apply.
	Kind checker.OpKind `json:"kind,omitempty"`
	// Key is the target or, if End is set, the start of the range [Key, End).
	Key string `json:"key,omitempty"`
	// End is the exclusive end of the range, or "" for a single key.
	End string `json:"end,omitempty"`
	// Value is the value of a put.
	Value string `json:"value,omitempty"`
	// Revision is the revision to compact or to read; 0 reads the current state.
	Revision int64 `json:"revision,omitempty"`
	// Lease is the lease to grant or revoke. For a put, it is the key's lease, or 0.
	Lease int64 `json:"lease,omitempty"`
	// Limit is the maximum number of entries to read, or 0 for no limit.
	Limit int64 `json:"limit,omitempty"`
	// KeysOnly makes a read omit the values.
	KeysOnly bool `json:"keys_only,omitempty"`
	// CountOnly makes a read return only Result.Count.
	CountOnly bool `json:"count_only,omitempty"`
	// Descend makes a read return the highest keys first.
	Descend bool `json:"descend,omitempty"`
	// Local reads the node's own state, which may be stale.
	Local bool `json:"local,omitempty"`
	// Previous requests the entries that a write replaces.
	Previous bool `json:"previous,omitempty"`
	// Physical makes a compaction wait until the data is removed.
	Physical bool `json:"physical,omitempty"`
}

// Entry is a key with its value, the revision of its last change and its version. In Request.If, it
// is a condition on the key.
type Entry struct {
	checker.KV
	checker.Condition
}

// Response is the response to a Request.
type Response struct {
	// Revision is the revision of the store after the request.
	Revision int64
	// TookElse reports whether a condition of a transaction failed.
	TookElse bool
	// Results has an element for each step of the branch taken.
	Results []Result
}

// Result is the result of a step.
type Result struct {
	// Entries holds the entries that were read or, with RequestStep.Previous, replaced.
	Entries []Entry
	// Count is the number of keys in the range of a read, ignoring its limit, or the number of keys
	// deleted.
	Count int64
}

// end returns the end of the step's range, which may hold a single key.
func (s RequestStep) end() string { return max(s.End, s.Key+"\x00") }

// hasChanged reports whether a put or a delete with the given result has changed a key.
func (s RequestStep) hasChanged(result Result) bool {
	return s.Kind == checker.Put || (s.Kind == checker.Delete && result.Count > 0)
}

// A requestRecord records a request as operations on single keys and scans, which is the form that
// package checker/revision checks.
type requestRecord struct {
	*Ctx
	// base has the invocation time, and later the node that responded.
	base checker.Op
}

// execute performs a request and records it. keys must include all existing keys that the request
// can delete.
func (c *Ctx) execute(r Request, keys []string) (Response, error) {
	abbreviated := r.withSteps(func(s *RequestStep) { s.Value = padding.Abbreviate(s.Value) })
	defer c.endCall(c.beginCall(Call{Kind: callExecute, Request: abbreviated, Keys: slices.Clone(keys)}))
	rec := requestRecord{Ctx: c, base: checker.Op{Invoke: c.invocationTime()}}
	// The branch is unknown until the response, so the writes of both are invoked. steps and writes
	// belong to the branch taken.
	steps := r.Then
	writes := rec.beginWrites(r.Then, keys)
	others := rec.beginWrites(r.Else, keys)

	changes := slices.ContainsFunc(slices.Concat(r.Then, r.Else), func(s RequestStep) bool { return s.Kind.Writes() })
	resp, err := request(c, access(changes), func(ctx context.Context, kv Requests) (Response, error) {
		return kv.Execute(ctx, r)
	})
	if resp.TookElse {
		steps = r.Else
		writes, others = others, writes
	}
	if err == nil && len(resp.Results) != len(steps) {
		err = fmt.Errorf("a request with %d steps returned %d results", len(steps), len(resp.Results))
		c.Fail(completeResponses, "%v", err)
	}
	if err != nil {
		bothBranches := slices.Concat(writes, others)
		rec.endFailure(r, slices.Concat(bothBranches...), err)
		c.describeResponse(func() string { return formatError(err.Error(), errors.Is(err, ErrNoEffect)) })
		return Response{}, err
	}
	c.describeResponse(func() string { return resp.format(steps) })

	if pos := c.position(); pos != nil {
		rec.base.Store = pos.Store
	}
	for _, op := range slices.Concat(others...) {
		c.endAs(op, Declined(errors.New("the transaction took the other branch")))
	}

	// Conditions, the first reads and the previous entries of writes show the revision before.
	before := resp.Revision
	for i, s := range steps {
		if s.hasChanged(resp.Results[i]) {
			before = resp.Revision - 1
		}
	}
	rec.addConditions(r.If, !resp.TookElse, before)
	rec.endSteps(steps, writes, resp, before)
	return resp, nil
}

// addConditions records the conditions of a transaction, which were evaluated at the given
// revision. held reports whether all of them were true.
func (r requestRecord) addConditions(conditions []Entry, held bool, revision int64) {
	if !held && len(conditions) != 1 {
		return // any of the conditions may be false
	}
	for _, e := range conditions {
		r.add(checker.Op{
			Kind:     checker.Compare,
			Key:      e.Key,
			Swapped:  held,
			Revision: revision,
			Detail:   &checker.Detail{If: &e.Condition},
		})
	}
}

// endSteps records the results of the branch that was taken. writes is the result of beginWrites
// for its steps, and before is the revision of the store before the request.
func (r requestRecord) endSteps(steps []RequestStep, writes [][]*checker.Op, resp Response, before int64) {
	// Reads that follow a write see the new revision.
	revision := before
	for i, s := range steps {
		result := resp.Results[i]
		if s.Kind == checker.Get {
			r.addRead(s, result, revision)
			continue
		}
		// The count of a delete and the previous entries of a write amount to a read.
		if s.Kind == checker.Delete || (s.Kind == checker.Put && s.Previous) {
			r.addRead(RequestStep{Key: s.Key, End: s.End, CountOnly: !s.Previous}, result, before)
		}

		revision = resp.Revision
		deletedAll := result.Count == int64(len(writes[i]))
		for _, op := range writes[i] {
			op.Revision = revision
			op.Store = r.base.Store
			// A delete found the key if it deleted every candidate, or if it returned the key.
			returned := slices.ContainsFunc(result.Entries, func(e Entry) bool { return e.Key == op.Key })
			op.Found = s.Kind == checker.Delete && (deletedAll || returned)
			r.endAs(op, nil)
		}
	}
}

// beginWrites records the invocation of the changes of each step. A range deletion or a revocation
// becomes a delete of each of keys that it may remove. The result is indexed like steps.
func (r requestRecord) beginWrites(steps []RequestStep, keys []string) [][]*checker.Op {
	all := make([][]*checker.Op, len(steps))
	batch := r.Rec.Len() + 1
	for i, s := range steps {
		detail := &checker.Detail{Batch: batch, Lease: s.Lease}
		op := checker.Op{Kind: s.Kind, Key: s.Key, Value: padding.Abbreviate(s.Value), Detail: detail}
		switch s.Kind {
		case checker.Put:
			all[i] = append(all[i], r.begin(op))
		case checker.Compact:
			op.Value = fmt.Sprint(s.Revision)
			all[i] = append(all[i], r.Rec.Begin(op, r.base.Invoke))
		case checker.Delete, Revoke:
			for _, key := range keys {
				inRange := s.Key <= key && key < s.end()
				if s.Kind == Revoke || inRange {
					op.Kind = checker.Delete
					op.Key = key
					all[i] = append(all[i], r.begin(op))
				}
			}
		}
	}
	return all
}

// endFailure records a request that failed. It is represented by its writes, and by the read of
// the highest revision, which must be in the future if any is. A refusal as compacted is not
// checked, since faults and the store itself may compact too.
func (r requestRecord) endFailure(req Request, writes []*checker.Op, err error) {
	future := errors.Is(err, ErrFutureRevision)
	for _, op := range writes {
		op.Detail.Future = future && op.Kind == checker.Compact
		r.endAs(op, err)
	}

	isRead := func(s RequestStep) bool { return s.Kind == checker.Get }
	if reads := xslices.Filter(slices.Concat(req.Then, req.Else), isRead); len(reads) > 0 {
		s := slices.MaxFunc(reads, func(a, b RequestStep) int { return cmp.Compare(a.Revision, b.Revision) })
		detail := &checker.Detail{AsOf: s.Revision, Future: future && s.Revision > 0 && !s.Local}
		op := r.Rec.Begin(checker.Op{Kind: checker.Get, Key: s.Key, Detail: detail}, r.base.Invoke)
		r.endAs(op, err)
	}
}

// addRead records a read that was evaluated when the store had the given revision.
func (r requestRecord) addRead(s RequestStep, result Result, revision int64) {
	d := &checker.Detail{
		AsOf:      s.Revision,
		Local:     s.Local,
		KeysOnly:  s.KeysOnly,
		CountOnly: s.CountOnly,
		Count:     &result.Count,
	}
	op := checker.Op{
		Kind:     checker.Scan,
		Start:    s.Key,
		End:      s.end(),
		Limit:    int(s.Limit),
		Revision: revision,
		Detail:   d,
	}
	if s.Local {
		// A local read may be stale, so its revision says what it saw but not when it took effect.
		d.AsOf = cmp.Or(s.Revision, revision)
		op.Revision = 0
	}

	entries := slices.Clone(result.Entries)
	if s.Descend && !s.CountOnly {
		// As in Ctx.scan, a truncated result is recorded as a complete scan of a smaller range.
		slices.Reverse(entries)
		if s.Limit > 0 && len(entries) == op.Limit {
			op.Start = max(op.Start, entries[0].Key)
			op.Limit = 0
			d.Count = nil
		}
	}
	for _, e := range entries {
		op.Pairs = append(op.Pairs, checker.KV{Key: e.Key, Value: padding.Abbreviate(e.Value)})
		d.Seen = append(d.Seen, e.Condition)
	}

	// A read of one key is recorded as a get, unless its result is malformed, which only a scan can
	// show.
	if s.End == "" && !s.CountOnly && checker.ScanFormViolation(&op) == "" {
		pairs := op.Pairs
		op = checker.Op{Kind: checker.Get, Key: s.Key, Revision: op.Revision, Detail: d}
		d.Count = nil
		op.Found = len(pairs) > 0
		if op.Found {
			op.Read = pairs[0].Value
		}
	}
	r.add(op)
}

// add records a successful operation that changed nothing.
func (r requestRecord) add(op checker.Op) {
	op.Store = r.base.Store
	recorded := r.Rec.Begin(op, r.base.Invoke)
	r.endAs(recorded, nil)
}
