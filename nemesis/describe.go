package nemesis

import (
	"cmp"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"
)

var (
	// clauseEnd separates the clauses of a form's description.
	clauseEnd = regexp.MustCompile(`[.;] `)
	// placeholderPattern matches a word that may stand for a field, such as STORES.
	placeholderPattern = regexp.MustCompile(`(?:the (?:first|second) (?:of )?|each of )?\b([A-Z]{2,})\b`)
	// variationPattern matches a description that builds on that of an earlier form.
	variationPattern = regexp.MustCompile(`^(also|likewise|the store then)\b|\binstead\b`)
)

// Describe explains a fault to a reader who does not know the syntax of schedules. It returns the
// documentation of the fault's form, with the fault's values in place of the placeholders, and
// without the clauses about options that the fault does not use.
func Describe(f Fault) string {
	if w, ok := f.(When); ok {
		return "once that state is reached: " + Describe(w.Fault)
	}
	m := formOf(f)
	d := description{fault: reflect.ValueOf(f), prototype: reflect.ValueOf(m.prototype), values: map[string][]string{}}
	d.collect(m.parts)
	clauses := slices.DeleteFunc(clauseEnd.Split(m.fullDescription(), -1), d.concernsUnusedOption)
	text := placeholderPattern.ReplaceAllStringFunc(strings.Join(clauses, "; "), d.fill)
	if strings.HasSuffix(Text(f), " process") && !strings.Contains(text, "kill") {
		text += "; with process, only the process is killed, and its unsynced writes survive"
	}
	return strings.ReplaceAll(text, "`", "")
}

// fullDescription returns the description of m, preceded by that of the form that it varies.
func (m *form) fullDescription() string {
	base := ""
	for _, other := range m.family.forms {
		if !variationPattern.MatchString(other.about) {
			base = other.about
		}
		if other.text == m.text {
			break
		}
	}
	if base == m.about || base == "" {
		return m.about
	}
	return base + "; in this variant: " + m.about
}

// description holds the parts of a fault that its description may refer to.
type description struct {
	fault     reflect.Value
	prototype reflect.Value
	// values has the texts for each placeholder, in the order of the form.
	values map[string][]string
	// unused has the phrases with which clauses about the omitted options begin, in lower case.
	unused []string
}

// collect records the values and the omitted options among parts.
func (d *description) collect(parts []formToken) {
	for _, p := range parts {
		switch {
		case p.group != nil && formatTokens(d.fault, d.prototype, []formToken{p}) == "":
			d.unused = append(d.unused, "with "+p.group[0].text)
			d.collect(p.group)
		case p.group != nil:
			d.collect(p.group)
		case p.field != nil:
			name := placeholder(d.fault.Type(), p)
			value := d.fault.FieldByIndex(p.field)
			text := fieldText(value, p.valid)
			if sel, ok := value.Interface().(Selector); ok {
				text = cmp.Or(selectorPhrases[sel.Kind], text)
			} else if name == "MASK" {
				text = "bit mask " + text
			}
			d.values[name] = append(d.values[name], text)
		}
	}
}

// selectorPhrases describes the selectors whose text does not name a node.
var selectorPhrases = map[SelectorKind]string{
	SelectAny:          "one node",
	SelectLeader:       "the leader",
	SelectMajority:     "a majority without the leader",
	SelectStores:       "some nodes",
	SelectAll:          "all nodes",
	SelectMatchedStore: "the node in that state",
	SelectItsLeader:    "the leader of that region",
	SelectOtherLeader:  "the leader of the other region",
	SelectAllPD:        "all PD members",
	SelectPDLeader:     "the PD leader",
	SelectPDMember:     "one PD member",
}

// concernsUnusedOption reports whether a clause explains an omitted option, or the syntax of a field.
func (d *description) concernsUnusedOption(clause string) bool {
	first, _, _ := strings.Cut(clause, " ")
	plain := strings.ToLower(strings.ReplaceAll(clause, "`", ""))
	begins := func(phrase string) bool { return strings.HasPrefix(plain, phrase) }
	return d.values[first] != nil || slices.ContainsFunc(d.unused, begins)
}

// fill returns the value for a match of placeholderPattern. Repeated placeholders take their values
// in order. A word that is no placeholder, such as PD, stays.
func (d *description) fill(match string) string {
	name := placeholderPattern.FindStringSubmatch(match)[1]
	values := d.values[name]
	if len(values) == 0 {
		return match
	}
	if len(values) > 1 {
		d.values[name] = values[1:]
	}
	return values[0]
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
	case field.Type == reflect.TypeFor[Condition]():
		return "STATE"
	case field.Type == reflect.TypeFor[time.Duration]():
		return "TIME"
	case strings.ContainsAny(p.valid, ".|"):
		return p.valid
	}
	return strings.ToUpper(field.Name)
}
