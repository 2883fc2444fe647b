package checker

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// Recorder records the operations of one client, in order. It is not safe for concurrent use: only
// that client's proc may use it.
type Recorder struct {
	client int
	// ops holds pointers, so that the result of Begin stays valid when the slice grows.
	ops []*Op
}

// NewRecorder returns an empty recorder for a client.
func NewRecorder(client int) *Recorder { return &Recorder{client: client} }

// Begin records that the client invokes op at now. The operation is open, with an unknown outcome,
// until [Recorder.End] is called. The caller fills in the outputs through the returned pointer,
// which stays valid.
func (r *Recorder) Begin(op Op, now world.Time) *Op {
	op.Client = r.client
	op.Invoke = now
	op.Return = Never
	op.Outcome = Unknown
	r.ops = append(r.ops, &op)
	return &op
}

// End records that op returned at now. It panics if op has already ended or now precedes its
// invocation. The checker treats an operation of unknown outcome as open even after End, since it
// may still take effect.
func (r *Recorder) End(op *Op, outcome Outcome, now world.Time) {
	if op.Return != Never || now < op.Invoke {
		panic(fmt.Sprintf("client %d: End at %s of an operation invoked at %s that ended at %s",
			r.client, now, op.Invoke, op.Return))
	}
	op.Return = now
	op.Outcome = outcome
}

// Len returns the number of recorded operations.
func (r *Recorder) Len() int { return len(r.ops) }

// Since returns the operations from the 0-based index n on. The caller must not modify the slice.
func (r *Recorder) Since(n int) []*Op { return r.ops[n:] }

// Merge combines the operations of several recorders into one history, sorted by invocation and
// then by client, with IDs starting at 1. Open operations have an unknown outcome. The recorders
// remain usable.
func Merge(recs ...*Recorder) *History {
	h := &History{Ops: make([]Op, 0, xslices.Sum(recs, (*Recorder).Len))}
	for _, r := range recs {
		for _, o := range r.ops {
			h.Ops = append(h.Ops, *o)
		}
	}
	slices.SortStableFunc(h.Ops, byInvocation)
	for i := range h.Ops {
		h.Ops[i].ID = i + 1
	}
	return h
}

// byInvocation is the order of History.Ops.
func byInvocation(a, b Op) int {
	return cmp.Or(cmp.Compare(a.Invoke, b.Invoke), cmp.Compare(a.Client, b.Client))
}
