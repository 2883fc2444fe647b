package checker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"

	"ordeal/checker/internal/frontier"
)

// Finding is the result of checking one key, which may be a register or another object. The zero
// value means that the key passed.
type Finding struct {
	// Message describes a violation. It is empty if none was found.
	Message string
	// Check names the violated property; the default is linearizability. Anomaly is the established
	// name of the violation, if it has one.
	Check, Anomaly string
	// Ops is the counterexample, and Wrong is its first operation with a wrong response, if known.
	Ops   []*Op
	Wrong *Op
	// Notes, Count and Picture are copied to the Violation.
	Notes   []string
	Count   int
	Picture []byte
	// Confirmed is porcupine's result for the counterexample, or "" if porcupine did not check it.
	Confirmed porcupine.CheckResult

	// UndecidedReason is the reason why the key could not be checked. It makes the verdict UNKNOWN, or
	// INCONCLUSIVE if Inconclusive is set.
	UndecidedReason string
	Inconclusive    bool
	// LimitReached reports that the search reached its limits, and might finish within larger ones.
	LimitReached bool
	// Note is a remark that does not affect the verdict.
	Note string
}

// A keyCheck checks one key within the limits of a search.
type keyCheck func(k *keyHistory, limits frontier.Limits) Finding

// checkKeys returns the finding of each key, or nil for a key that passed without a note. Each
// goroutine calls worker once to obtain its own keyCheck.
func (o *Options) checkKeys(keys []*keyHistory, worker func() keyCheck) []*Finding {
	found := make([]*Finding, len(keys))
	skipped := o.SearchKeys(len(keys), func() func(int, frontier.Limits) frontier.Result {
		check := worker()
		return func(i int, limits frontier.Limits) frontier.Result {
			f := check(keys[i], limits)
			if found[i] = nil; f.Message != "" || f.UndecidedReason != "" || f.Note != "" {
				found[i] = new(f)
			}
			switch {
			case f.LimitReached:
				return frontier.TooWide
			case f.Message != "":
				return frontier.NotLinearizable
			}
			return frontier.Linearizable
		}
	})
	for _, i := range skipped {
		found[i] = &Finding{UndecidedReason: SkippedKey}
	}
	return found
}

// shownMax is the maximum number of operations in the violation of an object.
const shownMax = 24

// CheckObjects checks a history in which each key is an independent object. For each key, it calls
// the check function with the key's operations, sorted by invocation time. If validate rejects an
// operation, CheckObjects returns the first such error.
//
// CheckObjects is the front end of packages objects and lincheck. Most callers should use one of
// those packages instead.
func CheckObjects(h Operations, opts Options, validate func(*Op) error,
	check func(ops []*Op, limits frontier.Limits) Finding) (Result, error) {
	s := split(h, validate)
	if s.malformed != nil {
		return Result{Verdict: OK}, s.malformed
	}
	return s.result(opts.checkKeys(s.keys, func() keyCheck {
		return func(k *keyHistory, limits frontier.Limits) Finding {
			ops := make([]*Op, len(k.ops))
			for i, index := range k.ops {
				ops[i] = h.At(int(index), nil)
			}
			slices.SortStableFunc(ops, byInvoke)
			f := check(ops, limits)
			f.trim()
			return f
		}
	})), nil
}

func byInvoke(a, b *Op) int { return cmp.Compare(a.Invoke, b.Invoke) }

// trim sorts the counterexample and limits it to shownMax operations. It keeps f.Wrong and the most
// recently invoked of the other operations.
func (f *Finding) trim() {
	slices.SortStableFunc(f.Ops, byInvoke)
	f.Ops = slices.Compact(f.Ops)
	if hidden := len(f.Ops) - shownMax; hidden > 0 {
		f.Message += fmt.Sprintf("; the latest %d operations are shown", shownMax)
		if f.Ops = slices.Clone(f.Ops[hidden:]); f.Wrong != nil && !slices.Contains(f.Ops, f.Wrong) {
			f.Ops[0] = f.Wrong
		}
	}
}

// violation converts f, which must have a message, to a Violation on key.
func (f *Finding) violation(key string) Violation {
	v := Violation{Check: cmp.Or(f.Check, checkLinear), Key: key, Message: f.Message, Anomaly: f.Anomaly,
		Notes: f.Notes, Count: f.Count, Picture: f.Picture}
	if f.Anomaly != "" {
		v.Headline = Capitalize(f.Anomaly) + ": " + f.Message
	}
	if f.Confirmed == porcupine.Unknown {
		v.Message += "; porcupine timed out while confirming this violation"
	}
	if f.Wrong != nil {
		v.Wrong = f.Wrong.ID
	}
	for _, o := range f.Ops {
		v.Ops = append(v.Ops, *o)
	}
	return v
}

// disagreementPrefix is the prefix of the reason that is reported when two engines reach different
// verdicts on a key.
const disagreementPrefix = "checkers disagree (this is a bug in one of them): "

// result combines the findings of all keys into a Result. The first reason of the Result describes
// the first violation. Keys with the same UndecidedReason or Note share one reason.
func (s *splitter) result(found []*Finding) Result {
	r := Result{Verdict: OK, KeysChecked: len(s.keys), OpsChecked: s.opsChecked, Violations: s.scanViolations}
	if !s.anySucceeded {
		r.Lower(INCONCLUSIVE, "no operation succeeded: nothing to check")
	}
	var remarks []string
	keys := map[string][]string{}
	remark := func(key string, v Verdict, text string) {
		if text == "" {
			return
		}
		if keys[text] == nil {
			remarks = append(remarks, text)
		}
		r.Verdict, keys[text] = Worst(r.Verdict, v), append(keys[text], key)
	}
	for i, f := range found {
		if f == nil {
			continue
		}
		key, doubtful := s.keys[i].key, UNKNOWN
		if f.Inconclusive {
			doubtful = INCONCLUSIVE
		}
		if f.Confirmed == porcupine.Ok {
			remark(key, UNKNOWN, disagreementPrefix+"porcupine found a linearization of this counterexample: "+f.Message)
		} else if f.Message != "" {
			r.Violations = append(r.Violations, f.violation(key))
		}
		remark(key, doubtful, f.UndecidedReason)
		remark(key, OK, f.Note)
	}
	r.Rank()
	for _, text := range remarks {
		r.Reasons = append(r.Reasons, keyPrefix(keys[text])+text)
	}
	return r
}

// keyPrefix lists at most namesMax keys. It returns "" for the unnamed object of a history without
// keys.
func keyPrefix(keys []string) string {
	if len(keys) == 1 && keys[0] == "" {
		return ""
	}
	var names []string
	for _, k := range keys[:min(len(keys), namesMax)] {
		names = append(names, KeyName(k))
	}
	s := "key " + strings.Join(names, ", ")
	if n := len(keys) - len(names); n > 0 {
		s += fmt.Sprintf(" and %d more", n)
	}
	return s + ": "
}
