package workloads

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"ordeal/checker"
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
	Txn        bool
	If         []Entry
	Then, Else []Step
}

// Kinds of steps in addition to checker.Get, Put, Delete and Compact. Grant creates Step.Lease,
// which must not expire during the run. Revoke deletes the lease and its keys.
const (
	Grant  checker.OpKind = "grant"
	Revoke checker.OpKind = "revoke"
)

// Step is one operation of a request. Transactions contain only gets, puts and deletes.
type Step struct {
	Kind checker.OpKind
	// Key is the target or, if End is set, the start of the range [Key, End).
	Key, End string
	// Value is the value of a put.
	Value string
	// Revision is the revision to compact or to read; 0 reads the current state.
	Revision int64
	// Lease is the lease to grant or revoke. For a put, it is the key's lease, or 0.
	Lease int64
	// Limit is the maximum number of entries to read, or 0 for no limit.
	Limit int64
	// KeysOnly makes a read omit the values.
	KeysOnly bool
	// CountOnly makes a read return only Result.Count.
	CountOnly bool
	// Descend makes a read return the highest keys first.
	Descend bool
	// Local reads the node's own state, which may be stale.
	Local bool
	// Previous requests the entries that a write replaces.
	Previous bool
	// Physical makes a compaction wait until the data is removed.
	Physical bool
}

// Entry is a key with its value, the revision of its last change and its version. In Request.If, it
// is a condition on the key.
type Entry struct {
	checker.KV
	checker.Condition
}

// Response is the response to a Request. Results has an element for each step of the branch taken.
type Response struct {
	// Revision is the revision of the store after the request.
	Revision int64
	// TookElse reports whether a condition of a transaction failed.
	TookElse bool
	Results  []Result
}

// Result is the result of a step. Count is the number of keys in the range of a read, ignoring its
// limit, or the number of keys deleted.
type Result struct {
	Entries []Entry
	Count   int64
}

// end returns the end of the step's range, which may hold a single key.
func (s Step) end() string { return max(s.End, s.Key+"\x00") }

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
	rec := requestRecord{Ctx: c, base: checker.Op{Invoke: c.Proc.Now()}}
	// The branch is unknown until the response, so the writes of both are invoked. steps and writes
	// belong to the branch taken.
	steps := r.Then
	writes := rec.beginWrites(r.Then, keys)
	others := rec.beginWrites(r.Else, keys)
	changes := slices.ContainsFunc(slices.Concat(r.Then, r.Else), func(s Step) bool { return s.Kind.Writes() })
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
		rec.endFailure(r, slices.Concat(slices.Concat(writes, others)...), err)
		return Response{}, err
	}
	if at := c.position(); at != nil {
		rec.base.Store = at.Store
	}
	for _, op := range slices.Concat(others...) {
		c.endAs(op, NoEffect(errors.New("the transaction took the other branch")))
	}
	// Conditions, the first reads and the previous entries of writes show the revision before.
	before := resp.Revision
	for i, s := range steps {
		if s.Kind == checker.Put || s.Kind == checker.Delete && resp.Results[i].Count > 0 {
			before = resp.Revision - 1
		}
	}
	for _, e := range r.If {
		if !resp.TookElse || len(r.If) == 1 { // otherwise any of the conditions may be false
			rec.add(checker.Op{
				Kind:     checker.Compare,
				Key:      e.Key,
				Swapped:  !resp.TookElse,
				Revision: before,
				Detail:   &checker.Detail{If: &e.Condition},
			})
		}
	}
	at := before
	for i, s := range steps {
		result := resp.Results[i]
		switch {
		case s.Kind == checker.Get:
			rec.addRead(s, result, at)
			continue
		case s.Kind == checker.Delete || s.Kind == checker.Put && s.Previous:
			rec.addRead(Step{Key: s.Key, End: s.End, CountOnly: !s.Previous}, result, before)
		}
		at = resp.Revision
		for _, op := range writes[i] {
			op.Revision = at
			op.Store = rec.base.Store
			// A delete found the key if it deleted every candidate, or if it returned the key.
			op.Found = s.Kind == checker.Delete && (result.Count == int64(len(writes[i])) ||
				slices.ContainsFunc(result.Entries, func(e Entry) bool { return e.Key == op.Key }))
			c.endAs(op, nil)
		}
	}
	return resp, nil
}

// beginWrites records the invocation of the changes of each step. A range deletion or a revocation
// becomes a delete of each of keys that it may remove. The result is indexed like steps.
func (r requestRecord) beginWrites(steps []Step, keys []string) [][]*checker.Op {
	all := make([][]*checker.Op, len(steps))
	batch := r.Rec.Len() + 1
	for i, s := range steps {
		detail := &checker.Detail{Batch: batch, Lease: s.Lease}
		op := checker.Op{Kind: s.Kind, Key: s.Key, Value: short(s.Value), Detail: detail}
		switch s.Kind {
		case checker.Put:
			all[i] = append(all[i], r.begin(op))
		case checker.Compact:
			op.Value = fmt.Sprint(s.Revision)
			all[i] = append(all[i], r.Rec.Begin(op, r.base.Invoke))
		case checker.Delete, Revoke:
			for _, key := range keys {
				op.Kind = checker.Delete
				op.Key = key
				if s.Kind == Revoke || s.Key <= key && key < s.end() {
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
	reads := slices.DeleteFunc(slices.Concat(req.Then, req.Else), func(s Step) bool { return s.Kind != checker.Get })
	if len(reads) > 0 {
		s := slices.MaxFunc(reads, func(a, b Step) int { return int(a.Revision - b.Revision) })
		detail := &checker.Detail{AsOf: s.Revision, Future: future && s.Revision > 0 && !s.Local}
		op := checker.Op{Kind: checker.Get, Key: s.Key, Detail: detail}
		r.endAs(r.Rec.Begin(op, r.base.Invoke), err)
	}
}

// addRead records a read that was evaluated when the store had the given revision.
func (r requestRecord) addRead(s Step, result Result, revision int64) {
	d := &checker.Detail{
		AsOf:      s.Revision,
		Local:     s.Local,
		KeysOnly:  s.KeysOnly,
		CountOnly: s.CountOnly,
		Count:     &result.Count,
	}
	op := checker.Op{Kind: checker.Scan, Start: s.Key, End: s.end(), Limit: int(s.Limit), Revision: revision, Detail: d}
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
		op.Pairs = append(op.Pairs, checker.KV{Key: e.Key, Value: short(e.Value)})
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
	r.endAs(r.Rec.Begin(op, r.base.Invoke), nil)
}
