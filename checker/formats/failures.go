package formats

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"ordeal/checker"
)

// A failed operation has no effect, but its error may be an observation: "no such key" after a
// write shows that the write was lost. This file interprets failures in the same way for all
// formats. An observation is checked if the error is unambiguous or -ops declares it. If the error
// only suggests one, the history is checked both ways, and is INCONCLUSIVE if the verdicts differ.

// failedSuffix turns the name of an operation into the name of its failures in -ops.
const failedSuffix = ".failed"

// The observations that a failure can report, as spelled in -ops.
const (
	// notFound means that the key was absent, or the queue or stack empty.
	notFound = "notfound"
	// mismatch means that a conditional write did not find the expected value or version.
	mismatch = "mismatch"
)

// observingKinds lists the operations that can make each observation.
var observingKinds = map[string][]checker.OpKind{
	notFound: slices.Concat(observerKinds, swapKinds, []checker.OpKind{checker.Put, checker.Delete}),
	mismatch: swapKinds,
}

// cause classifies an error. If the parts of an error differ, the highest value takes precedence.
type cause uint8

const (
	// causeUnknown is a missing or unrecognized error.
	causeUnknown cause = iota
	// causeMismatch suggests that a comparison failed.
	causeMismatch
	// causeMissing suggests that something is missing, but does not name the key.
	causeMissing
	// causeUnavailable concerns the network or the service, and not the data.
	causeUnavailable
	// causeMissingKey mentions an absent key among other text.
	causeMissingKey
	// causeAbsent is one of notFoundWords, or is mapped to notfound by -ops.
	causeAbsent
)

// causePatterns match the texts of errors, in lower case. The first match counts. The numbers are
// the error codes of HTTP and Maelstrom.
var causePatterns = []struct {
	cause   cause
	pattern *regexp.Regexp
}{
	{
		cause: causeMissingKey,
		pattern: regexp.MustCompile(`no.?(such.?)?key|\bno.?(such.?)?(value|row|record|object|item|document)|` +
			`(key|\b(value|row|record|object|item|document)\b).*(n.t.?(found|exist)|missing|is unknown)`),
	},
	{
		cause: causeUnavailable,
		pattern: regexp.MustCompile(`time.{0,2}out|deadline|available|unreachable|conn|socket|network|\beof\b|` +
			`broken.?pipe|refused|reset|closed|cancel|interrupt|crash|shut.?down|partition|leader|primary|quorum|` +
			`overload|busy|throttl|too.?many|retry|try.?again|maybe|indeterminate|indefinite|internal|` +
			`^unknown$|^5\d\d\b|\b(host|route|region|shard|session|lease|table|relation|database|stream)\b`),
	},
	{
		cause: causeMissing,
		pattern: regexp.MustCompile(`n.t.?(be.)?(found|find|exist|present|set)|non.?exist|no.?such|absent|` +
			`miss(ing|\b)|no.?(node|ent|value|row|record|doc|item|elem|data|message|result|object)|` +
			`unknown.?key|key.?error|unset|deleted|tombstone|^undefined$|empty|exhausted|: nil$|\b404\b|^20$`),
	},
	{
		cause: causeMismatch,
		pattern: regexp.MustCompile(`mismatch|n.t.?(match|equal)|precondition|(compar|condition|cas).*fail|` +
			`(wrong|bad|stale|err|unexpected).?(value|version|revision)|(version|revision).?conflict|` +
			`\bexpected.*\b(had|found|was|got|actual)\b|(already|key|node).?exists|^(21|22|412)$`),
	},
}

// causeCacheMax bounds reader.causeCache, since the text of every error may be unique.
const causeCacheMax = 1 << 12

// causeOf classifies an error, which may be nil, a scalar or a collection.
func (r *reader) causeOf(v *value) cause {
	if v == nil {
		return causeUnknown
	}
	if v.isName() {
		found, cached := r.causeCache[v.text]
		if !cached {
			found = r.causeOfText(v)
			if len(r.causeCache) < causeCacheMax {
				r.causeCache[strings.Clone(v.text)] = found
			}
		}
		return found
	}

	highest := causeUnknown
	limit := causeAbsent
	for i := range v.items {
		if v.kind == kindMap && i%2 == 0 && v.items[i+1].text != "true" {
			continue // a key describes the error only as a flag
		}
		part := r.causeOf(&v.items[i])
		if part == causeUnavailable || (part == causeAbsent && v.items[i].text == "404") {
			limit = causeMissingKey // the parts disagree, or the number may be data
		}
		highest = max(highest, part)
	}
	return min(highest, limit)
}

// causeOfText classifies a scalar. -ops can map it to notfound or info.
func (r *reader) causeOfText(v *value) cause {
	if r.meansNotFound(v) {
		return causeAbsent
	}
	if name, means := r.renaming(v); outcomeWords[means] == typeInfo {
		r.applied[mapping{flag: "ops", name: name}] = true
		return causeUnavailable
	}
	text := strings.ToLower(v.text)
	for _, row := range causePatterns {
		if row.pattern.MatchString(text) {
			return row.cause
		}
	}
	return causeUnknown
}

// meansNotFound reports whether a status or an error, which may be nil, denotes an absent key.
func (r *reader) meansNotFound(v *value) bool {
	if v == nil || v.text == typeOK {
		return false
	}
	name, means := r.renaming(v)
	if means == notFound {
		r.applied[mapping{flag: "ops", name: name}] = true
	}
	return slices.Contains(notFoundWords, cmp.Or(means, plainWord(v)))
}

// failure describes a completion that did not succeed. The zero value stands for a success.
type failure struct {
	// stated is set if the file reports a failure, as opposed to an unknown outcome.
	stated bool
	cause  cause
}

// indefiniteWords lists the statuses that report an unknown outcome rather than an error.
var indefiniteWords = []string{typeInfo, "unknown", "indeterminate", "timeout", "timedout", "lost"}

// failureOf returns the failure that a completion reports.
func (r *reader) failureOf(w *row) failure {
	status := r.wordOf(w.values[fieldOutcome])
	typ := status.completionType()
	if typ != typeFail && typ != typeInfo && !w.hasError() && !w.hasText(fieldOk, "false") {
		return failure{}
	}
	found := failure{stated: !slices.Contains(indefiniteWords, status.f)}
	found.cause = r.causeOf(w.values[fieldError])
	if found.cause != causeUnknown {
		return found
	}

	// The error may be in another field. Such a field may also hold data, so it is only a hint.
	hint := r.causeOf(w.values[fieldOutcome])
	others := []*value{w.values[fieldRead]}
	if !slices.Contains(argumentKinds, w.kind) || orNilValue(w.values[fieldValue]).kind == kindKeyword {
		others = append(others, w.values[fieldValue])
	}
	for _, v := range others {
		if v != nil && v.isName() && !v.isNumber() {
			hint = max(hint, r.causeOf(v))
		}
	}
	for _, x := range w.extra {
		if x.meaning == fieldUnknown || !x.isNumber() {
			hint = max(hint, r.causeOf(x.value))
		}
	}
	if w.kind == checker.Get && w.hasText(fieldFound, "false") && !w.hasError() && found.stated {
		hint = max(hint, causeMissing)
	}
	found.cause = min(hint, causeMissingKey)
	return found
}

// observation returns the observation that the error suggests for an operation, or "".
func (c cause) observation(kind checker.OpKind) string {
	suggested := notFound
	switch c {
	case causeUnknown, causeUnavailable:
		return ""
	case causeMismatch:
		suggested = mismatch
	}
	if !slices.Contains(observingKinds[suggested], kind) {
		return ""
	}
	return suggested
}

// suspect is a failed operation whose error suggests an observation that was not checked.
type suspect struct {
	// index is the position of the operation in the history, from 0.
	index int
	line  int
	// name is the name of the failure or of its error in -ops.
	name string
	// observation is notFound or mismatch.
	observation string
}

// interpretFailure returns the meaning of a failure: an observation, the type of a completion, or
// "" to keep the recorded outcome. index and line locate the operation, which must have returned.
func (r *reader) interpretFailure(op *word, fail failure, index, line int) string {
	suggested := fail.cause.observation(op.kind)
	if !fail.stated && suggested == "" {
		return ""
	}
	name, means := r.failureMapping(op)
	if means != "" {
		r.applied[mapping{flag: "ops", name: name}] = true
	}
	contradicted := observingKinds[means] != nil && suggested != "" && suggested != means
	switch {
	case means != "" && means != typeInfo && fail.cause == causeUnavailable:
		r.skip(line, Unchecked{
			Text:   name + " with errors such as timeouts",
			Reason: "they keep their recorded outcomes despite -ops",
		})
	case means != "" && !contradicted:
		return means
	case suggested == "":
	// A put needs no existing key, and Ordeal's own format has a field for an absent one.
	case contradicted, fail.stated && fail.cause == causeAbsent && op.kind != checker.Put && r.Format != JSONL:
		return suggested
	default:
		r.suspects = append(r.suspects, suspect{index: index, line: line, name: name, observation: suggested})
	}
	return ""
}

// interpretFailures applies interpretFailure to the calls, which must be in their final order.
func (r *reader) interpretFailures() {
	namesAbsence := slices.ContainsFunc(r.calls, func(c *call) bool {
		return c.failure.cause.observation(c.kind) == notFound
	})
	for i, c := range r.calls {
		hasResult := c.kind == checker.CAS && c.observed != nil
		if c.failure == (failure{}) || !c.returnPos.isSet() || hasResult {
			continue
		}
		means := r.interpretFailure(r.failedOperation(c), c.failure, i, int(c.returnPos.line))
		switch {
		case means == "":
		case observingKinds[means] == nil:
			c.outcome = outcomeOf[means]
		case means == notFound && namesAbsence && c.failure.cause == causeUnknown && errorName(c.errValue) != "":
			// The file has another error for an absent key, so -ops may not be meant for this one.
			s := suspect{index: i, line: int(c.returnPos.line), name: errorName(c.errValue), observation: means}
			r.suspects = append(r.suspects, s)
		case c.ops != nil:
			c.outcome = checker.Ok
			c.ops[0].Known = true
		default:
			c.outcome = checker.Failed
			c.observation = means
		}
	}
}

// failedOperation returns the operation that determines which observations a failure of c can make.
func (r *reader) failedOperation(c *call) *word {
	if len(c.ops) == 1 && c.ops[0].Kind == microOps["r"] {
		return &word{f: c.f, kind: checker.Get}
	}
	op := c.word
	if c.kind == checker.CAS && !c.in.isPair() && !c.in.isTriple() {
		op = &word{f: c.f, kind: checker.Put} // it compares a revision, not a value
	}
	numbers := c.mergeRevisions()
	_, onRevision := numbers[fieldAsOf]
	_, onVersion := numbers[fieldIfVersion]
	isWrite := op.kind == checker.Put || op.kind == checker.Delete
	if !isWrite || !(onRevision || onVersion) {
		return op
	}
	swap := &word{f: c.f, kind: checker.CAS}
	_, declared := r.failureMapping(op)
	name, declaredForSwap := r.failureMapping(swap)
	if c.kind != checker.CAS && name != c.f+failedSuffix {
		return op // the pair is meant for the cas operations
	}
	if declared == "" && (c.failure.cause == causeMismatch || declaredForSwap == mismatch) {
		return swap
	}
	return op
}

// isRefusedWrite reports whether applyMeaning has marked o as a write whose condition on a revision
// or version did not hold.
func isRefusedWrite(o *checker.Op) bool {
	return o.ReadUnknown && !o.FoundOnly() && !slices.Contains(swapKinds, o.Kind)
}

// errorName returns the first scalar of an error, by which -ops can map it, or "" if there is none.
func errorName(v *value) string {
	switch {
	case v == nil || v.isZero():
		return ""
	case v.kind == kindMap:
		return errorName(&v.items[1])
	case v.kind == kindList:
		return errorName(&v.items[0])
	}
	return v.text
}

// applyMeaning changes o according to a result of interpretFailure. A write that found no key
// becomes a read.
func applyMeaning(o *checker.Op, means string) {
	if observingKinds[means] == nil {
		o.Outcome = cmp.Or(outcomeOf[means], o.Outcome)
		return
	}
	o.Outcome = checker.Ok
	o.Err = ""
	o.Found = false
	o.Read = ""
	o.Swapped = false
	o.ReadUnknown = means == mismatch
	if isRefusedWrite(o) {
		o.Outcome = checker.Failed // File.revisions checks the condition
	}
	if means == notFound && !slices.Contains(observerKinds, o.Kind) {
		o.Kind = checker.Get
		o.Value = ""
		o.Expect = nil
	}
}

// checkSuspects checks h again with the observations that its errors suggest. Unless that check
// passes, the errors could hide a violation.
func (f *File) checkSuspects(m *Model, h checker.Operations, opts checker.Options) {
	if f.suspects == nil {
		return
	}
	var packer checker.Packer
	rest := f.suspects
	for i := range h.Len() {
		o := *h.At(i, nil)
		if len(rest) > 0 && rest[0].index == i {
			applyMeaning(&o, rest[0].observation)
			rest = rest[1:]
		}
		packer.Add(&o)
	}

	r, err := f.checkAside(m, packer.Packed(), opts)
	if err != nil || r.Verdict == checker.FAIL || r.Undecided {
		f.skipSuspects()
	}
}

// skipSuspects counts the suspects as input that could hide a violation.
func (f *File) skipSuspects() {
	for _, s := range f.suspects {
		f.skip(s.line, Unchecked{
			Text:      "the errors " + s.name,
			CouldHide: true,
			Flag:      "-ops=" + s.name + "=" + s.observation,
			Reason:    "they may report the state of the key; if they do not: " + f.command("-ops="+s.name+"=info"),
		})
	}
}
