package nemesis

import (
	"cmp"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"
)

// form is one syntactic form of a fault. Its text is a template that is used to print, parse and
// document the fault:
//
//	joint region({Region}) {From}->{To} swaps({Swaps}) [explicit]
//
// {Field} refers to a field of the fault. A colon introduces its valid values: 1..8, 0x0.. (any
// mask), 1ns..1h, or a list of words such as left|right. A group in brackets is omitted if its
// fields equal those of the prototype. A lone word in brackets names a boolean field.
type form struct {
	text string
	// prototype supplies the fields that text does not mention.
	prototype Fault
	// needs lists the capabilities that the form requires. Selectors and nested faults may require
	// more.
	needs []Capability
	takes takes
	// about describes the form for docs/faults.md.
	about string

	family *Family
	parts  []part
}

// part is a token of a form's text.
type part struct {
	text  string
	field []int  // index of the field to print, or of the boolean that enables the group
	valid string // valid values of the field
	group []part // contents of an optional group
}

var partPattern = regexp.MustCompile(`\{([\w.]+):?([^}]*)\}|\[([^\]]+)\]|\w+(?:-\w+)*|->| |[^\w\s]`)

// partsOf tokenizes a form's text for faults of the given type.
func partsOf(text string, of reflect.Type) (parts []part) {
	for _, m := range partPattern.FindAllStringSubmatch(text, -1) {
		p := part{text: m[0], valid: m[2]}
		switch {
		case m[1] != "":
			p.field = fieldOf(of, m[1])
		case m[3] != "":
			p.group = partsOf(m[3], of)
			if !strings.Contains(m[3], "{") {
				p.field = fieldOf(of, m[3])
			}
		}
		parts = append(parts, p)
	}
	return parts
}

func fieldOf(of reflect.Type, path string) (index []int) {
	for _, name := range strings.Split(path, ".") {
		f, ok := of.FieldByNameFunc(func(n string) bool { return strings.EqualFold(n, name) })
		if !ok {
			panic(fmt.Sprintf("nemesis: %v has no field %s", of, name))
		}
		index, of = append(index, f.Index...), f.Type
	}
	return index
}

// formOf returns the first form whose prototype equals f in all fields that its text does not
// mention. An incomplete fault, such as one whose duration is chosen later, may have fields outside
// their valid range.
func formOf(f Fault) *form {
	v := reflect.ValueOf(f)
	var unfinished *form
	for _, m := range formsOf[v.Type()] {
		like := reflect.New(v.Type()).Elem()
		like.Set(reflect.ValueOf(m.prototype))
		complete := setFields(like, v, m.parts)
		if like.Interface() != v.Interface() {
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
func needsOf(f Fault) (needs []Capability) {
	m := formOf(f)
	needs = slices.Concat(m.family.needs, m.needs)
	for v, i := reflect.ValueOf(f), 0; i < v.NumField(); i++ {
		switch part := v.Field(i).Interface().(type) {
		case Fault:
			needs = append(needs, needsOf(part)...)
		case interface{ needs() []Capability }:
			needs = append(needs, part.needs()...)
		}
	}
	return needs
}

// setFields copies the fields named in parts and reports whether all are within their valid ranges.
func setFields(to, from reflect.Value, parts []part) bool {
	complete := true
	for _, p := range parts {
		if p.field != nil {
			v := from.FieldByIndex(p.field)
			if strings.Contains(p.valid, "..") && !within(v.Convert(reflect.TypeFor[uint64]()).Uint(), p.valid) {
				complete = false
			}
			to.FieldByIndex(p.field).Set(v)
		}
		complete = setFields(to, from, p.group) && complete
	}
	return complete
}

// Text returns the text form of a fault. It is the inverse of [ParseFault].
func Text(f Fault) string {
	m := formOf(f)
	return textOf(reflect.ValueOf(f), reflect.ValueOf(m.prototype), m.parts)
}

// textOf formats the given parts of a fault, omitting optional groups that equal the prototype.
func textOf(f, is reflect.Value, parts []part) (text string) {
	for _, p := range parts {
		switch {
		case p.group != nil:
			part := textOf(f, is, p.group)
			if flag := p.field != nil; flag && !f.FieldByIndex(p.field).Bool() || !flag && part == textOf(is, is, p.group) {
				text = strings.TrimSuffix(text, " ")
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

func fieldText(v reflect.Value, may string) string {
	words := strings.Split(may, "|")
	switch x := v.Interface().(type) {
	case time.Duration:
		return seconds(x)
	case Fault:
		return Text(x)
	case bool:
		if x {
			return words[1]
		}
		return words[0]
	}
	switch {
	case len(words) > 1:
		return words[v.Uint()-1]
	case v.CanUint() && v.Uint() == lastOrdinal && cmp.Or(may, ordinal) == ordinal:
		return lastWord
	case strings.HasPrefix(may, "0x"):
		return fmt.Sprintf("%#x", v.Uint())
	}
	return fmt.Sprint(v.Interface())
}

// ParseFault parses the output of [Text]. An error gives the column and the expected input.
func ParseFault(text string) (Fault, error) {
	s := &scanner{text: currentParts(text)}
	f, ok := s.fault()
	if !ok {
		return nil, fmt.Errorf("fault %q: %w", text, s.missing())
	}
	return f, nil
}

// fault parses a fault that extends to the end of the text.
func (s *scanner) fault() (Fault, bool) {
	s.space()
	start := s.pos
	verb := current(s.word())
	body := s.pos
	for _, family := range allFamilies {
		for _, m := range family.forms {
			if s.pos = body; m.parts[0].text != verb {
				s.miss(start, m.parts[0].text)
				continue
			}
			f := reflect.New(reflect.TypeOf(m.prototype)).Elem()
			f.Set(reflect.ValueOf(m.prototype))
			if s.read(f, m.parts[1:]) && s.end() {
				return f.Interface().(Fault), true
			}
		}
	}
	return nil, false
}

// read parses parts into the fields of f.
func (s *scanner) read(f reflect.Value, parts []part) bool {
	for _, p := range parts {
		start := s.pos
		switch {
		case p.group != nil:
			there := s.read(f, p.group)
			if !there && s.pos > start {
				return false
			}
			if there && p.field != nil {
				f.FieldByIndex(p.field).SetBool(true)
			}
		case p.field != nil:
			if s.space(); !s.field(f.FieldByIndex(p.field), p.valid) {
				return false
			}
		case p.text == " ":
			s.space()
		default:
			if !s.literal(p.text) {
				return false
			}
		}
	}
	return true
}

// field parses a field, given its valid values.
func (s *scanner) field(v reflect.Value, may string) bool {
	switch to := v.Addr().Interface().(type) {
	case *uint64:
		return s.number(to, cmp.Or(may, ordinal))
	case *time.Duration:
		return s.time(to, may)
	case *string:
		*to = s.word()
		return *to != "" || s.miss(s.pos, "a name")
	case interface{ read(*scanner) bool }:
		return to.read(s)
	case *Fault:
		return s.nestedFault(to, may)
	}
	i := s.oneOf(strings.Split(may, "|"))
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
func (s *scanner) nestedFault(to *Fault, may string) (ok bool) {
	start, was := s.pos, s.nested
	s.nested = true
	*to, ok = s.fault()
	s.nested = was
	if !ok {
		return false
	}
	if _, waits := (*to).(When); waits {
		s.refused = s.errorAt(start, "when cannot be nested")
	} else if may != "" && lasts(*to) {
		s.refused = s.errorAt(start, "%s has a duration: want an instantaneous fault", FamilyOf(*to))
	}
	return s.refused == nil
}
