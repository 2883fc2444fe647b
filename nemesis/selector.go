package nemesis

import (
	"fmt"
	"reflect"
	"slices"

	"ordeal/world"
)

// SelectorKind is a way of selecting stores.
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
	// SelectMajority selects a majority of the N-th region's stores, excluding its leader.
	SelectMajority
	// SelectStores selects the stores whose ordinals are set in the bit mask N.
	SelectStores
	// SelectAll selects every store.
	SelectAll
	// SelectRest selects every store that is not in the other group of a partition.
	SelectRest
	// SelectMatchedStore selects the store on which a fault's condition became true.
	// SelectItsLeader selects the leader of the matched region, and SelectOtherLeader selects the
	// leader of the other region involved.
	SelectMatchedStore
	SelectItsLeader
	SelectOtherLeader
)

// selectorWords maps each kind to its keyword and the valid range of its argument, which is "" if
// it takes none.
var selectorWords = []struct {
	kind  SelectorKind
	word  string
	valid string
}{
	{SelectStore, "store", ordinal},
	{SelectAny, "any", ordinal},
	{SelectLeader, "leader", ordinal},
	{SelectMajority, "majority", ordinal},
	{SelectStores, "stores", "0x0.."},
	{SelectAll, "all", ""},
	{SelectRest, "rest", ""},
	{SelectMatchedStore, "matched-store", ""},
	{SelectItsLeader, "its-leader", ""},
	{SelectOtherLeader, "other-leader", ""},
}

// The selectors that parse errors suggest, and the additional ones in a conditional fault.
var (
	selectorAllowed = []string{"store(ID)", "any(K)", "leader(K)", "majority(K)", "stores(MASK)", "all"}
	selectorMatched = []string{"matched-store", "its-leader", "other-leader"}
)

// Selector selects the stores that a fault affects. It is resolved when the fault is injected.
type Selector struct {
	Kind SelectorKind
	N    uint64
}

var (
	everyStore = Selector{Kind: SelectAll}
	rest       = Selector{Kind: SelectRest} // the stores outside the other group of a partition
)

// Store returns a selector for the store with the given node ID.
func Store(id world.NodeID) Selector { return Selector{Kind: SelectStore, N: uint64(id)} }

// Leader returns a selector for the leader of the k-th region.
func Leader(k uint64) Selector { return Selector{Kind: SelectLeader, N: k} }

// Stores returns a selector for the stores whose ordinals are set in mask.
func Stores(mask uint64) Selector { return Selector{Kind: SelectStores, N: mask} }

// String returns the selector in schedule syntax.
func (w Selector) String() string {
	for _, k := range selectorWords {
		if k.kind == w.Kind && k.valid == "" {
			return k.word
		}
		if k.kind == w.Kind {
			return fmt.Sprintf("%s(%s)", k.word, fieldText(reflect.ValueOf(w.N), k.valid))
		}
	}
	return fmt.Sprintf("selector(%d)", w.Kind)
}

// read parses a selector. It does not accept SelectRest, which forms spell out as a literal.
func (w *Selector) read(s *scanner) bool {
	start := s.pos
	word := s.word()
	for _, k := range selectorWords {
		if k.word == word && k.kind != SelectRest && (s.nested || k.kind < SelectRest) {
			*w = Selector{Kind: k.kind}
			return k.valid == "" || s.literal("(") && s.number(&w.N, k.valid) && s.literal(")")
		}
	}
	s.pos = start
	if s.nested {
		s.miss(start, selectorMatched...)
	}
	return s.miss(start, selectorAllowed...)
}

// staying returns the first selected store that is not being decommissioned, or the reason why
// there is none.
func (w Selector) staying(t Target) (on world.NodeID, why string) {
	nodes, why := w.resolve(t)
	if why != "" {
		return 0, why
	}
	staying := without(nodes, leavingOf(t))
	if len(staying) == 0 {
		return 0, names(t, nodes) + " is already being decommissioned"
	}
	return staying[0], ""
}

// resolve returns the selected stores in ascending order, or the reason why there are none.
func (w Selector) resolve(t Target) (nodes []world.NodeID, why string) {
	switch w.Kind {
	case SelectStore:
		stores := storesOf(t)
		for n := world.NodeID(w.N); n != 0; n = replacementOf(t, n) {
			if slices.Contains(stores, n) {
				return []world.NodeID{n}, ""
			}
		}
		return nil, fmt.Sprintf("store %d does not exist", w.N)
	case SelectAny:
		up := upOnly(t, storesOf(t))
		if len(up) == 0 {
			return nil, "no store is up"
		}
		return []world.NodeID{pick(up, w.N)}, ""
	case SelectLeader:
		if r, ok := ledRegion(t, w.N); ok {
			return []world.NodeID{r.Leader}, ""
		}
		return nil, "no region has a known leader"
	case SelectMajority:
		r, ok := regionAt(t, w.N)
		if !ok || len(r.Peers) == 0 {
			return nil, "no known region"
		}
		others := without(r.stores(), []world.NodeID{r.Leader})
		if quorum := len(r.Peers)/2 + 1; len(others) > quorum {
			others = others[:quorum]
		}
		if len(others) == 0 {
			return nil, fmt.Sprintf("region %d has no replica besides its leader", r.ID)
		}
		return others, ""
	case SelectStores:
		if nodes, _ = splitByMask(w.N, storesOf(t)); len(nodes) == 0 {
			return nil, fmt.Sprintf("mask %#x selects no store", w.N)
		}
		return nodes, ""
	case SelectAll:
		if nodes = storesOf(t); len(nodes) == 0 {
			return nil, "there are no stores"
		}
		return nodes, ""
	case SelectMatchedStore, SelectItsLeader, SelectOtherLeader:
		return w.resolveMatch(t)
	default:
		return nil, fmt.Sprintf("%v selects no store here", w)
	}
}

// ledRegion returns the first region, starting at the k-th, whose leader is known and up.
func ledRegion(t Target, k uint64) (Region, bool) {
	regions := regionsOf(t)
	for i := range regions {
		r := regions[(k+uint64(i))%uint64(len(regions))]
		if r.Leader != 0 && t.Up(r.Leader) {
			return r, true
		}
	}
	return Region{}, false
}

// splitByMask separates the nodes whose positions are set in a mask from the others. Nodes beyond
// the 64th share bits.
func splitByMask(mask uint64, nodes []world.NodeID) (in, out []world.NodeID) {
	for i, n := range nodes {
		if mask>>(uint(i)%64)&1 == 1 {
			in = append(in, n)
		} else {
			out = append(out, n)
		}
	}
	return in, out
}

// NodeSelector selects the nodes that a fault affects: either stores or PD members.
type NodeSelector struct {
	// Stores is used unless PD is set, in which case Members is used.
	Stores  Selector
	PD      bool
	Members PDSelector
}

// String returns the selector in schedule syntax.
func (v NodeSelector) String() string {
	if v.PD {
		return "pd " + v.Members.String()
	}
	return v.Stores.String()
}

// needs returns the capabilities required to resolve the selector.
func (v NodeSelector) needs() []Capability {
	if v.PD {
		return []Capability{needPD}
	}
	return nil
}

func (v *NodeSelector) read(s *scanner) bool {
	start := s.pos
	if *v = (NodeSelector{}); s.literal("pd") {
		s.space()
		v.PD = true
		return v.Members.read(s)
	}
	s.pos = start
	return v.Stores.read(s)
}

// resolve returns the selected nodes that are up, in ascending order, or the reason why there are
// none.
func (v NodeSelector) resolve(t Target) (nodes []world.NodeID, why string) {
	if !v.PD {
		return v.Stores.up(t)
	}
	if nodes, why = v.Members.resolve(t); why != "" {
		return nil, why
	}
	return upOf(t, nodes, pdNames)
}

// up is like resolve, but returns only the stores that are up.
func (w Selector) up(t Target) (nodes []world.NodeID, why string) {
	if nodes, why = w.resolve(t); why != "" {
		return nil, why
	}
	return upOf(t, nodes, names)
}

func upOf(t Target, nodes []world.NodeID, names func(Target, []world.NodeID) string) (up []world.NodeID, why string) {
	if up = upOnly(t, nodes); len(up) == 0 {
		return nil, names(t, nodes) + " already down"
	}
	return up, ""
}

// names formats resolved nodes.
func (v NodeSelector) names(t Target, nodes []world.NodeID) string {
	if v.PD {
		return pdNames(t, nodes)
	}
	return names(t, nodes)
}

// victims returns a selector for a region's leader, a store or, with probability 1/pd, a PD member.
func (d *generator) victims(pd int) NodeSelector {
	switch {
	case d.rng.IntN(pd) == 0:
		return NodeSelector{PD: true, Members: d.member(3, 1, 0)}
	case d.rng.IntN(2) == 0:
		return NodeSelector{Stores: d.leader()}
	default:
		return NodeSelector{Stores: d.store()}
	}
}
