package spec

import (
	"maps"
	"reflect"
	"slices"

	"go.yaml.in/yaml/v3"
)

// These declarations serve the generator of the schema. It imports the stock clients, which import
// this package, so it must be an external test.

// Types holds the types that a file is decoded into, by name.
var Types = map[string]reflect.Type{
	"file":          reflect.TypeFor[file](),
	"service":       reflect.TypeFor[service](),
	"build":         reflect.TypeFor[build](),
	"probe":         reflect.TypeFor[probe](),
	"setting":       reflect.TypeFor[setting](),
	"client":        reflect.TypeFor[client](),
	"clientProgram": reflect.TypeFor[clientProgram](),
	"call":          reflect.TypeFor[call](),
	"operation":     reflect.TypeFor[operation](),
	"shardList":     reflect.TypeFor[shardList](),
	"shardFields":   reflect.TypeFor[shardFields](),
	"moveStep":      reflect.TypeFor[moveStep](),
	"view":          reflect.TypeFor[view](),
}

// KeysOf returns the name of a protocol, and the struct with all keys of its client.
func KeysOf(p Protocol) (string, reflect.Type) { return p.name, p.keys }

// Decode is decode.
func Decode(node *yaml.Node, to any) error { return decode(node, to) }

// VariableNames returns the names of all built-in variables.
func VariableNames() []string {
	a := new(Adapter)
	addresses := a.newScope(a.exampleNodes()[0]).addresses()
	return slices.AppendSeq(slices.Collect(maps.Keys(variables)), maps.Keys(addresses))
}
