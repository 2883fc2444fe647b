package spec

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"ordeal/internal/phrase"

	"go.yaml.in/yaml/v3"
)

// linePrefix matches the start of an error, as written by errorAt and by package yaml.
var linePrefix = regexp.MustCompile(`(?m)^ *(?:line (\d+):)`)

// errorAt returns an error about a line of the file, in the format of package yaml. A missing node
// has line 0, which is reported as line 1.
func errorAt(line int, format string, args ...any) error {
	return fmt.Errorf("line %d: %s", max(line, 1), fmt.Sprintf(format, args...))
}

// mistakes collects the errors in a file, so that one attempt reports them all.
type mistakes []error

// require records a mistake at the line of node, unless ok is set.
func (m *mistakes) require(ok bool, node *yaml.Node, format string, args ...any) {
	if !ok {
		*m = append(*m, errorAt(node.Line, format, args...))
	}
}

// withPath rewrites each "line N:" in an error as "PATH:N:", and drops the prefixes that package
// yaml adds.
func withPath(path string, err error) error {
	text := strings.NewReplacer("yaml: unmarshal errors:\n", "", "yaml: ", "").Replace(err.Error())
	if !linePrefix.MatchString(text) { // package yaml omits line 1
		return fmt.Errorf("%s: %s", path, text)
	}
	replacement := strings.ReplaceAll(path, "$", "$$") + ":$1:"
	return errors.New(linePrefix.ReplaceAllString(text, replacement))
}

// parseDocument returns the root of the only document in text that is not empty.
func parseDocument(text string) (root *yaml.Node, err error) {
	decoder := yaml.NewDecoder(strings.NewReader(text))
	for {
		var document yaml.Node
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF) && root == nil:
			return nil, errorAt(1, "the file is empty; `ordeal init` writes a template")
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			return nil, explainSyntax(text, err)
		case document.Content[0].ShortTag() == "!!null":
		case root != nil:
			return nil, errorAt(document.Line, "a second document begins here; want one, so remove the ---")
		default:
			root = document.Content[0]
		}
	}
}

// child returns the value of a key in a mapping. If the key is missing, it returns the mapping,
// which is where an error about the key belongs.
func child(mapping *yaml.Node, key string) *yaml.Node {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return mapping.Content[i+1]
		}
	}
	return mapping
}

// hasKey reports whether a mapping has the key.
func hasKey(mapping *yaml.Node, key string) bool { return child(mapping, key) != mapping }

// decode is like node.Decode, but rejects unknown keys.
func decode(node *yaml.Node, to any) error {
	if err := checkKeys(node, reflect.TypeOf(to)); err != nil {
		return err
	}
	return node.Decode(to)
}

// checkKeys returns an error for each key under node that has no field in the type t. It does not
// descend into types that decode themselves, which must call decode to reject unknown keys.
func checkKeys(node *yaml.Node, t reflect.Type) (err error) {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	node = cmp.Or(node.Alias, node)
	_, custom := reflect.New(t).Interface().(yaml.Unmarshaler)
	if !custom && t.Kind() == reflect.Slice && node.Kind == yaml.SequenceNode {
		for _, item := range node.Content {
			err = errors.Join(err, checkKeys(item, t.Elem()))
		}
		return err
	}
	hasKeys := t.Kind() == reflect.Struct || t.Kind() == reflect.Map
	if custom || t == reflect.TypeFor[yaml.Node]() || !hasKeys {
		return nil
	}
	if node.Kind != yaml.MappingNode {
		return errorAt(node.Line, "want keys and values, such as {key: value}")
	}

	for i := 0; i < len(node.Content); i += 2 {
		key, value := node.Content[i], node.Content[i+1]
		if t.Kind() == reflect.Map {
			err = errors.Join(err, checkKeys(value, t.Elem()))
		} else if fields := fieldsOf(t); fields[key.Value] != nil {
			err = errors.Join(err, checkKeys(value, fields[key.Value]))
		} else {
			err = errors.Join(err, errorAt(key.Line, "unknown key %q %s", key.Value, suggestKey(key.Value, fields)))
		}
	}
	return err
}

// fieldsOf returns the types of a struct's fields by their keys. The fields of an inline struct
// count as those of t.
func fieldsOf(t reflect.Type) map[string]reflect.Type {
	fields := map[string]reflect.Type{}
	for f := range t.Fields() {
		key, option, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		if option == "inline" {
			maps.Copy(fields, fieldsOf(f.Type))
		} else if key != "" && key != "-" {
			fields[key] = f.Type
		}
	}
	return fields
}

// names lists the keys of a map for an error message.
func names[V any](m map[string]V) string { return strings.Join(slices.Sorted(maps.Keys(m)), ", ") }

// suggestKey is [phrase.Suggest] for a name that is no key of m.
func suggestKey[V any](name string, m map[string]V) string {
	return phrase.Suggest(name, slices.Sorted(maps.Keys(m)))
}

// list is a list of strings.
type list []string

// UnmarshalYAML implements yaml.Unmarshaler. A string is short for a list of one.
func (l *list) UnmarshalYAML(node *yaml.Node) error {
	if node.Kind == yaml.ScalarNode {
		node = &yaml.Node{Kind: yaml.SequenceNode, Content: []*yaml.Node{node}}
	}
	return node.Decode((*[]string)(l))
}

// first returns the first item, or "" if there is none.
func (l list) first() string {
	if len(l) == 0 {
		return ""
	}
	return l[0]
}
