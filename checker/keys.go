package checker

import (
	"cmp"
	"math"
	"slices"
	"sync/atomic" //tidy:sync Options.Parallel checks several keys at a time

	"ordeal/checker/internal/frontier"
	"ordeal/internal/xslices"
)

// This file is the front end of every model that checks keys separately: registers, objects,
// revisions and porcupine's models. The model returns a Result for each key, and the front end
// merges them.

// A KeyCheck checks the key with index i within the limits of a search. It lists a violation in the
// result without lowering the verdict, and calls [Result.GiveUp] if the search reaches the limits.
type KeyCheck func(i int, limits frontier.Limits) Result

// narrowLimits holds limits that a search reaches in a fraction of a second.
var narrowLimits = frontier.Limits{Width: 10_000, Work: 5_000_000}

// skippedKey is the reason reported for a key that checkKeys skipped.
const skippedKey = "search skipped: the key is expensive to check, and a violation was already found"

// checkKeys returns the results of n keys, with nil for a key that passed without a note. Each
// goroutine calls worker once to obtain its own KeyCheck.
//
// It checks in two rounds, so that one violation among many keys is found quickly. The first round
// checks all keys within narrow limits. If it finds no violation, the second round repeats the
// undecided keys with the default limits, up to the first key that fails.
func (o *Options) checkKeys(n int, worker func() KeyCheck) []*Result {
	found := make([]*Result, n)
	run := func(check KeyCheck, i int, limits frontier.Limits) {
		found[i] = nil
		r := check(i, limits)
		if len(r.Reasons)+len(r.Violations) > 0 {
			found[i] = new(r)
		}
	}

	o.runTasks(n, func() func(int) {
		check := worker()
		return func(i int) { run(check, i, narrowLimits) }
	})

	// wide holds the keys whose search reached the narrow limits without finding a violation.
	var wide []int
	for i, r := range found {
		if r != nil && r.gaveUp && !r.failed() {
			wide = append(wide, i)
		}
	}

	endsSearch := func(r *Result) bool { return r.failed() && !o.AllKeys }
	skip := slices.ContainsFunc(found, endsSearch)
	if !skip {
		// end is the index in wide of some key that fails, beyond which no key need be checked. It
		// need not be the first such key, so the goroutines may overwrite each other's values.
		var end atomic.Int64
		end.Store(int64(len(wide)))
		o.runTasks(len(wide), func() func(int) {
			check := worker()
			return func(i int) {
				if int64(i) > end.Load() {
					return
				}
				run(check, wide[i], frontier.DefaultLimits)
				if endsSearch(found[wide[i]]) {
					end.Store(int64(i))
				}
			}
		})
	}

	// Results after the first failure are discarded, so that they do not depend on scheduling.
	for _, i := range wide {
		if skip {
			found[i] = undecidedResult(skippedKey)
		}
		skip = skip || endsSearch(found[i])
	}
	return found
}

// undecidedResult returns the result of a key or a history that could not be checked.
func undecidedResult(reason string) *Result {
	return &Result{Verdict: INCONCLUSIVE, Undecided: true, Reasons: []string{reason}}
}

// CheckKeys checks the named keys and merges their results into r. It serves package revision.
func (r *Result) CheckKeys(names []string, opts Options, check KeyCheck) {
	found := opts.checkKeys(len(names), func() KeyCheck { return check })
	r.merge(found, opts, func(i int) string { return names[i] })
}

// CheckObjects checks a history in which each key is an independent object. For each key, it calls
// check with the key's operations, sorted by invocation time; check is otherwise like a [KeyCheck].
// If validate rejects an operation, CheckObjects returns the first such error.
//
// CheckObjects serves packages objects and lincheck. Most callers should use one of those instead.
func CheckObjects(
	h Operations,
	opts Options,
	validate func(*Op) error,
	check func(ops []*Op, limits frontier.Limits) Result,
) (Result, error) {
	s := split(h, validate, false /* registers */)
	if s.malformed != nil {
		return Result{Verdict: OK}, s.malformed
	}
	checkKey := func(key int, limits frontier.Limits) Result {
		ops := xslices.Map(s.keys[key].ops, func(index int32) *Op { return h.At(int(index), nil) })
		slices.SortStableFunc(ops, func(a, b *Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
		return check(ops, limits)
	}
	found := opts.checkKeys(len(s.keys), func() KeyCheck { return checkKey })
	return s.result(found, opts), nil
}

// result merges the results of the keys of s.
func (s *splitHistory) result(found []*Result, opts Options) Result {
	r := Result{
		Verdict:     OK,
		Violations:  s.scanViolations,
		KeysChecked: len(s.keys),
		OpsChecked:  s.opsChecked,
	}
	if !s.anySucceeded {
		r.Lower(INCONCLUSIVE, "no operation succeeded: nothing to check")
	}
	r.merge(found, opts, func(i int) string { return s.keys[i].key })
	return r
}

// merge adds the results of single keys to r. It keeps the violationsMax smallest counterexamples,
// the first of which becomes a reason. Keys with the same reason share one entry in r.Reasons.
func (r *Result) merge(found []*Result, opts Options, name func(i int) string) {
	var reasons []string
	keys := map[string][]string{}
	for i, f := range found {
		if f == nil {
			continue
		}
		r.Verdict = Worst(r.Verdict, f.Verdict)
		r.Undecided = r.Undecided || f.Undecided
		r.Unobserved = r.Unobserved || f.Unobserved
		r.Violations = append(r.Violations, f.Violations...)
		for _, text := range f.Reasons {
			if keys[text] == nil {
				reasons = append(reasons, text)
			}
			keys[text] = append(keys[text], name(i))
		}
	}

	if n := len(r.Violations); n > 0 {
		// A violation without a counterexample sorts last.
		size := func(v Violation) int { return cmp.Or(len(v.Ops), math.MaxInt32) }
		slices.SortStableFunc(r.Violations, func(a, b Violation) int { return size(a) - size(b) })
		r.Violations = r.Violations[:min(n, opts.keyLimit(violationsMax))]
		last := r.Violations[len(r.Violations)-1]
		isTruncated := n > len(r.Violations)
		r.Abridged = isTruncated || len(last.Ops) == 0 || keys[skippedKey] != nil
		r.Fail(r.Violations[0].Message)
		if n > 1 {
			r.AddTotal(n, "violations")
		}
	}
	for _, text := range reasons {
		r.Reasons = append(r.Reasons, keyPrefix(keys[text])+text)
	}
}

// keyPrefix lists at most namesMax keys. It returns "" for the unnamed object of a history without
// keys.
func keyPrefix(keys []string) string {
	if len(keys) == 1 && keys[0] == "" {
		return ""
	}
	return "key " + formatFirst(keys, namesMax, " and ", KeyName) + ": "
}
