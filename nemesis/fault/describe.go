package fault

import (
	"cmp"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"ordeal/nemesis/target"
)

// Describe explains a fault that has not been injected, to a reader who does not know the syntax of
// schedules. The results are those of FaultRecord.Named and FaultRecord.Description, with phrases such as
// "the leader" in place of the names that only an injection determines. t names the nodes, and may be nil.
func Describe(t target.Target, f Fault) (title, description string) { return describe(t, f, nil) }

// describe returns the title and the description of a fault that has made the given choices, which
// may be nil.
func describe(t target.Target, f Fault, chosen *choices) (title, description string) {
	m := FormOf(f)
	d := describer{
		target:    t,
		fault:     reflect.ValueOf(f),
		prototype: reflect.ValueOf(m.Prototype),
		chosen:    chosen,
		fields: map[string]fieldValue{serviceField: {short: cmp.Or(target.ServiceName(t), pdPrefix),
			long: target.PDName(t)}},
	}
	d.collect(m.parts)
	title = d.title(m.parts)
	for _, rule := range titleRules {
		title = rule.pattern.ReplaceAllString(title, rule.replacement)
	}
	return strings.Join(strings.Fields(title), " "), d.expand(m.Step)
}

type describer struct {
	// target names the nodes, and may be nil.
	target    target.Target
	fault     reflect.Value
	prototype reflect.Value
	// chosen is nil if the fault has not been injected.
	chosen *choices
	// fields holds the fields that the fault's form mentions, by their names in lower case.
	fields map[string]fieldValue
}

// serviceField is a field of every fault. It names the nodes with RolePD as a whole.
const serviceField = "service"

// fieldValue is a field of a fault in words.
type fieldValue struct {
	// short is for the title.
	short string
	// long is for the description.
	long string
	// absent is set if the field is zero or has selected nothing.
	absent bool
	// named is set if the field is a selector whose nodes are known.
	named bool
}

// nameOfField returns the name of the field of a token, such as "First.N" or "process".
func nameOfField(p formToken) string {
	name, _, _ := strings.Cut(strings.Trim(p.text, "{}[]"), ":")
	return name
}

func (d *describer) collect(parts []formToken) {
	for _, p := range parts {
		if p.field != nil {
			d.fields[strings.ToLower(nameOfField(p))] = d.valueOf(p)
		}
		d.collect(p.group)
	}
}

// indexFields names the numeric fields that are indexes or seeds rather than quantities.
var indexFields = []string{RegionField, "From", "To", "On", "Over", "Block", "Record", "Choice", "Pick"}

// valueOf returns the field of a token in words.
func (d *describer) valueOf(p formToken) fieldValue {
	name := nameOfField(p)
	v := d.fault.FieldByIndex(p.field)
	switch x := v.Interface().(type) {
	case Selector:
		return d.selectorValue(x, p.valid)
	case Endpoint:
		return fieldValue{short: x.name(d.target), long: x.name(d.target)}
	case target.Condition:
		x.SingleRegion = false // the evidence names the region of the match
		return fieldValue{short: x.String(), long: x.String(), absent: x.State == ""}
	case Fault:
		chosen := d.chosen
		if _, isWhen := d.fault.Interface().(When); !isWhen && chosen != nil {
			chosen = chosen.nested
		}
		title, description := describe(d.target, x, chosen)
		return fieldValue{short: title, long: description}
	case Side:
		if x != SideBoth && x != SideIn && x != SideOut {
			return choiceValue(d.chosen.get(name), "")
		}
	}

	switch {
	case p.group != nil: // a lone word
		return fieldValue{absent: !v.Bool()}
	case strings.HasPrefix(p.valid, "0x"):
		return choiceValue(cmp.Or(d.chosen.get(name), d.chosen.get(Stores(v.Uint()).String())), "some nodes")
	case name == RegionField:
		return choiceValue(d.chosen.get(name), "a region")
	case name == "Store" && !v.IsZero():
		return choiceValue(storeName(d.target, v.Uint()), "")
	case name == "Client":
		return choiceValue(d.chosen.get(name), "a client")
	case slices.Contains(indexFields, name) || d.chosen.get(name) != "":
		return choiceValue(d.chosen.get(name), "a node")
	}
	text := fieldText(v, p.valid)
	return fieldValue{short: text, long: text, absent: v.IsZero()}
}

// choiceValue returns the value of an index or a mask that has selected names. If names is "", a
// description has the phrase instead. A title has names between marks, for titleRules.
func choiceValue(names, phrase string) fieldValue {
	return fieldValue{short: "‹" + names + "›", long: cmp.Or(names, phrase), absent: names == ""}
}

// titleRules remove the syntax around indexes and masks from a title, in this order.
var titleRules = []struct {
	pattern     *regexp.Regexp
	replacement string
}{
	{pattern: regexp.MustCompile(` (?:region|to|on|from|over|pick|points)\(‹›\)| \w+=‹›| ‹›->‹›|->‹›`)},
	{pattern: regexp.MustCompile(`(client|holder)\(‹›\)`), replacement: "$1"},
	{pattern: regexp.MustCompile(`(?:region|store)\(‹(.*?)›\)`), replacement: "$1"},
	{pattern: regexp.MustCompile(`\(‹(.*?)›\)`), replacement: " $1"},
	{pattern: regexp.MustCompile(`[‹›]| within [\d.]+s\b(:)`), replacement: "$1"},
}

// selectorPhrases describes the selectors whose nodes are unknown.
var selectorPhrases = map[SelectorKind]string{
	SelectAny:          "one node",
	SelectLeader:       "the leader",
	SelectFollower:     "a follower",
	SelectHeldStore:    "the held node",
	SelectHealedStore:  "the recovering node",
	SelectMatchedPeer:  "the node that the request concerns",
	SelectMajority:     "a majority without the leader",
	SelectStores:       "some nodes",
	SelectAll:          "all nodes",
	SelectMatchedStore: "the node in that state",
	SelectItsLeader:    "the leader of that region",
	SelectOtherLeader:  "the leader of the other region",
	SelectAllPD:        "all {Service} members",
	SelectPDLeader:     "the {Service} leader",
	SelectPDMember:     "one {Service} member",
}

// selectorValue returns the nodes that a selector has selected. A description adds the role of a
// leader.
func (d *describer) selectorValue(sel Selector, scope string) fieldValue {
	names := d.chosen.get(sel.String())
	if names == "" && sel.Kind == SelectStore {
		names = storeName(d.target, sel.N)
	}
	role := d.expand(selectorPhrases[sel.Kind])
	if names == "" {
		word := selectorWords[sel.Kind].word
		if sel.SelectsPD() && scope != scopeMembers {
			word = d.fields[serviceField].short + " " + word
		}
		return fieldValue{short: word, long: role}
	}
	v := fieldValue{short: names, long: names, named: true}
	switch region := d.chosen.get(RegionField); {
	case sel.Kind == SelectLeader && region != "":
		v.long += " (the leader of " + region + ")"
	case sel.Kind == SelectLeader || sel.Kind == SelectPDLeader || sel.Kind == SelectItsLeader:
		v.long += " (" + role + ")"
	}
	return v
}

// title formats parts as a schedule does, but with the short values of the fields.
func (d *describer) title(parts []formToken) (text string) {
	for _, p := range parts {
		switch {
		case p.group != nil && formatTokens(d.fault, d.prototype, []formToken{p}) == "":
			text = strings.TrimSuffix(text, " ")
		case p.group != nil:
			text += d.title(p.group)
		case p.field != nil:
			text += d.fields[strings.ToLower(nameOfField(p))].short
		case p.text == pdPrefix && d.fields["nodes"].named: // the member's name suffices
		case p.text == pdPrefix || strings.HasPrefix(p.text, pdPrefix+"-"):
			text += d.fields[serviceField].short + strings.TrimPrefix(p.text, pdPrefix)
		default:
			text += p.text
		}
	}
	return text
}

var (
	// optionalPattern matches an optional part of Form.Step.
	optionalPattern = regexp.MustCompile(`\[[^\]]*\]`)
	// fieldPattern matches a field in Form.Step.
	fieldPattern = regexp.MustCompile(`\{[\w.]+\}`)
)

// expand fills in a template of the kind of Form.Step. It leaves an unknown field as it is.
func (d *describer) expand(template string) string {
	key := func(field string) string { return strings.ToLower(strings.Trim(field, "{}")) }
	isAbsent := func(field string) bool { return d.fields[key(field)].absent }
	template = optionalPattern.ReplaceAllStringFunc(template, func(part string) string {
		if slices.ContainsFunc(fieldPattern.FindAllString(part, -1), isAbsent) {
			return ""
		}
		return strings.Trim(part, "[]")
	})
	return fieldPattern.ReplaceAllStringFunc(template, func(field string) string {
		if value, known := d.fields[key(field)]; known {
			return value.long
		}
		return field
	})
}
