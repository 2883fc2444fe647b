package fault

import (
	"cmp"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Form is one syntactic form of a fault. Its text is a template that is used to print, parse and
// document the fault:
//
//	joint region({Region}) {From}->{To} swaps({Swaps}) [explicit]
//
// {Field} refers to a field of the fault. A colon introduces its valid values: 1..8, 0x0.. (any
// mask), 1ns..1h, a list of words such as left|right, or for a Selector, "members" of PD or all
// "nodes" instead of stores. A group in brackets is omitted if its fields equal those of the
// prototype. A lone word in brackets names a boolean field. Numbers have the type uint64.
type Form struct {
	// Text is the template. It starts with the literal word that names the fault.
	Text string
	// Prototype supplies the fields that Text does not mention.
	Prototype Fault
	// Needs lists the capabilities that the form requires. Selectors and nested faults may require
	// more, and so may a fault with a method Needs() []Requirement.
	Needs []Requirement
	// StoresMin is the minimum number of stores, if that exceeds the variant's.
	StoresMin int
	// Traits is added to the variant's traits.
	Traits Traits
	// Written marks a form that is meant for steps and written plans, usually because it needs knowledge
	// of the run. It has no generate.Usage.
	Written bool
	// About describes the form for docs/reference/faults.md.
	About string
	// Step describes one fault of the form as a step of a report, and starts with a verb. {Field}
	// stands for a field that Text has, or for the nodes or the region that the field has selected. A
	// part in brackets is omitted if one of its fields is zero or has selected nothing.
	Step string

	// Variant is the variant that declares the form. Register sets it.
	Variant *Variant
	// parts is the tokenized text. Register sets it.
	parts []formToken
}

// formToken is a token of a form's text.
type formToken struct {
	// text is the token as it appears in the form's text.
	text string
	// field is the index of the field to print, or of the boolean that enables the group, for
	// reflect.Value.FieldByIndex. It is nil for a literal.
	field []int
	// valid describes the valid values of the field, such as 1..8 or left|right.
	valid string
	// group holds the contents of an optional group.
	group []formToken
}

// tokenPattern matches one token of a form. Submatch 1 is the name of a field, 2 its valid values,
// and 3 the contents of an optional group. A literal has no submatches.
var tokenPattern = regexp.MustCompile(`\{([\w.]+):?([^}]*)\}|\[([^\]]+)\]|\w+(?:-\w+)*|->| |[^\w\s]`)

func tokenizeForm(text string, of reflect.Type) (parts []formToken) {
	for _, m := range tokenPattern.FindAllStringSubmatch(text, -1) {
		fieldName := m[1]
		group := m[3]
		p := formToken{text: m[0], valid: m[2]}
		switch {
		case fieldName != "":
			p.field = fieldIndex(of, fieldName)
		case group != "":
			p.group = tokenizeForm(group, of)
			if !strings.Contains(group, "{") {
				// A group without fields is a lone word, which names a boolean.
				p.field = fieldIndex(of, group)
			}
		}
		parts = append(parts, p)
	}
	return parts
}

// fieldIndex returns the index sequence of a field path such as First.N. It ignores case, so that
// the word in [explicit] names the field Explicit. It panics if there is no such field.
func fieldIndex(of reflect.Type, path string) (index []int) {
	for _, name := range strings.Split(path, ".") {
		f, ok := of.FieldByNameFunc(func(n string) bool { return strings.EqualFold(n, name) })
		if !ok {
			panic(fmt.Sprintf("nemesis: %v has no field %s", of, name))
		}
		index = append(index, f.Index...)
		of = f.Type
	}
	return index
}

// newFault returns a copy of the form's prototype whose fields can be set.
func (m *Form) newFault() reflect.Value {
	f := reflect.New(reflect.TypeOf(m.Prototype)).Elem()
	f.Set(reflect.ValueOf(m.Prototype))
	return f
}

// FormOf returns the first form whose prototype equals f in all fields that its text does not
// mention, and that accepts f's selectors. An incomplete fault, such as one whose duration is
// chosen later, may have fields outside their valid range.
func FormOf(f Fault) *Form {
	v := reflect.ValueOf(f)
	var unfinished *Form
	for _, m := range formsOf[v.Type()] {
		// The form matches if copying the fields that it mentions turns its prototype into f.
		candidate := m.newFault()
		complete := setFields(candidate, v, m.parts)
		if candidate.Interface() != v.Interface() {
			continue
		}
		if complete {
			return m
		}
		unfinished = cmp.Or(unfinished, m)
	}
	if unfinished == nil {
		panic(fmt.Sprintf("nemesis: no form matches %#v", f))
	}
	return unfinished
}

// needsOf returns the capabilities required by a fault, its selectors and any nested fault.
func needsOf(f Fault) (needs []Requirement) {
	m := FormOf(f)
	needs = slices.Concat(m.Variant.Needs, m.Needs)
	v := reflect.ValueOf(f)
	for i := range v.NumField() {
		switch part := v.Field(i).Interface().(type) {
		case Fault:
			needs = append(needs, needsOf(part)...)
		case target.Condition:
			needs = append(needs, needsOfCondition(part)...)
		case Selector:
			needs = append(needs, part.needs()...)
		}
	}
	if own, ok := f.(interface{ Needs() []Requirement }); ok {
		needs = append(needs, own.Needs()...)
	}
	return needs
}

// setFields copies the fields named in parts and reports whether all are within their valid ranges.
// It does not copy a selector that is out of scope, so that the form does not match.
func setFields(to, from reflect.Value, parts []formToken) bool {
	complete := true
	for _, p := range parts {
		if p.field != nil {
			v := from.FieldByIndex(p.field)
			if sel, ok := v.Interface().(Selector); ok && !sel.isWithin(p.valid) {
				continue
			}
			if strings.Contains(p.valid, "..") {
				n := v.Convert(reflect.TypeFor[uint64]()).Uint() // a number, or a duration
				complete = complete && inRange(n, p.valid)
			} else if p.hasWords() && v.CanUint() {
				complete = complete && v.Uint() <= uint64(len(strings.Split(p.valid, "|")))
			}
			to.FieldByIndex(p.field).Set(v)
		}
		groupComplete := setFields(to, from, p.group)
		complete = complete && groupComplete
	}
	return complete
}

// Text returns the text form of a fault, as it appears in a schedule.
func Text(f Fault) string {
	m := FormOf(f)
	return formatTokens(reflect.ValueOf(f), reflect.ValueOf(m.Prototype), m.parts)
}

// VerbOf returns the first word of a fault's text, without its condition.
func VerbOf(f Fault) string { return FormOf(UnwrapWhen(f)).parts[0].text }

// formatTokens formats the given parts of a fault, omitting optional groups that equal the
// prototype.
func formatTokens(f, prototype reflect.Value, parts []formToken) (text string) {
	for _, p := range parts {
		switch {
		case p.group != nil:
			part := formatTokens(f, prototype, p.group)
			var omitted bool
			if p.field != nil {
				omitted = !f.FieldByIndex(p.field).Bool()
			} else {
				omitted = part == formatTokens(prototype, prototype, p.group)
			}
			if omitted {
				text = strings.TrimSuffix(text, " ") // the space before the group goes with it
				continue
			}
			text += part
		case p.field != nil:
			text += fieldText(f.FieldByIndex(p.field), p.valid)
		default:
			text += p.text
		}
	}
	return text
}

// IndexText returns an index as it is written in a schedule.
func IndexText(k uint64) string { return fieldText(reflect.ValueOf(k), ordinalRange) }

// fieldText formats the value of a field. If valid lists words, a boolean selects the first word
// for false and the second for true, and an enumeration's value 1 selects the first.
func fieldText(v reflect.Value, valid string) string {
	words := strings.Split(valid, "|")
	switch x := v.Interface().(type) {
	case time.Duration:
		return phrase.Seconds(x)
	case Fault:
		return Text(x)
	case Selector:
		return x.format(valid)
	case bool:
		if x {
			return words[1]
		}
		return words[0]
	}

	isOrdinal := v.CanUint() && cmp.Or(valid, ordinalRange) == ordinalRange
	switch {
	case len(words) > 1:
		return words[v.Uint()-1]
	case isOrdinal && v.Uint() == LastOrdinal:
		return lastWord
	case strings.HasPrefix(valid, "0x"):
		return fmt.Sprintf("%#x", v.Uint())
	}
	return fmt.Sprint(v.Interface())
}

// Fault parses a fault that extends to the end of the text.
func (s *Scanner) Fault() (Fault, bool) {
	s.SkipSpace()
	start := s.Pos
	verb := s.Word()
	body := s.Pos
	for _, m := range allForms {
		s.Pos = body // backtrack
		if m.parts[0].text != verb {
			s.RecordExpected(start, m.parts[0].text)
			continue
		}
		f := m.newFault()
		if s.readParts(f, m.parts[1:]) && s.AtEnd() {
			return f.Interface().(Fault), true
		}
	}
	verbs := xslices.SortedSet(xslices.Map(allForms, func(m *Form) string { return m.parts[0].text }))
	if !slices.Contains(verbs, verb) && len(phrase.Similar(verb, verbs)) > 0 {
		s.faultErr = s.ErrorAt(start, "unknown fault %q %s", verb, phrase.Suggest(verb, verbs))
	}
	return nil, false
}

// readParts parses parts into the fields of f.
func (s *Scanner) readParts(f reflect.Value, parts []formToken) bool {
	for _, p := range parts {
		start := s.Pos
		switch {
		case p.group != nil:
			present := s.readParts(f, p.group)
			// A group that has begun to match must match completely.
			if !present && s.Pos > start {
				return false
			}
			if present && p.field != nil {
				f.FieldByIndex(p.field).SetBool(true)
			}
		case p.field != nil:
			s.SkipSpace()
			if !s.field(f.FieldByIndex(p.field), p.valid) {
				return false
			}
		case p.text == " ":
			s.SkipSpace()
		default:
			if !s.Literal(p.text) {
				return false
			}
		}
	}
	return true
}

// field parses a field, given its valid values.
func (s *Scanner) field(v reflect.Value, valid string) bool {
	switch to := v.Addr().Interface().(type) {
	case *uint64:
		return s.Number(to, cmp.Or(valid, ordinalRange))
	case *time.Duration:
		return s.Time(to, valid)
	case *string:
		*to = s.Word()
		if *to == "" {
			return s.RecordExpected(s.Pos, "a name")
		}
		return true
	case *Selector:
		return s.selector(to, valid)
	case *target.Condition:
		return readCondition(to, s)
	case *world.Site:
		return readSite(to, s)
	case interface{ Read(*Scanner) bool }:
		return to.Read(s)
	case *Fault:
		return s.nestedFault(to, valid)
	}

	// The field is a boolean or an enumeration; see fieldText.
	i := s.OneOf(strings.Split(valid, "|"))
	switch {
	case i < 0:
		return false
	case v.Kind() == reflect.Bool:
		v.SetBool(i == 1)
	default:
		v.SetUint(uint64(i + 1))
	}
	return true
}

// nestedFault parses a fault within another. The nested fault must not be a When and, if the form
// restricts the field, must be instantaneous.
func (s *Scanner) nestedFault(to *Fault, valid string) (ok bool) {
	start := s.Pos
	wasNested := s.nested
	s.nested = true
	*to, ok = s.Fault()
	s.nested = wasNested
	if !ok {
		return false
	}

	switch {
	case IsConditional(*to):
		s.faultErr = s.ErrorAt(start, `"when" faults cannot be nested`)
	case TraitsOf(*to)&StandsAlone != 0 && VariantOf(*to) == ConditionsName:
		s.faultErr = s.ErrorAt(start, "%q cannot be nested", VerbOf(*to))
	case TraitsOf(*to)&StandsAlone != 0:
		s.faultErr = s.ErrorAt(start, "this form of %q cannot be nested", VerbOf(*to))
	case valid != "" && HasDuration(*to):
		s.faultErr = s.ErrorAt(start, "%s has a duration: want an instantaneous fault", VerbOf(*to))
	}
	return s.faultErr == nil
}
