package formats

import (
	"slices"

	"ordeal/checker"
)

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
	}

	// A result that only repeats the argument or confirms success carries no information.
	echo := out.isEmpty() || out.equal(in) || c.out.equal(c.in) || out.text == "true"
	switch {
	case c.outcome != checker.Ok || kind == checker.Get || echo || outcomeWords[plainWord(out)] == typeOK:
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
func (f *File) skipPart(c *call, part string, u Unchecked) {
	name := c.f + "." + part
	u.Text = name
	u.Flag = "-fields=ignore=" + name
	u.keyLocal = true
	if f.applyDeclared(name, fieldIgnored) {
		u = Unchecked{Text: name, Reason: "irrelevant"}
	}
	c.hasUnchecked = c.hasUnchecked || u.CouldExplain
	f.skip(c.line(), u)
}
