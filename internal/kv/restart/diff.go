package restart

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// difference is a value that a restart would change.
type difference struct {
	// path leads from the root to the value, such as ".peers[7].applied.Index".
	path string
	// live describes the value in the node.
	live string
	// loaded describes the value in its twin.
	loaded string
	// id is the outermost numeric map key on the path, which is usually a region ID, or 0.
	id uint64
}

// comparer holds the pairs of pointers that were already compared, which breaks cycles.
type comparer map[[2]uintptr]bool

// compare compares two values of the same type. tag is the nearest tag on the path to them.
func (c comparer) compare(a, b reflect.Value, tag string) (all []difference) {
	switch a.Kind() {
	case reflect.Pointer:
		if pair := [2]uintptr{a.Pointer(), b.Pointer()}; pair[0] != pair[1] && !c[pair] {
			c[pair] = true
			return c.compare(deref(a), deref(b), tag)
		}
	case reflect.Interface:
		if !a.IsNil() && !b.IsNil() && a.Elem().Type() == b.Elem().Type() {
			return c.compare(a.Elem(), b.Elem(), tag)
		}
		if !a.IsNil() || !b.IsNil() {
			return differ("a %v", a.Elem().Kind(), b.Elem().Kind())
		}
	case reflect.Struct:
		return c.compareStructs(a, b, tag)
	case reflect.Slice, reflect.Array:
		return c.compareLists(a, b, tag)
	case reflect.Map:
		return c.compareMaps(a, b, tag)
	case reflect.Uint64: // the most common kind, for which Equal is slow
		if a.Uint() != b.Uint() {
			return differ("%v", a, b)
		}
	default:
		if !a.Equal(b) {
			return differ("%v", a, b)
		}
	}
	return nil
}

// compareStructs compares the fields of two structs that a restart must preserve.
func (c comparer) compareStructs(a, b reflect.Value, tag string) (all []difference) {
	volatileName, namesField := strings.CutPrefix(tag, "volatile=")
	fields := fieldsOf(a.Type())
	for i := range fields {
		f := &fields[i]
		if f.tag == "volatile" || (namesField && f.name == volatileName) {
			continue
		}
		if found := c.compare(a.Field(f.index), b.Field(f.index), cmp.Or(f.tag, tag)); len(found) > 0 {
			all = appendUnder(all, ".%s", f.name, found)
		}
	}
	return all
}

// compareLists compares two slices or arrays. A byte slice counts as one value, and lists of
// different lengths are not compared further.
func (c comparer) compareLists(a, b reflect.Value, tag string) (all []difference) {
	switch {
	case a.Type() == reflect.TypeFor[[]byte]():
		if string(a.Bytes()) != string(b.Bytes()) {
			return differ("%.40q", a.Bytes(), b.Bytes())
		}
	case a.Len() != b.Len():
		return differ("of length %d", a.Len(), b.Len())
	case tag == "unordered":
		x, y := elements(a), elements(b)
		slices.SortFunc(x, order)
		slices.SortFunc(y, order)
		if !slices.EqualFunc(x, y, reflect.Value.Equal) {
			return differ("%v", a, b)
		}
	default:
		for i := range a.Len() {
			all = appendUnder(all, "[%d]", i, c.compare(a.Index(i), b.Index(i), tag))
		}
	}
	return all
}

// presence describes the result of a map lookup.
func presence(v reflect.Value) string {
	if v.IsValid() {
		return "present"
	}
	return "absent"
}

// compareMaps compares two maps in key order, so that the first difference is deterministic.
func (c comparer) compareMaps(a, b reflect.Value, tag string) (all []difference) {
	if a.Len() == 0 && b.Len() == 0 {
		return nil
	}
	keys := append(a.MapKeys(), b.MapKeys()...)
	slices.SortFunc(keys, order)
	for _, k := range slices.CompactFunc(keys, reflect.Value.Equal) {
		var found []difference
		if x, y := a.MapIndex(k), b.MapIndex(k); x.IsValid() && y.IsValid() {
			found = c.compare(x, y, tag)
		} else {
			found = differ("%s", presence(x), presence(y))
		}
		if k.CanUint() {
			// This overwrites the keys of inner maps, so the outermost key remains.
			for i := range found {
				found[i].id = k.Uint()
			}
		}
		all = appendUnder(all, "[%v]", k, found)
	}
	return all
}

// differ returns a single difference with an empty path. format is applied to each of the values.
func differ(format string, live, loaded any) []difference {
	return []difference{{live: fmt.Sprintf(format, live), loaded: fmt.Sprintf(format, loaded)}}
}

// appendUnder appends found to all, and prefixes each path with a formatted step.
func appendUnder[S any](all []difference, format string, step S, found []difference) []difference {
	for _, d := range found {
		d.path = fmt.Sprintf(format, step) + d.path
		all = append(all, d)
	}
	return all
}
