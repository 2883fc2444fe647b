package fault

import (
	"fmt"
	"reflect"
	"slices"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// SelectorKind is a way of selecting stores or PD members.
type SelectorKind uint8

// The kinds of Selector. N is the number in parentheses in the schedule syntax.
const (
	// SelectStore selects the store with node ID N or, if it was discarded, its replacement.
	SelectStore SelectorKind = iota + 1
	// SelectAny selects the N-th running store.
	SelectAny
	// SelectLeader selects the leader of the N-th region, or of the next region whose leader is
	// known and up.
	SelectLeader
	// SelectMajority selects a majority of the N-th region's stores, excluding its leader. It neither
	// counts nor selects the stores that never vote.
	SelectMajority
	// SelectStores selects the stores whose ordinals are set in the bit mask N.
	SelectStores
	// SelectAll selects every store.
	SelectAll
	// SelectRest selects every store that is not in the other group of a partition.
	SelectRest
	// SelectMatchedStore selects the store on which a fault's condition became true.
	SelectMatchedStore
	// SelectItsLeader selects the leader of the matched region.
	SelectItsLeader
	// SelectOtherLeader selects the leader of the other region involved in the match.
	SelectOtherLeader
	// SelectAllPD selects every PD member.
	SelectAllPD
	// SelectPDLeader selects PD's leader.
	SelectPDLeader
	// SelectPDMember selects the N-th PD member, whether or not it is up.
	SelectPDMember
	// SelectFollower selects one running follower of the region whose leader SelectLeader selects.
	SelectFollower
	// SelectHeldStore selects the store of the schedule's latest hold or disk stall.
	SelectHeldStore
	// SelectMatchedPeer selects the store that the matched request concerns; see target.Match.Peer.
	SelectMatchedPeer
	// SelectHealedStore selects the store of the latest fault on a single store that has ended.
	SelectHealedStore
)

// Selector selects the nodes that a fault affects: either stores or PD members. It is resolved when
// the fault is injected, so that a schedule can name a leader that is not known in advance. The
// forms of a fault specify which of the two it accepts. Most accept only stores.
type Selector struct {
	Kind SelectorKind
	// N is a node ID, an index or a mask, depending on Kind. Indexes wrap around.
	N uint64
}

// The selectors without an argument.
var (
	EveryStore    = Selector{Kind: SelectAll}
	EveryPDMember = Selector{Kind: SelectAllPD}
	MatchedStore  = Selector{Kind: SelectMatchedStore}
	MatchedPeer   = Selector{Kind: SelectMatchedPeer}
	HealedStore   = Selector{Kind: SelectHealedStore}
	HeldStore     = Selector{Kind: SelectHeldStore}
	Rest          = Selector{Kind: SelectRest} // the stores outside the other group of a partition
)

// Store returns a selector for the store with the given node ID.
func Store(id world.NodeID) Selector { return Selector{Kind: SelectStore, N: uint64(id)} }

// LeaderSelector returns a selector for the leader of the k-th region.
func LeaderSelector(k uint64) Selector { return Selector{Kind: SelectLeader, N: k} }

// Stores returns a selector for the stores whose ordinals are set in mask.
func Stores(mask uint64) Selector { return Selector{Kind: SelectStores, N: mask} }

// PDMemberSelector returns a selector for the k-th member of PD.
func PDMemberSelector(k uint64) Selector { return Selector{Kind: SelectPDMember, N: k} }

// SelectsPD reports whether the selector selects PD members rather than stores.
func (sel Selector) SelectsPD() bool {
	return sel.Kind == SelectAllPD || sel.Kind == SelectPDLeader || sel.Kind == SelectPDMember
}

// needs returns the capabilities required to resolve the selector.
func (sel Selector) needs() []Requirement {
	if sel.Kind == SelectPDLeader {
		return []Requirement{NeedPD, needPDLeader}
	}
	if sel.SelectsPD() {
		return []Requirement{NeedPD}
	}
	return nil
}

// Select returns the selected nodes in ascending order. It skips the fault if there are none.
func (s *Scope) Select(sel Selector) []world.NodeID {
	nodes := s.Candidates(sel)
	s.NoteSelected(sel, nodes)
	return nodes
}

// NoteSelected records the selected nodes for the fault's description, unless the selector stands for all.
func (s *Scope) NoteSelected(sel Selector, nodes []world.NodeID) {
	if sel != EveryStore && sel != EveryPDMember && sel != Rest {
		s.NoteNodes(sel.String(), nodes...)
	} else if sel != Rest {
		s.choices.mu.Lock()
		defer s.choices.mu.Unlock()
		s.choices.group = nodes
	}
}

// Candidates is like Select, but notes no choice.
func (s *Scope) Candidates(sel Selector) []world.NodeID {
	stores := target.StoresOf(s.Target)
	switch sel.Kind {
	case SelectStore:
		for n := world.NodeID(sel.N); n != 0; n = replacementOf(s.Target, n) {
			if slices.Contains(stores, n) {
				return []world.NodeID{n}
			}
		}
		s.Skipf("%v does not exist", sel)
	case SelectAny:
		up := s.NonEmpty(target.UpOnly(s.Target, stores), "no node is up")
		return []world.NodeID{xslices.Nth(up, sel.N)}
	case SelectLeader:
		return []world.NodeID{s.SelectRegionWithLeader(sel.N).Leader}
	case SelectFollower:
		r := s.SelectRegionWithLeader(sel.N)
		followers := s.NonEmpty(target.UpOnly(s.Target, r.Followers()), "region %d has no running follower", r.ID)
		return []world.NodeID{xslices.Nth(followers, sel.N)}
	case SelectHeldStore:
		if !slices.Contains(stores, s.Held) {
			s.Skipf("no node has been held")
		}
		return []world.NodeID{s.Held}
	case SelectHealedStore:
		if !slices.Contains(stores, s.Healed) {
			s.Skipf("no fault of a single node has ended")
		}
		return []world.NodeID{s.Healed}
	case SelectMajority:
		r := s.SelectRegion(sel.N)
		followers := s.NonEmpty(target.ElectableFollowers(s.Target, r), "region %d has no replica besides its leader",
			r.ID)
		quorum := len(xslices.Difference(r.Stores(), target.NonVotersOf(s.Target)))/2 + 1
		return followers[:min(len(followers), quorum)]
	case SelectStores:
		nodes, _ := target.SplitByMask(sel.N, stores)
		return s.NonEmpty(nodes, "mask %#x selects no node", sel.N)
	case SelectAll, SelectRest:
		// It is up to a partition to remove its other group from the rest.
		return s.NonEmpty(stores, "there are no stores")
	case SelectMatchedStore, SelectMatchedPeer, SelectItsLeader, SelectOtherLeader:
		return []world.NodeID{s.selectMatched(sel)}
	case SelectAllPD:
		return target.PDsOf(s.Target)
	case SelectPDLeader:
		return []world.NodeID{s.SelectPDLeader()}
	case SelectPDMember:
		return []world.NodeID{xslices.Nth(target.PDsOf(s.Target), sel.N)}
	}
	s.Skipf("%v matches no store in this cluster", sel)
	return nil
}

// SelectUp is like Select, but returns only the nodes that are up.
func (s *Scope) SelectUp(sel Selector) []world.NodeID {
	nodes := s.Select(sel)
	up := s.NonEmpty(target.UpOnly(s.Target, nodes), "%s already down", s.Names(nodes))
	s.NoteSelected(sel, up)
	return up
}

// SelectInService returns the first selected store that is not being decommissioned. It skips the
// fault if there is none.
func (s *Scope) SelectInService(sel Selector) world.NodeID {
	nodes := s.Select(sel)
	inService := xslices.Difference(nodes, target.DecommissionedStores(s.Target))
	return s.Narrow(sel, s.NonEmpty(inService, "%s is already being decommissioned", s.Names(nodes))[0])
}

// SelectPDLeader returns PD's leader. It skips the fault if the leader is unknown.
func (s *Scope) SelectPDLeader() world.NodeID {
	leader := target.PDLeader(s.Target)
	if leader == 0 {
		s.Skipf("%s has no known leader", target.PDName(s.Target))
	}
	return leader
}

// A scope is the set of selectors that a field of a form accepts. It follows the colon, as in
// {Nodes:members}. A field without a scope accepts selectors of stores, such as leader(3).
const (
	// scopeMembers accepts selectors of PD members. They are written without pdPrefix, because the
	// form already mentions PD.
	scopeMembers = "members"
	// scopeNodes accepts selectors of stores and of PD members, such as leader(3) and pd leader.
	scopeNodes = "nodes"
)

// pdPrefix is the word that distinguishes a selector of PD members from one of stores.
const pdPrefix = "pd"

// isWithin reports whether sel is within a scope. Every scope accepts the zero Selector, which
// stands for nodes that are yet to be chosen.
func (sel Selector) isWithin(scope string) bool {
	if scope == scopeNodes || sel == (Selector{}) {
		return true
	}
	return sel.SelectsPD() == (scope == scopeMembers)
}

// selectorWords maps each kind to its syntax.
var selectorWords = [...]struct {
	word string
	// valid is the range of the argument, or "" if the kind takes none.
	valid string
	// hint stands for the argument in parse errors.
	hint string
}{
	SelectStore:        {word: "store", valid: ordinalRange, hint: "(ID)"},
	SelectAny:          {word: "any", valid: ordinalRange, hint: "(K)"},
	SelectLeader:       {word: "leader", valid: ordinalRange, hint: "(K)"},
	SelectMajority:     {word: "majority", valid: ordinalRange, hint: "(K)"},
	SelectStores:       {word: "stores", valid: "0x0..", hint: "(MASK)"},
	SelectAll:          {word: "all"},
	SelectRest:         {word: "rest"},
	SelectMatchedStore: {word: "matched-store"},
	SelectItsLeader:    {word: "its-leader"},
	SelectOtherLeader:  {word: "other-leader"},
	SelectAllPD:        {word: "all"},
	SelectPDLeader:     {word: "leader"},
	SelectPDMember:     {word: "any", valid: ordinalRange, hint: "(K)"},
	SelectFollower:     {word: "follower", valid: ordinalRange, hint: "(K)"},
	SelectHeldStore:    {word: "held-store"},
	SelectMatchedPeer:  {word: "matched-peer"},
	SelectHealedStore:  {word: "healed-store"},
}

// The kinds that are valid in the same places. SelectRest is in no group, because forms spell it out as a literal.
var (
	storeSelectors = []SelectorKind{
		SelectStore, SelectAny, SelectLeader, SelectFollower, SelectMajority, SelectStores, SelectHeldStore,
		SelectHealedStore, SelectAll,
	}
	matchSelectors  = []SelectorKind{SelectMatchedStore, SelectMatchedPeer, SelectItsLeader, SelectOtherLeader}
	memberSelectors = []SelectorKind{SelectAllPD, SelectPDLeader, SelectPDMember}
)

// String returns the selector in schedule syntax.
func (sel Selector) String() string { return sel.format(scopeNodes) }

// format returns the selector as it is written in a field with the given scope.
func (sel Selector) format(scope string) string {
	if sel.Kind == 0 || int(sel.Kind) >= len(selectorWords) {
		return fmt.Sprintf("selector(%d)", sel.Kind)
	}
	syntax := selectorWords[sel.Kind]
	text := syntax.word
	if syntax.valid != "" {
		text += "(" + fieldText(reflect.ValueOf(sel.N), syntax.valid) + ")"
	}
	if sel.SelectsPD() && scope != scopeMembers {
		return pdPrefix + " " + text
	}
	return text
}

// selector parses a selector within the given scope.
func (s *Scanner) selector(to *Selector, scope string) bool {
	if scope == scopeNodes && s.Literal(pdPrefix) {
		s.SkipSpace()
		scope = scopeMembers
	}
	switch {
	case scope == scopeMembers:
		return s.selectorOf(to, memberSelectors)
	case s.nested:
		// Only a nested fault has a match to refer to.
		return s.selectorOf(to, slices.Concat(matchSelectors, storeSelectors))
	default:
		return s.selectorOf(to, storeSelectors)
	}
}

// selectorOf parses a selector of one of the kinds. If the next word is not one of their keywords,
// it consumes nothing and leaves to unchanged, so that a selector can be optional.
func (s *Scanner) selectorOf(to *Selector, kinds []SelectorKind) bool {
	start := s.Pos
	word := s.Word()
	var usage []string
	for _, kind := range kinds {
		syntax := selectorWords[kind]
		if syntax.word == word {
			*to = Selector{Kind: kind}
			return syntax.valid == "" || s.argument(&to.N, syntax.valid)
		}
		usage = append(usage, syntax.word+syntax.hint)
	}
	s.Pos = start
	return s.RecordExpected(start, usage...)
}

// replacementOf returns the store that replaced a discarded one, or 0.
func replacementOf(t target.Target, n world.NodeID) world.NodeID {
	return target.Optional(t, func(r target.Losses) world.NodeID { return r.ReplacementOf(n) })
}
