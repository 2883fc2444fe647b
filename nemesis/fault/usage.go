package fault

import (
	"cmp"
	"reflect"
	"strings"
	"time"

	"ordeal/nemesis/target"
	"ordeal/world"
)

// PlainFaults returns a fault for each choice of the form's words. Each time is d, a fault within the fault
// is nested, and the other fields have simple values. Optional groups with fields are omitted.
func (m *Form) PlainFaults(d time.Duration, nested Fault) []Fault {
	all := []Fault{m.Prototype}
	for _, p := range m.parts {
		if p.field == nil {
			continue
		}
		var choices []Fault
		for _, f := range all {
			for _, value := range plainValues(reflect.TypeOf(f).FieldByIndex(p.field).Type, p, d, nested) {
				choice := m.newFault()
				choice.Set(reflect.ValueOf(f))
				field := choice.FieldByIndex(p.field)
				field.Set(reflect.ValueOf(value).Convert(field.Type()))
				choices = append(choices, choice.Interface().(Fault))
			}
		}
		all = choices
	}
	return all
}

// plainValues returns the value of each word of a field, or else one simple value.
func plainValues(of reflect.Type, p formToken, d time.Duration, nested Fault) (values []any) {
	switch {
	case of.Kind() == reflect.Bool:
		return []any{false, true}
	case p.hasWords():
		for i := range strings.Split(p.valid, "|") {
			values = append(values, uint64(i+1))
		}
		return values
	case of == reflect.TypeFor[Selector]() && p.valid == scopeMembers:
		return []any{Selector{Kind: SelectPDMember}}
	case of == reflect.TypeFor[Selector]():
		return []any{Selector{Kind: SelectAny}}
	case of == reflect.TypeFor[time.Duration]():
		return []any{d}
	case of == reflect.TypeFor[target.Condition]():
		return []any{target.Condition{State: target.AnyState}}
	case of == reflect.TypeFor[world.Site]():
		return []any{world.Site{Function: "main.main"}}
	case of == reflect.TypeFor[Endpoint]():
		return []any{Endpoint{Word: "store", N: 1}}
	case of == reflect.TypeFor[Fault]():
		return []any{nested}
	case of.Kind() == reflect.String:
		return []any{"name"}
	}
	return []any{uint64(1)}
}

// hasWords reports whether the token is a field whose values are words, such as left|right.
func (p formToken) hasWords() bool { return strings.Contains(p.valid, "|") }

// Usage returns the text of a fault of the form with placeholders for all but its words, as in
// "crash-on new-leader STORES process".
func (m *Form) Usage(of Fault) string {
	f := reflect.ValueOf(of)
	var name strings.Builder
	for _, p := range m.parts {
		switch {
		case p.group != nil && p.field == nil:
			// An optional group with fields does not distinguish usages.
		case p.group != nil || p.field == nil || p.hasWords():
			name.WriteString(formatTokens(f, reflect.ValueOf(m.Prototype), []formToken{p}))
		default:
			name.WriteString(placeholder(f.Type(), p))
		}
	}
	return strings.ReplaceAll(strings.Join(strings.Fields(name.String()), " "), " :", ":")
}

// Syntax returns the form's text with placeholders for its fields, for the reference.
func (m *Form) Syntax() string { return syntaxOf(reflect.TypeOf(m.Prototype), m.parts) }

func syntaxOf(of reflect.Type, parts []formToken) (text string) {
	for _, p := range parts {
		switch {
		case p.group != nil:
			text += "[" + syntaxOf(of, p.group) + "]"
		case p.field == nil:
			text += p.text
		default:
			text += placeholder(of, p)
		}
	}
	return text
}

// placeholder returns the word that stands for the field p of a type of fault in the documentation.
func placeholder(of reflect.Type, p formToken) string {
	field := of.FieldByIndex(p.field)
	switch {
	case strings.HasPrefix(p.valid, "0x"):
		return "MASK"
	case field.Type == reflect.TypeFor[Selector]():
		return strings.ToUpper(cmp.Or(p.valid, "stores"))
	case field.Type == reflect.TypeFor[Side]():
		return "SIDE"
	case field.Type == reflect.TypeFor[target.Condition]():
		return "STATE"
	case field.Type == reflect.TypeFor[world.Site]():
		return "FUNCTION"
	case field.Type == reflect.TypeFor[time.Duration]():
		return "TIME"
	case strings.ContainsAny(p.valid, ".|"):
		return p.valid
	}
	return strings.ToUpper(field.Name)
}
