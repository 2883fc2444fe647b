// Package revision checks a key-value store that numbers its changes, as etcd does.
//
// The model is a sequence of states, one for each revision:
//
//   - Revisions never decrease in real time, and each write creates a new one.
//   - A read returns the state at the revision in its response, or at the past revision that it
//     requested.
//   - A condition on the revision or version of a key is evaluated in the state before the write.
//   - A read of a past revision is refused if and only if that revision has been compacted.
//
// Check first verifies the order of revisions and the compactions, which involve all keys. It then
// searches for a linearization of each key under the sequential model in model.go. Revisions fix
// the order of most operations, so only those without one, such as writes of unknown outcome,
// widen the search. A transaction on several keys is tied together only by its revision.
//
// For example, let put x = "a" return revision 5, and put x = "b" return revision 8. A read of x at
// revision 6 or 7 must return "a", whenever it runs, until a compaction at revision 8 makes the
// store refuse it. A read of the current state that begins after the second put has returned must
// report at least revision 8.
package revision

import (
	"cmp"
	"maps"
	"slices"

	"ordeal/checker"
	"ordeal/checker/internal/frontier"
	"ordeal/internal/xslices"
)

// Anomalies that only a store with revisions has. %s stands for the scope.
const (
	// decreased is a response with a lower revision than one that had returned before.
	decreased = "%s decreased"
	// reused is a write that did not create a new revision.
	reused = "%s reused"
	// notCompacted is a read that succeeded after a compaction had discarded its revision.
	notCompacted = "read of a compacted %s"
	// wronglyDenied is a request that was refused because of a compaction that no client made.
	wronglyDenied = "%s wrongly refused"
	// inconsistent is any other response that contradicts the model.
	inconsistent = "inconsistent %ss"
)

// Scope selects the changes that a revision counts.
type Scope string

// Revision scopes. The values appear in violation messages.
const (
	// Store counts the changes of all keys.
	Store Scope = "revision"
	// Key counts the changes of each key separately, and may start again after a delete.
	Key Scope = "version"
)

// Check checks ops against the model. It checks that a scan is well formed only if the scan has a
// [checker.Detail], and leaves the others to [checker.Check].
func Check(ops []Op, scope Scope, opts checker.Options) checker.Result {
	r := check(ops, scope, opts)
	for i := range r.Violations {
		v := &r.Violations[i]
		message := v.Message
		completeCounterexample(v, ops, scope)
		r.Reword(message, v.Message)
	}
	return r
}

// check is like Check, but a violation has only the operations that its message names.
func check(ops []Op, scope Scope, opts checker.Options) checker.Result {
	r := checker.Result{Verdict: checker.OK}
	// Each group shares one sequence of revisions: all operations, or those on one key.
	groups := map[string][]*Op{}
	if Detailed(ops) {
		ops = slices.Clone(ops)
		v := resolveWrites(ops)
		r.Add(v)
	}

	for _, o := range ops {
		// Omit the operations that neither have a result nor can have had an effect.
		failed := o.Outcome == checker.Failed && !o.detail().Future
		lostRead := o.Outcome == checker.Unknown && !o.writes() && o.Kind != checker.Compact
		if failed || lostRead {
			continue
		}
		o.at = cmp.Or(o.AsOf, o.Revision)
		o.known = o.Outcome == checker.Ok && (o.HasRevision || o.AsOf != 0) && !o.Compacted
		group := ""
		if scope == Key {
			group = o.Key
		}
		groups[group] = append(groups[group], &o)
		if o.Client != checker.Start {
			r.OpsChecked++
		}
	}

	var keys []*key
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		c := &clock{scope: scope}
		group := groups[name]
		if scope == Key {
			separateIncarnations(group)
		}
		c.checkMonotonic(group)
		c.checkUnique(group)
		c.checkCompactions(group)
		split := c.split(group)
		c.checkMultiKeyResults(group, split)
		r.KeysChecked += len(split)
		r.Add(c.violation)
		// The search relies on the order of the revisions, so it is skipped if that is broken.
		if c.violation == nil {
			keys = append(keys, split...)
		}
	}
	names := xslices.Map(keys, func(k *key) string { return k.name })
	r.CheckKeys(names, opts, func(i int, limits frontier.Limits) checker.Result { return keys[i].check(limits) })
	return r
}
