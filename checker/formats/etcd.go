package formats

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/revision"
)

// etcd's robustness tests record each request as a porcupine operation, in one file per client. The
// input of an operation has a Type and a field for that type, such as Range or Txn. Its output has
// the matching result, the Revision of the store, and possibly an error.
//
// A request may touch several keys. This file splits it into one call per key, all with the times
// and the revision of the request, so that package revision can check that they took effect
// together.

// etcdRecord is an operation recorded by etcd's robustness tests.
type etcdRecord struct {
	// call has the client and the times of the request. Each call derived from it is a copy.
	call *call
	// in is the Input field of the operation.
	in *value
	// response is the Output field of the operation, or a nil value.
	response *value
}

// etcdRequestTypes lists the request types.
var etcdRequestTypes = []string{"range", "txn", "leaseRevoke", "leaseGrant", "defragment", "compact"}

// isEtcd reports whether the input of an operation is a request of etcd's robustness tests.
func isEtcd(input *value) bool { return slices.Contains(etcdRequestTypes, input.at("Type").text) }

// etcdLeases maps a lease ID to the puts attached to that lease.
type etcdLeases map[string][]*value

// etcdLeases collects the leases of all files, since a revocation deletes the keys of any client.
func (r *reader) etcdLeases() etcdLeases {
	leases := etcdLeases{}
	for _, request := range r.etcd {
		branch, _ := request.branch()
		for n := range branch {
			put := branch[n].at("Put")
			if lease := put.at("LeaseID"); lease.integer() != 0 {
				leases[lease.text] = append(leases[lease.text], put)
			}
		}
	}
	return leases
}

// The types of the writes in transactions and in the events of watches.
const (
	etcdPut    = "put-operation"
	etcdDelete = "delete-operation"
)

// The layouts of requests and responses.
var (
	etcdValueLayout = layout{}.with("Value Hash")
	etcdPairLayout  = layout{"Value": etcdValueLayout}.with("Key ModRevision Version")
	etcdOpLayout    = layout{
		"Range":  layout{}.with("Start End Limit KeysOnly"),
		"Put":    layout{"Value": etcdValueLayout}.with("Key LeaseID"),
		"Delete": layout{}.with("Key"),
	}.with("Type")
	etcdRequestLayout = layout{
		"Range": layout{}.with("Start End Limit KeysOnly Revision"),
		"Txn": {
			"Conditions":          layout{}.with("Key ExpectedRevision ExpectedVersion"),
			"OperationsOnSuccess": etcdOpLayout,
			"OperationsOnFailure": etcdOpLayout,
		},
		"LeaseGrant":  layout{}.with("LeaseID"),
		"LeaseRevoke": layout{}.with("LeaseID"),
		"Compact":     layout{}.with("Revision"),
	}.with("Type Defragment")
	etcdResponseLayout = layout{
		"Range": layout{"KVs": etcdPairLayout}.with("Count"),
		"Txn":   layout{"Results": layout{"KVs": etcdPairLayout}.with("Count Deleted")}.with("Failure"),
	}.with("LeaseGrant LeaseRevoke Defragment Compact ClientError Error Revision member-id Persisted PersistedRevision")
)

// keepEtcdRequest sets the request of a row aside until all files have been read. c has its client
// and its times.
func (r *reader) keepEtcdRequest(c *call, w *row) {
	request := &etcdRecord{
		call:     c,
		in:       r.intern(w.values[fieldInput]),
		response: r.intern(orNilValue(w.values[fieldOutput])),
	}
	r.etcd = append(r.etcd, request)
	c.node = r.nodeOf(cmp.Or(request.response.get("member-id"), w.values[fieldNode]), c.line())
	c.hasUnchecked = r.skipOutside(etcdRequestLayout, request.in, c.line(), w.source) || c.hasUnchecked
	c.hasUnchecked = r.skipOutside(etcdResponseLayout, request.response, c.line(), w.source) || c.hasUnchecked
	c.word = newWord(request.in.at("Type").text)
	if request.response.at("Persisted").text == "true" {
		r.skipPart(c, "Persisted", Unchecked{Reason: "no client observed it, so the outcome counts as unknown"})
	}
	if !request.isIndeterminate() && !request.isAnswered() {
		r.skipDisagreement(c)
	}
}

// isAnswered reports whether the response has the form that the request calls for.
func (r *etcdRecord) isAnswered() bool {
	typ := r.in.at("Type").text
	ops, failed := r.branch()
	results := r.response.at("Txn", "Results")
	switch {
	case typ != "range" && !r.response.at("Range").isZero(), typ != "txn" && !r.response.at("Txn").isZero():
		return false
	case failed && r.in.at("Txn", "Conditions").isEmpty():
		return false
	}
	return results.kind == kindNil || slices.EqualFunc(ops, results.items, func(op, result value) bool {
		typ := op.at("Type").text
		strayPairs := typ != "range-operation" && !result.at("KVs").isEmpty()
		strayCount := typ != etcdDelete && !result.at("Deleted").isZero()
		return !strayPairs && !strayCount
	})
}

// revision returns the revision of the response, or 0 if it is unknown.
func (r *etcdRecord) revision() int64 {
	if r.isIndeterminate() {
		return 0
	}
	return max(0, r.response.at("Revision").integer())
}

// addEtcd converts the requests to operations on single keys, with their revisions. It returns the
// position of the first request that it cannot convert, or nil.
func (r *reader) addEtcd() *Broken {
	if r.etcd == nil {
		return nil
	}
	r.hasRevisions = true
	leases := r.etcdLeases()

	// counted is set once any read has returned a version above 1.
	counted := false
	isCounted := func(seen revision.Condition) bool { return seen.Version > 1 }
	for _, request := range r.etcd {
		calls, err := request.calls(leases)
		if err != nil {
			return &Broken{Line: request.call.line(), Err: err}
		}
		if len(calls) == 0 {
			// A rejection may itself have been incorrect.
			refusal := request.response.at("ClientError").text
			r.skip(request.call.line(), Unchecked{
				Text:      cmp.Or(refusal, "requests that touch no key"),
				Reason:    "they had no effect on keys",
				CouldHide: refusal != "",
			})
		}
		for _, c := range calls {
			r.record(c)
			if orNilValue(c.key).text != orNilValue(calls[0].key).text {
				r.warn("the operations of a multi-key request are checked separately, except for their common revision")
			}
			counted = counted || slices.ContainsFunc(c.revision.Seen, isCounted)
		}
	}

	if r.applyDeclared("Version", fieldVersion) || counted {
		r.watches.countsVersions = true
	} else {
		r.dropPlaceholderVersions()
	}
	return nil
}

// dropPlaceholderVersions excludes all versions from the check. Histories that are built with
// etcd's test helpers have 1 as a placeholder for every version.
func (r *reader) dropPlaceholderVersions() {
	for _, c := range r.calls {
		if c.revision == nil {
			continue
		}
		dropped := dropVersions(c.revision.Seen)
		if dropped {
			r.skipPlaceholderVersion(c.line())
		}
	}
}

// skipPlaceholderVersion counts a version that is not checked.
func (r *reader) skipPlaceholderVersion(line int) {
	const reason = "it is always 1 and is treated as a placeholder; to check it: "
	r.skip(line, Unchecked{Text: `field "Version"`, Reason: reason + r.command("-fields=version=Version")})
}

// etcdValue returns the text of a value, or the hash that replaces a long value. If both are
// missing, it returns the empty string.
func etcdValue(v *value) *value {
	if text := v.at("Value"); text.text != "" {
		return text
	}
	if hash := v.at("Hash"); hash.text != "" && hash.text != "0" {
		return &value{kind: kindString, text: "hash " + hash.text}
	}
	return &value{kind: kindString}
}

// isIndeterminate reports whether the outcome of the request is indeterminate. That is the case if
// the request never returned, returned an error, or is marked as persisted instead of having a
// response.
func (r *etcdRecord) isIndeterminate() bool {
	if !r.call.returnPos.isSet() {
		return true
	}
	return r.response.at("Error").text != "" || r.response.at("Persisted").text == "true"
}

// branch returns the operations that a transaction executed or may have executed. failed reports
// whether a condition was false.
func (r *etcdRecord) branch() (ops []value, failed bool) {
	success := r.in.at("Txn", "OperationsOnSuccess").items
	failure := r.in.at("Txn", "OperationsOnFailure").items
	if r.isIndeterminate() {
		// Either branch may have run, so the writes of both may have taken effect.
		isRead := func(op value) bool { return op.at("Type").text == "range-operation" }
		failureWrites := slices.DeleteFunc(slices.Clone(failure), isRead)
		return slices.Concat(success, failureWrites), false
	}
	if r.response.at("Txn", "Failure").text == "true" {
		return failure, true
	}
	return success, false
}

// newCall returns an operation of the request, with the outcome and revision of the response.
func (r *etcdRecord) newCall(op *word, key, in *value) *call {
	c := new(*r.call)
	c.word = op
	c.key = key
	c.in = orNilValue(in)
	c.outcome = checker.Ok
	c.revision = &revision.Op{}
	if r.isIndeterminate() {
		c.outcome = checker.Unknown
		c.errValue = r.response.at("Error")
	} else if n := r.revision(); n > 0 {
		c.revision.Revision = n
		c.revision.HasRevision = true
	}
	return c
}

// newRevisionCall returns an operation that only package revision checks. The other checks see the
// operation as a read.
func (r *etcdRecord) newRevisionCall(kind checker.OpKind, key *value) *call {
	c := r.newCall(readWord, key, nil)
	c.revision.Kind = kind
	return c
}

// calls returns the operations that make up the request. The result is empty for a request that
// neither reads nor changes a key or a revision, such as a defragmentation or most refusals.
func (r *etcdRecord) calls(leases etcdLeases) (all []*call, err error) {
	typ := r.in.at("Type").text
	refusal := r.response.at("ClientError").text
	asOf := max(0, r.in.at("Range", "Revision").integer(), r.in.at("Compact", "Revision").integer())
	// A refusal has no effect, but one that reports a compacted revision can be checked.
	compacted := asOf != 0 && strings.Contains(refusal, "compacted")
	switch {
	case refusal != "" && !compacted:
	case typ == "range" || typ == "compact":
		c := r.newRevisionCall(checker.Compact, noKey)
		if typ == "range" {
			c = r.newReadCall(r.in.at("Range"), r.response.at("Range"))
		}
		c.revision.AsOf = asOf
		c.revision.Compacted = refusal != ""
		if asOf == 0 && r.response.at("Revision").text == "-1" {
			c.outcome = checker.Unknown // the read may be stale
		}
		return []*call{c}, nil
	case typ == "txn":
		return r.txnCalls()
	case typ != "defragment": // a lease is granted or revoked at a revision
		all = append(all, r.newRevisionCall(checker.Compare, noKey))
		for _, put := range leases[r.in.at("LeaseRevoke", "LeaseID").text] {
			// The check of register values models the revocation as a cas that deletes the key if
			// the key still holds the value of the put.
			c := r.newCall(casWord, put.at("Key"), pairOf(etcdValue(put.at("Value")), nilValue))
			c.revision.Kind = checker.Delete
			c.revision.Lease = put.at("LeaseID").integer()
			all = append(all, c)
		}
	}
	return all, nil
}

// noKey is the key of operations on the whole store.
var noKey = &value{kind: kindString}

// txnCalls returns the conditions, and the operations of the branch that was taken. The conditions
// come first, because they are evaluated before the operations. The error is for an operation of an
// unknown type.
func (r *etcdRecord) txnCalls() (all []*call, err error) {
	ops, failed := r.branch()
	// A request without a response has no results, so the list is padded with nil values.
	results := append(r.response.at("Txn", "Results").items, make([]value, len(ops))...)
	for i := range ops {
		var c *call
		op := &ops[i]
		deleted := results[i].at("Deleted").text
		switch op.at("Type").text {
		case "range-operation":
			c = r.newReadCall(op.at("Range"), &results[i])
		case etcdPut:
			c = r.newCall(writeWord, op.at("Put", "Key"), etcdValue(op.at("Put", "Value")))
			c.revision.Lease = op.at("Put", "LeaseID").integer()
		case etcdDelete:
			c = r.newCall(deleteWord, op.at("Delete", "Key"), nil)
			if deleted == "0" && !r.isIndeterminate() {
				c.word = readWord // it found the key absent
			} else if deleted != "" {
				c.revision.Found = true
				c.revision.Count = new(results[i].at("Deleted").integer())
			}
		default:
			return nil, fmt.Errorf("a transaction has the operation %.60s: "+
				"want range-operation, put-operation or delete-operation", op.at("Type"))
		}
		all = append(all, c)
	}

	compares := r.attachConditions(all, failed)
	all = append(compares, all...)
	backdateReads(all)
	return all, nil
}

// attachConditions attaches each condition that held to a write of the same key in all, if there
// is one. It returns the other conditions as Compare operations. failed is set if a condition was
// false.
func (r *etcdRecord) attachConditions(all []*call, failed bool) (compares []*call) {
	// If the outcome is indeterminate, all ends with writes of the failure branch.
	successOps := len(r.in.at("Txn", "OperationsOnSuccess").items)
	for _, condition := range r.in.at("Txn", "Conditions").items {
		c := r.newRevisionCall(checker.Compare, condition.at("Key"))
		o := c.revision
		o.Key = c.key.bytes()
		o.Swapped = !failed
		o.If = &revision.Condition{
			Modified: condition.at("ExpectedRevision").integer(),
			Version:  condition.at("ExpectedVersion").integer(),
		}
		n := slices.IndexFunc(all, func(w *call) bool {
			return w.kind.Writes() && w.key.text == o.Key && w.revision.If == nil
		})
		switch {
		case failed && len(compares) > 0: // the response does not report which condition was false
			first := compares[0].revision
			first.Several = append(first.Several, *o)
			if first.If != nil {
				first.Several = append(first.Several, *first)
				first.If = nil
			}
		case failed || n < 0 || n >= successOps:
			compares = append(compares, c)
		case *o.If == revision.Condition{} && all[n].f == "write": // the key must be absent
			all[n].word = casWord
			all[n].in = pairOf(nilValue, all[n].in)
			fallthrough
		default:
			all[n].revision.If = o.If
		}
	}
	return compares
}

// backdateReads corrects the revision of each call of a transaction that precedes a write of its
// key. Such a call observes the revision before the one in the response.
func backdateReads(all []*call) {
	for i, c := range all {
		changes := func(w *call) bool {
			return w.kind.Writes() && (c.f == scanCall || c.revision.Several != nil || w.key.text == c.key.text)
		}
		if n := slices.IndexFunc(all[i:], changes); n > 0 {
			// Deleting an absent key creates no revision, and after an earlier write the call
			// observes a state that has none.
			creates := all[i+n].f != "delete" || all[i+n].revision.Found
			followsWrite := slices.ContainsFunc(all[:i], changes)
			c.revision.Revision--
			c.revision.HasRevision = c.revision.HasRevision && creates && !followsWrite
		}
	}
}

// newReadCall returns a read of one key or of a range, given the request and its result. An empty
// End selects a single key, as in etcd's API.
func (r *etcdRecord) newReadCall(request, result *value) *call {
	c := r.newCall(readWord, r.call.key, nil)
	var pairs []value
	for _, kv := range result.at("KVs").items {
		c.revision.Seen = append(c.revision.Seen, revision.Condition{
			Modified: kv.at("ModRevision").integer(),
			Version:  kv.at("Version").integer(),
		})
		pairs = append(pairs, *pairOf(kv.at("Key"), etcdValue(kv.at("Value"))))
	}

	c.revision.KeysOnly = request.at("KeysOnly").text == "true"
	if result.at("Count").text != "" {
		c.revision.Count = new(result.at("Count").integer())
	}
	start := request.at("Start")
	end := request.at("End")
	isOther := func(pair value) bool { return pair.item(0).text != "" && pair.item(0).text != start.text }
	if end.text == "" && (len(pairs) > 1 || slices.ContainsFunc(pairs, isOther)) {
		end = new(stringOf(start.text + "\x00")) // the check of scans reports the other keys
	}
	if end.text == "" {
		c.key = start
		if len(pairs) > 0 {
			c.out = pairs[0].item(1)
		}
		return c
	}

	limit := value{kind: kindAtom, text: cmp.Or(request.at("Limit").text, "0")}
	c.word = scanWord
	if end.text == "\x00" { // etcd's notation for a range without an upper bound
		end = noKey
	}
	c.in = mapOf(stringOf("start"), *start, stringOf("end"), *end, stringOf("limit"), limit)
	c.out = mapOf(stringOf("pairs"), value{kind: kindList, items: pairs})
	return c
}
