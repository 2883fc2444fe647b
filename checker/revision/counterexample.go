package revision

import (
	"cmp"
	"slices"

	"ordeal/checker"
	"ordeal/checker/internal/ddmin"
	"ordeal/internal/xslices"
)

// A message names the wrong operation and one other. That may not suffice: a response can also
// contradict the revision of an earlier write, or one that an operation on another key has seen.

// minimizedOpsMax bounds the operations from which a counterexample is minimized. Each step of the
// minimization checks them again.
const minimizedOpsMax = 200

// completeCounterexample adds operations of the history to a violation until they fail by themselves.
func completeCounterexample(v *checker.Violation, history []Op, scope Scope) {
	if len(v.Ops) == 0 {
		return
	}
	isCited := func(o Op) bool {
		return slices.ContainsFunc(v.Ops, func(cited checker.Op) bool { return cited.ID == o.ID })
	}
	fails := func(ops []Op) bool {
		isSame := func(other checker.Violation) bool { return other.Key == v.Key }
		r := check(withWriters(ops, history), scope, checker.Options{AllKeys: true})
		return slices.ContainsFunc(r.Violations, isSame)
	}
	cited := xslices.Filter(history, isCited)
	if fails(cited) {
		return
	}

	writers := withWriters(cited, history)
	end := slices.MaxFunc(cited, func(a, b Op) int { return cmp.Compare(a.Return, b.Return) }).Return
	isWriter := func(o Op) bool { return slices.ContainsFunc(writers, func(w Op) bool { return w.ID == o.ID }) }
	isEarlier := func(o Op) bool { return o.Invoke <= end }
	isNear := func(o Op) bool { return isCited(o) || o.Kind == checker.Compact || v.Key == "" || o.Key == v.Key }
	ops := history
	for _, selects := range []func(Op) bool{isWriter, func(o Op) bool { return isNear(o) && isEarlier(o) }, isEarlier} {
		if part := xslices.Filter(history, selects); fails(part) {
			ops = part
			break
		}
	}

	// Without one of the key's writes or of the compactions, the rest might fail for that reason alone.
	isNeeded := func(o Op) bool { return isCited(o) || (isNear(o) && (o.writes() || o.Kind == checker.Compact)) }
	if len(ops) <= minimizedOpsMax {
		removeChunk := func(ops []Op, from, to int) []Op {
			return slices.Concat(ops[:from], xslices.Filter(ops[from:to], isNeeded), ops[to:])
		}
		ops = ddmin.Minimize(ops, removeChunk, fails)
	}

	c := clock{scope: scope}
	ops = slices.SortedStableFunc(slices.Values(ops), func(a, b Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	v.Ops = xslices.Map(ops, func(o Op) checker.Op { return o.Op })
	v.Notes = xslices.Map(ops, func(o Op) string { return c.formatRevision(&o) })
	v.Abridge(checker.CounterexampleMax)
}

// withWriters returns part, followed by the other puts of the history whose values it reads. Those
// have an unknown outcome, so they explain the values without constraining anything.
func withWriters(part, history []Op) []Op {
	included := map[int]bool{}
	read := map[checker.KV]bool{}
	for _, o := range part {
		included[o.ID] = true
		read[checker.KV{Key: o.Key, Value: o.Read}] = true
		for _, pair := range o.Pairs {
			read[pair] = true
		}
	}
	all := slices.Clone(part)
	for _, o := range history {
		isPut := o.Kind == checker.Put || (o.Kind == checker.CAS && o.writes())
		if isPut && o.Outcome != checker.Failed && !included[o.ID] && read[checker.KV{Key: o.Key, Value: o.Value}] {
			put := checker.Op{ID: o.ID, Client: o.Client, Kind: checker.Put, Key: o.Key, Value: o.Value}
			put.Invoke, put.Return, put.Outcome = o.Invoke, checker.Never, checker.Unknown
			all = append(all, Op{Op: put})
		}
	}
	return all
}
