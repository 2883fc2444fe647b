package checker

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// Never is the return time of an operation that is still open.
const Never world.Time = math.MaxInt64

// OpKind is the type of an operation.
type OpKind string

// String returns the display name of the kind. History files use the underlying string.
func (k OpKind) String() string {
	if k == CAD {
		return "compare-and-delete"
	}
	return string(k)
}

// The kinds of operations.
const (
	Get    OpKind = "get"
	Put    OpKind = "put"
	Delete OpKind = "delete"
	// CAS (compare-and-swap) writes Value if the key matches Expect.
	CAS OpKind = "cas"
	// CAD (compare-and-delete) deletes the key if it matches Expect.
	CAD OpKind = "cad"
	// Scan reads the keys in [Start, End) into Pairs. It need not be atomic across keys.
	Scan OpKind = "scan"
	// GetAt reads a key as of a past revision, which is given in Op.Value.
	GetAt OpKind = "get-at"
	// Compact discards all revisions older than the revision in Op.Value.
	Compact OpKind = "compact"
	// Compare evaluates a condition on the revision or version of a key, and sets Op.Swapped if
	// the condition holds.
	Compare OpKind = "compare"
	// Exists reports only whether a key has a value. It occurs only in history files; see
	// [Op.ResolveExists].
	Exists OpKind = "exists"

	// The following kinds apply to objects other than registers, which package checker/objects
	// checks. Get also reads some of these objects.

	// Append adds Value to the end of a list.
	Append OpKind = "append"
	// Add inserts Value into a set.
	Add OpKind = "add"
	// Remove deletes Value from a set.
	Remove OpKind = "remove"
	// Increment adds Value, a decimal integer, to a counter.
	Increment OpKind = "increment"

	// Acquire takes a lock or a semaphore permit. It may return a fencing token in Read.
	Acquire OpKind = "acquire"
	// Release returns a lock or a permit.
	Release OpKind = "release"
	// Enqueue adds Value to a queue.
	Enqueue OpKind = "enqueue"
	// Dequeue removes one element and returns it in Read, or finds the queue empty.
	Dequeue OpKind = "dequeue"
	// Drain removes all elements of a queue and returns them in Items.
	Drain OpKind = "drain"
	// Push adds Value to a stack.
	Push OpKind = "push"
	// Pop removes the top of a stack and returns it in Read, or finds the stack empty.
	Pop OpKind = "pop"
	// Transfer changes account balances by the amounts in Pairs, which sum to 0.
	Transfer OpKind = "transfer"
	// Generate returns a unique ID in Read.
	Generate OpKind = "generate"
	// Send appends Value to a stream and returns the record's offset in Read.
	Send OpKind = "send"
	// Poll returns records in Pairs, each as an offset and a value. Found is set if the poll
	// continues where the client's previous poll ended. If Value is set, the poll started after
	// that offset, or at [FromBeginning] or [FromCommitted].
	Poll OpKind = "poll"
	// Ack permanently removes Value from a queue that redelivers messages until they are
	// acknowledged.
	Ack OpKind = "ack"
	// Commit writes several keys at one revision. Op.Feed holds its arguments and results.
	Commit OpKind = "commit"
	// Notify is a response to a watch. Op.Feed holds the watch and the response.
	Notify OpKind = "notify"

	// Opaque is an operation that only its model can interpret. Value describes the call, and Read
	// the response. It is not in Kinds, since it never occurs in history files.
	Opaque OpKind = "operation"
)

// The starts of a Poll other than an offset.
const (
	// FromBeginning is the first record of the stream.
	FromBeginning = "beginning"
	// FromCommitted is the offset that the consumers have committed. They commit only records that a
	// successful poll of the history returns.
	FromCommitted = "committed"
)

// Kinds lists all kinds in the order in which tables show them.
var Kinds = [...]OpKind{
	Get, Put, Delete, CAS, CAD, Scan, Append, Add, Remove, Increment,
	Acquire, Release, Enqueue, Dequeue, Drain, Push, Pop, Transfer, Generate, Send, Poll, Ack,
	GetAt, Compact, Commit, Notify, Compare,
}

// Writes reports whether an operation of this kind can modify a key.
func (k OpKind) Writes() bool {
	return k == Put || k == Delete || k == CAS || k == CAD || k.OfObject()
}

// MayBlock reports whether an operation of the kind may wait for another client by design.
func (k OpKind) MayBlock() bool {
	return k == Acquire || k == Dequeue || k == Drain || k == Poll || k == Notify || k == Opaque
}

// Historical reports whether operations of this kind concern past revisions. Only package
// checker/revision checks them.
func (k OpKind) Historical() bool { return k == GetAt || k == Compact || k == Compare }

// OfObject reports whether this kind applies to an object other than a register, such as a list or
// a lock.
func (k OpKind) OfObject() bool {
	switch k {
	case Append, Add, Remove, Increment, Acquire, Release, Enqueue, Dequeue, Drain, Push, Pop,
		Transfer, Generate, Send, Poll, Ack, Commit, Notify:
		return true
	}
	return false
}

// Outcome describes whether an operation took effect.
type Outcome string

// The possible outcomes, which correspond to Jepsen's :ok, :fail and :info.
const (
	// Ok means that the operation took effect between Invoke and Return, and that its outputs hold
	// the response.
	Ok Outcome = "ok"
	// Failed means that the operation had no effect and never will.
	Failed Outcome = "failed"
	// Unknown means that the operation may take effect at any time after Invoke, or never.
	Unknown Outcome = "unknown"
)

// Outcomes lists all outcomes in the order in which tables show them.
var Outcomes = [...]Outcome{Ok, Failed, Unknown}

// KV is a key-value pair, such as one returned by a scan.
type KV struct {
	Key   string
	Value string
}

// Epoch is the region epoch under which a response was served.
type Epoch struct {
	// ConfVer increases with each membership change.
	ConfVer uint64
	// Version increases with each split or merge.
	Version uint64
}

// String formats the epoch as conf_ver and version.
func (e Epoch) String() string {
	return fmt.Sprintf("conf_ver %d, version %d", e.ConfVer, e.Version)
}

// Before reports whether either component of e is less than the same component of o. Neither
// component of a region's epoch ever decreases. The stores and PD have their own epoch comparison,
// which the checker deliberately does not reuse.
func (e Epoch) Before(o Epoch) bool {
	return e.ConfVer < o.ConfVer || e.Version < o.Version
}

// Op is one operation of one client. The caller passes the inputs to [Recorder.Begin] and fills in
// the outputs before [Recorder.End]. Kind determines which fields are used. Keys and values may
// hold arbitrary bytes.
type Op struct {
	// ID is the 1-based position of the operation in its History.
	ID int
	// Client is the number of the client, or Start.
	Client int
	// Kind is the type of the operation.
	Kind OpKind
	// Txn identifies a transaction of the client: operations with the same number execute together.
	// It is 0 for a standalone operation.
	Txn int

	// Key is the target of every kind of operation except a scan.
	Key string
	// Value is the value written by put and cas, or the argument of append, add, remove and
	// increment. A value must not be written to the same key twice.
	Value string
	// Expect is the expected value of cas and cad; nil expects the key to be absent.
	Expect *string
	// Start is the inclusive lower bound of a scan.
	Start string
	// End is the exclusive upper bound of a scan; "" means unbounded.
	End string
	// Limit is the maximum number of pairs that a scan returns; 0 means no limit.
	Limit int

	// Invoke is the time at which the client sent the request, on the world's clock.
	Invoke world.Time
	// Return is the time at which the client received the response or gave up. It is Never while
	// the operation is open.
	Return world.Time
	// Outcome is Unknown while the operation is open. The outputs below count only if it is Ok.
	Outcome Outcome

	// Swapped reports that a cas or cad took effect.
	Swapped bool
	// Found reports whether the operation observed a value. It applies to a get, and to a cas or
	// cad that did not swap.
	Found bool
	// Read is the observed value; for a counter, it is a decimal number.
	Read string
	// ReadUnknown is set for a failed cas or cad whose response did not include the current value.
	// All that is known about that value is that it differs from Expect. It is also set, with Found,
	// for a get that has reported only that the key exists.
	ReadUnknown bool
	// Items holds the elements that a get observed in a list (in order) or a set, or that a drain
	// removed from a queue.
	Items []string
	// Pairs is the result of a scan, in ascending key order. For accounts, it holds the balances
	// that a get observed or the amounts of a transfer.
	Pairs []KV
	// Feed is set for a commit and for a response to a watch.
	Feed *Feed

	// Region is the region that served the response, or 0 if it is unknown. With the next three
	// fields, it forms the log position of the response, on which the verdict does not depend.
	Region uint64
	// Epoch is the epoch of the region at that position.
	Epoch Epoch
	// Term is the Raft term in which the response was served.
	Term uint64
	// ApplyIndex is the index of the last log entry that the response reflects.
	ApplyIndex uint64
	// Store is the node that served the response, or 0 if it is unknown.
	Store uint64
	// Routes may list the nodes that the client has called, if Store is 0. History files omit it.
	Routes []Route
	// Revision is the revision of the store in the response, or 0. Package revision checks it.
	Revision int64
	// Detail is nil unless the operation is part of a general request to a store with revisions.
	Detail *Detail

	// Err is the text of the error that the client received. It is only displayed.
	Err string
	// ErrKind classifies that error, if it has a meaning for the test.
	ErrKind ErrKind
}

// Route is a part of a client's call that has gone to one node.
type Route struct {
	// Keys is the node's range according to the client's cache.
	Keys world.KeyRange
	Node uint64
	// Served is set if the node has executed its part.
	Served bool
}

// NodeFor returns the node that served a key of the operation. If the operation did not succeed, it
// returns the last node that was called for that key. It returns 0 if the node is unknown or
// ambiguous.
func (o *Op) NodeFor(key string) uint64 {
	node := o.Store
	succeeded := o.Outcome == Ok
	for _, r := range o.Routes {
		if !r.Keys.Contains(key) || (succeeded && !r.Served) {
			continue
		}
		if succeeded && node != 0 && node != r.Node {
			return 0
		}
		node = r.Node
	}
	return node
}

// validateRegisterOp returns an error if o is not a valid register operation.
func (o *Op) validateRegisterOp() error {
	if o.Kind.OfObject() || len(o.Items) > 0 || (o.Kind == Get && len(o.Pairs) > 0) {
		return fmt.Errorf("operation %d: %s is not a register operation", o.ID, o.Call())
	}
	return o.Validate()
}

// Validate returns an error if o has an unknown kind or outcome, inconsistent times or a negative
// limit.
func (o *Op) Validate() error {
	switch {
	case !slices.Contains(Kinds[:], o.Kind):
		return fmt.Errorf("operation %d: unknown kind %q, want %s", o.ID, o.Kind, kindNames())
	case !slices.Contains(Outcomes[:], o.Outcome):
		return fmt.Errorf("operation %d: unknown outcome %q, want ok, failed or unknown", o.ID, o.Outcome)
	case o.Return < o.Invoke:
		return fmt.Errorf("operation %d: returns at %s, before it was invoked at %s", o.ID, o.Return, o.Invoke)
	case o.Outcome != Unknown && o.Return == Never:
		return fmt.Errorf("operation %d: outcome %s, but it never returned", o.ID, o.Outcome)
	case o.Limit < 0:
		return fmt.Errorf("operation %d: negative limit %d", o.ID, o.Limit)
	}
	return nil
}

// kindNames lists all kinds for an error message.
func kindNames() string {
	names := xslices.Map(Kinds[:], func(k OpKind) string { return string(k) })
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " or " + names[last]
}

// isRead reports whether o is a get or a scan. Only these are subject to the read level.
func isRead(o *Op) bool { return o.Kind == Get || o.Kind == Scan }

// isConditional reports whether o is a compare-and-swap or a compare-and-delete.
func (o *Op) isConditional() bool { return o.Kind == CAS || o.Kind == CAD }

// Refused reports whether o is a completed cas or cad that did not swap. In a history file, the
// value that such an operation observed is known only if the record has the field "found".
func (o *Op) Refused() bool {
	return o.isConditional() && o.Outcome == Ok && !o.Swapped
}

// FoundOnly reports whether o is a get that has found its key, but has not returned the value.
func (o *Op) FoundOnly() bool { return o.Kind == Get && o.ReadUnknown }

// ResolveExists turns an operation of the kind Exists into the equivalent get.
func (o *Op) ResolveExists() {
	if o.Kind == Exists {
		o.Kind = Get
		o.ReadUnknown = o.Found
	}
}

// observes reports whether the response of o depends on the state of a key.
func (o *Op) observes() bool { return o.Outcome == Ok && (isRead(o) || o.isConditional()) }

// wrote reports whether o certainly changed its key.
func (o *Op) wrote() bool { return o.Outcome == Ok && o.Kind.Writes() && !o.Refused() }

// mayWrite reports whether o may have changed its key.
func (o *Op) mayWrite() bool { return o.wrote() || (o.Outcome == Unknown && o.Kind.Writes()) }

// covers reports whether o is an operation on key, or a scan that reached key.
func (o *Op) covers(key string) bool {
	if o.Kind != Scan {
		return o.Key == key
	}
	// A scan that filled its limit proves nothing about keys after its last pair.
	cut := o.Limit > 0 && len(o.Pairs) == o.Limit && o.Pairs[o.Limit-1].Key < key
	return key >= o.Start && (o.End == "" || key < o.End) && !cut
}

// content is the state of a register. The zero value is absent.
type content struct {
	found bool
	value string
	// unknown is set if a read has found a value without returning it.
	unknown bool
}

// expectedContent returns the content that the conditional write o requires in order to swap.
func (o *Op) expectedContent() content {
	if o.Expect == nil {
		return content{}
	}
	return content{found: true, value: *o.Expect}
}

// writtenContent returns the content that o leaves if it takes effect as a write.
func (o *Op) writtenContent() content {
	if o.Kind == Delete || o.Kind == CAD {
		return content{}
	}
	return content{found: true, value: o.Value}
}

// latestEffectTime returns the latest time at which o may have taken effect.
func (o *Op) latestEffectTime() world.Time {
	if o.Outcome == Unknown {
		return Never
	}
	return o.Return
}
