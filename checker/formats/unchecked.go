package formats

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
)

// A verdict covers only the input that was understood. This file keeps account of the rest. Each
// kind of unchecked input answers two questions:
//
//	CouldHide     Could the history have a violation that the check did not see?
//	CouldExplain  Could a violation that the check found be legitimate?
//
// An unknown field, for example, could do both. If it is the key, the operations that seem to share
// a register are independent. If it is a result, nothing has checked it. A failed write can do
// neither, because it had no effect.

// Unchecked counts the operations, fields or lines of one kind that were excluded from the check.
type Unchecked struct {
	// Text describes the items, such as `field "ttl"`.
	Text string `json:"text"`
	// Reason explains why the items are not checked.
	Reason string `json:"reason"`
	// Count is the number of occurrences.
	Count int `json:"count"`
	// Line is the line of the first occurrence, or 0 if it is unknown.
	Line int `json:"line,omitempty"`
	// CouldHide is set if the items could hide a violation.
	CouldHide bool `json:"could_hide,omitempty"`
	// CouldExplain is set if the items could explain a violation.
	CouldExplain bool `json:"could_explain,omitempty"`
	// Flag is the flag of `ordeal check` that resolves the items, if there is one.
	Flag string `json:"flag,omitempty"`

	// keyLocal is set if the items can explain a violation only on a key that is accessed by a call
	// with unchecked fields.
	keyLocal bool
	// refusal, if set, is returned instead of a verdict that the items could change.
	refusal error
	// unknown is the name of a field that is not in fieldTable, or "".
	unknown string
	// sample is the first value of that field.
	sample string
	// text is the first line that contains the field.
	text string
	// varies is set if the field has had a value other than sample.
	varies bool
	// confirms is set if sample is a value such as "ok".
	confirms bool
}

// String formats u as one line of output, with its count and the line of its first occurrence.
func (u Unchecked) String() string {
	if u.Line > 0 {
		return fmt.Sprintf("unchecked: %s (%d, first in line %d): %s", u.Text, u.Count, u.Line, u.Reason)
	}
	return fmt.Sprintf("unchecked: %s (%d): %s", u.Text, u.Count, u.Reason)
}

// uncheckedMax is the maximum number of kinds of unchecked input that are listed by name. The limit
// matters if a file uses data as field names.
const uncheckedMax = 50

// skip counts one occurrence of u at the given line, and returns the running total for its kind.
func (f *File) skip(line int, u Unchecked) *Unchecked {
	if len(f.unchecked) >= uncheckedMax && !slices.ContainsFunc(f.unchecked, u.sameKind) {
		u = Unchecked{Text: "others", Reason: "too many to list", CouldHide: true, CouldExplain: true}
	}
	at := slices.IndexFunc(f.unchecked, u.sameKind)
	if at < 0 {
		at = len(f.unchecked)
		u.Line = line
		f.unchecked = append(f.unchecked, u)
	}
	f.unchecked[at].Count++
	return &f.unchecked[at]
}

// sameKind reports whether u and o are counted together.
func (u *Unchecked) sameKind(o Unchecked) bool { return u.Text == o.Text && u.Reason == o.Reason }

// conflicts reports whether flag maps the same failure as u.Flag.
func (u *Unchecked) conflicts(flag string) bool {
	name, _, isFailure := strings.Cut(u.Flag, failedSuffix+"=")
	return isFailure && strings.HasPrefix(flag, name+failedSuffix+"=")
}

// Unchecked returns the input that was excluded from the last check.
func (f *File) Unchecked() []Unchecked { return f.unchecked }

// fieldReasons has the reason for each kind of field that is not checked.
var fieldReasons = [...]string{
	fieldUnknown: "its meaning is unknown",
	fieldIgnored: "irrelevant",
	fieldExpiry:  "it makes values expire, which no model supports",
}

// skipField counts a field that no model checks, and reports whether the field could affect the
// verdict.
func (f *File) skipField(name string, means field, v *value, line int, source string) bool {
	if means == fieldExpiry && v.isZero() {
		f.skip(line, Unchecked{Text: `zeros in field "` + name + `"`, Reason: paddingReason})
		return false
	}
	u := Unchecked{Text: `field "` + name + `"`, Reason: fieldReasons[means]}
	if means != fieldIgnored {
		u.CouldHide = true
		u.CouldExplain = true
		u.keyLocal = true
		u.Flag = "-fields=ignore=" + name
	}
	total := f.skip(line, u)
	if means == fieldUnknown {
		if total.Count == 1 {
			total.unknown = strings.Clone(name)
			total.sample = strings.Clone(v.String())
			total.confirms = v.isConfirmation()
			total.text = quote(source)
		}
		total.varies = total.varies || v.String() != total.sample
	}
	return u.CouldExplain
}

// adjustVerdict adjusts the verdict for unchecked input. OK is kept only if no unchecked input
// could hide a violation, and FAIL is kept only if no unchecked input could explain the violation.
// Otherwise the verdict becomes INCONCLUSIVE; if an unknown field is the cause, adjustVerdict
// returns an error instead. h is the history that was checked, or nil if its keys are not
// independent.
func (f *File) adjustVerdict(r *checker.Result, h checker.Operations) error {
	if err := f.rejectUnapplied(); err != nil {
		return err
	}
	var flags, causes []string
	var unknown *Unchecked
	var refusal error
	failed := r.Verdict == checker.FAIL
	independent := f.hasIndependentViolation(r, h)
	for i := range f.unchecked {
		u := &f.unchecked[i]
		if u.unknown != "" {
			// A field that is constant on every line is neither a key nor a result. But it may be
			// the only sign that an operation has succeeded.
			isOpen := func(c *call) bool { return c.outcome == checker.Unknown }
			u.CouldHide = u.varies || u.Count < f.rows || (u.confirms && slices.ContainsFunc(f.calls, isOpen))
		}
		explains := u.CouldExplain && !(u.keyLocal && independent)
		if (failed && explains) || (!failed && u.CouldHide) {
			causes = append(causes, u.Text)
			if u.Flag != "" && !slices.ContainsFunc(flags, u.conflicts) {
				flags = append(flags, u.Flag)
			}
			refusal = cmp.Or(refusal, u.refusal)
			if unknown == nil && u.unknown != "" {
				unknown = u
			}
		}
	}

	switch {
	case unknown != nil:
		return f.unknownFieldError(unknown, flags)
	case causes == nil || refusal != nil:
		return refusal
	case failed:
		r.Verdict = checker.INCONCLUSIVE
		r.Violations = nil
		r.Reasons = f.brokenReasons()
		r.MarkUndecided("the history seems to have a violation, but unchecked input could explain it: %s",
			strings.Join(causes, ", "))
	default:
		r.MarkUndecided("no violation was found, but unchecked input could hide one: %s",
			strings.Join(causes, ", "))
	}

	if flags != nil {
		r.Reasons = append(r.Reasons, "to get a verdict: "+f.command(flags...))
	}
	return nil
}

// hasIndependentViolation reports whether there is a violation on a key that no call with unchecked
// fields accesses.
func (f *File) hasIndependentViolation(r *checker.Result, h checker.Operations) bool {
	if h == nil || f.native != nil || r.Verdict != checker.FAIL || f.initialInferred {
		return false
	}
	doubtful := map[string]bool{}
	for _, o := range checker.Each(h) {
		if o.ID > 0 && o.ID <= len(f.calls) && f.calls[o.ID-1].hasUnchecked {
			doubtful[o.Key] = true
		}
	}
	if doubtful[""] { // the unchecked field may be the missing key
		return false
	}
	return slices.ContainsFunc(r.Violations, func(v checker.Violation) bool { return v.Key != "" && !doubtful[v.Key] })
}

// unknownFieldError returns the error for an unknown field. The flags argument lists the
// command-line flags that would ignore every unknown field that affects the verdict.
func (f *File) unknownFieldError(u *Unchecked, flags []string) error {
	// Guess the meaning to suggest: a fencing token if only some lines of a lock history have the
	// field, a value if the calls already have keys or lack values, and a key otherwise.
	partial := u.Count < f.rows
	means := fieldKey
	switch {
	case partial && slices.ContainsFunc(f.calls, func(c *call) bool { return c.kind == checker.Acquire }):
		means = fieldFence
	case slices.ContainsFunc(f.calls, func(c *call) bool { return c.key != nil || (partial && c.lacksValue()) }):
		means = fieldValue
	}
	name := fieldTable[means].name
	mapped := slices.Clone(flags)
	mapped[slices.Index(flags, u.Flag)] = "-fields=" + name + "=" + u.unknown
	return notUnderstood("field %q is not understood and could change the verdict; first in line %d: %s\n"+
		"if it is the %s: %s\nto ignore it: %s\nvalid meanings for -fields: %s",
		u.unknown, u.Line, u.text, name, f.command(mapped...), f.command(flags...), fieldNames())
}

// brokenReasons returns the reason that says where reading has stopped, or nil if the file is intact.
func (f *File) brokenReasons() []string {
	if f.Broken == nil {
		return nil
	}
	text := "%v; only the %d operations before it were checked"
	if f.Broken.Truncated {
		text = "%v; the %d operations before it were checked, treating incomplete ones as indeterminate"
	}
	return []string{fmt.Sprintf(text, f.Broken, f.Len())}
}

// skipRest counts the part of a broken file that was not read. earlier is set if that part may hold
// operations that precede those that were read.
func (f *File) skipRest(r *checker.Result, earlier bool) {
	b := f.Broken
	if b == nil {
		return
	}
	r.Reasons = append(r.Reasons, f.brokenReasons()...)
	f.skip(b.Line, Unchecked{
		Text:         "the rest of the file",
		Reason:       "it could not be read",
		CouldHide:    !b.Truncated,
		CouldExplain: earlier,
	})
}

// skipUncheckedParts counts the parts of an operation that its model does not check. in and out are
// its argument and result, without key and version.
//
// Each part is reported with whether it could hide or explain a violation, which decides whether it
// can change the verdict.
func (cv *converter) skipUncheckedParts(c *call, kind checker.OpKind, in, out *value) {
	if c.lacksValue() {
		u := skipMissing
		u.CouldHide = c.needsArgument() && kind != checker.CAS // a cas may omit an expected nil
		cv.f.skipPart(c, "value", u)
	}
	if cv.hasUnusedArgument(c, kind, in, out) {
		cv.f.skipPart(c, "argument", skipUnused)
	} else if !in.isZero() && !in.equal(out) && (kind == checker.Generate || slices.Contains(observerKinds, kind)) {
		// The argument of a generator may name one of several sequences.
		cv.f.skipPart(c, "argument", Unchecked{Reason: skipUnused.Reason, CouldExplain: kind == checker.Generate})
	}

	// A result that only repeats the argument or confirms success carries no information.
	isEmpty := out.equal(in) || c.out.equal(c.in) || out.isConfirmation()
	switch {
	case c.outcome != checker.Ok || kind == checker.Get || isEmpty:
	case namesOtherLock(kind, in, out):
		cv.f.skipPart(c, "result", skipUnused)
	case kind == checker.Acquire && out.kind == kindMap, kind == checker.Delete && out.text != "1", c.needsArgument():
		cv.f.skipPart(c, "result", skipUnused)
	case (kind == checker.Acquire || kind == checker.Release) && !out.isNumber(): // such as :busy
		cv.f.skipPart(c, "result", Unchecked{Reason: skipUnused.Reason, CouldExplain: true})
	}
}

// hasUnusedArgument reports whether an operation that needs no argument has one that may matter.
func (cv *converter) hasUnusedArgument(c *call, kind checker.OpKind, in, out *value) bool {
	switch {
	case in.isEmpty() || slices.Contains(argumentKinds, kind):
		return false
	case in.kind == kindMap:
		// A read may repeat its result as its argument.
		return kind != checker.Get || !in.equal(out)
	case kind == checker.Delete:
		return !in.isAbsent()
	case kind == checker.Acquire && !cv.lockNames && cv.f.Values != Plain:
		// The client's own number only identifies the holder.
		n, isNumber := in.number()
		return isNumber && n != int64(c.client.number)
	}
	return false
}

// Common reasons for skipPart.
var (
	// skipMissing is for an argument or result that the file does not record.
	skipMissing = Unchecked{Reason: "missing, and treated as nil", CouldExplain: true}
	// skipUnused is for a part that the file records and the check ignores.
	skipUnused = Unchecked{Reason: "no model checks it", CouldHide: true, CouldExplain: true}
)

// skipPart counts an unchecked part of an operation. The user can declare it irrelevant by its
// name, as in -fields=ignore=write.result. skipPart overwrites the name and the flag of u, and
// marks c if the part could explain a violation on its key.
func (f *File) skipPart(c *call, part string, u Unchecked) { f.skipPartAt(c.line(), c, part, u) }

// skipPartAt is like skipPart for a part in the given line.
func (f *File) skipPartAt(line int, c *call, part string, u Unchecked) {
	name := c.f + "." + part
	u.Text = name
	u.Flag = "-fields=ignore=" + name
	u.keyLocal = true
	if f.applyDeclared(name, fieldIgnored) {
		u = Unchecked{Text: name, Reason: "irrelevant"}
	}
	c.hasUnchecked = c.hasUnchecked || u.CouldExplain
	f.skip(line, u)
}
