package formats

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/checker"
)

// Values says what the :value of an operation on registers is.
type Values string

// The values.
const (
	// AnyValues lets the file decide.
	AnyValues Values = "auto"
	// Plain is what a register holds; there is one register, or the keys are in :key.
	Plain Values = "plain"
	// Keyed is [key value], as jepsen.independent has it.
	Keyed Values = "keyed"
	// Versioned is [version value], and KeyedVersioned [key [version value]], as Jepsen's test of etcd has it.
	Versioned      Values = "versioned"
	KeyedVersioned Values = "keyed-versioned"
)

// ParseValues parses the name of a shape.
func ParseValues(name string) (Values, error) {
	return oneOf("shape of values", name, AnyValues, Plain, Keyed, Versioned, KeyedVersioned)
}

func (v Values) keyed() bool     { return v == Keyed || v == KeyedVersioned }
func (v Values) versioned() bool { return v == Versioned || v == KeyedVersioned }

// pair says whether a value is a list of two.
func (v *value) pair() bool { return v.kind == kindList && len(v.items) == 2 }

// triple says whether a value is a list of three.
func (v *value) triple() bool { return v.kind == kindList && len(v.items) == 3 }

// evidence has the first operation that must have a key, that has none, that has none unless its end has one, and that
// may have one.
type evidence struct{ keyed, plain, bare, open *call }

// shape finds out what values are, from how operations begin and end.
func (f *File) shape() (Values, error) {
	if f.Values != "" && f.Values != AnyValues {
		return f.Values, nil
	}
	if f.shaped != "" {
		return f.shaped, nil
	}
	var s evidence
	objects := f.objects() != ""
	if without := slices.IndexFunc(f.calls, func(c call) bool { return c.key == nil && c.kind() != checker.Scan }); without >= 0 {
		if with := slices.IndexFunc(f.calls, func(c call) bool { return c.key != nil }); with >= 0 {
			return "", f.at(&f.calls[without], fmt.Errorf("it has no key, and the :%s of line %d has %.60s; want one for all or for none", f.calls[with].f, f.calls[with].line(), f.calls[with].key))
		}
	}
	for i := range f.calls {
		if c := &f.calls[i]; c.ops == nil && c.key == nil && c.kind() != checker.Scan && !c.in.smalls() {
			s.look(c, objects)
		}
	}
	keyed := s.keyed != nil || s.plain == nil && s.bare == nil && s.open != nil
	switch without := cmp.Or(s.plain, s.bare); {
	case s.keyed != nil && s.plain != nil, s.plain != nil && s.open != nil && !objects:
		with := cmp.Or(s.keyed, s.open)
		return "", fmt.Errorf("some operations have a key and some have none: the :%s of line %d has the value %.60s, the :%s of line %d has %.60s; want [key value] for all or for none; -values= decides",
			with.f, with.line(), with.in, without.f, without.line(), without.in)
	case s.keyed == nil && s.bare != nil && s.open != nil:
		return "", fmt.Errorf("the :%s of line %d has the value %.60s, which can be a key and its value, or a list that the only register holds: -values=keyed or -values=plain decides\nif it has a key: %s",
			s.open.f, s.open.line(), s.open.in, f.command("-values=keyed"))
	}
	versioned := !objects && f.versions(keyed)
	f.shaped = map[[2]bool]Values{{}: Plain, {true}: Keyed, {false, true}: Versioned, {true, true}: KeyedVersioned}[[2]bool{keyed, versioned}]
	return f.shaped, nil
}

func (s *evidence) look(c *call, objects bool) {
	see := func(at **call) {
		if *at == nil {
			*at = c
		}
	}
	in := c.in
	switch c.kind() {
	case checker.Get:
		switch {
		case in.pair() && in.items[0].kind != kindNil:
			see(&s.keyed)
		case in.pair(): // [nil nil] has a version
		case !objects && c.outcome == checker.Ok && c.out.pair() && in.kind == kindNil:
			see(&s.bare)
		default:
			see(&s.plain)
		}
	case checker.CAS:
		switch {
		case in.triple(), in.pair() && in.items[0].kind != kindNil && in.items[1].pair():
			see(&s.keyed)
		case !in.pair() || !in.items[1].pair():
			see(&s.plain)
		}
	default:
		switch {
		case in.pair() && in.items[0].kind != kindNil:
			see(&s.open)
		case !in.pair():
			see(&s.plain)
		}
	}
}

// versions says whether what a register holds is [version value]: an operation begins with nil in the place of the
// version, which its end fills in, or reads find such pairs though nobody writes a list.
func (f *File) versions(keyed bool) bool {
	found, lists := false, false
	for i := range f.calls {
		c := &f.calls[i]
		if c.ops != nil || c.kind() == checker.Scan || c.in.smalls() {
			continue
		}
		in, out := c.in, c.out
		if keyed && c.key == nil {
			in, out = in.second(), out.second()
		}
		isRead := c.kind() == checker.Get
		answered := c.outcome == checker.Ok && out.pair() && out.version()
		switch {
		case in.pair() && in.items[0].kind == kindNil && answered && (isRead || in.items[1].String() == out.items[1].String()):
			return true
		case isRead:
			found = found || answered && out.items[1].kind != kindList
		case c.kind() != checker.CAS:
			lists = lists || in.kind == kindList
		}
	}
	return found && !lists
}

// second is the second of a list of two, or nothing.
func (v *value) second() *value {
	if !v.pair() {
		return nothing
	}
	return &v.items[1]
}

// version says whether a pair begins with a version.
func (v *value) version() bool {
	n, ok := v.items[0].number()
	return ok && n >= 0
}
