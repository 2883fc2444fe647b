package formats

import (
	"cmp"
	"math"
	"slices"

	"ordeal/checker"
	"ordeal/world"
)

// etcdEmptyRevision is the revision of a store that has never been written.
const etcdEmptyRevision = 1

// etcdWrite is a put or a delete that a request has executed, or may have.
type etcdWrite struct {
	checker.Change
	// lease is the lease of a put, or the lease whose revocation deletes the key, or 0.
	lease int64
	// conditional is set for a delete whose response does not show whether it removed the key.
	conditional bool
}

// etcdCommit is a request with the writes of one of its branches.
type etcdCommit struct {
	feedOp
	writes []etcdWrite
	// revision is that of the response, or 0 if it is unknown.
	revision int64
}

// rank orders the commits whose responses have the same revision. The first may have created it.
func (c *etcdCommit) rank() int {
	switch {
	case slices.ContainsFunc(c.writes, func(w etcdWrite) bool { return !w.conditional }):
		return 0
	case c.writes[0].lease != 0:
		return 1
	}
	return 2
}

// etcdStore replays the acknowledged requests of a report, to find the keys that they have deleted.
type etcdStore struct {
	r   *reader
	all []etcdCommit
	// base is the highest revision that the recorded requests cannot have created.
	base int64
	// top is the highest revision that they can have created.
	top int64
	// latest holds the last acknowledged change of each key.
	latest map[string]etcdWrite
	// doubtfulFrom holds the first invocation of a write of each key whose effect is unknown.
	doubtfulFrom map[string]world.Time
}

// newEtcdStore collects the writes of the requests that r has read.
func newEtcdStore(r *reader) *etcdStore {
	s := &etcdStore{r: r, base: math.MaxInt64, latest: map[string]etcdWrite{}, doubtfulFrom: map[string]world.Time{}}
	leases := r.etcdLeases()
	indeterminate := int64(0)
	for _, request := range r.etcd {
		before := len(s.all)
		switch taken, _ := request.branch(); {
		case request.response.at("ClientError").text != "":
		case request.in.at("Type").text == "leaseRevoke":
			s.add(request, s.revocation(leases[request.in.at("LeaseRevoke", "LeaseID").text]))
		case request.isIndeterminate():
			s.add(request, s.writesOf(request.in.at("Txn", "OperationsOnSuccess").items, nilValue))
			s.add(request, s.writesOf(request.in.at("Txn", "OperationsOnFailure").items, nilValue))
		default:
			s.add(request, s.writesOf(taken, request.response.at("Txn", "Results")))
		}
		created := int64(min(1, len(s.all)-before))
		if n := request.revision(); n > 0 {
			s.base = min(s.base, n-created)
			s.top = max(s.top, n)
		} else {
			indeterminate += created
		}
	}
	s.top = max(s.top, etcdEmptyRevision) + indeterminate
	// The writes without a response may have created the first revisions of an empty store.
	if s.base-indeterminate <= etcdEmptyRevision {
		s.base = etcdEmptyRevision
	}
	return s
}

// revocation returns a delete of each key of the puts, which have the revoked lease.
func (s *etcdStore) revocation(puts []*value) (writes []etcdWrite) {
	for _, put := range puts {
		w := etcdWrite{lease: put.at("LeaseID").integer(), conditional: true}
		w.Key = s.r.names.key(put.at("Key"))
		w.Deleted = true
		if !slices.Contains(writes, w) {
			writes = append(writes, w)
		}
	}
	return writes
}

// writesOf returns the writes among the operations of a transaction, except for the deletes that
// found no key according to the results.
func (s *etcdStore) writesOf(ops []value, results *value) (writes []etcdWrite) {
	for i, op := range ops {
		var w etcdWrite
		switch deleted := results.item(i).at("Deleted").text; {
		case op.at("Type").text == etcdPut:
			w.Key = s.r.names.key(op.at("Put", "Key"))
			w.Value = s.r.names.text(etcdValue(op.at("Put", "Value")))
			w.lease = op.at("Put", "LeaseID").integer()
		case op.at("Type").text == etcdDelete && deleted != "0":
			w.Key = s.r.names.key(op.at("Delete", "Key"))
			w.Deleted = true
			w.conditional = deleted == ""
		default:
			continue
		}
		writes = append(writes, w)
	}
	return writes
}

// add adds a commit of a request, unless it has no writes.
func (s *etcdStore) add(request *etcdRecord, writes []etcdWrite) {
	if writes == nil {
		return
	}
	c := request.call
	o := checker.Op{Kind: checker.Commit, Invoke: s.r.nanoseconds(c.invokePos), Return: checker.Never}
	if c.returnPos.isSet() {
		o.Return = s.r.nanoseconds(c.returnPos)
	}
	s.all = append(s.all, etcdCommit{
		feedOp:   feedOp{Op: o, client: c.client, pos: c.invokePos},
		writes:   writes,
		revision: request.revision(),
	})
}

// commits returns the commits with the changes that they have certainly made. A commit has an
// unknown outcome if it may have made others too.
func (s *etcdStore) commits() (ops []feedOp) {
	slices.SortStableFunc(s.all, func(a, b etcdCommit) int {
		return cmp.Or(cmp.Compare(a.revision, b.revision), a.rank()-b.rank(), cmp.Compare(a.Invoke, b.Invoke))
	})
	for _, c := range s.all {
		c.Outcome = checker.Ok
		c.Feed = &checker.Feed{}
		for _, w := range c.writes {
			s.apply(&c, w)
		}
		ops = append(ops, c.feedOp)
	}
	return ops
}

// apply adds a write to its commit. The commits without a revision must be applied first.
func (s *etcdStore) apply(c *etcdCommit, w etcdWrite) {
	last, written := s.latest[w.Key]
	stateIsKnown := precedes(c.Return, s.doubtfulFrom, w.Key) && (written || s.base == etcdEmptyRevision)
	exists := written && !last.Deleted && last.Revision < c.revision
	findsKey := exists && (w.lease == 0 || w.lease == last.lease)
	c.Feed.Writes = append(c.Feed.Writes, w.Change)
	switch {
	case c.revision == 0 || (w.conditional && !stateIsKnown):
		c.Outcome = checker.Unknown
		recordEarliest(s.doubtfulFrom, w.Key, c.Invoke)
	case !w.conditional || findsKey:
		w.Revision = c.revision
		s.latest[w.Key] = w
		c.Feed.Events = append(c.Feed.Events, w.Change)
	}
}
