package formats

import (
	"cmp"
	"fmt"

	"ordeal/checker"
)

// Values says what the :value of an operation on registers is.
type Values string

// The values.
const (
	// AnyValues is the shape with which all operations are invoked; see shapeOf.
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

// shapeOf returns the shape of the argument with which a call is invoked. For an operation on x:
//
//	x                plain            (a read has nil for x, and a cas has [expected new])
//	[key x]          keyed            (also [key expected new])
//	[nil x]          versioned        (the completion fills in the version)
//	[key [nil x]]    keyed-versioned
func shapeOf(c *call) Values {
	wraps := func(v *value) bool { return v.pair() && (c.kind() != checker.CAS || v.items[1].pair()) }
	versioned := func(v *value) bool { return wraps(v) && v.items[0].kind == kindNil }
	switch {
	case versioned(c.in):
		return Versioned
	case c.key != nil || !wraps(c.in) && (!c.in.triple() || c.kind() != checker.CAS):
		return Plain
	case versioned(&c.in.items[1]):
		return KeyedVersioned
	}
	return Keyed
}

// shape returns the shape of -values, or else the one that all invocations have. Results have no
// part in the decision. The elements of an object may be anything if its reads are plain.
func (f *File) shape() (Values, error) {
	if known := cmp.Or(f.shaped, f.Values, AnyValues); known != AnyValues {
		return known, nil
	}
	var first *call
	for i := 0; i < len(f.calls) && (first == nil || first.needsArgument()); i++ { // the first read, if any
		if c := &f.calls[i]; c.hasShape() && (first == nil || !c.needsArgument()) {
			first = c
		}
	}
	for i := range f.calls {
		if c := &f.calls[i]; c.hasShape() {
			want, got := shapeOf(first), shapeOf(c)
			if (c.key == nil) != (first.key == nil) {
				return "", f.at(c, fmt.Errorf("either it or the :%s of line %d has no key; want one for all or for none", first.f, first.line()))
			}
			if got != want && (want != Plain || !c.needsArgument() || f.model == "") {
				return "", f.refuseShape(c, cmp.Or(map[Values]Values{Plain: want}[got], got),
					fmt.Sprintf("its value %.60s is %s, but that of the :%s of line %d is %s", c.in, got, first.f, first.line(), want))
			}
		}
	}
	f.shaped = shapeOf(cmp.Or(first, &call{in: nothing}))
	return f.shaped, nil
}

func (c *call) hasShape() bool { return c.ops == nil && c.f != scanCall }

// refuseShape refuses a call whose value does not have the shape of the file, and offers another shape.
func (f *File) refuseShape(c *call, other Values, problem string) error {
	return f.at(c, &NotUnderstoodError{fmt.Sprintf("%s\nif values are %s: %s\nif they have no parts: %s",
		problem, other, f.command("-values="+string(other)), f.command("-values=plain"))})
}

// item returns an item of a list, or nothing.
func (v *value) item(i int) *value {
	if v.kind != kindList || i >= len(v.items) {
		return nothing
	}
	return &v.items[i]
}
