package nemesis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
)

// A family names what happens, and its variants name how, or to whom, so a user need not know every
// variant. The verbs of plans, such as file-error, do not follow the families: the rules for known
// failures match that text, and a broader verb would widen them. For the same reason, code that
// excuses a failure compares the variant, and never the family.
//
// The bound also covers conditional faults, the faults that cause their conditions, and the
// optional parts of composite faults. Otherwise a user could not rule out a fault that the system
// does not claim to tolerate.
//
// The families crash and kill overlap. Both remain, because stored plans and Jepsen use "kill".

// Selection is a set of variants, and an upper bound on the faults of a run or a step. Each element
// names a variant, or a family with all of its variants. The family crash also selects the kills of
// nodes, which are the ordinary crashes.
//
// The method permits defines the bound. The generator of schedules and the [Injector] of steps ask it
// about each fault.
type Selection []string

const allWord = "all"

// All returns the selection of all families.
func All() Selection {
	return xslices.Map(catalog.Families, func(f catalog.Family) string { return f.Name })
}

// ParseSelection parses "all", "none" or a comma-separated list of families and variants. The result is
// like that of filter, so the order of the list does not affect a seed's schedule.
func ParseSelection(list string) (Selection, error) {
	switch strings.TrimSpace(list) {
	case allWord:
		return All(), nil
	case noneWord:
		return Selection{}, nil
	}
	var named Selection
	for name := range strings.SplitSeq(list, ",") {
		name = strings.TrimSpace(name)
		if name == allWord || name == noneWord {
			return nil, fmt.Errorf("nemesis %q cannot be combined with others in %q", name, list)
		}
		named = append(named, name)
	}
	if err := named.Check(); err != nil {
		return nil, err
	}
	return All().filter(named.Has), nil
}

// Check returns an error if an element is neither a family nor a variant.
func (s Selection) Check() error {
	for _, name := range s {
		if !All().Includes(name) {
			return fmt.Errorf("unknown nemesis %q %s", name, suggestNemesis(name))
		}
	}
	return nil
}

// suggestNemesis is [phrase.Suggest] for a name that is neither a family nor a variant. There are too many
// variants to list, so it offers them only if the name resembles one or begins with their family.
func suggestNemesis(name string) string {
	nameOf := func(v fault.Variant) string { return v.Name }
	families := slices.Concat([]string{allWord, noneWord}, All())
	variants := xslices.Map(catalog.Variants, nameOf)
	siblings := xslices.Map(Selection{fault.FamilyOf(name)}.Variants(), nameOf)
	mayBeVariant := strings.Contains(name, "/") || len(phrase.Similar(name, families)) == 0
	switch {
	case len(siblings) > 0:
		return phrase.Suggest(name, siblings)
	case mayBeVariant && len(phrase.Similar(name, variants)) > 0:
		return phrase.Suggest(name, variants)
	}
	return phrase.Suggest(name, families)
}

// String is the inverse of [ParseSelection].
func (s Selection) String() string {
	if s.IsAll() {
		return allWord
	}
	return cmp.Or(strings.Join(s, ","), noneWord)
}

// Has reports whether a variant is selected.
func (s Selection) Has(v fault.Variant) bool {
	return slices.Contains(s, v.Name) || slices.Contains(s, fault.FamilyOf(v.Name)) || s.borrows(v.Name)
}

// borrows reports whether a family of the selection selects the named variant of another family.
func (s Selection) borrows(variant string) bool {
	return slices.ContainsFunc(catalog.Families, func(f catalog.Family) bool {
		return Includes(f.Borrowed, variant) && slices.Contains(s, f.Name)
	})
}

// Variants returns the selected variants, in the order of [catalog.Families].
func (s Selection) Variants() []fault.Variant { return xslices.Filter(catalog.Variants, s.Has) }

// IsAll reports whether every variant is selected.
func (s Selection) IsAll() bool {
	return xslices.Count(catalog.Variants, s.Has) == len(catalog.Variants)
}

// Includes reports whether the named variant is selected, or every variant of the named family.
func (s Selection) Includes(name string) bool {
	for _, f := range catalog.Families {
		if f.Name == name {
			return xslices.Count(f.Selected(), s.Has) == len(f.Selected())
		}
	}
	return Includes(catalog.Variants, name) && s.Has(fault.Variant{Name: name})
}

// filter returns the selected variants that satisfy keep. The result is not nil, is in the order of
// [catalog.Families], and has the name of a family in place of all of its variants.
func (s Selection) filter(keep func(fault.Variant) bool) Selection {
	kept := Selection{}
	isKept := func(v fault.Variant) bool { return s.Has(v) && keep(v) }
	for _, f := range catalog.Families {
		names := xslices.Select(f.Variants, isKept, func(v fault.Variant) string { return v.Name })
		if xslices.Count(f.Selected(), isKept) == len(f.Selected()) {
			names = []string{f.Name}
		}
		kept = append(kept, names...)
	}
	return slices.DeleteFunc(slices.Clone(kept), kept.borrows)
}

// Intersect returns the variants that both selections have, as filter does.
func (s Selection) Intersect(other Selection) Selection { return s.filter(other.Has) }

// NameFor returns the name under which a variant's faults are counted: the element of the selection that
// selects it, and otherwise its family.
func (s Selection) NameFor(variant string) string {
	switch {
	case slices.Contains(s, variant):
		return variant
	case s.borrows(variant) && !slices.Contains(s, fault.FamilyOf(variant)):
		return catalog.CrashFamily
	}
	return fault.FamilyOf(variant)
}

// Available returns the selected variants that such a cluster supports. It also returns a sentence for
// each element of which the cluster supports nothing. The sentence begins with that element.
func (s Selection) Available(stores int, o fault.Options) (available Selection, reasons []string) {
	isAvailable := func(v fault.Variant) bool { return v.Unavailable(stores, o) == "" }
	for _, name := range s {
		if variants := (Selection{name}).Variants(); len(variants) > 0 && !slices.ContainsFunc(variants, isAvailable) {
			reasons = append(reasons, name+" "+variants[0].Unavailable(stores, o))
		}
	}
	return s.filter(isAvailable), reasons
}

// Permits reports whether the variant of a fault is selected, and so are those of all of its parts.
func (s Selection) Permits(f fault.Fault) bool { return fault.IsPermitted(f, s.Has) }

// Includes reports whether the named variant is among some variants.
func Includes(variants []fault.Variant, name string) bool {
	return slices.ContainsFunc(variants, func(v fault.Variant) bool { return v.Name == name })
}
