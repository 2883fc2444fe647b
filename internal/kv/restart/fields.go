package restart

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync" //tidy:sync parallel tests share the cache of fields

	"google.golang.org/protobuf/proto"

	"ordeal/internal/xslices"
)

// field is a struct field that holds state.
type field struct {
	index int
	name  string
	// tag is the value of the field's restart tag, or "".
	tag string
	// qualified is "type.field". It is empty in a protobuf message, which counts as one value.
	qualified string
}

// fieldCache maps a struct type to the result of fieldsOf.
var fieldCache sync.Map

// fieldsOf returns the fields of t, except functions, external fields and the internal fields of
// protobuf messages.
func fieldsOf(t reflect.Type) []field {
	if cached, ok := fieldCache.Load(t); ok {
		return cached.([]field)
	}
	all := listFields(t)
	fieldCache.Store(t, all)
	return all
}

// listFields is like fieldsOf, without the cache.
func listFields(t reflect.Type) (all []field) {
	isMessage := reflect.PointerTo(t).Implements(reflect.TypeFor[proto.Message]())
	for f := range t.Fields() {
		x := field{index: f.Index[0], name: f.Name, tag: f.Tag.Get("restart")}
		if !isMessage {
			x.qualified = t.Name() + "." + f.Name
		}
		isInternal := isMessage && !f.IsExported()
		if x.tag != "external" && f.Type.Kind() != reflect.Func && !isInternal {
			all = append(all, x)
		}
	}
	return all
}

// elements returns the elements of a slice or an array, or the values of a map in key order.
func elements(v reflect.Value) (all []reflect.Value) {
	if v.Kind() == reflect.Map {
		return xslices.Map(slices.SortedFunc(v.Seq(), order), v.MapIndex)
	}
	for i := range v.Len() {
		all = append(all, v.Index(i))
	}
	return all
}

// order orders scalars.
func order(a, b reflect.Value) int {
	if a.CanUint() {
		return cmp.Compare(a.Uint(), b.Uint())
	}
	return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b))
}

// deref returns the value that the pointer v refers to, or the zero value if v is nil. For a
// B-tree, it returns the elements in order, because the shape of a tree depends on its history.
func deref(v reflect.Value) reflect.Value {
	t := v.Type().Elem()
	if v.IsNil() {
		return reflect.Zero(t)
	}
	if !strings.HasSuffix(t.PkgPath(), "/btree") {
		return v.Elem()
	}
	tree := reflect.NewAt(t, v.UnsafePointer()) // v itself may come from an unexported field
	if items := tree.MethodByName("Items"); items.IsValid() {
		return items.Call(nil)[0]
	}
	return tree.MethodByName("Values").Call(nil)[0]
}
