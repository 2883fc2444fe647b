package nemesis

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Usage is a form of a fault with one choice of its words. Its faults differ only in their nodes,
// numbers, times and names.
type Usage struct {
	// Variant is the name of the form's variant.
	Variant string `json:"variant"`
	// Name has placeholders for the other fields, as in "crash-on new-leader STORES process".
	Name string `json:"name"`
	// Unavailable is the reason why the system does not support the usage, or "".
	Unavailable string `json:"unavailable,omitempty"`
	// Examples holds the texts of up to examplesMax schedules, and is empty only if the usage
	// is unavailable. Each starts with a fault of the usage at time 0. A second fault may bring
	// about the event that the first waits for.
	Examples []string `json:"examples,omitempty"`
}

const (
	// examplesMax bounds Usage.Examples.
	examplesMax = 8
	// exampleSamples is the number of faults of each variant among which examples are chosen.
	exampleSamples = 2000
	// exampleElections is the length of the run for which examples are generated, in election times.
	exampleElections = 12
)

// Usages returns the usages of all variants and of conditions, for a cluster with the given number of
// stores. rng determines the examples.
func Usages(rng *rand.Rand, stores int, opts Options) (all []Usage) {
	election := ElectionOf(opts.target)
	g := newGenerator(rng, All(), exampleElections*election, stores, opts)
	for _, variant := range append(slices.Clip(allVariants), conditions) {
		unavailable := variant.Unavailable(stores, opts)
		var generated map[string][]string
		if unavailable != "" {
			unavailable = variant.Name + " " + unavailable
		} else if variant.isGenerated() {
			generated = g.examplesByUsage(variant)
		}
		if unavailable != "" && !slices.ContainsFunc(variant.forms, func(m form) bool { return !m.written }) {
			all = append(all, Usage{Variant: variant.Name, Name: variant.Name, Unavailable: unavailable})
		}
		for i := range variant.forms {
			m := &variant.forms[i]
			if m.written {
				continue
			}
			for _, f := range m.PlainFaults(election/2, Split{}) {
				v := Usage{Variant: variant.Name, Name: m.Usage(f), Unavailable: unavailable}
				if v.Unavailable == "" && stores < m.storesMin {
					v.Unavailable = fmt.Sprintf("not available here: it needs %d stores", m.storesMin)
				}
				if v.Unavailable == "" {
					v.Examples, v.Unavailable = g.examplesOf(f, generated[v.Name])
				}
				all = append(all, v)
			}
		}
	}
	return all
}

// examplesByUsage generates faults of an available variant, and returns them by Usage.Name.
func (g *generator) examplesByUsage(variant Variant) map[string][]string {
	examples := map[string][]string{}
	for range exampleSamples {
		f := variant.generate(g.Dice)
		if !g.allows(f) {
			continue
		}
		named := f
		if IsInterruption(f) {
			named = unwrapWhen(f)
		}
		name := formOf(named).Usage(named)
		if len(examples[name]) == examplesMax {
			continue
		}
		if text := g.example(f); text != "" && !slices.Contains(examples[name], text) {
			examples[name] = append(examples[name], text)
		}
	}
	return examples
}

// examplesOf returns the generated examples of a usage. If there are none, it returns the plain
// fault, which only a written schedule can then contain, or the reason why that is unavailable.
func (g *generator) examplesOf(plain Fault, generated []string) (examples []string, unavailable string) {
	if len(generated) > 0 {
		return generated, ""
	}
	if reason := g.opts.unsupportedReason(plain); reason != "" {
		return nil, reason
	}
	crash, ok := plain.(crashAt)
	if !ok || crash.Point == "" {
		return []string{g.example(plain)}, ""
	}

	// Schedules for real servers select failpoints by a mask, but a user may also name one.
	canCrash := func(name string) bool { return !strings.HasPrefix(name, errorPrefix) }
	points := xslices.Filter(failpointsOf(g.opts.target), canCrash)
	if crash.Act.Kind == target.ActError {
		points = g.opts.ErrorPoints
	}
	if len(points) == 0 {
		return nil, "not available here: this system has no such failpoint"
	}
	for _, crash.Point = range points[:min(len(points), examplesMax)] {
		examples = append(examples, g.example(crash))
	}
	return examples, ""
}

// example returns the text of a schedule with f and its cause, or "" if f does not fit in the run.
func (g *generator) example(f Fault) string {
	g.timedEntries = nil // examples do not overlap each other
	usual := func(low, high, remaining time.Duration) time.Duration {
		return min(max(low, min(high, 2*g.election())), remaining)
	}
	e, ok := g.entryOf(f, 0, usual)
	if !ok {
		return ""
	}
	return g.withCause(e).String()
}

// PlainFaults returns a fault for each choice of the form's words. Each time is d, a fault within the fault
// is nested, and the other fields have simple values. Optional groups with fields are omitted.
func (m *form) PlainFaults(d time.Duration, nested Fault) []Fault {
	all := []Fault{m.prototype}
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
	case of == reflect.TypeFor[Selector]() && selectorScope(p.valid) == scopeMembers:
		return []any{Selector{Kind: SelectPDMember}}
	case of == reflect.TypeFor[Selector]():
		return []any{Selector{Kind: SelectAny}}
	case of == reflect.TypeFor[time.Duration]():
		return []any{d}
	case of == reflect.TypeFor[target.Condition]():
		return []any{target.Condition{State: target.AnyState}}
	case of == reflect.TypeFor[world.Site]():
		return []any{world.Site{Function: "main.main"}}
	case of == reflect.TypeFor[endpoint]():
		return []any{endpoint{Word: "store", N: 1}}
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
func (m *form) Usage(of Fault) string {
	f := reflect.ValueOf(of)
	var name strings.Builder
	for _, p := range m.parts {
		switch {
		case p.group != nil && p.field == nil:
			// An optional group with fields does not distinguish usages.
		case p.group != nil || p.field == nil || p.hasWords():
			name.WriteString(formatTokens(f, reflect.ValueOf(m.prototype), []formToken{p}))
		default:
			name.WriteString(placeholder(f.Type(), p))
		}
	}
	return strings.ReplaceAll(strings.Join(strings.Fields(name.String()), " "), " :", ":")
}

// Syntax returns the form's text with placeholders for its fields, for the reference.
func (m *form) Syntax() string { return syntaxOf(reflect.TypeOf(m.prototype), m.parts) }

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
