package formats

import (
	"cmp"
	"fmt"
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

// fenceOf returns the number that a successful acquire returned, or nil. named is set if the input
// explicitly declares the number to be a fencing token.
func fenceOf(c *call, in, out *value) (fence *value, named bool) {
	if c.observed != nil {
		out = c.observed
		named = true
	}
	if !out.isNumber() || c.outcome != checker.Ok || (!named && out.equal(in)) {
		return nil, false
	}
	return out, named || c.f == fencedLock
}

// fencedLock is the name of an acquire operation whose result is declared to be a fencing token.
const fencedLock = "fencedlock"

// inferLockValues infers the meaning of the arguments and results of lock operations.
//
// With -values=keyed, the argument of an acquire is the name of a lock. With -values=plain, the
// argument is ignored. If neither flag is given, all arguments must be equal.
//
// A number that an acquire returns is a fencing token, unless it always equals the client's number.
// A constant result is indistinguishable from a status code, so it counts as unchecked until a flag
// declares its meaning.
//
// It sets cv.lockNames and cv.fenced, so it must run before any call is converted.
func (cv *converter) inferLockValues() error {
	var named, first *call
	count := 0  // acquires that returned a number
	own := true // each of those numbers is the client's own
	numbers := map[string]bool{}
	for _, c := range cv.f.calls {
		if c.kind == checker.Acquire && c.key == nil && c.in.isName() {
			named = cmp.Or(named, c)
			if !named.in.equal(c.in) && cmp.Or(cv.f.Values, AnyValues) == AnyValues {
				return cv.f.shapeError(c, Keyed, fmt.Sprintf(
					"value %.60s may name a different lock than %.60s in line %d", c.in, named.in, named.line()))
			}
		}
		cv.lockNames = named != nil && cv.values.isKeyed()
		if _, in, out, err := cv.splitKey(c); err == nil && c.kind == checker.Acquire {
			if fence, declared := fenceOf(c, in, out); fence != nil && !declared {
				first = cmp.Or(first, c)
				numbers[fence.text] = true
				own = own && fence.text == fmt.Sprint(c.client.number)
				count++
			}
		}
	}

	switch {
	case count > 1 && (cv.f.applyDeclared(first.f+".result", fieldIgnored) || own):
		u := cv.f.skip(first.line(), Unchecked{Text: first.f + ".result", Reason: "not a fencing token"})
		u.Count = count
	case count > 1 && len(numbers) == 1:
		name := first.f + ".result"
		cv.f.skip(first.line(), Unchecked{
			Text:      name,
			CouldHide: true,
			Flag:      "-ops=" + first.f + "=" + fencedLock,
			Reason: "it may be a fencing token, but never changes; if it is a status code: " +
				cv.f.command("-fields=ignore="+name),
		})
	default:
		cv.fenced = true
	}
	return nil
}
