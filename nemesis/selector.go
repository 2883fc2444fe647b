package nemesis

import (
	"fmt"
	"reflect"
	"slices"

	"ordeal/world"
)

// SelectorKind is a way to name stores.
type SelectorKind uint8

// The ways to name stores; N is what stands in the brackets of the text.
const (
	// SelectStore is the store whose node id is N, or, if that is gone, the one that has taken its place.
	SelectStore SelectorKind = iota + 1
	// SelectAny is the N-th of the stores that are up.
	SelectAny
	// SelectLeader is the store that leads the N-th region, or the next region whose leader is known and up.
	SelectLeader
	// SelectMajority is as many of the stores that hold the N-th region as make a majority, its leader left out.
	SelectMajority
	// SelectStores is the stores whose ordinals are set in the mask N.
	SelectStores
	// SelectAll is every store.
	SelectAll
	// SelectRest is every store that the other group of a one-way partition does not hold.
	SelectRest
	// SelectMatchedStore is the store on which a fault's condition came true, SelectItsLeader the one that leads the
	// region with which it did, and SelectOtherLeader the one that leads the other region that had to do with it.
	SelectMatchedStore
	SelectItsLeader
	SelectOtherLeader
)

// selectorWords gives each kind its word, and says what the number in its brackets may be, "" if it has none.
var selectorWords = []struct {
	kind SelectorKind
	word string
	may  string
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

// What an error offers, and what it offers besides in a fault that waits.
var (
	selectorAllowed = []string{"store(ID)", "any(K)", "leader(K)", "majority(K)", "stores(MASK)", "all"}
	selectorSeen    = []string{"matched-store", "its-leader", "other-leader"}
)

// Selector names the stores that a fault strikes. It is looked up when the fault strikes.
type Selector struct {
	Kind SelectorKind
	N    uint64
}

var (
	everyStore = Selector{Kind: SelectAll}
	rest       = Selector{Kind: SelectRest} // the stores that the other group of a partition does not have
)

// Store is the store with a node id.
func Store(id world.NodeID) Selector { return Selector{Kind: SelectStore, N: uint64(id)} }

// Leader is the store that leads the k-th region.
func Leader(k uint64) Selector { return Selector{Kind: SelectLeader, N: k} }

// Stores is the stores whose ordinals are set in the mask.
func Stores(mask uint64) Selector { return Selector{Kind: SelectStores, N: mask} }

// String is the source text.
func (w Selector) String() string {
	for _, k := range selectorWords {
		if k.kind == w.Kind && k.may == "" {
			return k.word
		}
		if k.kind == w.Kind {
			return fmt.Sprintf("%s(%s)", k.word, fieldText(reflect.ValueOf(w.N), k.may))
		}
	}
	return fmt.Sprintf("selector(%d)", w.Kind)
}

// read reads a selector. SelectRest is none: the faults that have it name it themselves.
func (w *Selector) read(s *scanner) bool {
	start := s.pos
	word := s.word()
	for _, k := range selectorWords {
		if k.word == word && k.kind != SelectRest && (s.nested || k.kind < SelectRest) {
			*w = Selector{Kind: k.kind}
			return k.may == "" || s.literal("(") && s.number(&w.N, k.may) && s.literal(")")
		}
	}
	s.pos = start
	if s.nested {
		s.miss(start, selectorSeen...)
	}
	return s.miss(start, selectorAllowed...)
}

// staying is the first of the stores that was not told to leave. If there is none, why says so.
func (w Selector) staying(t Target) (on world.NodeID, why string) {
	nodes, why := w.resolve(t)
	if why != "" {
		return 0, why
	}
	staying := without(nodes, leavingOf(t))
	if len(staying) == 0 {
		return 0, names(t, nodes) + " was told to leave already"
	}
	return staying[0], ""
}

// resolve looks up the stores, ascending. If there are none, why says so.
func (w Selector) resolve(t Target) (nodes []world.NodeID, why string) {
	switch w.Kind {
	case SelectStore:
		stores := storesOf(t)
		for n := world.NodeID(w.N); n != 0; n = replacementOf(t, n) {
			if slices.Contains(stores, n) {
				return []world.NodeID{n}, ""
			}
		}
		return nil, fmt.Sprintf("there is no store %d", w.N)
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
			return nil, "no region is known"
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
			return nil, fmt.Sprintf("mask %#x names no store", w.N)
		}
		return nodes, ""
	case SelectAll:
		if nodes = storesOf(t); len(nodes) == 0 {
			return nil, "there are no stores"
		}
		return nodes, ""
	case SelectMatchedStore, SelectItsLeader, SelectOtherLeader:
		return w.resolveSeen(t)
	default:
		return nil, fmt.Sprintf("%v names no store here", w)
	}
}

// ledRegion returns the k-th region or the next one after it that has a leader that is known and up.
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

// NodeSelector names nodes that a fault strikes: stores, or PD members.
type NodeSelector struct {
	// Stores names them, unless PD is set; Members does then.
	Stores  Selector
	PD      bool
	Members PDSelector
}

// String is the source text.
func (v NodeSelector) String() string {
	if v.PD {
		return "pd " + v.Members.String()
	}
	return v.Stores.String()
}

// needs returns the powers that it takes to name them.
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

// resolve looks up those that have power, ascending. If there are none, why says so.
func (v NodeSelector) resolve(t Target) (nodes []world.NodeID, why string) {
	if !v.PD {
		return v.Stores.up(t)
	}
	if nodes, why = v.Members.resolve(t); why != "" {
		return nil, why
	}
	return upOf(t, nodes, pdNames)
}

// up is resolve for those that have power.
func (w Selector) up(t Target) (nodes []world.NodeID, why string) {
	if nodes, why = w.resolve(t); why != "" {
		return nil, why
	}
	return upOf(t, nodes, names)
}

func upOf(t Target, nodes []world.NodeID, names func(Target, []world.NodeID) string) (up []world.NodeID, why string) {
	if up = upOnly(t, nodes); len(up) == 0 {
		return nil, names(t, nodes) + " down already"
	}
	return up, ""
}

// names prints nodes that were looked up.
func (v NodeSelector) names(t Target, nodes []world.NodeID) string {
	if v.PD {
		return pdNames(t, nodes)
	}
	return names(t, nodes)
}

// victims draws a leader of a region, one store, or, one time in pd, a PD member.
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
