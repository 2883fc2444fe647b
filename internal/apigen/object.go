package apigen

import (
	"maps"
	"math/rand/v2"
	"slices"

	"ordeal/internal/xrand"
)

// Object is a request that has no type. It holds only the fields that are set.
type Object = map[string]any

// Presence specifies how many objects have a field.
type Presence int

const (
	// Occasional is a field that few objects have.
	Occasional Presence = iota
	// Common is a field that most objects have.
	Common
	// Required is a field that all objects have.
	Required
)

// Field is a row in the schema of an Object.
type Field struct {
	// Name is the field's key in the object.
	Name string
	// Presence specifies how many objects have the field.
	Presence Presence
	// Draw returns a value, or nil if the field does not apply.
	Draw func() any
}

const (
	// A Common field is treated like an Occasional one in one of commonUnsetOdds objects, and is
	// set in all others.
	commonUnsetOdds = 3
	// MutateObject removes one in removalOdds of the fields that it chooses and that are set.
	removalOdds = 3
)

// Set gives the field of o a new value, or removes the field if it does not apply.
func (f Field) Set(o Object) {
	delete(o, f.Name)
	if value := f.Draw(); value != nil {
		o[f.Name] = value
	}
}

// FillObject returns an object with some of the fields. Many objects have few Occasional fields,
// because each option of a server tends to excuse some behavior, and thereby weakens a check.
func FillObject(r *rand.Rand, fields []Field) Object {
	o := Object{}
	odds := xrand.Pick(r, 2, 4, 12)
	for _, f := range fields {
		if f.Presence == Required || xrand.OneIn(r, odds) || (f.Presence == Common && !xrand.OneIn(r, commonUnsetOdds)) {
			f.Set(o)
		}
	}
	return o
}

// MutateObject returns a copy of old in which one to four fields are changed, added or removed. Half
// of the mutations leave the Occasional fields alone, so fields must include at least one Common or
// Required field.
func MutateObject(r *rand.Rand, old Object, fields []Field) Object {
	o := maps.Clone(old)
	if xrand.OneIn(r, 2) {
		fields = slices.DeleteFunc(slices.Clone(fields), func(f Field) bool { return f.Presence == Occasional })
	}
	for range 1 + r.IntN(xrand.Pick(r, 2, 4)) {
		f := xrand.Pick(r, fields...)
		if f.Presence != Required && o[f.Name] != nil && xrand.OneIn(r, removalOdds) {
			delete(o, f.Name)
		} else {
			f.Set(o)
		}
	}
	return o
}
