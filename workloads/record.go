package workloads

import (
	"context"
	"errors"
	"slices"

	"ordeal/checker"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/workloads/internal/opclock"
	"ordeal/workloads/internal/padding"
	"ordeal/world"
)

// recordRun is what the clients of a run have learned from the operations that they have recorded.
type recordRun struct {
	clock opclock.Clock
	// lastWritten is the key of the latest acknowledged write, which was sent at lastWriteSent.
	lastWritten   string
	lastWriteSent world.Time
	// partialReads counts the multi-key reads that were served in parts.
	partialReads uint64
	// reportedReadSkew is set once a multi-key read was reported for observing two states of one
	// region.
	reportedReadSkew bool
	// reportedRejectedDelete is set once a deletion was reported for taking effect despite being
	// rejected.
	reportedRejectedDelete bool
}

// keyState is the last known state of a key.
type keyState struct {
	// known is false after an unknown outcome.
	known bool
	// found is false if the key was absent.
	found bool
	value string
}

// absent is the state of a key that is known not to exist. The zero keyState is the unknown state.
var absent = keyState{known: true}

func present(value string) keyState { return keyState{known: true, found: true, value: value} }

func stateOf(v Value) keyState { return keyState{known: true, found: v.Found, value: v.Value} }

// positions returns the log positions of the last response, or nil if the client does not report
// them.
func (c *Ctx) positions() []LogPosition {
	if p, ok := c.Client.(LogPositions); ok {
		return p.Positions()
	}
	return nil
}

// position returns the log position of the last response, or nil unless there is exactly one.
func (c *Ctx) position() *LogPosition {
	if all := c.positions(); len(all) == 1 {
		return &all[0]
	}
	return nil
}

// boundNode returns the node to which the client of a real server sends its requests, or 0. Unlike
// a log position, it is also known without a response.
func (c *Ctx) boundNode() uint64 {
	if b, ok := c.Client.(interface{ Node() uint64 }); ok {
		return b.Node()
	}
	return 0
}

// wasAtomic reports whether the last call succeeded and was atomic.
func (c *Ctx) wasAtomic(err error) bool { return err == nil && sameSnapshot(c.positions()) }

// begin records the invocation of an operation. It adds the key to those that the run has used.
func (c *Ctx) begin(op checker.Op) *checker.Op {
	if op.Kind != checker.Scan {
		c.Keys.use(op.Key)
	}
	return c.Rec.Begin(op, c.invocationTime())
}

// end records the completion of the client's last call with its log position, and reports whether
// it succeeded.
func (c *Ctx) end(op *checker.Op, err error) bool {
	if pos := c.position(); err == nil && pos != nil {
		op.Region = pos.Region
		op.Epoch = pos.Epoch
		op.Term = pos.Term
		op.ApplyIndex = pos.Index
		op.Store = pos.Store
		op.Revision = pos.Revision
	}
	return c.endAs(op, err)
}

// endIn is like end, but returns the state of the key: after if the call succeeded, and otherwise
// the unknown state.
func (c *Ctx) endIn(after keyState, op *checker.Op, err error) keyState {
	if !c.end(op, err) {
		return keyState{}
	}
	return after
}

// endAs records the outcome of an operation: ok, failed or, for writes only, indeterminate. It
// reports whether the operation succeeded.
func (c *Ctx) endAs(op *checker.Op, err error) bool {
	if op.Store == 0 {
		op.Routes = c.routes
	}
	mutates := op.Kind.Writes() || op.Kind == checker.Compact
	switch {
	case err == nil:
		c.Rec.End(op, checker.Ok, c.completionTime())
		c.Hold.recordWrite(c.ID, op)
		if c.Transitions != nil && !c.isProbing && hasChanged(op) {
			c.Keys.records.lastWritten, c.Keys.records.lastWriteSent = op.Key, op.Invoke
		}
		return true
	case mutates && !errors.Is(err, ErrNoEffect):
		c.Rec.End(op, checker.Unknown, c.completionTime())
	default:
		c.Rec.End(op, checker.Failed, c.completionTime())
	}
	op.Err = err.Error()
	op.ErrKind = kindOfError(err)
	if c.timeout == tailWriteTimeout && op.ErrKind == "" {
		op.ErrKind = checker.Withheld
	}
	op.Store = c.boundNode()
	return false
}

func kindOfError(err error) checker.ErrKind {
	switch {
	case errors.Is(err, ErrUnconfirmed):
		return checker.Unconfirmed
	case errors.Is(err, ErrNoUpdates):
		return checker.NoUpdates
	case errors.Is(err, errors.ErrUnsupported):
		return checker.Unsupported
	case errors.Is(err, ErrClientCrashed), errors.Is(err, ErrWithheld):
		return checker.Withheld
	case errors.Is(err, ErrCompacted), errors.Is(err, ErrFutureRevision), errors.As(err, new(declined)):
		return checker.Declined
	}
	return ""
}

// beginAll records the invocation of a multi-key call, as a copy of op for each key.
func (c *Ctx) beginAll(keys []string, op checker.Op) (ops []*checker.Op) {
	for _, key := range keys {
		op.Key = key
		ops = append(ops, c.begin(op))
	}
	return ops
}

// endAll records the same outcome for all operations of a multi-key call.
func (c *Ctx) endAll(ops []*checker.Op, err error) {
	for _, op := range ops {
		c.end(op, err)
	}
}

// Each of the following operations returns the state of the key, as known to the client after the
// operation.

func (c *Ctx) get(key string) keyState {
	defer c.endCall(c.beginCall(Call{Kind: callGet, Key: key}))
	op := c.begin(checker.Op{Kind: checker.Get, Key: key})
	v, err := c.requestGet(key)
	if err == nil {
		c.recordRead(op, v)
	}
	return c.endIn(stateOf(v), op, err)
}

func (c *Ctx) put(key, value string) keyState {
	defer c.endCall(c.beginCall(Call{Kind: callPut, Key: key, Value: padding.Abbreviate(value)}))
	op := c.begin(checker.Op{Kind: checker.Put, Key: key, Value: padding.Abbreviate(value)})
	err := write(c, func(ctx context.Context, kv KV) error { return kv.Put(ctx, key, value) })
	return c.endIn(present(value), op, err)
}

// delete deletes the key, or reads it if the client cannot delete.
func (c *Ctx) delete(key string) keyState {
	if !c.canDelete() {
		return c.get(key)
	}
	defer c.endCall(c.beginCall(Call{Kind: callDelete, Key: key}))
	op := c.begin(checker.Op{Kind: checker.Delete, Key: key})
	err := write(c, func(ctx context.Context, kv KV) error { return kv.Delete(ctx, key) })
	c.noteUnsupported(callDelete, err)
	return c.endIn(absent, op, err)
}

func (c *Ctx) canDelete() bool { return Supports(c.Client, "Delete") && !c.lacks[callDelete] }

// cas writes value if the key is as expected, or unconditionally if the client cannot compare.
func (c *Ctx) cas(key string, expect keyState, value string) keyState {
	old := Value{Found: expect.found, Value: expect.value}
	if !maySwap(c, old) {
		return c.put(key, value)
	}
	short := padding.Abbreviate(value)
	defer c.endCall(c.beginCall(Call{Kind: callSwap, Key: key, Value: short, Expect: expectedValue(expect)}))
	op := c.begin(checker.Op{Kind: checker.CAS, Key: key, Value: short, Expect: expectedValue(expect)})
	swap, err := c.requestSwap(key, old, value)
	c.noteUnsupported(swapCall(old), err)
	return c.finishSwap(op, swap, err, present(value))
}

// callCreate stands for a compare-and-swap of an absent key in Ctx.lacks.
const callCreate CallKind = "create"

// swapCall returns the key in Ctx.lacks of a compare-and-swap that expects old.
func swapCall(old Value) CallKind {
	if old.Found {
		return callSwap
	}
	return callCreate
}

// maySwap reports whether the client supports a compare-and-swap that expects old, and the system has
// not refused one as unsupported.
func maySwap(c *Ctx, old Value) bool { return CanSwap(c.Client, old) && !c.lacks[swapCall(old)] }

// noteUnsupported keeps the client from repeating a kind of call if err shows that the system lacks
// it, although the client has not declared so. A system that has performed such a call cannot lack it.
func (c *Ctx) noteUnsupported(kind CallKind, err error) {
	if _, isKnown := c.lacks[kind]; isKnown || (err != nil && !errors.Is(err, errors.ErrUnsupported)) {
		return
	}
	if c.lacks == nil {
		c.lacks = map[CallKind]bool{}
	}
	c.lacks[kind] = err != nil
}

func (c *Ctx) canCompareAndDelete() bool {
	return offers[CompareAndDeleter]("CompareAndDelete")(c.Client) && !c.lacks[callCompareAndDelete]
}

func (c *Ctx) compareAndDelete(key, expect string) keyState {
	defer c.endCall(c.beginCall(Call{Kind: callCompareAndDelete, Key: key, Expect: new(padding.Abbreviate(expect))}))
	op := c.begin(checker.Op{Kind: checker.CAD, Key: key, Expect: expectedValue(present(expect))})
	swap, err := request(c, writing, func(ctx context.Context, kv CompareAndDeleter) (Swap, error) {
		return kv.CompareAndDelete(ctx, key, expect)
	})
	c.noteUnsupported(callCompareAndDelete, err)
	return c.finishSwap(op, swap, err, absent)
}

// expectedValue returns checker.Op.Expect for a state, which is nil for an absent key.
func expectedValue(s keyState) *string {
	if !s.found {
		return nil
	}
	return new(padding.Abbreviate(s.value))
}

// finishSwap records the outcome of a conditional write, and returns the key's state: after if the
// write happened, and otherwise the value that it observed, if the client reports one.
func (c *Ctx) finishSwap(op *checker.Op, swap Swap, err error, after keyState) keyState {
	switch {
	case err != nil:
	case swap.Swapped:
		op.Swapped = true
	case swap.Seen == nil:
		op.ReadUnknown = true
		after = keyState{}
	default:
		op.Found = swap.Seen.Found
		op.Read = padding.Abbreviate(swap.Seen.Value)
		after = stateOf(*swap.Seen)
	}
	return c.endIn(after, op, err)
}

// scan returns the pairs read, in ascending order, and reports whether the read was atomic. A
// reverse scan is recorded as a forward scan without a limit. If the limit truncated it, the
// recorded range starts at the lowest key returned.
func (c *Ctx) scan(start, end string, limit int, reverse bool) (seen []checker.KV, isAtomic bool) {
	defer c.endCall(c.beginCall(Call{Kind: callScan, Key: start, End: end, Count: limit, Reverse: reverse}))
	recordedLimit := limit
	if reverse {
		recordedLimit = 0
	}
	op := c.begin(checker.Op{Kind: checker.Scan, Start: start, End: end, Limit: recordedLimit})
	pairs, err := request(c, reading, func(ctx context.Context, kv Ranges) ([]checker.KV, error) {
		return kv.Scan(ctx, start, end, limit, reverse)
	})
	if reverse {
		slices.Reverse(pairs)
		if len(pairs) >= limit {
			op.Start = pairs[0].Key
		}
	}
	for _, p := range pairs {
		op.Pairs = append(op.Pairs, checker.KV{Key: p.Key, Value: padding.Abbreviate(p.Value)})
	}
	c.end(op, err)
	c.checkScanSnapshot(scanLabel(reverse), pairs, err)
	return pairs, c.wasAtomic(err)
}

func scanLabel(reverse bool) string {
	if reverse {
		return "reverse scan"
	}
	return "scan"
}

// deleteRange deletes the keys in [start, end). A range may be deleted in parts, of which one can
// fail, so deleteRange checks that a deletion reported as having no effect deleted nothing. The
// history would reveal that only if a client happened to read the keys. At most one violation is
// reported for all clients.
func (c *Ctx) deleteRange(start, end string) (done string, err error) {
	done, err = request(c, writing, func(ctx context.Context, kv Ranges) (string, error) {
		return kv.DeleteRange(ctx, start, end)
	})
	if errors.Is(err, ErrNoEffect) && done > start && !c.Keys.records.reportedRejectedDelete {
		c.Keys.records.reportedRejectedDelete = true
		deleted := phrase.Range(world.KeyRange{Start: start, End: done})
		c.Fail(rejectedDeletions,
			"range deletion by client %d at %s was reported as not executed, but deleted the keys before %q: %v",
			c.ID, c.Proc.Now(), phrase.Mention(done, deleted.Objects()), err)
	}
	return done, err
}

// deleteKeys deletes the range [keys[0], end), which holds no other keys. It reports whether it
// succeeded.
func (c *Ctx) deleteKeys(keys []string, end string) bool {
	defer c.endCall(c.beginCall(Call{Kind: callDeleteRange, Key: keys[0], End: end, Keys: keys}))
	ops := c.beginAll(keys, checker.Op{Kind: checker.Delete})
	done, err := c.deleteRange(keys[0], end)
	indeterminate := err != nil && !errors.Is(err, ErrNoEffect)
	for _, op := range ops {
		if indeterminate && op.Key < done {
			c.endAs(op, nil) // this part was deleted
			continue
		}
		c.end(op, err)
	}
	return err == nil
}

// A system may serve a multi-key read in parts, one per region. The keys of one region must be read
// from one snapshot: if two parts come from a region whose range did not change, they must have the
// same log index. The exception is a scan, which may continue later in the same region if its
// response became too large.

// sameRange reports whether two positions belong to the same region with the same range.
func (p LogPosition) sameRange(q LogPosition) bool {
	return p.Region != 0 && p.Region == q.Region && p.Epoch.Version == q.Epoch.Version
}

// sameSnapshot reports whether all parts of a response come from one snapshot.
func sameSnapshot(parts []LogPosition) bool {
	for i := 1; i < len(parts); i++ {
		if !parts[i].sameRange(parts[0]) || parts[i].Index != parts[0].Index {
			return false
		}
	}
	return true
}

// checkSnapshot reports a read that observed two states of one region. At most one violation is
// reported for all clients.
func (c *Ctx) checkSnapshot(label string, err error) {
	parts := c.positions()
	if err != nil || len(parts) < 2 {
		return
	}
	c.Keys.records.partialReads++
	for i, q := range parts {
		for _, p := range parts[:i] {
			if p.sameRange(q) && p.Index != q.Index && !c.Keys.records.reportedReadSkew {
				c.Keys.records.reportedReadSkew = true
				c.Fail(AtomicRegionReads,
					"%s by client %d at %s observed two states of one region: "+
						"%s, version %d, was read at index %d and at %d",
					label, c.ID, c.Proc.Now(), phrase.Region(p.Region), p.Epoch.Version, p.Index, q.Index)
			}
		}
	}
}

// checkScanSnapshot calls checkSnapshot for a scan, unless the response is large enough to have
// been paginated.
func (c *Ctx) checkScanSnapshot(label string, pairs []checker.KV, err error) {
	size := xslices.Sum(pairs, func(p checker.KV) int { return len(p.Key) + len(p.Value) })
	if size < c.Knobs.PageBytes {
		c.checkSnapshot(label, err)
	}
}

func (c *Ctx) invocationTime() world.Time { return c.Keys.records.clock.Invocation(c.Proc.Now()) }

func (c *Ctx) completionTime() world.Time { return c.Keys.records.clock.Completion(c.Proc.Now()) }
