package nemesis

import (
	"fmt"
	"reflect"
)

// selectorScope is the set of selectors that a field of a form accepts. It follows the colon, as in
// {Nodes:members}. A field without a scope accepts selectors of stores, such as leader(3).
type selectorScope string

const (
	// scopeMembers accepts selectors of PD members. They are written without pdPrefix, because the
	// form already mentions PD.
	scopeMembers selectorScope = "members"
	// scopeNodes accepts selectors of stores and of PD members, such as leader(3) and pd leader.
	scopeNodes selectorScope = "nodes"
)

// pdPrefix is the word that distinguishes a selector of PD members from one of stores.
const pdPrefix = "pd"

// accepts reports whether sel is within the scope. Every scope accepts the zero Selector, which
// stands for nodes that are yet to be chosen.
func (scope selectorScope) accepts(sel Selector) bool {
	if scope == scopeNodes || sel == (Selector{}) {
		return true
	}
	return sel.selectsPD() == (scope == scopeMembers)
}

// selectorWords maps each kind to its syntax.
var selectorWords = [...]struct {
	word string
	// valid is the range of the argument, or "" if the kind takes none.
	valid string
}{
	SelectStore:        {word: "store", valid: ordinalRange},
	SelectAny:          {word: "any", valid: ordinalRange},
	SelectLeader:       {word: "leader", valid: ordinalRange},
	SelectMajority:     {word: "majority", valid: ordinalRange},
	SelectStores:       {word: "stores", valid: "0x0.."},
	SelectAll:          {word: "all"},
	SelectRest:         {word: "rest"},
	SelectMatchedStore: {word: "matched-store"},
	SelectItsLeader:    {word: "its-leader"},
	SelectOtherLeader:  {word: "other-leader"},
	SelectAllPD:        {word: "all"},
	SelectPDLeader:     {word: "leader"},
	SelectPDMember:     {word: "any", valid: ordinalRange},
	SelectFollower:     {word: "follower", valid: ordinalRange},
	SelectHeldStore:    {word: "held-store"},
}

// selectorGroup is a set of kinds that are valid in the same places.
type selectorGroup struct {
	kinds []SelectorKind
	// usage is how parse errors suggest the kinds.
	usage []string
}

// SelectRest is in no group, because forms spell it out as a literal.
var (
	storeSelectors = selectorGroup{
		kinds: []SelectorKind{
			SelectStore, SelectAny, SelectLeader, SelectFollower, SelectMajority, SelectStores, SelectHeldStore,
			SelectAll,
		},
		usage: []string{
			"store(ID)", "any(K)", "leader(K)", "follower(K)", "majority(K)", "stores(MASK)", "held-store", "all",
		},
	}
	matchSelectors = selectorGroup{
		kinds: []SelectorKind{SelectMatchedStore, SelectItsLeader, SelectOtherLeader},
		usage: []string{"matched-store", "its-leader", "other-leader"},
	}
	memberSelectors = selectorGroup{
		kinds: []SelectorKind{SelectAllPD, SelectPDLeader, SelectPDMember},
		usage: []string{"all", "leader", "any(K)"},
	}
)

// String returns the selector in schedule syntax.
func (sel Selector) String() string { return sel.format(scopeNodes) }

// format returns the selector as it is written in a field with the given scope.
func (sel Selector) format(scope selectorScope) string {
	if sel.Kind == 0 || int(sel.Kind) >= len(selectorWords) {
		return fmt.Sprintf("selector(%d)", sel.Kind)
	}
	syntax := selectorWords[sel.Kind]
	text := syntax.word
	if syntax.valid != "" {
		text += "(" + fieldText(reflect.ValueOf(sel.N), syntax.valid) + ")"
	}
	if sel.selectsPD() && scope != scopeMembers {
		return pdPrefix + " " + text
	}
	return text
}

// selector parses a selector within the given scope.
func (s *scanner) selector(to *Selector, scope selectorScope) bool {
	if scope == scopeNodes && s.literal(pdPrefix) {
		s.skipSpace()
		scope = scopeMembers
	}
	switch {
	case scope == scopeMembers:
		return s.selectorOf(to, memberSelectors)
	case s.nested:
		// Only a nested fault has a match to refer to.
		return s.selectorOf(to, matchSelectors, storeSelectors)
	default:
		return s.selectorOf(to, storeSelectors)
	}
}

// selectorOf parses a selector of one of the groups. If the next word is not one of their keywords,
// it consumes nothing and leaves to unchanged, so that a selector can be optional.
func (s *scanner) selectorOf(to *Selector, groups ...selectorGroup) bool {
	start := s.pos
	word := s.word()
	var usage []string
	for _, group := range groups {
		for _, kind := range group.kinds {
			if syntax := selectorWords[kind]; syntax.word == word {
				*to = Selector{Kind: kind}
				return syntax.valid == "" || s.argument(&to.N, syntax.valid)
			}
		}
		usage = append(usage, group.usage...)
	}
	s.pos = start
	return s.recordExpected(start, usage...)
}
