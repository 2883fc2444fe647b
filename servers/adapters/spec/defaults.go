package spec

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"ordeal/servers"
)

// Defaults returns a protocol that completes the files that select it. This suits a protocol whose
// servers all start alike. text has the form of an ordeal.yaml. Each of its keys is added to a file
// that lacks it, at any depth. A key without a value is one that the file must have.
//
// Defaults panics unless text is a mapping in YAML.
func (p Protocol) Defaults(text string) Protocol {
	p.defaults = text
	p.parseDefaults()
	return p
}

// Variable returns a protocol that adds the variable $NAME to the files that select it. value returns
// its value for a node, which may be one of servers.ExampleNodes.
func (p Protocol) Variable(name string, value func(*servers.Node) (string, error)) Protocol {
	variables := map[string]func(*servers.Node) (string, error){name: value}
	maps.Copy(variables, p.variables)
	p.variables = variables
	return p
}

// parseDefaults returns a new copy of the protocol's defaults.
func (p Protocol) parseDefaults() *yaml.Node {
	var document yaml.Node
	err := yaml.Unmarshal([]byte(p.defaults), &document)
	if err != nil || len(document.Content) == 0 || document.Content[0].Kind != yaml.MappingNode {
		panic(fmt.Sprintf("defaults of %s: want a mapping (error: %v)", p.name, err))
	}
	return document.Content[0]
}

// applyDefaults sets a.protocol, and adds its defaults to the file's root. It does nothing unless the
// file selects one of the protocols; parseClient reports the mistakes in that key.
func (a loader) applyDefaults(root *yaml.Node, protocols []Protocol) error {
	name := child(child(root, "client"), "protocol")
	i := slices.IndexFunc(protocols, func(p Protocol) bool { return p.name == name.Value })
	if i < 0 {
		return nil
	}
	a.protocol = protocols[i]
	if a.protocol.defaults == "" {
		return nil
	}
	var errs []error
	for _, path := range addMissing(root, a.protocol.parseDefaults(), name.Line) {
		errs = append(errs, errorAt(name.Line, "protocol %s needs the key %s", name.Value, strings.Join(path, ".")))
	}
	return errors.Join(errs...)
}

// addMissing adds the keys of defaults that a mapping lacks, and returns the paths of those that have
// no value there either. Errors about the added keys will refer to the given line.
func addMissing(mapping, defaults *yaml.Node, line int) (required [][]string) {
	if mapping.Kind != yaml.MappingNode || defaults.Kind != yaml.MappingNode {
		return nil
	}
	for pair := range slices.Chunk(defaults.Content, 2) {
		key, value := pair[0], pair[1]
		if !hasKey(mapping, key.Value) {
			if value.Tag == "!!null" {
				required = append(required, []string{key.Value})
				continue
			}
			added := *value
			if value.Kind == yaml.MappingNode {
				added.Content = nil // the recursion fills it
			}
			key.Line = line
			added.Line = line
			mapping.Content = append(mapping.Content, key, &added)
		}
		for _, path := range addMissing(child(mapping, key.Value), value, line) {
			required = append(required, append([]string{key.Value}, path...))
		}
	}
	return required
}
