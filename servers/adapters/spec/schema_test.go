package spec_test

import (
	"encoding/json"
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/invopop/jsonschema"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"ordeal/cluster/ordealkv"
	"ordeal/harness/known"
	"ordeal/internal/testutil"
	"ordeal/servers/adapters/internal/etcd"
	"ordeal/servers/adapters/internal/httpkv"
	"ordeal/servers/adapters/internal/nats"
	"ordeal/servers/adapters/internal/redis"
	"ordeal/servers/adapters/internal/sqldb"
	"ordeal/servers/adapters/internal/tinykv"
	"ordeal/servers/adapters/internal/zookeeper"
	"ordeal/servers/adapters/spec"
)

// The schema and the reference page are generated from the structs into which a file is decoded.
// The comment of each field with a yaml tag has this form, in which Default is optional:
//
//	// Nodes is the number of nodes.
//	//
//	// Default: 3
//	// Example: 5
//
// The example is YAML. The tag jsonschema marks required keys and lists valid values.

var rewrite = flag.Bool("rewrite", false, "regenerate the schema and the reference page of ordeal.yaml")

// root is the root of the repository.
const root = "../../.."

// stockClients lists the protocols that `ordeal test` offers.
var stockClients = []spec.Protocol{
	etcd.Protocol, httpkv.Protocol, nats.Protocol, redis.Protocol, sqldb.Protocol, tinykv.Protocol,
	zookeeper.Protocol, ordealkv.Protocol,
}

// requireGenerated checks that a file of the repository has the given text, or rewrites it.
func requireGenerated(t *testing.T, name, want string) {
	t.Helper()
	testutil.CheckFile(t, filepath.Join(root, name), want, *rewrite)
}

func TestGeneratedSchema(t *testing.T) {
	t.Parallel()
	g := newGenerator(t)
	schema := g.object(spec.Types["file"])
	// Only services have these keys.
	schema.Properties.Delete("faults")
	schema.Properties.Delete("transfer")
	schema.Required = []string{"start", "client"}
	schema.Version = "http://json-schema.org/draft-07/schema#" // which most editors support
	schema.Title = "ordeal.yaml"
	schema.Comments = "Generated. `ordeal init` replaces this file."
	text, err := json.MarshalIndent(schema, "", " ")
	require.NoError(t, err)
	requireGenerated(t, "cmd/internal/scaffold/ordeal.schema.json", string(text)+"\n")
}

// keyDoc is the parsed comment of a field.
type keyDoc struct {
	// key is the field's name in the file.
	key string
	// meaning starts with the key.
	meaning string
	// byDefault is "" if the comment names no default.
	byDefault string
	// example is a value in YAML.
	example string
}

// generator derives schemas and documentation from structs and their comments.
type generator struct {
	t *testing.T
	// comments holds the comments of fields by import path, and then by TYPE.FIELD.
	comments map[string]map[string]string
}

func newGenerator(t *testing.T) *generator {
	return &generator{t: t, comments: map[string]map[string]string{}}
}

// readComments returns the comments of all fields in a package, by TYPE.FIELD. The reader of
// package jsonschema would omit unexported types.
func (g *generator) readComments(importPath string) map[string]string {
	comments := map[string]string{}
	files, err := filepath.Glob(filepath.Join(root, strings.TrimPrefix(importPath, modulePath), "*.go"))
	require.NoError(g.t, err)
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments|parser.SkipObjectResolution)
		require.NoError(g.t, err)
		for node := range ast.Preorder(file) {
			declaration, ok := node.(*ast.TypeSpec)
			if !ok {
				continue
			}
			if fields, ok := declaration.Type.(*ast.StructType); ok {
				for _, field := range fields.Fields.List {
					if field.Tag != nil && len(field.Names) == 1 {
						comments[declaration.Name.Name+"."+field.Names[0].Name] = field.Doc.Text()
					}
				}
			}
		}
	}
	return comments
}

// modulePath is the path of this module.
var modulePath = strings.TrimSuffix(reflect.TypeFor[known.Rule]().PkgPath(), "/harness/known")

// doc returns the documentation of a field of the struct owner, and checks its form.
func (g *generator) doc(owner reflect.Type, field reflect.StructField) keyDoc {
	if g.comments[owner.PkgPath()] == nil {
		g.comments[owner.PkgPath()] = g.readComments(owner.PkgPath())
	}
	name := owner.Name() + "." + field.Name
	text := strings.Join(strings.Fields(g.comments[owner.PkgPath()][name]), " ")
	d := keyDoc{key: field.Tag.Get("yaml")}
	text, d.example, _ = strings.Cut(text, " Example: ")
	text, d.byDefault, _ = strings.Cut(text, " Default: ")
	text, ok := strings.CutPrefix(text, field.Name+" ")
	require.True(g.t, ok && d.example != "", "the comment of %s needs its name first, and an example", name)
	d.meaning = "`" + d.key + "` " + text

	var example yaml.Node
	require.NoError(g.t, yaml.Unmarshal([]byte(d.example), &example), "the example of %s", name)
	if !strings.HasPrefix(d.example, "$") { // a variable may stand for a number
		err := spec.Decode(example.Content[0], reflect.New(field.Type).Interface())
		require.NoError(g.t, err, "the example of %s", name)
	}
	return d
}

// object returns the schema of a struct's keys, without any short form.
func (g *generator) object(t reflect.Type) *jsonschema.Schema {
	r := jsonschema.Reflector{
		FieldNameTag:               "yaml",
		Anonymous:                  true,
		DoNotReference:             true,
		RequiredFromJSONSchemaTags: true,
		Mapper: func(inner reflect.Type) *jsonschema.Schema {
			if inner == t {
				return nil
			}
			return g.value(inner)
		},
		LookupComment: func(owner reflect.Type, name string) string {
			if name == "" {
				return "" // the comments of types are not for users
			}
			field, _ := owner.FieldByName(name)
			d := g.doc(owner, field)
			if d.byDefault != "" {
				d.meaning += "\n\nDefault: " + d.byDefault
			}
			return d.meaning + "\n\nExample: " + d.key + ": " + d.example
		},
	}
	schema := r.ReflectFromType(t)
	schema.Version = ""
	for _, property := range schema.Properties.FromOldest() {
		// YAML decodes any scalar into a string, as in absent: 404.
		if property.Type == "string" && property.Enum == nil && property.Pattern == "" {
			property.Type = ""
			property.Extras = scalar().Extras
		}
	}
	return schema
}

// value returns the schema of a type that is decoded in a way of its own, or nil.
func (g *generator) value(t reflect.Type) *jsonschema.Schema {
	switch t {
	case reflect.TypeFor[time.Duration]():
		return &jsonschema.Schema{Type: "string", Pattern: `^([0-9.]+(ns|us|µs|ms|s|m|h))+$`}
	case reflect.TypeFor[yaml.Node]():
		return g.client()
	case reflect.TypeFor[[]string]():
		return arrayOf(scalar())
	case reflect.TypeFor[map[string]string]():
		return &jsonschema.Schema{Type: "object", AdditionalProperties: scalar()}
	}
	switch t.Name() {
	case "template", "pattern":
		return scalar()
	case "list", "List":
		return anyOf(scalar(), arrayOf(scalar()))
	case "build":
		return anyOf(&jsonschema.Schema{Type: "string"}, g.object(t))
	case "setting":
		return anyOf(scalar(), arrayOf(scalar()), g.object(t))
	case "service":
		schema := g.object(t)
		for _, key := range []string{"faults", "nodes", "leader"} { // the last two imply the first
			schema.AnyOf = append(schema.AnyOf, &jsonschema.Schema{Required: []string{key}})
		}
		return schema
	case "knownRules":
		return anyOf(g.object(t.Elem()), arrayOf(g.object(t.Elem())))
	}
	if t.Kind() == reflect.Struct {
		return g.object(t)
	}
	return nil
}

// client returns the schema of the key client, whose valid keys depend on its protocol.
func (g *generator) client() *jsonschema.Schema {
	stock := g.object(spec.Types["client"])
	stock.AdditionalProperties = nil // the protocol decides
	protocol := stock.Properties.Value("protocol")
	for _, p := range stockClients {
		name, keys := spec.KeysOf(p)
		protocol.Enum = append(protocol.Enum, name)
		isSelected := &jsonschema.Schema{Properties: jsonschema.NewProperties()}
		isSelected.Properties.Set("protocol", &jsonschema.Schema{Const: name})
		all := g.object(keys)
		for _, property := range all.Properties.FromOldest() {
			// An option may be a variable, as in nodes: $NODES.
			if property.Type == "integer" || property.Type == "boolean" {
				property.AnyOf = []*jsonschema.Schema{{Type: property.Type}, {Type: "string", Pattern: `\$`}}
				property.Type = ""
			}
		}
		stock.AllOf = append(stock.AllOf, &jsonschema.Schema{If: isSelected, Then: all})
	}
	schema := &jsonschema.Schema{
		Type:       "object",
		Properties: jsonschema.NewProperties(),
		If:         &jsonschema.Schema{Required: []string{"protocol"}},
		Then:       stock,
		Else:       g.object(spec.Types["clientProgram"]),
	}
	schema.Properties.Set("protocol", protocol) // so that editors offer it in an empty client
	return schema
}

// scalar returns the schema of a string, which need not be quoted if it looks like another scalar.
func scalar() *jsonschema.Schema {
	return &jsonschema.Schema{Extras: map[string]any{"type": []string{"string", "number", "boolean"}}}
}

func arrayOf(item *jsonschema.Schema) *jsonschema.Schema {
	return &jsonschema.Schema{Type: "array", Items: item}
}

func anyOf(forms ...*jsonschema.Schema) *jsonschema.Schema { return &jsonschema.Schema{AnyOf: forms} }
