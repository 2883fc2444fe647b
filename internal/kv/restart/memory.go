package restart

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/region"
)

// recordBytesMax bounds the size of one element of an idle node's volatile state. The largest is a
// message that holds the two bounds of a key range.
const recordBytesMax = 2*region.MaxKeySize + 1<<10

// usage is the memory that is reachable through a field, summed over all instances of its struct.
// Spare capacity is not counted.
type usage struct {
	// elements is the number of elements in the field's slices and maps.
	elements int
	// bytes is their total size.
	bytes int
}

// meter measures the memory that is reachable from a node.
type meter struct {
	// limits is Twin.Limits. Everything below a field with a limit is charged to that field.
	limits map[string]int
	// seen holds the pointers that were followed, so that shared memory counts once.
	seen map[uintptr]bool
	// byField is keyed by "type.field".
	byField map[string]usage
	// views counts the engine views that are reachable.
	views int
}

// measure returns the memory that is reachable from root, by field.
func measure(root any, limits map[string]int) *meter {
	m := &meter{limits: limits, seen: map[uintptr]bool{}, byField: map[string]usage{}}
	m.walk(reflect.ValueOf(root), "", false /* nested */)
	return m
}

// walk charges everything that v refers to, but not v itself, to the innermost field on its path.
// owner is that field so far. If nested is set, v is part of a single record of that field.
func (m *meter) walk(v reflect.Value, owner string, nested bool) {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() || m.seen[v.Pointer()] {
			return
		}
		m.seen[v.Pointer()] = true
		if v.Type() == reflect.TypeFor[*engine.View]() {
			m.views++
		}
		m.charge(owner, 0, int(v.Type().Elem().Size()), nested)
		m.walk(deref(v), owner, nested)
	case reflect.Interface:
		m.walk(v.Elem(), owner, nested)
	case reflect.String:
		m.charge(owner, 0, v.Len(), nested)
	case reflect.Struct:
		for _, f := range fieldsOf(v.Type()) {
			if nested || f.qualified == "" || m.limits[owner] > 0 {
				m.walk(v.Field(f.index), owner, true /* nested */)
			} else {
				m.walk(v.Field(f.index), f.qualified, false /* nested */)
			}
		}
	case reflect.Slice, reflect.Array, reflect.Map:
		isBytes := v.Type() == reflect.TypeFor[[]byte]()
		if v.Kind() != reflect.Array { // an array is part of the value that holds it
			m.charge(owner, v.Len(), v.Len()*int(v.Type().Elem().Size()), nested || isBytes)
		}
		if !isBytes {
			for _, element := range elements(v) {
				m.walk(element, owner, nested)
			}
		}
	}
}

// charge adds to the usage of a field. Elements inside one of its records add only to its size.
func (m *meter) charge(owner string, elements, bytes int, nested bool) {
	u := m.byField[owner]
	u.bytes += bytes
	if !nested {
		u.elements += elements
	}
	m.byField[owner] = u
}

// Leak describes the largest field of an idle node that exceeds its bound, or returns "". nodes is
// the number of nodes that the cluster has ever had.
//
// An idle node has no work in progress. In addition to the state of its twin, a field may therefore
// hold only one record per member of a region, one per node for each direction of traffic, and the
// elements that Limits allows. Every open view must also be reachable, because an open view
// prevents the engine from reclaiming overwritten data.
func (t *Twin) Leak(nodes int) (leak string) {
	live := measure(t.Live, t.Limits)
	loaded := measure(t.Loaded, t.Limits)
	if open := t.Disk.OpenViews(); open > live.views {
		return fmt.Sprintf("%d engine views are open, but only %d are in use", open, live.views)
	}
	largest := 0
	for _, name := range slices.Sorted(maps.Keys(live.byField)) {
		used := live.byField[name]
		base := loaded.byField[name]
		limit := t.Members + 2*nodes + t.Limits[name]
		allowed := usage{elements: base.elements + limit, bytes: base.bytes + limit*recordBytesMax}
		exceeds := used.elements > allowed.elements || used.bytes > allowed.bytes
		if exceeds && used.bytes >= largest {
			largest = used.bytes
			leak = fmt.Sprintf("%s holds %d bytes in %d elements, but at most %d bytes in %d elements are needed",
				name, used.bytes, used.elements, allowed.bytes, allowed.elements)
		}
	}
	return leak
}
