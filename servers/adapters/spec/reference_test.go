package spec_test

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"text/template"

	"github.com/stretchr/testify/require"

	"ordeal/harness/known"
	"ordeal/servers"
	"ordeal/servers/adapters/internal/httpkv"
	"ordeal/servers/adapters/spec"
)

// pageColumns is the width at which the page is wrapped.
const pageColumns = 100

// TestGeneratedReference checks the reference page, and that it omits no struct and no variable.
// Its template has the text around the keys, which {{keys "STRUCT"}} inserts.
func TestGeneratedReference(t *testing.T) {
	t.Parallel()
	g := newGenerator(t)
	structs := maps.Clone(spec.Types)
	structs["request"] = reflect.TypeFor[httpkv.Request]()
	structs["tolerances"] = reflect.TypeFor[servers.Tolerances]()
	structs["rule"] = reflect.TypeFor[known.Rule]()
	for _, p := range stockClients {
		name, keys := spec.KeysOf(p)
		options, _ := keys.FieldByName("Options")
		structs[name] = options.Type
	}

	unused := maps.Clone(structs)
	keys := func(name string, except ...string) string {
		delete(unused, name)
		return strings.Join(g.entries(structs[name], except), "\n\n")
	}
	only := func(name, key string) string {
		entries := g.entries(structs[name], nil /* except */)
		return entries[slices.IndexFunc(entries, func(e string) bool { return strings.HasPrefix(e, "**`"+key+"`") })]
	}
	const file = "reference.md.tmpl"
	layout, err := template.New(file).Funcs(template.FuncMap{"keys": keys, "key": only}).ParseFiles("testdata/" + file)
	require.NoError(t, err)
	var page strings.Builder
	require.NoError(t, layout.Execute(&page, nil))
	require.Empty(t, unused)
	for _, name := range spec.VariableNames() {
		require.Contains(t, page.String(), "\n| `$"+name, "the table of variables")
	}
	requireGenerated(t, "docs/reference/ordeal-yaml.md", page.String())
}

// entries returns the documentation of each key of a struct. It omits the inline structs of package
// spec, which have sections of their own.
func (g *generator) entries(owner reflect.Type, except []string) (all []string) {
	for field := range owner.Fields() {
		key := field.Tag.Get("yaml")
		switch {
		case key == ",inline" && spec.Types[field.Type.Name()] == nil:
			all = append(all, g.entries(field.Type, except)...)
		case key != "" && key != "-" && key != ",inline" && !slices.Contains(except, key):
			all = append(all, g.entry(owner, field))
		}
	}
	return all
}

// entry returns the documentation of one key: its meaning, an example, and whatever else the example
// does not show.
func (g *generator) entry(owner reflect.Type, field reflect.StructField) string {
	d := g.doc(owner, field)
	kind, presence := describeType(field.Type), ""
	if d.byDefault != "" {
		presence = "default: " + d.byDefault
	}
	var values []string
	for option := range strings.SplitSeq(field.Tag.Get("jsonschema"), ",") {
		if value, ok := strings.CutPrefix(option, "enum="); ok {
			values = append(values, "`"+value+"`")
			kind = "one of " + strings.Join(values, ", ")
		} else if option == "required" {
			presence = "required"
		}
	}
	if len(values) == 1 {
		kind = "no other value"
	}
	example := fmt.Sprintf("`%s: %s`", d.key, d.example)
	if notes := slices.DeleteFunc([]string{kind, presence}, func(s string) bool { return s == "" }); len(notes) > 0 {
		example = wrap(strings.ReplaceAll(example, " ", unbreakable) + " (" + strings.Join(notes, "; ") + ")")
	}
	return wrap(strings.Replace(d.meaning, "`"+d.key+"`", "**`"+d.key+"`**", 1)) + "\\\n" + example
}

// typeDescriptions describes the types that have a name, with a link to the section of their keys.
// The description is "" if any example shows the type.
var typeDescriptions = map[string]string{
	"string":      "",
	"bool":        "",
	"int":         "",
	"Duration":    "",
	"Rollbacks":   "",
	"template":    "allows [variables](#variables)",
	"pattern":     "",
	"list":        "string or list",
	"List":        "string or list",
	"build":       "string, or [keys of a build](#build)",
	"probe":       "[keys of a probe](#ready-and-leader)",
	"call":        "[keys of a call](#calls)",
	"shardList":   "[keys of a list of shards](#shards)",
	"shardFields": "[paths of fields](#fields-of-a-shard)",
	"moveStep":    "[keys of a step](#operations-on-shards)",
	"service":     "[keys of a service](#services)",
	"setting":     "list, or [keys of a setting](#settings)",
	"Node":        "[keys of a client](#client)",
	"Request":     "[keys of a request](#http-requests)",
	"operation":   "[keys of an operation](#operations)",
	"view":        "[keys of a view](#views)",
	"Tolerances":  "[kinds of damage](#tolerates)",
	"knownRules":  "[rule](#known), or list of rules",
}

// describeType returns the type of a key in words. It panics for a type without a description.
func describeType(t reflect.Type) string {
	switch description, ok := typeDescriptions[t.Name()]; {
	case ok:
		return description
	case t.Kind() == reflect.Pointer:
		return describeType(t.Elem())
	case t.Kind() == reflect.Slice || t.Kind() == reflect.Map:
		item := describeType(t.Elem())
		if item == "" || item == typeDescriptions["template"] {
			return item
		}
		return "each item: " + item
	}
	panic("add " + t.String() + " to typeDescriptions")
}

// unbreakable stands for a space at which wrap must not break a line.
const unbreakable = "\x00"

// wrap breaks a paragraph into lines.
func wrap(text string) string {
	var lines []string
	for word := range strings.FieldsSeq(text) {
		last := len(lines) - 1
		switch {
		case last < 0:
			lines = append(lines, word)
		case len(lines[last])+len(word) < pageColumns || word == "*": // which would start a list
			lines[last] += " " + word
		default:
			lines = append(lines, word)
		}
	}
	return strings.ReplaceAll(strings.Join(lines, "\n"), unbreakable, " ")
}
