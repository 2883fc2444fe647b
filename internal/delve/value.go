package delve

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"reflect"
	"strconv"
	"strings"

	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
)

// variable is a value in a process, as Delve's API returns it.
type variable struct {
	Name string
	Kind reflect.Kind
	// RealType is the name of the type, with type definitions resolved.
	RealType string
	// Value is set for a value without parts.
	Value string
	// Len is the full number of bytes, elements or fields. Value and Children may be truncated; see
	// loadLimits.
	Len int
	// Children holds the elements of a list, the fields of a struct, the alternating keys and
	// values of a map, or the target of a pointer or an interface.
	Children []variable
	Addr     uint64
	// Base is the address of a channel, or of the code of a function.
	Base uint64
	// OnlyAddr is set if the value lies too deep to be loaded.
	OnlyAddr bool
	// Unreadable is the reason why the value is unknown, or "".
	Unreadable string
}

// loadLimits bounds the part of a value that is read.
var loadLimits = object{
	"FollowPointers": true, "MaxVariableRecurse": 2, "MaxStringLen": 256, "MaxArrayValues": 32, "MaxStructFields": 40,
}

// evaluate returns the value of an expression in the innermost frame of a goroutine.
func (s *server) evaluate(goroutine int64, expression string) (variable, error) {
	var result struct{ Variable variable }
	err := s.call("Eval", object{"Scope": object{"GoroutineID": goroutine}, "Expr": expression, "Cfg": loadLimits}, &result)
	return result.Variable, err
}

// seconds returns the time on the run's clock.
func (s *server) seconds() (float64, error) {
	now, err := s.evaluate(-1 /* the current goroutine */, "sim.Seconds")
	if err != nil {
		return 0, err
	}
	return strconv.ParseFloat(now.Value, 64)
}

// String formats the value in one line, much like the verb %+v.
func (v variable) String() string {
	omitted := ""
	switch loaded := len(v.Children); {
	case strings.Contains(v.Unreadable, "loclist"), strings.Contains(v.Unreadable, "read out of bounds"):
		// The debug information has no location for this line, or only for a part of the value.
		return "(optimized away at this line)"
	case v.Unreadable != "":
		return "(unreadable: " + v.Unreadable + ")"
	case v.Kind == reflect.String:
		if len(v.Value) < v.Len {
			omitted = "…"
		}
		return strconv.Quote(v.Value) + omitted
	case v.isNil():
		return "nil"
	case v.OnlyAddr:
		return "…"
	case (v.Kind == reflect.Pointer || v.Kind == reflect.Interface) && loaded > 0:
		return v.Children[0].String()
	case v.Kind == reflect.Map && loaded < 2*v.Len, v.Kind != reflect.Map && loaded < v.Len:
		omitted = "…"
	}
	return v.formatParts(omitted)
}

// isNil reports whether the value is a nil pointer, interface, channel or function.
func (v variable) isNil() bool {
	if v.Kind == reflect.Chan || v.Kind == reflect.Func {
		return v.Base == 0
	}
	if len(v.Children) == 0 {
		return false
	}
	target := v.Children[0]
	return target.Addr == 0 && (v.Kind == reflect.Pointer || (v.Kind == reflect.Interface && target.Kind == reflect.Invalid))
}

// formatParts is String for a value that is neither a string nor a reference. omitted is the
// ellipsis to print after a truncated value, or "".
func (v variable) formatParts(omitted string) string {
	var parts []string
	switch v.Kind {
	case reflect.Struct:
		for _, field := range v.Children {
			if !isBookkeeping(field) {
				parts = append(parts, field.Name+":"+field.String())
			}
		}
		return "{" + strings.Join(parts, " ") + omitted + "}"
	case reflect.Map:
		for i := 0; i+1 < len(v.Children); i += 2 {
			parts = append(parts, v.Children[i].String()+":"+v.Children[i+1].String())
		}
		return "map[" + strings.Join(parts, " ") + omitted + "]"
	case reflect.Slice, reflect.Array:
		var text []byte
		for _, element := range v.Children {
			if b, err := strconv.ParseUint(element.Value, 10, 8); err == nil && element.RealType == "uint8" {
				text = append(text, byte(b))
			}
		}
		if len(text) > 0 && len(text) == len(v.Children) {
			return strconv.Quote(string(text)) + omitted
		}
		return "[" + xslices.Join(v.Children, " ", variable.String) + omitted + "]"
	case reflect.Chan:
		return "chan"
	}
	return v.Value
}

// isBookkeeping reports whether a field is one that the generators of protocol buffers add to each message.
func isBookkeeping(field variable) bool {
	return field.Name == "sizeCache" || field.Name == "unknownFields" || strings.HasPrefix(field.Name, "XXX_") ||
		strings.HasSuffix(field.RealType, "impl.MessageState")
}

// isMisspelling reports whether an error of evaluate lies in the expression, and not in the current values.
func isMisspelling(err error) bool {
	const unknownVariable, unknownField, call = "could not find symbol", "has no member", "function calls not allowed"
	text := err.Error()
	return errors.As(err, new(rejection)) &&
		(strings.Contains(text, unknownVariable) || strings.Contains(text, unknownField) || strings.Contains(text, call))
}

// explainMisspelling returns the error for an expression of which isMisspelling is true. It names the first
// part that Delve does not know, and the nearest valid choice.
func (s *server) explainMisspelling(goroutine int64, expression string, cause error) error {
	tree, err := parser.ParseExpr(expression)
	if err != nil {
		return cause
	}
	for node := range ast.Preorder(tree) {
		call, ok := node.(*ast.CallExpr)
		if !ok {
			continue
		}
		if _, isMethod := call.Fun.(*ast.SelectorExpr); isMethod || strings.Contains(cause.Error(), "function calls") {
			return fmt.Errorf("%s calls a function, which would change the run; name the fields that it reads", expression)
		}
	}
	textOf := func(e ast.Expr) string { return expression[e.Pos()-1 : e.End()-1] } // positions start at 1
	isKnown := func(e ast.Expr) (variable, bool) {
		v, err := s.evaluate(goroutine, textOf(e))
		return v, err == nil || !isMisspelling(err)
	}
	for node := range ast.Preorder(tree) {
		selector, ok := node.(*ast.SelectorExpr)
		if !ok {
			continue
		}
		parent, parentIsKnown := isKnown(selector.X)
		if _, known := isKnown(selector); parentIsKnown && !known {
			return fmt.Errorf("%s has no field %s%s", textOf(selector.X), selector.Sel.Name,
				phrase.SuggestNearest(selector.Sel.Name, fieldNames(parent)))
		}
	}
	name, _, _ := strings.Cut(cause.Error()[strings.LastIndex(cause.Error(), " ")+1:], ".")
	visible := s.visibleNames(goroutine)
	return fmt.Errorf("no variable %s is visible there%s; the visible ones are: %s",
		name, phrase.SuggestNearest(name, visible), strings.Join(visible, ", "))
}

// fieldNames returns the names of the fields of a struct, or of the one that v refers to.
func fieldNames(v variable) []string {
	for (v.Kind == reflect.Pointer || v.Kind == reflect.Interface) && len(v.Children) > 0 {
		v = v.Children[0]
	}
	return xslices.Map(v.Children, func(field variable) string { return field.Name })
}

// visibleNames returns the names of the arguments and the local variables in the innermost frame of a goroutine.
func (s *server) visibleNames(goroutine int64) (names []string) {
	var result struct{ Args, Variables []variable }
	for _, method := range []string{"ListFunctionArgs", "ListLocalVars"} {
		_ = s.call(method, object{"Scope": object{"GoroutineID": goroutine}}, &result) // the list is only advice
	}
	for _, v := range append(result.Args, result.Variables...) {
		if !strings.HasPrefix(v.Name, "~") { // an unnamed result
			names = append(names, v.Name)
		}
	}
	return xslices.SortedSet(names)
}
