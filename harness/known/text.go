package known

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"ordeal/internal/phrase"
)

// ruleExample shows the form of a rule in errors.
const ruleExample = "{name: stale reads of a deposed leader, versions: v1.2.0..v1.2.5, check: stale read, " +
	"fault: partition, log: lease expired, link: URL}"

// List is a list of strings. In YAML, a string is short for a list of one.
type List []string

// UnmarshalYAML implements yaml.Unmarshaler.
func (l *List) UnmarshalYAML(node *yaml.Node) error {
	if node.Kind == yaml.ScalarNode {
		*l = List{node.Value}
		return nil
	}
	return node.Decode((*[]string)(l))
}

// allows reports whether the list is empty, or has an item that matches.
func (l List) allows(matches func(item string) bool) bool {
	return len(l) == 0 || slices.ContainsFunc(l, matches)
}

// ParseRule parses a value of the flag -known. That is a rule as a YAML mapping in braces, or else a
// regular expression for Rule.Pattern.
func ParseRule(text string) (Rule, error) {
	r, err := parseRule(text)
	if err != nil {
		return r, fmt.Errorf("invalid known failure: %w; want a regular expression such as 'stale read', "+
			"or a rule such as '%s'", err, ruleExample)
	}
	return r, nil
}

// parseRule is ParseRule without the advice in its errors.
func parseRule(text string) (Rule, error) {
	if !strings.HasPrefix(text, "{") {
		r := Rule{Pattern: text}
		return r, r.validate()
	}
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(text), &document); err != nil {
		return Rule{}, err
	}
	return decodeRule(document.Content[0])
}

// UnmarshalYAML implements yaml.Unmarshaler. It rejects unknown keys and invalid rules.
func (r *Rule) UnmarshalYAML(node *yaml.Node) (err error) {
	*r, err = decodeRule(node)
	if err != nil {
		// After a TypeError, the decoder continues and reports the other mistakes too.
		text := fmt.Sprintf("line %d: invalid known failure: %v; want a rule such as %s", node.Line, err, ruleExample)
		return &yaml.TypeError{Errors: []string{text}}
	}
	return nil
}

// decodeRule decodes and validates a YAML mapping.
func decodeRule(node *yaml.Node) (Rule, error) {
	var r Rule
	if node.Kind != yaml.MappingNode {
		return r, errors.New("a rule has named fields")
	}
	keys, fields := r.fields()
	for pair := range slices.Chunk(node.Content, 2) {
		key, value := pair[0].Value, pair[1]
		i := slices.Index(keys, key)
		if i < 0 {
			return r, fmt.Errorf("unknown key %q %s", key, phrase.Suggest(key, keys))
		}
		if !fields[i].IsZero() {
			return r, fmt.Errorf("duplicate key %q", key)
		}
		// An empty value is most likely a slip, and would widen the rule.
		err := value.Decode(fields[i].Addr().Interface())
		if err != nil || isEmpty(fields[i]) {
			return r, fmt.Errorf("invalid or empty value of %s", key)
		}
	}
	return r, r.validate()
}

// isEmpty reports whether a field of a rule is unset, or is a list with an empty item.
func isEmpty(field reflect.Value) bool {
	if list, ok := field.Interface().(List); ok {
		return len(list) == 0 || slices.Contains(list, "")
	}
	return field.IsZero()
}

// fields returns the YAML keys of a rule and their fields, in the order of the declaration.
func (r *Rule) fields() (keys []string, fields []reflect.Value) {
	for field, value := range reflect.ValueOf(r).Elem().Fields() {
		if key := field.Tag.Get("yaml"); key != "-" {
			keys = append(keys, key)
			fields = append(fields, value)
		}
	}
	return keys, fields
}

// String returns the rule on one line, in the form that ParseRule accepts.
func (r Rule) String() string {
	if r.Pattern != "" {
		return r.Pattern
	}
	mapping := &yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle}
	keys, fields := r.fields()
	for i, field := range fields {
		if field.IsZero() {
			continue
		}
		value := new(yaml.Node)
		_ = value.Encode(field.Interface()) // cannot fail for strings, lists and maps
		simplify(value)
		mapping.Content = append(mapping.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: keys[i]}, value)
	}
	text, _ := yaml.Marshal(mapping) // cannot fail either
	return strings.TrimSpace(string(text))
}

// simplify replaces each list of one item with that item. It also selects double quotes for strings
// that need any, because the shell has a use for single ones.
func simplify(node *yaml.Node) {
	if node.Kind == yaml.SequenceNode && len(node.Content) == 1 {
		*node = *node.Content[0]
	}
	if node.Kind == yaml.ScalarNode && (node.Style != 0 || strings.ContainsAny(node.Value, ",:?[]{}")) {
		node.Style = yaml.DoubleQuotedStyle
	}
	for _, child := range node.Content {
		simplify(child)
	}
}
