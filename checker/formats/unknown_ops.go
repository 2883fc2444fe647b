package formats

import (
	"cmp"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/internal/xslices"
)

// This file refuses operations whose names are not in the table of verbs.go, and suggests flags.

// rejectUnknownOps returns an error if the file has operations that are not in the table. The error
// describes the first such operation, and suggests flags for up to uncheckedMax distinct names.
func (f *File) rejectUnknownOps() error {
	var first *call
	var mapped, dropped []string
	mayWrite := false
	withResults := f.namesWithResults()
	for _, c := range f.calls {
		named := c.kind != "" || c.f == txnCall || slices.Contains(streamControlOps, c.f)
		if named || c.ops != nil || c.in.isStreamOps() {
			continue
		}
		mayWrite = mayWrite || (!c.in.isEmpty() && c.outcome != checker.Failed)
		if drop := "-ops=" + c.f + "=ignore"; len(dropped) < uncheckedMax && !slices.Contains(dropped, drop) {
			first = cmp.Or(first, c)
			mapped = append(mapped, "-ops="+c.f+"="+string(f.proposeKind(c.f, withResults[c.f])))
			dropped = append(dropped, drop)
		}
	}

	if first == nil {
		return nil
	}
	slices.Sort(mapped)
	return f.wrapCallError(first, notUnderstood("unknown operation, with the argument %.60s and the result %.60s\n"+
		"%s\n%s\nvalid meanings for -ops: %s",
		first.in, first.out, f.mappingAdvice(mapped), f.ignoreAdvice(mayWrite, dropped...), opNames()))
}

// namesWithResults returns the set of the names of the operations that have ever had a result.
func (f *File) namesWithResults() map[string]bool {
	names := map[string]bool{}
	for _, c := range f.calls {
		if !c.out.isEmpty() {
			names[c.f] = true
		}
	}
	return names
}

// mappingAdvice returns the lines that suggest values of -ops. A file does not show whether an
// operation adds to a counter or subtracts from it, nor whether generated numbers must grow. The
// wrong guess reverses the verdict, so the user gets both.
func (f *File) mappingAdvice(flags []string) string {
	replace := func(kind checker.OpKind, other string) []string {
		return xslices.Map(flags, func(flag string) string {
			if prefix, ok := strings.CutSuffix(flag, "="+string(kind)); ok {
				return prefix + "=" + other
			}
			return flag
		})
	}
	if other := replace(checker.Increment, "decrement"); !slices.Equal(flags, other) {
		return "if it raises the counter: " + f.command(flags...) + "\nif it lowers the counter: " + f.command(other...)
	}
	if other := replace(checker.Generate, timestampCall); !slices.Equal(flags, other) {
		return "if its results must grow: " + f.command(other...) + "\nif they need only differ: " + f.command(flags...)
	}
	return "if the suggested mapping is correct: " + f.command(flags...)
}

// proposeKind returns a likely meaning of an operation, from the arguments and results in the file.
// The proposal only appears in a message: the user has to confirm it.
func (f *File) proposeKind(name string, hasResults bool) checker.OpKind {
	// arg is the first argument of the operation.
	var arg *value
	// appends is set if some result seems to accumulate arguments.
	appends := false
	// advances is set if a client's results begin with different items.
	advances := false
	// answersYesOrNo is set if some result is a truth value that no earlier operation has written.
	answersYesOrNo := false
	written := map[string]bool{}
	heads := map[*client]*value{}
	for _, c := range f.calls {
		// In a whole operation, a value that occurred before is more likely a result than an
		// argument.
		likelyResult := f.wholeOps && c.in.isName() && written[c.in.text]
		if c.f == name && !c.in.isEmpty() && !likelyResult {
			arg = cmp.Or(arg, c.in)
		}
		written[c.in.text] = true
		answersYesOrNo = answersYesOrNo || (c.f == name && c.out.isBool() && !written[c.out.text])
		if !c.in.isEmpty() || c.out.isEmpty() {
			continue
		}
		if head := c.out.item(0); head != nilValue { // reads of a list start alike, while polls of a stream advance
			appends = true
			advances = advances || !cmp.Or(heads[c.client], head).equal(head)
			heads[c.client] = head
		} else if arg != nil && arg.kind == kindString && !written[c.out.text] &&
			strings.Index(c.out.text, arg.text) > 0 {
			appends = true
		}
	}

	hasCounter := slices.ContainsFunc(f.calls, func(c *call) bool { return c.kind == checker.Increment })
	// Without any other operation, no write can explain that the results of a read differ.
	isAlone := !slices.ContainsFunc(f.calls, func(c *call) bool { return c.f != name })
	switch {
	case isAlone && arg == nil && hasResults && !appends && len(f.calls) > 1:
		return checker.Generate
	case advances && arg == nil:
		return checker.Poll
	case advances:
		return checker.Send
	case hasCounter && (arg != nil || !hasResults):
		return checker.Increment
	case arg == nil && answersYesOrNo:
		return checker.Exists
	case arg == nil:
		return checker.Get
	case arg.isPair():
		return checker.CAS
	case appends:
		return checker.Append
	}
	return checker.Put
}
