package formats

import (
	"fmt"

	"ordeal/checker"
)

// leftovers counts the parts of an operation that its model does not check. in and out are its argument
// and result, without key and version.
func (r *convert) leftovers(c *call, kind checker.OpKind, in, out *value) {
	if c.incomplete() && kind != checker.Increment {
		u := missing
		u.Hides = c.needsArgument() && kind != checker.CAS // a cas may leave out that it expects nil
		r.f.skipPart(c, c.f+".value", u)
	}
	n, isNumber := in.number()
	switch {
	case c.needsArgument() || in.empty() || c.in.smalls():
	case in.kind == kindMap && !(kind == checker.Get && in.equal(out)),
		kind == checker.Acquire && isNumber && n != int64(c.client) && !r.locks && r.f.Values != Plain:
		r.f.skipPart(c, c.f+".argument", unused)
	}
	echo := out.empty() || out.equal(in) || c.out.equal(c.in) || out.text == "true"
	switch {
	case c.outcome != checker.Ok || echo || endings[plainWord(out)] == wasOk:
	case kind == checker.Acquire && out.kind == kindMap, kind == checker.Delete && out.kind == kindMap, c.needsArgument():
		r.f.skipPart(c, c.f+".result", unused)
	case kind == checker.Acquire || kind == checker.Release:
		if _, isNumber := out.number(); !isNumber { // such as :busy
			r.f.skipPart(c, c.f+".result", Unchecked{Reason: unused.Reason, Explains: true})
		}
	}
}

// The usual reasons for skipPart.
var (
	missing = Unchecked{Reason: "missing, and taken for nil", Explains: true}
	unused  = Unchecked{Reason: "no model checks it", Hides: true, Explains: true}
)

// skipPart counts an unchecked part of an operation. The user can declare it irrelevant by its name, as
// in -fields=ignore=write.result.
func (f *File) skipPart(c *call, name string, u Unchecked) {
	u.What, u.Flag, u.local = name, "-fields=ignore="+name, true
	if f.Fields[name] == fieldIgnored {
		u = Unchecked{What: name, Reason: "irrelevant"}
	}
	c.doubtful = c.doubtful || u.Explains
	f.skip(int(c.line()), u)
}

// fenceOf returns the number that a successful acquire returned, or nil. named is set if the number is
// in a field for fences.
func fenceOf(c *call, in, out *value) (fence *value, named bool) {
	if c.saw != nil {
		out, named = c.saw, true
	}
	if _, isNumber := out.number(); !isNumber || c.outcome != checker.Ok || !named && out.equal(in) {
		return nil, false
	}
	return out, named
}

// fences reports whether the bare numbers that acquire returns are fences. They are not if each is the
// number of its client. If they are all equal, they may be a status code instead, and are unchecked:
// that is the case for 0, 1 and 200, and for a single lock without a name.
func (r *convert) fences() bool {
	var first *call
	var number, key string
	count, own, same := 0, true, true
	for i := range r.f.calls {
		c := &r.f.calls[i]
		k, in, out, err := r.key(c)
		if err != nil || c.kind() != checker.Acquire {
			continue
		}
		if fence, named := fenceOf(c, in, out); fence != nil && !named {
			if count++; first == nil {
				first, number, key = c, fence.text, k
			}
			own, same = own && fence.text == fmt.Sprint(c.client), same && fence.text == number
		}
	}
	switch {
	case count < 2:
		return true
	case own, r.f.Fields[first.f+".result"] == fieldIgnored:
		r.f.skip(int(first.line()), Unchecked{What: first.f + ".result", Reason: "not a fence"}).Count = count
	case same && (key == "" || number == "0" || number == "1" || number == "200"):
		reason := "always " + number + ": a status code, or a fence that does not rise (-fields=fence=value)"
		r.f.skipPart(first, first.f+".result", Unchecked{Reason: reason, Hides: true})
	default:
		return true
	}
	return false
}

// lockNames says whether what clients ask for when they acquire is the name of a lock: :a, and not [:a nil]. Where all
// ask for the same it makes no difference. Where they ask for several things, the values may be names of locks, or say
// something about the only one, such as who wants it: one history is right and the other is wrong, so a flag decides.
func (f *File) lockNames(values Values) (bool, error) {
	var first *call
	for i := range f.calls {
		c := &f.calls[i]
		if c.kind() == checker.Acquire && c.key == nil && c.in.named() {
			switch {
			case first == nil:
				first = c
			case first.in.String() == c.in.String():
			case f.Values == "" || f.Values == AnyValues:
				return false, fmt.Errorf("the :%s of line %d has the value %.60s, that of line %d has %.60s: "+
					"-values=keyed if they are names of several locks, -values=plain if there is one lock\nif they are names: %s",
					first.f, first.line(), first.in, c.line(), c.in, f.command("-values=keyed"))
			}
		}
	}
	return first != nil && values.keyed(), nil
}
