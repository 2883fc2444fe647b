package spec

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"ordeal/internal/secret"
)

// eachScalar calls visit for each scalar value below node, with the keys that lead to it. It does not
// follow aliases.
func eachScalar(node *yaml.Node, keys []string, visit func(scalar *yaml.Node, keys []string)) {
	switch node.Kind {
	case yaml.ScalarNode:
		if len(keys) > 0 {
			visit(node, keys)
		}
	case yaml.SequenceNode:
		for _, item := range node.Content {
			eachScalar(item, keys, visit)
		}
	case yaml.MappingNode:
		for pair := range slices.Chunk(node.Content, 2) {
			eachScalar(pair[1], append(slices.Clip(keys), pair[0].Value), visit)
		}
	}
}

// resolveEnvironment replaces each ${env NAME} in the values of a file. It works on the parsed file, so
// a value needs no quoting. It returns an error for each variable that is not set.
func resolveEnvironment(root *yaml.Node) error {
	var m mistakes
	eachScalar(root, nil, func(node *yaml.Node, keys []string) {
		names := secret.References(node.Value)
		for _, name := range names {
			err := secret.Resolve("${env " + name + "}")
			m.require(err == nil, node, "%v", err)
		}
		if len(names) > 0 && !isChoice(keys) {
			substitute(node, keys)
		}
	})
	return errors.Join(m...)
}

// isChoice reports whether the keys lead to a choice of a setting or a parameter. Runs record their
// choices, which therefore keep their references until they are used.
func isChoice(keys []string) bool {
	if last := keys[len(keys)-1]; last == "values" || last == "change_to" {
		return true
	}
	return slices.Contains([]string{"settings", "setting", "parameters"}, parentKey(keys))
}

// parentKey returns the last key but one, or "".
func parentKey(keys []string) string {
	if len(keys) < 2 {
		return ""
	}
	return keys[len(keys)-2]
}

// typedValue matches a value that a key may want as an integer or a Boolean.
var typedValue = regexp.MustCompile(`^(\d+|true|false)$`)

// substitute expands the references in the scalar to which the keys lead. The scalar keeps its original
// as its content; see writtenText.
func substitute(node *yaml.Node, keys []string) {
	node.Content = []*yaml.Node{new(*node)}
	node.Value = secret.ExpandWith(node.Value, func(value string) string {
		if isRequest(keys) {
			return strings.ReplaceAll(value, "$", "$$")
		}
		return value
	})
	if typedValue.MatchString(node.Value) {
		node.Tag = ""
		node.Style = 0
	}
}

// writtenText returns a scalar as the file has it. Templates expand their references themselves, so that
// a value is neither split into words nor expanded again.
func writtenText(scalar *yaml.Node) string {
	if len(scalar.Content) > 0 {
		return scalar.Content[0].Value
	}
	return scalar.Value
}

// explainSyntax adds advice to a syntax error in text, if unquoted references have caused it.
func explainSyntax(text string, err error) error {
	plain := secret.ExpandWith(text, func(string) string { return "value" })
	if yaml.Unmarshal([]byte(plain), new(yaml.Node)) != nil {
		return err
	}
	return fmt.Errorf(`%w; within { } or [ ], a value with a reference needs quotes, as in "${env TOKEN}"`, err)
}

var (
	// variableUse matches $$, a reference, a variable, or the start of a function.
	variableUse = regexp.MustCompile(`\$(\$|\{env \w+\}|\w+|\{\w+[\s}])`)
	// programWord matches the program at the start of a command.
	programWord = regexp.MustCompile(`^\s*\S+`)
)

// literalsOf returns the text of a template with a secret.Gap in place of each variable.
func literalsOf(text string) string {
	return variableUse.ReplaceAllStringFunc(text, func(use string) string {
		switch {
		case use == "$$":
			return "$"
		case strings.HasPrefix(use, "${env "):
			return use
		}
		return secret.Gap
	})
}

// protectLiterals makes secrets of the values that a file passes to other programs, which may echo them.
func protectLiterals(root *yaml.Node) {
	eachScalar(root, nil, func(node *yaml.Node, keys []string) {
		text := literalsOf(writtenText(node))
		switch key, parent := keys[len(keys)-1], parentKey(keys); {
		case parent == "env":
			secret.AddLiterals(key + "=" + text)
		case parent == "headers":
			secret.AddLiterals(key + ": " + text)
		case parent == "files":
			secret.AddLiterals(text)
		case !isChoice(keys) && keys[0] != "known" && parent != "reached" && parent != "fields":
			protectValue(key, text)
		}
	})
	var args []string // a flag and its value may be separate items
	eachScalar(child(root, "client"), nil, func(node *yaml.Node, keys []string) {
		if keys[0] == "args" {
			args = append(args, literalsOf(writtenText(node)))
		}
	})
	secret.AddLiterals(strings.Join(args, " "))
}

// protectValue makes secrets of the parts of text that may be credentials. text is the value of a key
// that Ordeal defines, and the meaning of that key decides which parts those are.
func protectValue(key, text string) {
	switch {
	case slices.Contains([]string{"start", "version", kindRun, kindCall}, key):
		secret.AddLiterals(programWord.ReplaceAllString(text, secret.Gap))
	case key == "path" || strings.HasPrefix(text, "http://"):
		secret.AddLiterals(text)
		secret.AddLiterals(strings.ReplaceAll(text, "/", secret.Gap)) // a segment of the path may be a token
	case key == "body" || key == "address":
		secret.AddLiterals(text)
	default:
		secret.AddCredentials(key + "=" + text)
	}
}
