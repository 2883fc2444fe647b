package formats

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"ordeal/checker"
	"ordeal/checker/objects"
	"ordeal/checker/revision"
	"ordeal/world"
)

// Check checks f against model m. It returns an error for an operation that the model does not
// support, or for an unknown field that could explain an apparent violation. A broken file is
// checked up to the error. Its verdict is at best INCONCLUSIVE, unless it merely ends early and no
// result is cut off.
func Check(f *File, m *Model, opts checker.Options) (checker.Result, error) {
	// Eventual reads apply to counters and sets. The other weak levels apply to registers.
	eventual := opts.Reads == checker.EventualReads
	supported := m == Registers
	if eventual {
		supported = m.Name == counterModel || m.Name == setModel
	}
	if opts.Reads != "" && !supported {
		applies := "registers"
		if eventual {
			applies = "counters and sets"
		}
		return checker.Result{}, fmt.Errorf("-consistency=%s applies only to %s, but the model is %s",
			opts.Reads, applies, m.Name)
	}

	hasSessions := opts.Reads != "" && opts.Reads != checker.StaleReads
	if f.lacksClients && (hasSessions || slices.Contains(m.Kinds, checker.Acquire) || m.Name == streamModel) {
		return checker.Result{}, fmt.Errorf("missing :process: %s depends on the client of each operation; %s",
			cmp.Or(string(opts.Reads), "model "+m.Name), addProcesses)
	}

	delivery := string(m.Kinds[0]) + ".delivery"
	if objects.ByName(m.Name) != nil && f.applyDeclared(delivery, fieldIgnored) {
		opts.AllowUnobserved = true
	}
	opts.NodeName = f.NodeName
	h, err := f.history(m)
	if err != nil {
		return checker.Result{}, err
	}
	result, err := f.check(m, h, opts)
	if err != nil {
		return result, err
	}

	if result.Verdict == checker.FAIL {
		f.requireProof(&result, m, h, opts)
	} else {
		f.checkSuspects(m, h, opts)
	}
	if key, ok := f.failedFinalRead(h); ok && result.Verdict == checker.OK && objects.ByName(m.Name) == nil {
		result.Lower(checker.INCONCLUSIVE, "every final read of key %q failed, so its last writes may be lost", key)
	}
	if result.Unobserved && result.Verdict != checker.FAIL {
		result.Reasons = append(result.Reasons, "to accept that: "+f.command("-fields=ignore="+delivery))
	}
	locate(&result, f.position)
	if err := f.checkWatches(&result, opts); err != nil {
		return result, err
	}
	// The initial values are not operations of the file.
	result.OpsChecked -= f.initialOps
	hasResult := f.countUnconstrained(h) || f.watches.responses != nil
	if result.Verdict == checker.OK && !hasResult {
		result.Lower(checker.INCONCLUSIVE, "no read or compare-and-set completed, so there was no result to check")
	}
	f.checkAvailability(&result, f.requestsOf(h))
	f.skipRest(&result, f.unsorted)
	err = f.adjustVerdict(&result, h)
	return result, err
}

// failedFinalRead returns a key that has reads which are marked as final, none of which has succeeded.
func (f *File) failedFinalRead(h checker.Operations) (key string, ok bool) {
	var keys []string
	succeeded := map[string]bool{}
	for _, o := range checker.Each(h) {
		if o.Kind == checker.Get && f.native == nil && f.calls[o.ID-1].final {
			keys = append(keys, o.Key)
			succeeded[o.Key] = succeeded[o.Key] || o.Outcome == checker.Ok
		}
	}
	if i := slices.IndexFunc(keys, func(key string) bool { return !succeeded[key] }); i >= 0 {
		return keys[i], true
	}
	return "", false
}

// check checks the operations h of f against model m. It selects the checker for the model. The
// caller must still locate the violations and adjust the verdict for unchecked input.
func (f *File) check(m *Model, h checker.Operations, opts checker.Options) (checker.Result, error) {
	isObject := objects.ByName(m.Name) != nil
	if (isObject && m.IsCollection()) || m.Name == semaphoreModel {
		f.applied[mapping{flag: "initial"}] = true
	}
	switch {
	case isObject && m.IsCollection():
		return f.checkCollections(m, h, opts)
	case isObject:
		return m.Check(h, f.initialText(), opts)
	case f.native != nil && f.model != Registers:
		return checker.Result{}, fmt.Errorf("history contains non-register operations: it appears to need model %s",
			f.model.Name)
	case m == Registers || f.native != nil: // Ordeal's own format has no string appends
		return f.checkRegisters(h, opts), nil
	}
	return f.checkStrings(h, opts), nil
}

// checkAside is like check, but keeps the notes of the check out of f.
func (f *File) checkAside(m *Model, h checker.Operations, opts checker.Options) (checker.Result, error) {
	scratch := *f
	scratch.unchecked = nil
	scratch.Try = nil
	return scratch.check(m, h, opts)
}

// lacksValue reports whether an operation has no field for its argument or result. The value may
// have been nil, or it may not have been recorded.
func (c *call) lacksValue() bool {
	if !c.noValue || c.outcome == checker.Failed || c.kind == checker.Increment {
		return false
	}
	return c.needsArgument() || (c.outcome == checker.Ok && slices.Contains(observerKinds, c.kind))
}

// countUnconstrained counts the operations that constrain nothing, and reports whether any
// operation has a result. Without any result, every history is valid, so an OK would mean nothing.
func (f *File) countUnconstrained(h checker.Operations) (hasResult bool) {
	for _, o := range checker.Each(h) {
		switch {
		case o.Outcome == checker.Failed:
			f.skip(0, Unchecked{Text: "failed operations", Reason: "they had no effect"})
		case f.succeededWithRevision(o):
			hasResult = hasResult || !slices.Contains(resultlessKinds, o.Kind) // checked by package revision
		case o.Outcome == checker.Unknown && !o.Kind.Writes():
			f.skip(0, Unchecked{Text: "reads without a result", Reason: "they had no effect"})
		case o.Outcome == checker.Ok && !hasResult:
			hasResult = o.Found || !slices.Contains(resultlessKinds, o.Kind)
		}
	}
	return hasResult
}

// succeededWithRevision reports whether o was converted from a successful call with a revision. The
// outcome of o itself is Unknown if the call does not report the current value of a register.
func (f *File) succeededWithRevision(o *checker.Op) bool {
	if f.native != nil || !f.hasRevisions {
		return false
	}
	c := f.calls[o.ID-1]
	return c.revision != nil && c.outcome == checker.Ok
}

// resultlessKinds lists the operations whose completion carries no result.
var resultlessKinds = []checker.OpKind{
	checker.Put, checker.Delete, checker.Append, checker.Add, checker.Remove, checker.Increment, checker.Enqueue,
	checker.Push, checker.Transfer,
}

// checkRegisters checks a history of registers. It allows repeated values in every format, since
// other tools need not write unique ones.
//
// Plain values are checked first, and revisions only if the values pass. A history with details
// goes directly to package revision, unless Options.Reads is set.
func (f *File) checkRegisters(h checker.Operations, opts checker.Options) checker.Result {
	opts.Repeats = true
	ops, scope := f.revisions(h)
	if revision.Detailed(ops) && opts.Reads == "" {
		return revision.Check(ops, scope, opts)
	}
	f.applied[mapping{flag: "initial"}] = true
	if ops == nil && f.native == nil && f.initialText() == "" {
		// Most histories pass without initial values, which are expensive to find.
		if r := f.checkValues(h, opts); r.Verdict != checker.FAIL {
			return r
		}
	}

	start := f.initialWrites(h, checker.Put)
	h = f.prepend(start, h)
	if f.initialOps > 0 {
		ops, scope = f.revisions(h)
	}
	if ops != nil && opts.Reads != "" {
		past := slices.ContainsFunc(ops, func(o revision.Op) bool { return o.AsOf != 0 })
		const reason = "a weaker -consistency checks only current values"
		f.skip(0, Unchecked{Text: string(scope) + "s", Reason: reason, CouldHide: past})
		ops = nil
	}

	// Prefer a violation that does not depend on the meaning of the revisions.
	r := f.checkValues(h, opts)
	if r.Verdict != checker.FAIL && ops != nil {
		return f.checkRevisions(ops, scope, opts)
	}
	if r.Verdict == checker.FAIL && opts.Reads == "" { // many systems offer only weaker reads by default
		if holds, known := checker.WeakerReads(h, opts); known {
			r.Reasons = append(r.Reasons, weakerReads[holds])
		}
	}
	return r
}

// checkCollections checks a history of lists, sets or counters. If a set or a counter fails, it
// adds a note if the history satisfies -consistency=eventual.
func (f *File) checkCollections(model *Model, h checker.Operations, opts checker.Options) (checker.Result, error) {
	check := func() (checker.Result, error) { return model.Check(h, "", opts) }
	if opts.Reads == checker.EventualReads {
		check = func() (checker.Result, error) { return f.checkConvergence(h, opts) }
	}
	if text := f.initialText(); text != "" && (model.Name != counterModel || !new(stringOf(text)).isNumber()) {
		return checker.Result{}, fmt.Errorf(
			"invalid initial %s value %q: want -initial=any, -initial=nil, or an integer for a counter",
			model.Name, text)
	}

	// The first check assumes that the objects start empty. Initial contents are added if a counter
	// has -initial, or if they might explain a violation.
	r, err := check()
	if model.Name == counterModel && (f.Initial != "" || r.Verdict == checker.FAIL) {
		start := f.initialWrites(h, checker.Increment)
		h = f.prepend(start, h)
	} else if r.Verdict == checker.FAIL && f.infersInitial() {
		start := f.initialElements(h, model.Kinds[0])
		h = f.prepend(start, h)
	}
	if f.initialOps > 0 {
		r, err = check()
	}
	if r.Verdict == checker.FAIL && model.Name != listModel && opts.Reads == "" {
		if weaker, _ := f.checkConvergence(h, opts); weaker.Verdict == checker.OK {
			r.Reasons = append(r.Reasons,
				"the history satisfies the weaker level -consistency=eventual: the final reads observed all updates")
		}
	}
	return r, err
}

// checkStrings checks strings with get, put and append, which are initially empty. The separator
// stands between appended values, and may also begin or end the result of a read.
func (f *File) checkStrings(h checker.Operations, opts checker.Options) checker.Result {
	separator := strings.TrimPrefix(f.Separator, "none")
	step := func(now string, o *checker.Op) (string, bool) {
		switch {
		case o.Kind == checker.Get:
			if o.Read == now {
				return now, true
			}
			separated := separator != "" && now != ""
			return now, separated && (o.Read == now+separator || o.Read == separator+now)
		case o.Kind == checker.Append && now != "":
			return now + separator + o.Value, true
		}
		return o.Value, true
	}

	r := objects.Model[string]{Step: step}.Check(h, opts)

	// A read that fails only because of text between the appended values suggests a missing
	// -separator.
	for _, v := range r.Violations {
		if found := findSeparator(h, h.At(v.Wrong-1, nil)); found != "" && f.Separator == "" {
			f.skip(f.calls[v.Wrong-1].line(), Unchecked{
				Text:         fmt.Sprintf("the text %q in reads", found),
				CouldExplain: true,
				Flag:         "-separator=" + found,
				Reason:       "no operation wrote it; if it is not a separator: " + f.command("-separator=none"),
			})
			break
		}
	}
	return r
}

// findSeparator returns the first part of the result of a read that no operation wrote to its key.
// It returns "" if there is no such part, or if the unwritten text has a letter or a digit.
func findSeparator(h checker.Operations, read *checker.Op) string {
	rest := read.Read
	written := []string{}
	for _, o := range checker.Each(h) {
		if o.Key == read.Key && o.Value != "" {
			written = append(written, o.Value)
		}
	}
	// Longer values are removed first, since a shorter one may be part of them.
	slices.SortFunc(written, func(a, b string) int { return len(b) - len(a) })
	for _, text := range written {
		rest = strings.ReplaceAll(rest, text, "\x00")
	}
	if strings.ContainsFunc(rest, unicode.IsLetter) || strings.ContainsFunc(rest, unicode.IsDigit) {
		return ""
	}
	first, _, _ := strings.Cut(strings.TrimLeft(rest, "\x00"), "\x00")
	return first
}

// weakerReads describes the strongest read guarantee that a history satisfies. The key "" stands
// for none of them.
var weakerReads = map[checker.Reads]string{
	checker.OwnWrites: "the history satisfies the weaker level -consistency=own-writes: " +
		"each client read its own writes, and its reads were monotonic",
	checker.MonotonicReads: "the history satisfies the weaker level -consistency=monotonic: " +
		"each client's reads were monotonic, but did not always reflect its own writes",
	checker.StaleReads: "the history satisfies the weaker level -consistency=stale: " +
		"each read returned a previously written value, but reads were not monotonic",
	"": "the history also violates -consistency=stale: a value was read before it was written, " +
		"or the writes alone are not linearizable",
}

// History converts f to operations of model m, including writes of the initial values of
// registers. It returns an error for an operation that the model does not support.
//
// The caller must not modify the result, which may be cached.
func (f *File) History(m *Model) (checker.Operations, error) {
	h, err := f.history(m)
	if err != nil || m != Registers {
		return h, err
	}
	start := f.initialWrites(h, checker.Put)
	return f.prepend(start, h), nil
}

// Linearization returns a linearization of h, the operations of f on one register. The result is
// nil if there is none, or if the file is broken or versioned.
func (f *File) Linearization(h checker.Operations) []checker.Op {
	if f.Broken != nil || f.versioned {
		return nil // checker.Order ignores versions
	}
	return checker.Order(h)
}

// checkConvergence checks eventual consistency. The final reads are those marked as final, or else
// each client's last read if it began after all writes had completed.
func (f *File) checkConvergence(h checker.Operations, opts checker.Options) (checker.Result, error) {
	final := func(o *checker.Op) bool {
		return o.Kind == checker.Get && o.Outcome == checker.Ok && f.native == nil && f.calls[o.ID-1].final
	}
	// last holds the invocation of each client's last successful read, and written is the latest
	// return of any other successful operation.
	last := map[int]world.Time{}
	marked := false
	written := checker.Beginning
	for _, o := range checker.Each(h) {
		marked = marked || final(o)
		if o.Outcome == checker.Ok && o.Kind == checker.Get {
			last[o.Client] = o.Invoke
		} else if o.Outcome == checker.Ok {
			written = max(written, o.Return)
		}
	}

	isFinal := func(o *checker.Op) bool {
		if marked {
			return final(o)
		}
		return last[o.Client] == o.Invoke && o.Invoke > written
	}
	return objects.Converged(h, isFinal, marked, opts)
}
