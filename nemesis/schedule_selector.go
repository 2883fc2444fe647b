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
	SelectMatchedStore
	// SelectItsLeader selects the leader of the matched region.
	SelectItsLeader
	// SelectOtherLeader selects the leader of the other region involved in the match.
	SelectOtherLeader
)

// selectorWords maps each kind to its keyword and the valid range of its argument, which is "" if
// it takes none.
var selectorWords = [...]struct{ word, valid string }{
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
}

// The selectors that parse errors suggest, and the additional ones in a conditional fault.
var (
	selectorAllowed = []string{"store(ID)", "any(K)", "leader(K)", "majority(K)", "stores(MASK)", "all"}
	selectorMatched = []string{"matched-store", "its-leader", "other-leader"}
)

// Selector selects the stores that a fault affects. It is resolved when the fault is injected.
type Selector struct {
	Kind SelectorKind
	// N is a node ID, an index or a mask, depending on Kind. Indexes wrap around.
	N uint64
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
func (sel Selector) String() string {
	if sel.Kind == 0 || int(sel.Kind) >= len(selectorWords) {
		return fmt.Sprintf("selector(%d)", sel.Kind)
	}
	k := selectorWords[sel.Kind]
	if k.valid == "" {
		return k.word
	}
	return fmt.Sprintf("%s(%s)", k.word, fieldText(reflect.ValueOf(sel.N), k.valid))
}

// read parses a selector. It does not accept SelectRest, which forms spell out as a literal.
func (sel *Selector) read(s *scanner) bool {
	start := s.pos
	word := s.word()
	for kind := SelectStore; kind <= SelectOtherLeader; kind++ {
		k := selectorWords[kind]
		// The kinds after SelectRest refer to a match, which only a nested fault has.
		allowed := kind < SelectRest || kind > SelectRest && s.nested
		if k.word == word && allowed {
			*sel = Selector{Kind: kind}
			return k.valid == "" || s.argument(&sel.N, k.valid)
		}
	}
	s.pos = start
	if s.nested {
		s.recordExpected(start, selectorMatched...)
	}
	return s.recordExpected(start, selectorAllowed...)
}

// resolveInService returns the first selected store that is not being decommissioned. It skips the
// fault if there is none.
func (sel Selector) resolveInService(t Target) world.NodeID {
	nodes := sel.resolve(t)
	inService := without(nodes, decommissionedStores(t))
	return nonEmpty(inService, "%s is already being decommissioned", formatNodes(t, nodes))[0]
}

// resolve returns the selected stores in ascending order. It skips the fault if there are none.
func (sel Selector) resolve(t Target) (nodes []world.NodeID) {
	stores := storesOf(t)
	switch sel.Kind {
	case SelectStore:
		for n := world.NodeID(sel.N); n != 0; n = replacementOf(t, n) {
			if slices.Contains(stores, n) {
				return []world.NodeID{n}
			}
		}
		skipf("store %d does not exist", sel.N)
	case SelectAny:
		up := nonEmpty(upOnly(t, stores), "no store is up")
		return []world.NodeID{pick(up, sel.N)}
	case SelectLeader:
		return []world.NodeID{selectRegionWithLeader(t, sel.N).Leader}
	case SelectMajority:
		r := selectRegion(t, sel.N)
		nodes = nonEmpty(r.followers(), "region %d has no replica besides its leader", r.ID)
		return nodes[:min(len(nodes), len(r.Peers)/2+1)]
	case SelectStores:
		nodes, _ = splitByMask(sel.N, stores)
		return nonEmpty(nodes, "mask %#x selects no store", sel.N)
	case SelectAll, SelectRest: // a partition removes its other group from the rest
		return nonEmpty(stores, "there are no stores")
	case SelectMatchedStore, SelectItsLeader, SelectOtherLeader:
		nodes = []world.NodeID{sel.resolveMatch(t)}
	}
	return nonEmpty(nodes, "%v matches no store in this cluster", sel)
}

// nonEmpty returns nodes, or skips the fault with the given reason if there are none.
func nonEmpty(nodes []world.NodeID, format string, args ...any) []world.NodeID {
	if len(nodes) == 0 {
		skipf(format, args...)
	}
	return nodes
}

// selectRegion is like regionAt, but skips the fault if the region or its replicas are unknown.
func selectRegion(t Target, k uint64) Region {
	r := regionAt(t, k)
	if len(r.Peers) == 0 {
		skipf("no region is known")
	}
	return r
}

// selectRegionWithLeader is like regionWithLeader, but skips the fault if there is no such region.
func selectRegionWithLeader(t Target, k uint64) Region {
	r, ok := regionWithLeader(t, k)
	if !ok {
		skipf("no region has a known leader")
	}
	return r
}

// regionWithLeader returns the first region, starting at the k-th, whose leader is known and up.
func regionWithLeader(t Target, k uint64) (Region, bool) {
	regions := regionsOf(t)
	for i := range regions {
		if r := pick(regions, k+uint64(i)); r.Leader != 0 && t.Up(r.Leader) {
			return r, true
		}
	}
	return Region{}, false
}

// splitByMask separates the nodes whose positions are set in a mask from the others. Nodes beyond
// the 64th share bits.
func splitByMask[T any](mask uint64, nodes []T) (in, out []T) {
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
	// Stores is used unless PD is set.
	Stores Selector
	// PD selects PD members instead of stores.
	PD bool
	// Members is used if PD is set.
	Members PDSelector
}

// String returns the selector in schedule syntax.
func (sel NodeSelector) String() string {
	if sel.PD {
		return "pd " + sel.Members.String()
	}
	return sel.Stores.String()
}

// needs returns the capabilities required to resolve the selector.
func (sel NodeSelector) needs() []Capability {
	if sel.PD {
		return []Capability{needPD}
	}
	return nil
}

// read parses a store selector, or "pd" followed by a member selector.
func (sel *NodeSelector) read(s *scanner) bool {
	*sel = NodeSelector{}
	if s.literal("pd") {
		s.skipSpace()
		sel.PD = true
		return sel.Members.read(s)
	}
	return sel.Stores.read(s)
}

// resolve returns the selected nodes that are up, in ascending order. It skips the fault if there
// are none.
func (sel NodeSelector) resolve(t Target) []world.NodeID {
	if !sel.PD {
		return sel.Stores.resolveUp(t)
	}
	nodes := sel.Members.resolve(t)
	return nonEmpty(upOnly(t, nodes), "%s already down", pdNames(t, nodes))
}

// resolveUp is like resolve, but returns only the stores that are up.
func (sel Selector) resolveUp(t Target) []world.NodeID {
	nodes := sel.resolve(t)
	return nonEmpty(upOnly(t, nodes), "%s already down", formatNodes(t, nodes))
}

// names formats resolved nodes.
func (sel NodeSelector) names(t Target, nodes []world.NodeID) string {
	if sel.PD {
		return pdNames(t, nodes)
	}
	return formatNodes(t, nodes)
}

// randomNodeSelector returns a selector for a region's leader, a store or a PD member. The argument
// sets the odds: a PD member is selected with probability 1/pd.
func (g *generator) randomNodeSelector(pd int) NodeSelector {
	if g.rng.IntN(pd) == 0 {
		return NodeSelector{PD: true, Members: g.randomPDSelector(3, 1, 0)}
	}
	return NodeSelector{Stores: g.leaderOrStore(2)}
}

// leaderOrStore selects a leader with a probability of one in odds, and otherwise any store.
func (g *generator) leaderOrStore(odds int) Selector {
	if g.rng.IntN(odds) == 0 {
		return g.leader()
	}
	return g.store()
}

// maybeLeader selects a leader with a probability of one in odds, and otherwise returns other.
func (g *generator) maybeLeader(odds int, other Selector) Selector {
	if g.rng.IntN(odds) == 0 {
		return g.leader()
	}
	return other
}
