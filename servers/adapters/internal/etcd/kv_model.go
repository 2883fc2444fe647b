package etcd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"ordeal/checker"
	"ordeal/internal/phrase"
)

// A response of the KV service has a revision, and etcd keeps the states at past revisions. A call
// can therefore be checked by itself, whatever other callers do: read the state before it, evaluate
// the request in that state, and compare the result with the response and with the state after it.
// The workloads check the plain reads on which this relies.

// The properties of generated calls on keys.
var (
	resultProperty = checker.Property{
		Title: "wrong result of a request",
		Text:  "The response to a request, and the next revision, follow from the revision before it.",
	}
	recencyProperty = checker.Property{
		Title: "stale response",
		Text:  "A linearizable request is evaluated at a revision no older than any earlier response.",
	}
	comparisonProperty = checker.Property{
		Title: "stale comparison",
		Text:  "A transaction without operations is linearizable like any other.",
	}
)

// quotedPairsMax is the length at which a list of pairs is cut in a failure.
const quotedPairsMax = 600

// keyState holds pairs in the order of their keys. The pairs are never modified.
type keyState []*mvccpb.KeyValue

// String formats the pairs for a failure.
func (s keyState) String() string {
	return phrase.Clip(describe([]*mvccpb.KeyValue(s)), quotedPairsMax)
}

// describe formats messages without the random spaces of package prototext.
func describe(messages any) string { return strings.Join(strings.Fields(fmt.Sprint(messages)), " ") }

// readPool returns the member's own copy of the generated keys at a revision.
func (c admin) readPool(ctx context.Context, revision int64) (keyState, error) {
	all := &pb.RangeRequest{Key: []byte(poolStart), RangeEnd: []byte(poolEnd), Revision: revision, Serializable: true}
	r, err := kv(c.client).Range(withAccount(ctx, root), all)
	return r.GetKvs(), err
}

// split returns the pairs inside and outside of a range. An empty end selects only the key.
func (s keyState) split(key, end []byte) (inside, outside keyState) {
	if len(end) == 0 {
		end = slices.Concat(key, []byte{0})
	}
	for _, kv := range s {
		if bytes.Compare(key, kv.Key) <= 0 && bytes.Compare(kv.Key, end) < 0 {
			inside = append(inside, kv)
		} else {
			outside = append(outside, kv)
		}
	}
	return inside, outside
}

// expectPairs returns an error if two lists differ. subject names them.
func expectPairs(subject string, want, got keyState) error {
	if !slices.EqualFunc(want, got, func(a, b *mvccpb.KeyValue) bool { return proto.Equal(a, b) }) {
		return fmt.Errorf("%s are %v instead of %v", subject, got, want)
	}
	return nil
}

// checkKeys returns a *checker.Violation if the response to a call on keys is wrong. floor is a
// revision that was known before the call. read returns the state at a revision. If it fails, as
// it does after a compaction or during a fault, the checks that need that state are skipped.
func checkKeys(c *call, response proto.Message, floor int64, read func(revision int64) (keyState, error)) error {
	op := operationOf(c.request())
	if op == nil {
		return nil
	}
	if stream, ok := response.(*pb.RangeStreamResponse); ok {
		response = stream.RangeResponse
	}
	revision := headerOf(response).GetRevision()
	if revision < floor && !isSerializable(op) {
		p := recencyProperty
		if isComparisonOnly(op) {
			p = comparisonProperty
		}
		return p.Violation("revision %d was known, but revision %d was used for %v", floor, revision, c)
	}

	result := outcomeOf(response)
	after, err := read(revision)
	if err != nil {
		return nil
	}
	before := after
	if hasWritten(result) {
		if before, err = read(revision - 1); err != nil {
			return nil
		}
	}
	e := &evaluation{before: before, current: before, revision: revision, read: read}
	if err := e.check(op, result, after); err != nil {
		return resultProperty.Violation("%v, at revision %d, for %v", err, revision, c)
	}
	return nil
}

// evaluation evaluates one request. Its methods return an error if a result is wrong.
type evaluation struct {
	// before is the state before the request. All comparisons use it, even nested ones.
	before keyState
	// current includes the writes so far.
	current keyState
	// revision is the revision of the writes.
	revision int64
	// read returns the state at a past revision.
	read func(revision int64) (keyState, error)
}

// check evaluates the request, and compares the resulting state with after.
func (e *evaluation) check(op *pb.RequestOp, result *pb.ResponseOp, after keyState) error {
	if err := e.apply(op, result); err != nil {
		return err
	}
	return expectPairs("the resulting pairs", e.current, after)
}

// apply evaluates an operation of any kind.
func (e *evaluation) apply(op *pb.RequestOp, result *pb.ResponseOp) error {
	switch r := op.Request.(type) {
	case *pb.RequestOp_RequestRange:
		return e.get(r.RequestRange, result.GetResponseRange())
	case *pb.RequestOp_RequestPut:
		return e.put(r.RequestPut, result.GetResponsePut())
	case *pb.RequestOp_RequestDeleteRange:
		return e.delete(r.RequestDeleteRange, result.GetResponseDeleteRange())
	}
	return e.txn(op.GetRequestTxn(), result.GetResponseTxn())
}

// txn evaluates a transaction.
func (e *evaluation) txn(r *pb.TxnRequest, result *pb.TxnResponse) error {
	succeeds := !slices.ContainsFunc(r.Compare, e.fails)
	if succeeds != result.GetSucceeded() {
		return fmt.Errorf("the comparisons yield %t in the state %v", !succeeds, e.before)
	}
	ops := r.Failure
	if succeeds {
		ops = r.Success
	}
	if len(ops) != len(result.GetResponses()) {
		return fmt.Errorf("%d operations have %d results", len(ops), len(result.GetResponses()))
	}
	for i, op := range ops {
		if err := e.apply(op, result.Responses[i]); err != nil {
			return err
		}
	}
	return nil
}

// fails reports whether a comparison is false for any key in its range. An absent key has no value,
// and its numbers are 0.
func (e *evaluation) fails(c *pb.Compare) bool {
	pairs, _ := e.before.split(c.Key, c.RangeEnd)
	if len(pairs) == 0 && c.Target == pb.Compare_VALUE {
		return true
	}
	if len(pairs) == 0 {
		pairs = keyState{{}}
	}
	operand := &mvccpb.KeyValue{
		Version:        c.GetVersion(),
		CreateRevision: c.GetCreateRevision(),
		ModRevision:    c.GetModRevision(),
		Value:          c.GetValue(),
		Lease:          c.GetLease(),
	}
	return slices.ContainsFunc(pairs, func(kv *mvccpb.KeyValue) bool {
		order := compareBy(c.Target, kv, operand)
		switch c.Result {
		case pb.Compare_GREATER:
			return order <= 0
		case pb.Compare_LESS:
			return order >= 0
		case pb.Compare_NOT_EQUAL:
			return order == 0
		}
		return order != 0
	})
}

// compareBy compares two pairs by the target of a comparison or of a sort order.
func compareBy(target fmt.Stringer, a, b *mvccpb.KeyValue) int {
	switch target.String() {
	case "VERSION":
		return cmp.Compare(a.Version, b.Version)
	case "CREATE":
		return cmp.Compare(a.CreateRevision, b.CreateRevision)
	case "MOD":
		return cmp.Compare(a.ModRevision, b.ModRevision)
	case "VALUE":
		return bytes.Compare(a.Value, b.Value)
	case "LEASE":
		return cmp.Compare(a.Lease, b.Lease)
	}
	return bytes.Compare(a.Key, b.Key)
}

// put evaluates a put.
func (e *evaluation) put(r *pb.PutRequest, result *pb.PutResponse) error {
	found, others := e.current.split(r.Key, nil)
	var old *mvccpb.KeyValue
	if len(found) > 0 {
		old = found[0]
	} else if r.IgnoreValue || r.IgnoreLease {
		return errors.New("a put has kept the value or the lease of an absent key")
	}
	written := &mvccpb.KeyValue{
		Key:            r.Key,
		Value:          r.Value,
		Lease:          r.Lease,
		CreateRevision: cmp.Or(old.GetCreateRevision(), e.revision),
		ModRevision:    e.revision,
		Version:        old.GetVersion() + 1,
	}
	if r.IgnoreValue {
		written.Value = old.GetValue()
	}
	if r.IgnoreLease {
		written.Lease = old.GetLease()
	}
	e.current = append(others, written)
	slices.SortFunc(e.current, func(a, b *mvccpb.KeyValue) int { return bytes.Compare(a.Key, b.Key) })
	if !r.PrevKv {
		old = nil
	}
	return expectPairs("the previous pairs", keyState{old}, keyState{result.GetPrevKv()})
}

// delete evaluates a deletion.
func (e *evaluation) delete(r *pb.DeleteRangeRequest, result *pb.DeleteRangeResponse) error {
	deleted, others := e.current.split(r.Key, r.RangeEnd)
	e.current = others
	if result.GetDeleted() != int64(len(deleted)) {
		return fmt.Errorf("%d keys were deleted instead of %d", result.GetDeleted(), len(deleted))
	}
	if !r.PrevKv {
		deleted = nil
	}
	return expectPairs("the previous pairs", deleted, result.GetPrevKvs())
}

// get evaluates a read, unless it includes the keys of the workloads, or its revision cannot be read.
func (e *evaluation) get(r *pb.RangeRequest, result *pb.RangeResponse) (err error) {
	state := e.current
	if r.Revision > 0 {
		state, err = e.read(r.Revision)
	}
	if err != nil || bytes.Equal(r.RangeEnd, bound("")) {
		return nil
	}
	matches, _ := state.split(r.Key, r.RangeEnd)
	if result.GetCount() != int64(len(matches)) { // the count ignores filters and limits
		return fmt.Errorf("the count is %d instead of %d", result.GetCount(), len(matches))
	}
	outside := func(revision, low, high int64) bool { return revision < low || (high > 0 && revision > high) }
	matches = slices.DeleteFunc(matches, func(kv *mvccpb.KeyValue) bool {
		return r.CountOnly ||
			outside(kv.ModRevision, r.MinModRevision, r.MaxModRevision) ||
			outside(kv.CreateRevision, r.MinCreateRevision, r.MaxCreateRevision)
	})
	sortLike(matches, r, result.GetKvs())

	more := r.Limit > 0 && r.Limit < int64(len(matches))
	if more != result.GetMore() {
		return fmt.Errorf("more is %t for %d matches", !more, len(matches))
	}
	if more {
		matches = matches[:r.Limit]
	}
	got := keyState(result.GetKvs())
	if r.KeysOnly {
		matches = matches.withoutContents()
		got = got.withoutContents()
	}
	return expectPairs("the pairs", matches, got)
}

// sortLike sorts pairs as r requests. Where that leaves a choice, it follows the response.
func sortLike(pairs keyState, r *pb.RangeRequest, response keyState) {
	position := func(kv *mvccpb.KeyValue) int {
		i := slices.IndexFunc(response, func(other *mvccpb.KeyValue) bool { return bytes.Equal(kv.Key, other.Key) })
		if i < 0 {
			return len(response)
		}
		return i
	}
	slices.SortFunc(pairs, func(a, b *mvccpb.KeyValue) int {
		order := compareBy(r.SortTarget, a, b)
		if r.SortOrder == pb.RangeRequest_DESCEND {
			order = -order
		} else if r.SortOrder == pb.RangeRequest_NONE && r.SortTarget != pb.RangeRequest_KEY {
			order = 0
		}
		return cmp.Or(order, position(a)-position(b))
	})
}

// withoutContents returns copies of the pairs without the fields that a read of only keys may omit.
func (s keyState) withoutContents() (keys keyState) {
	for _, kv := range s {
		kv = proto.CloneOf(kv)
		kv.Value = nil
		kv.Lease = 0
		keys = append(keys, kv)
	}
	return keys
}

// operationOf returns a request as an operation of a transaction, or nil if it cannot be one.
func operationOf(request proto.Message) *pb.RequestOp {
	switch r := request.(type) {
	case *pb.RangeRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r}}
	case *pb.PutRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: r}}
	case *pb.DeleteRangeRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}}
	case *pb.TxnRequest:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: r}}
	}
	return nil
}

// outcomeOf returns a response as the result of a transaction's operation, or nil if it cannot be one.
func outcomeOf(response proto.Message) *pb.ResponseOp {
	switch r := response.(type) {
	case *pb.RangeResponse:
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: r}}
	case *pb.PutResponse:
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponsePut{ResponsePut: r}}
	case *pb.DeleteRangeResponse:
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: r}}
	case *pb.TxnResponse:
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseTxn{ResponseTxn: r}}
	}
	return nil
}

// branchesOf returns the operations of both branches, if op is a transaction.
func branchesOf(op *pb.RequestOp) []*pb.RequestOp {
	return slices.Concat(op.GetRequestTxn().GetSuccess(), op.GetRequestTxn().GetFailure())
}

// keysOf returns the first key of each nonempty range that an operation names at any depth.
func keysOf(op *pb.RequestOp) (keys []string) {
	add := func(key, end []byte) {
		isEmpty := len(end) > 0 && string(end) <= string(key) && string(end) != string(bound(""))
		if len(key) > 0 && !isEmpty {
			keys = append(keys, string(key))
		}
	}
	add(op.GetRequestPut().GetKey(), nil)
	add(op.GetRequestRange().GetKey(), op.GetRequestRange().GetRangeEnd())
	add(op.GetRequestDeleteRange().GetKey(), op.GetRequestDeleteRange().GetRangeEnd())
	for _, compare := range op.GetRequestTxn().GetCompare() {
		add(compare.Key, compare.RangeEnd)
	}
	for _, nested := range branchesOf(op) {
		keys = append(keys, keysOf(nested)...)
	}
	return keys
}

// isComparisonOnly reports whether op is a transaction without operations.
func isComparisonOnly(op *pb.RequestOp) bool {
	return op.GetRequestTxn() != nil && len(branchesOf(op)) == 0
}

// isSerializable reports whether op consists of one or more reads that all permit a stale result.
func isSerializable(op *pb.RequestOp) bool {
	if nested := branchesOf(op); len(nested) > 0 {
		return !slices.ContainsFunc(nested, func(op *pb.RequestOp) bool { return !isSerializable(op) })
	}
	return op.GetRequestRange().GetSerializable()
}

// hasWritten reports whether an operation has created a revision.
func hasWritten(result *pb.ResponseOp) bool {
	return result.GetResponsePut() != nil ||
		result.GetResponseDeleteRange().GetDeleted() > 0 ||
		slices.ContainsFunc(result.GetResponseTxn().GetResponses(), hasWritten)
}
