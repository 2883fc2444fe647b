package formats

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/checker/health"
	"ordeal/checker/txn"
	"ordeal/world"
)

// This file presents a history and its faults to package availability.

// requests is a history as the check of availability sees it. It computes each operation on demand,
// so it is not safe for concurrent use.
type requests struct {
	count int
	// load sets o to the operation with an index.
	load func(i int, buf *checker.OpBuffer, o *checker.Op)
	// current is the latest result of At.
	current checker.Op
}

// Len implements checker.Operations.
func (r *requests) Len() int { return r.count }

// At implements checker.Operations.
func (r *requests) At(i int, buf *checker.OpBuffer) *checker.Op {
	o := &r.current
	if buf == nil {
		o = new(checker.Op)
	}
	r.load(i, buf, o)
	return o
}

// overdraftPattern matches the errors with which a bank refuses a transfer that exceeds a balance.
var overdraftPattern = regexp.MustCompile(`(?i)negative|insufficient|overdra`)

// requestsOf returns the operations h of f with the kinds and outcomes that their clients saw.
func (f *File) requestsOf(h checker.Operations) checker.Operations {
	if f.native != nil {
		return f.nativeRequests()
	}
	return &requests{count: h.Len(), load: func(i int, buf *checker.OpBuffer, o *checker.Op) {
		*o = *h.At(i, buf)
		c := f.calls[o.ID-1]
		switch {
		case f.succeededWithRevision(o), c.observation != "":
			o.Outcome = checker.Ok
		case o.Outcome == checker.Ok:
		case c.kind == checker.CAS && c.failure.cause.observation(c.kind) != "":
			o.Err = "" // a plain refusal, which the state of the key has to explain
		case o.Kind == checker.Transfer && overdraftPattern.MatchString(o.Err+c.out.item(0).text):
			o.Kind = checker.Opaque // no such request has to succeed
		}
		switch {
		case c.revision == nil:
		case c.revision.Kind != "": // a condition, a compaction or the end of a lease
			o.Kind = checker.Compare
		case c.revision.AsOf != 0:
			o.Kind = checker.GetAt
		}
	}}
}

// nativeRequests returns the operations of a file in Ordeal's own format, sorted by invocation.
func (f *File) nativeRequests() checker.Operations {
	if !f.unsorted {
		return f.native
	}
	type entry struct {
		invoked world.Time
		index   int
	}
	order := make([]entry, f.native.Len())
	for i, o := range checker.Each(f.native) {
		order[i] = entry{invoked: o.Invoke, index: i}
	}
	slices.SortFunc(order, func(a, b entry) int { return cmp.Or(cmp.Compare(a.invoked, b.invoked), a.index-b.index) })
	return &requests{count: len(order), load: func(i int, buf *checker.OpBuffer, o *checker.Op) {
		*o = *f.native.At(order[i].index, buf)
	}}
}

// requestsOfTransactions returns the micro-operations of h, with the outcomes of their
// transactions.
func (f *File) requestsOfTransactions(h *txn.History) checker.Operations {
	if f.native != nil {
		return f.nativeRequests()
	}
	type entry struct{ txn, op int32 }
	var all []entry
	for t := range h.Txns {
		for n := 0; n < len(h.Txns[t].Ops) && h.Txns[t].Invoke != checker.Beginning; n++ {
			all = append(all, entry{txn: int32(t), op: int32(n)})
		}
	}
	return &requests{count: len(all), load: func(i int, _ *checker.OpBuffer, o *checker.Op) {
		t := &h.Txns[all[i].txn]
		step := &t.Ops[all[i].op]
		client, _ := strconv.Atoi(strings.TrimPrefix(t.Client, "c")) // Transactions has formatted it
		*o = checker.Op{
			Client:  client,
			Txn:     int(all[i].txn) + 1,
			Kind:    microOpKinds[step.Kind],
			Key:     step.Key,
			Invoke:  t.Invoke,
			Return:  t.Return,
			Outcome: t.Outcome,
			Err:     t.Err,
			Store:   uint64(t.Node),
		}
	}}
}

// hasRealTimes reports whether the times of the history can measure an outage.
func (f *File) hasRealTimes() bool {
	_, timeless := checker.FilePosition(f.invoked)
	return !timeless && !f.untimed
}

// validateLimit returns an error if Options.Limit cannot be applied to the history.
func (f *File) validateLimit() error {
	switch {
	case f.Limit == 0:
	case f.Limit < 0:
		return fmt.Errorf("-max-outage=%v: want a positive duration, such as 10s", f.Limit)
	case f.Run != nil:
		return fmt.Errorf("-max-outage=%v does not apply to a run, which has enforced its system's own limit", f.Limit)
	case !f.hasRealTimes():
		return fmt.Errorf("-max-outage=%v requires a time in each event, "+
			"and times that agree with the order of the events", f.Limit)
	}
	return nil
}

// recordOf returns the record of the requests h, which belong to f.
func (f *File) recordOf(h checker.Operations) availability.Record {
	record := availability.Record{
		Histories: []availability.History{{Ops: h}},
		Faults:    f.Faults(),
		End:       f.invoked,
		Repeats:   f.Run != nil,
	}
	for i, name := range f.nodes {
		record.Nodes = append(record.Nodes, health.Node{ID: world.NodeID(i + 1), Name: name})
	}
	if f.nodes != nil {
		record.NodeOf = func(o *checker.Op) world.NodeID { return world.NodeID(o.Store) }
	}
	return record
}

// checkAvailability checks the requests h, and adds the outcome to r unless r has a violation.
func (f *File) checkAvailability(r *checker.Result, h checker.Operations) {
	if r.Verdict == checker.FAIL {
		return
	}
	result := availability.Check(f.recordOf(h), availability.Promise{Limit: f.Limit})
	switch {
	case result.Violations != nil:
		r.Violations = result.Violations
		r.Fail(result.Violations[0].Message)
	case r.Verdict != checker.OK:
	case result.Doubt != "": // the history does not show which node has led
		r.Lower(checker.INCONCLUSIVE, "%s", result.Doubt)
	case result.Unexercised == nil:
		r.Reasons = append(r.Reasons, result.Warnings...)
	case f.Run != nil && f.Run.Passed:
		r.Reasons = append(r.Reasons,
			fmt.Sprintf("%v; the run has passed with all of its histories", result.Unexercised))
	default:
		r.Lower(checker.INCONCLUSIVE, "%v", result.Unexercised)
	}
	f.skipOutages(h, result)
}

// skipOutages counts the outages that the check of availability has left out.
func (f *File) skipOutages(h checker.Operations, result availability.Result) {
	for _, reason := range slices.Sorted(maps.Keys(result.Excused)) {
		f.skip(0, Unchecked{
			Text:   "outages during or after " + reason,
			Reason: "the lines of the nemesis do not show that a majority was healthy",
			// A fault of unknown effect may have spared a majority.
			CouldHide: slices.ContainsFunc(f.faults, func(fault world.FaultRecord) bool {
				return fault.Kind == reason && fault.Nodes == nil
			}),
		}).Count = result.Excused[reason]
	}
	const text = "the length of outages"
	switch {
	case f.Limit > 0 && h.Len() > 0 && f.invoked.Sub(h.At(0, nil).Invoke) <= f.Limit:
		f.skip(0, Unchecked{
			Text:      text,
			Reason:    "the history is shorter than -max-outage, if its times are nanoseconds",
			CouldHide: true,
		})
	case f.Limit == 0 && f.Run == nil && f.hasRealTimes() && (f.faults != nil || result.Unexercised != nil):
		f.skip(0, Unchecked{Text: text, Reason: "no limit is declared; see -max-outage"})
	}
}
