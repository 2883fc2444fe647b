package formats

import (
	"cmp"
	"fmt"

	"ordeal/checker"
)

// Values is the shape of the :value of register operations.
type Values string

// Supported shapes.
const (
	// AnyValues infers the shape from the invocations.
	AnyValues Values = "auto"
	// Plain is the bare value of a register. There is either one register, or the keys are in :key.
	Plain Values = "plain"
	// Keyed is [key value], as in jepsen.independent.
	Keyed Values = "keyed"
	// Versioned is [version value], as in Jepsen's etcd test.
	Versioned Values = "versioned"
	// KeyedVersioned is [key [version value]].
	KeyedVersioned Values = "keyed-versioned"
)

func (v Values) isKeyed() bool     { return v == Keyed || v == KeyedVersioned }
func (v Values) isVersioned() bool { return v == Versioned || v == KeyedVersioned }

// shapeOf returns the shape of the argument with which a call is invoked. For an operation on x:
//
//	x                plain            (a read has nil for x, and a cas has [expected new])
//	[key x]          keyed            (also [key expected new])
//	[nil x]          versioned        (the completion fills in the version)
//	[key [nil x]]    keyed-versioned
func shapeOf(c *call) Values {
	wraps := func(v *value) bool { return v.isPair() && (c.kind != checker.CAS || v.items[1].isPair()) }
	versioned := func(v *value) bool { return wraps(v) && v.items[0].kind == kindNil }
	flatCAS := c.kind == checker.CAS && c.in.isTriple()
	switch {
	case versioned(c.in):
		return Versioned
	case c.key != nil || (!wraps(c.in) && !flatCAS):
		return Plain
	case versioned(&c.in.items[1]):
		return KeyedVersioned
	}
	return Keyed
}

// shape returns the shape that -values specifies, or else the shape that all invocations have in
// common. Results are not considered. If the reads of an object have the shape Plain, the elements
// written to the object may have any shape.
func (f *File) shape() (Values, error) {
	if cmp.Or(f.Values, AnyValues) != AnyValues {
		return f.Values, nil
	}
	// A read is the best example, since its argument is nothing but the shape. Without reads, the
	// first operation serves.
	first := &call{word: noWord, in: nilValue}
	for _, c := range f.calls {
		if c.hasShape() && (first.word == noWord || !c.needsArgument()) {
			first = c
			if !c.needsArgument() {
				break
			}
		}
	}

	want := shapeOf(first)
	for _, c := range f.calls {
		got := shapeOf(c)
		switch {
		case !c.hasShape():
		case (c.key == nil) != (first.key == nil):
			return "", f.wrapCallError(c, fmt.Errorf("this operation and the :%s in line %d differ in whether they "+
				"have a key: want a key for all operations or for none", first.f, first.line()))
		case got != want && (want != Plain || !c.needsArgument() || f.model == Registers):
			other := got
			if got == Plain {
				other = want
			}
			return "", f.shapeError(c, other,
				fmt.Sprintf("value %.60s is %s, but that of the :%s of line %d is %s",
					c.in, got, first.f, first.line(), want))
		}
	}
	return want, nil
}

// hasShape reports whether the value of c follows the file's shape. Transactions and scans have
// layouts of their own.
func (c *call) hasShape() bool { return c.ops == nil && c.f != scanCall }

// shapeError returns the error for a call whose value does not have the file's shape, and suggests
// another shape.
func (f *File) shapeError(c *call, other Values, problem string) error {
	return f.wrapCallError(c, notUnderstood("%s\nif values are %s: %s\nif values are opaque: %s",
		problem, other, f.command("-values="+string(other)), f.command("-values=plain")))
}
