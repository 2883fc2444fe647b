package harness

import (
	"cmp"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// A check knows little about the requests around its violation. The functions below add those that
// let a reader see the failure as the clients saw it.

const (
	// crashWitnessesMax bounds the requests that illustrate a crash.
	crashWitnessesMax = 3
	// exitLagMax is the time by which a client may notice a crash earlier than the harness does.
	exitLagMax = 100 * time.Millisecond
)

// addCrashWitnesses adds to each crash the first requests that were in progress on its node, and
// have not succeeded.
func addCrashWitnesses(page *report.Data) {
	for i := range page.Violations {
		v := &page.Violations[i]
		if v.Stack == "" || v.ConcernsProgress() || len(v.Ops)+len(v.Witnesses) > 0 || page.History == nil {
			continue
		}
		pending := xslices.Filter(page.History.Ops, func(o checker.Op) bool {
			wasCutOff := o.Outcome == checker.Unknown && o.Return >= v.At.Add(-exitLagMax)
			isPending := o.Outcome != checker.Ok && o.Invoke <= v.At && (o.Return >= v.At || wasCutOff)
			return isPending && slices.Contains(v.Concerns.Nodes, world.NodeID(o.Store))
		})
		v.Witnesses = pending[:min(len(pending), crashWitnessesMax)]
	}
}

// callWitnessesMax bounds the operations of one call that illustrate a violation.
const callWitnessesMax = 4

// addLastCall adds the last call among a client's operations to a violation that this client has
// found. Its keys become those of the violation, unless that mentions any; operations on other keys
// are then omitted.
func addLastCall(v *checker.Violation, ops []*checker.Op) {
	for _, o := range ops[max(0, len(ops)-callWitnessesMax):] {
		isUnrelated := o.Key != "" && v.Concerns.HasKeys() && !v.Concerns.HasKey(o.Key)
		if o.Invoke == ops[len(ops)-1].Invoke && !isUnrelated {
			v.Witnesses = append(v.Witnesses, *o)
		}
	}
	if call := (checker.Violation{Ops: v.Witnesses}); !v.Concerns.HasKeys() {
		v.Concerns = v.Concerns.Union(call.Objects())
	}
}

// locateRequests sets the nodes of the violations' operations and requests from their routes. Only
// the report gets them: the node of a failed operation would excuse an outage, although its client
// could have chosen another.
func locateRequests(page *report.Data) {
	for i := range page.Violations {
		v := &page.Violations[i]
		locate := func(o checker.Op) checker.Op {
			if o.Store == 0 {
				o.Store = recordedOp(page.History, &o).NodeFor(cmp.Or(o.Key, v.Key, o.Start))
			}
			return o
		}
		v.Ops, v.Witnesses = xslices.Map(v.Ops, locate), xslices.Map(v.Witnesses, locate)
	}
	if len(page.Violations) == 0 || page.Violations[0].Key == "" {
		return // a request has no single node for several keys
	}
	for _, o := range page.Violations[0].Ops {
		isSame := func(r report.Request) bool { return r.Sent == o.Invoke && r.Node == 0 && r.Client == o.ClientName() }
		if i := slices.IndexFunc(page.Requests, isSame); i >= 0 {
			page.Requests[i].Node = world.NodeID(o.Store)
		}
	}
}

// recordedOp returns the operation of h from which a checker has derived o, or else o. h may be
// nil.
func recordedOp(h *checker.History, o *checker.Op) *checker.Op {
	if h == nil || len(o.Routes) > 0 {
		return o
	}
	for i := range h.Ops {
		if r := &h.Ops[i]; r.Invoke == o.Invoke && r.Client == o.Client && r.Key == o.Key {
			return r
		}
	}
	return o
}

// addRequests sets Violation.Requests.
func (t *traffic) addRequests(violations []checker.Violation) {
	for i := range violations {
		violations[i].Requests = xslices.Map(violations[i].Ops, t.transcript.Enclosing)
	}
}
