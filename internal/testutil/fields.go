package testutil

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
)

// Fields returns the exported fields of v and of its nested structs and arrays, as text by path,
// such as "Store.Append.MessageBytes". For a function, or a pointer to anything but a struct, the
// text shows only whether it is nil. For an interface, it shows only the dynamic type. v must have
// no cycles.
func Fields(v any) map[string]string {
	fields := map[string]string{}
	addFields(fields, "", reflect.ValueOf(v))
	return fields
}

// addFields adds v, which is at path, to fields in the way that Fields describes.
func addFields(fields map[string]string, path string, v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		if path != "" {
			path += "."
		}
		for field, value := range v.Fields() {
			if field.IsExported() {
				addFields(fields, path+field.Name, value)
			}
		}
	case reflect.Array:
		for i := range v.Len() {
			addFields(fields, fmt.Sprintf("%s[%d]", path, i), v.Index(i))
		}
	case reflect.Pointer, reflect.Func:
		if v.Kind() == reflect.Pointer && !v.IsNil() && v.Elem().Kind() == reflect.Struct {
			addFields(fields, path, v.Elem())
			return
		}
		fields[path] = fmt.Sprintf("set: %t", !v.IsNil())
	case reflect.Interface:
		fields[path] = fmt.Sprintf("%T", v.Interface())
	default:
		fields[path] = fmt.Sprint(v.Interface())
	}
}

// CompareSettings compares the settings that ship with those that the simulation tests, both by
// name. allowed maps the names that may differ to the reason. It returns one line for each other
// difference, and one for each name in allowed that does not differ.
func CompareSettings(shipped, simulated, allowed map[string]string) (problems []string) {
	names := maps.Clone(shipped)
	maps.Copy(names, simulated)
	maps.Copy(names, allowed)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		differs := shipped[name] != simulated[name]
		switch {
		case differs && allowed[name] == "":
			problems = append(problems, fmt.Sprintf("%s ships as %q but is simulated as %q: "+
				"make them equal, or list the reason", name, shipped[name], simulated[name]))
		case !differs && allowed[name] != "":
			problems = append(problems, name+" does not differ: remove its exception")
		}
	}
	return problems
}
