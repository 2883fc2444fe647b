package availability

import (
	"iter"
	"time"

	"ordeal/checker"
	"ordeal/world"
)

// request holds what matters of an operation.
type request struct {
	kind   checker.OpKind
	key    string
	client int
	// through is the node to which the client is bound, and asked is Op.Store. Either may be 0.
	through, asked world.NodeID
	// returned is the end of the record if the operation is open.
	invoked, returned world.Time
	succeeded         bool
	// isUndecided is set if the operation is open, and may yet succeed within the limit.
	isUndecided bool
	// isCompound is set for a scan, and for a part of a batch or transaction. It may fail because
	// of any other key.
	isCompound bool
	// readsCollection is set for a read that has returned a whole set, list or queue.
	readsCollection bool
	err             string
}

// requestsOf yields the requests of a history, each of which is valid until the next one. It omits
// the failures that the test has intended, and the refusals that the state of their object
// explains.
func requestsOf(record *Record, h *History, promise Promise) iter.Seq[*request] {
	return func(yield func(*request) bool) {
		refusals := refusals{history: h}
		// Only the next operation shows whether one is compound, so each is yielded one turn late.
		var previous request
		for i, o := range checker.Each(h.Ops) {
			if o.Client == checker.Start || o.ErrKind != "" || refusals.isExplained(i, o) {
				continue
			}
			r := newRequest(record, o, promise.Limit)
			if previous.kind != "" {
				if previous.isPartOfSameCall(&r) {
					previous.isCompound, r.isCompound = true, true
				}
				if !yield(&previous) {
					return
				}
			}
			previous = r
		}
		if previous.kind != "" {
			yield(&previous)
		}
	}
}

// newRequest returns the request of an operation.
func newRequest(record *Record, o *checker.Op, limit time.Duration) request {
	r := request{
		kind:            o.Kind,
		key:             o.Key,
		client:          o.Client,
		asked:           world.NodeID(o.Store),
		invoked:         o.Invoke,
		returned:        o.Return,
		succeeded:       o.Outcome == checker.Ok,
		isCompound:      o.Txn != 0 || o.Kind == checker.Scan || o.Kind == checker.Commit,
		readsCollection: len(o.Items) > 0 && (o.Kind == checker.Get || o.Kind == checker.Drain),
		err:             o.Err,
	}
	if o.Kind == checker.Scan {
		r.key = o.Start
	}
	if record.NodeOf != nil {
		r.through = record.NodeOf(o)
	}
	if o.Return == checker.Never {
		r.returned = max(record.End, o.Invoke)
		r.isUndecided = r.duration() <= limit
	}
	return r
}

// duration returns the time for which the client has waited.
func (r *request) duration() time.Duration { return r.returned.Sub(r.invoked) }

// isPartOfSameCall reports whether one call of a client has made both requests.
func (r *request) isPartOfSameCall(other *request) bool {
	return r.client == other.client && r.invoked == other.invoked
}

// isDemanded reports whether a healthy system must serve the request. It need not serve one that
// refers to something that may have expired, such as a lease, a delivery or a revision.
func (r *request) isDemanded() bool {
	switch r.kind {
	case checker.Release, checker.Ack, checker.Notify, checker.Opaque:
		return false
	}
	return !r.kind.Historical() && !r.isUndecided
}

// mayConflict reports whether a correct system may abort the request because of a concurrent one.
func (r *request) mayConflict() bool {
	switch r.kind {
	case checker.CAS, checker.CAD, checker.Acquire, checker.Transfer:
		return true
	}
	return r.isCompound && r.kind != checker.Scan
}

// reads reports whether the request returns data, and adds none.
func (r *request) reads() bool {
	switch r.kind {
	case checker.Get, checker.Dequeue, checker.Pop, checker.Drain, checker.Poll, checker.Notify:
		return true
	}
	return !r.kind.Writes()
}

// stores reports whether the request adds data. A removal may succeed although nothing can be
// stored.
func (r *request) stores() bool {
	switch r.kind {
	case checker.Delete, checker.CAD, checker.Remove, checker.Release:
		return false
	}
	return !r.reads()
}
