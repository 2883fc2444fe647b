package formats

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"ordeal/checker"
	"ordeal/checker/revision"
)

// etcdRecord is an operation with a request of etcd's, as its robustness tests have them.
type etcdRecord struct {
	call       *call
	in, answer *value
}

// etcdRequests are the types of requests.
var etcdRequests = []string{"range", "txn", "leaseRevoke", "leaseGrant", "defragment", "compact"}

func isEtcd(input *value) bool {
	typ, _ := input.at("Type").name()
	return slices.Contains(etcdRequests, typ) && input.kind == kindMap
}

// at is what is inside maps, one name after the other; nothing if it is not there.
func (v *value) at(path ...string) *value {
	for _, name := range path {
		if v == nil {
			return nothing
		}
		next := nothing
		for i := 0; v.kind == kindMap && i+1 < len(v.items); i += 2 {
			if v.items[i].text == name {
				next = &v.items[i+1]
			}
		}
		v = next
	}
	return orNothing(v)
}

// etcdLeases has the puts that named a lease, by the ID of the lease.
type etcdLeases map[string][]*value

// addEtcd converts the requests to operations on single keys, with their revisions.
func (r *reader) addEtcd() *Broken {
	leases := etcdLeases{}
	for i := range r.etcd {
		branch, _ := r.etcd[i].branch()
		for n := range branch {
			if put := branch[n].at("Put"); put.at("LeaseID").integer() != 0 {
				leases[put.at("LeaseID").text] = append(leases[put.at("LeaseID").text], put)
			}
		}
	}
	for i := range r.etcd {
		calls, err := r.etcd[i].calls(leases)
		if err != nil {
			return &Broken{Line: int(r.etcd[i].call.line()), Err: err}
		}
		line := int(r.etcd[i].call.line())
		if len(calls) == 0 {
			r.skip(line, Unchecked{What: "requests that were refused or touch no key", Reason: "they had no effect on keys"})
		}
		if _, failed := r.etcd[i].branch(); failed && len(r.etcd[i].in.at("Txn", "Conditions").items) > 1 {
			r.skipPart(r.etcd[i].call, "txn.conditions", Unchecked{Reason: "the response does not report which was false", Hides: true})
		}
		if slices.ContainsFunc(calls, func(c call) bool { return c.key.at().text != calls[0].key.at().text }) {
			r.File.say("the operations of one request on several keys are tied together only by their revision")
		}
		for n := range calls {
			r.pairs.record(&calls[n])
		}
	}
	return nil
}

// integer returns the value as a number, or 0.
func (v *value) integer() int64 {
	n, _ := strconv.ParseInt(v.text, 10, 64)
	return n
}

// etcdValue returns the text of a value, or the hash that stands for a long one.
func etcdValue(v *value) *value {
	if text := v.at("Value"); text.text != "" {
		return text
	}
	if hash := v.at("Hash"); hash.text != "" && hash.text != "0" {
		return &value{kind: kindString, text: "hash " + hash.text}
	}
	return &value{kind: kindString}
}

// unknown says that the client does not know whether the request was carried out.
func (r *etcdRecord) unknown() bool {
	return r.call.outcome != checker.Ok || r.answer.at("Error").text != "" || r.answer.at("Persisted").text == "true"
}

// branch is what a transaction did, or would have done had its condition been true; failed says that it was not.
func (r *etcdRecord) branch() (ops []value, failed bool) {
	if r.answer.at("Txn", "Failure").text == "true" && !r.unknown() {
		return r.in.at("Txn", "OperationsOnFailure").items, true
	}
	return r.in.at("Txn", "OperationsOnSuccess").items, false
}

// part returns an operation of the request, with the outcome and revision of the response.
func (r *etcdRecord) part(f string, key, in *value) call {
	c := *r.call
	c.f, c.key, c.revision = f, key, &revision.Op{}
	if in != nil {
		c.in = in
	}
	if r.unknown() {
		c.outcome, c.note = checker.Unknown, r.answer.at("Error")
	} else if n := r.answer.at("Revision").integer(); n > 0 {
		c.revision.Revision, c.revision.HasRevision = n, true
	}
	return c
}

// calls returns the operations that make up the request. A compaction and a condition take the form
// of a read; only package revision checks them.
func (r *etcdRecord) calls(leases etcdLeases) (all []call, err error) {
	typ, _ := r.in.at("Type").name()
	refusal, asOf := r.answer.at("ClientError").text, r.in.at("Range", "Revision").integer()
	switch {
	case typ == "range" && (refusal == "" || asOf > 0 && strings.Contains(refusal, "compacted")):
		c, err := r.read(r.in.at("Range"), r.answer.at("Range", "KVs"))
		c.revision.AsOf, c.revision.Compacted = max(asOf, 0), refusal != ""
		if asOf <= 0 && r.answer.at("Revision").text == "-1" {
			c.outcome = checker.Unknown // it need not be up to date
		}
		return []call{c}, err
	case refusal != "": // it had no effect
	case typ == "compact":
		c := r.part("read", &value{kind: kindString}, nil)
		c.revision.Kind, c.revision.AsOf = revision.Compact, r.in.at("Compact", "Revision").integer()
		all = append(all, c)
	case typ == "leaseRevoke": // it deletes the keys that still hold a value put with the lease
		for _, put := range leases[r.in.at("LeaseRevoke", "LeaseID").text] {
			c := r.part("cas", put.at("Key"), &value{kind: kindList, items: []value{*etcdValue(put.at("Value")), {}}})
			c.outcome = checker.Unknown
			all = append(all, c)
		}
	case typ == "txn":
		return r.transaction()
	}
	return all, nil
}

// transaction returns the operations of the branch that was taken, and its conditions.
func (r *etcdRecord) transaction() (all []call, err error) {
	ops, failed := r.branch()
	results := r.answer.at("Txn", "Results").items
	writes := slices.ContainsFunc(ops, func(op value) bool { return op.at("Type").text != "range-operation" })
	for i := range ops {
		var c call
		switch op := &ops[i]; op.at("Type").text {
		case "range-operation":
			kvs := nothing
			if i < len(results) {
				kvs = results[i].at("KVs")
			}
			if c, err = r.read(op.at("Range"), kvs); err != nil {
				return nil, err
			}
		case "put-operation":
			c = r.part("write", op.at("Put", "Key"), etcdValue(op.at("Put", "Value")))
		case "delete-operation":
			c = r.part("delete", op.at("Delete", "Key"), nil)
		default:
			return nil, fmt.Errorf("a transaction has the operation %.60s: want range-operation, put-operation or delete-operation", op.at("Type"))
		}
		all = append(all, c)
	}
	conditions := r.in.at("Txn", "Conditions").items
	if failed && len(conditions) > 1 {
		return all, nil // the response does not report which of them was false
	}
	for i := range conditions {
		key := conditions[i].at("Key")
		cond := &revision.Condition{Modified: conditions[i].at("ExpectedRevision").integer(), Version: conditions[i].at("ExpectedVersion").integer()}
		n := slices.IndexFunc(all, func(c call) bool { return c.kind().Writes() && c.key.text == key.text && c.revision.If == nil })
		if failed || n < 0 {
			n, all = len(all), append(all, r.part("read", key, nil))
			all[n].revision.Kind, all[n].revision.Swapped = revision.Compare, !failed
		} else if *cond == (revision.Condition{}) && all[n].f == "write" { // the key must be absent
			all[n].f, all[n].in = "cas", &value{kind: kindList, items: []value{{}, *all[n].in}}
		}
		all[n].revision.If = cond
	}
	for _, c := range all {
		if writes && !c.kind().Writes() {
			c.revision.HasRevision = false // it may precede the writes that created the revision
		}
	}
	return all, nil
}

// read returns a read of one key or of a range, given the request and the pairs in the response.
func (r *etcdRecord) read(asked, kvs *value) (call, error) {
	c := r.part("read", r.call.key, nil)
	for i := range kvs.items {
		if at := kvs.items[i].at("ModRevision").integer(); at > 0 && len(c.revision.Modified) == i {
			c.revision.Modified = append(c.revision.Modified, at)
		}
	}
	start, end := asked.at("Start"), asked.at("End")
	if end.text == "" {
		c.key = start
		if len(kvs.items) > 0 {
			c.out = etcdValue(kvs.items[0].at("Value"))
		}
		return c, nil
	}
	limit, err := strconv.Atoi("0" + asked.at("Limit").text)
	if err != nil {
		return c, errors.New("the limit of a range is no number")
	}
	text := func(s string) value { return value{kind: kindString, text: s} }
	c.f = scanCall
	if end.text == "\x00" {
		end = &value{kind: kindString}
	}
	c.in = &value{kind: kindMap, items: []value{text("start"), *start, text("end"), *end, text("limit"), {kind: kindAtom, text: strconv.Itoa(limit)}}}
	var pairs []value
	for i := range kvs.items {
		pairs = append(pairs, value{kind: kindList, items: []value{*kvs.items[i].at("Key"), *etcdValue(kvs.items[i].at("Value"))}})
	}
	c.out = &value{kind: kindMap, items: []value{text("pairs"), {kind: kindList, items: pairs}}}
	return c, nil
}
