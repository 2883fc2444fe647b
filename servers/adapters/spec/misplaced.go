package spec

import (
	"errors"
	"reflect"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v3"

	"ordeal/internal/secret"
)

var (
	// plainVariable matches a variable or a function, as group 1. It ignores a dollar sign that is doubled, or
	// that a regular expression escapes.
	plainVariable = regexp.MustCompile(`(?:^|[^$\\[])(\$(?:[A-Za-z_]\w*|\{\w+\}?))`)
	// doubledDollar matches a literal dollar sign that would otherwise start a variable.
	doubledDollar = regexp.MustCompile(`\$(\$[A-Za-z_])`)
)

// checkPlainText returns an error for each variable in a text that is never expanded, such as the name of a file
// or a choice of a setting. It replaces $$ before a letter in such a value with a dollar sign.
func (a loader) checkPlainText(root *yaml.Node) error {
	var m mistakes
	eachScalar(root, nil, func(node *yaml.Node, keys []string) {
		key := keys[len(keys)-1]
		if use := plainVariable.FindStringSubmatch(key); use != nil {
			m.require(false, node, "%s: %s: a name cannot have variables", key, use[1])
		}
		// The rule for a crash may name a nested class of Java, such as Log$Writer.
		if a.isExpanded(root, keys) || (keys[0] == "known" && key == "crash") {
			return
		}
		text := secret.ExpandWith(writtenText(node), func(string) string { return "" })
		if use := plainVariable.FindStringSubmatch(text); use != nil {
			m.require(false, node, "%s: %s: only ${env NAME} is valid here; write $$ for a dollar sign", key, use[1])
		} else if text == node.Value {
			node.Value = doubledDollar.ReplaceAllString(text, "$1")
		}
	})
	return errors.Join(m...)
}

// isExpanded reports whether the keys lead to a value whose variables are checked and expanded.
func (a loader) isExpanded(root *yaml.Node, keys []string) bool {
	switch {
	case keys[0] != "client":
		return isTemplate(reflect.TypeFor[file](), keys)
	case a.protocol.name == "" && hasKey(child(root, "client"), "protocol"):
		return true // parseClient reports the unknown protocol
	case a.protocol.name == "":
		return isTemplate(reflect.TypeFor[clientProgram](), keys[1:])
	}
	isOption := len(keys) == 2 && (a.protocol.verbatim == nil || !a.protocol.verbatim(keys[1]))
	return isOption || isRequest(keys) || isTemplate(reflect.TypeFor[client](), keys[1:])
}

// isTemplate reports whether the keys lead from the type t to a template.
func isTemplate(t reflect.Type, keys []string) bool {
	switch {
	case t == nil || t == reflect.TypeFor[template]():
		return t != nil
	case t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice:
		return isTemplate(t.Elem(), keys)
	case len(keys) > 0 && t.Kind() == reflect.Map:
		return isTemplate(t.Elem(), keys[1:])
	}
	return len(keys) > 0 && t.Kind() == reflect.Struct && isTemplate(fieldsOf(t)[keys[0]], keys[1:])
}

// requestKeys lists the keys in which the HTTP and Redis clients expand variables of their own.
var requestKeys = []string{"path", "body", "get", "put", "delete", "swap", "create", "append", "increment"}

// isRequest reports whether the keys lead to such a key, or to a header of the client.
func isRequest(keys []string) bool {
	return keys[0] == "client" && (slices.Contains(requestKeys, keys[len(keys)-1]) || parentKey(keys) == "headers")
}
