package formats

import (
	"cmp"
	"fmt"

	"ordeal/checker"
)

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
