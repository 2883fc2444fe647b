package nemesis

import (
	"fmt"
	"slices"
	"strings"

	"ordeal/world"
)

// PDKind is a way of selecting PD members.
type PDKind uint8

// The kinds of PDSelector.
const (
	// PDAll selects every member.
	PDAll PDKind = iota
	// PDLeader selects the leader.
	PDLeader
	// PDAny selects the N-th member, whether or not it is up.
	PDAny
)

// PDSelector selects the PD members that a fault affects. It is resolved when the fault is
// injected. The zero value selects all members.
type PDSelector struct {
	Kind PDKind
	// N is the index of the member for PDAny, modulo the number of members.
	N uint64
}

// String returns the selector in schedule syntax.
func (sel PDSelector) String() string {
	switch sel.Kind {
	case PDLeader:
		return "leader"
	case PDAny:
		return fmt.Sprintf("any(%d)", sel.N)
	}
	return "all"
}

// read parses "all", "leader" or "any(K)".
func (sel *PDSelector) read(s *scanner) bool {
	start := s.pos
	kind := slices.Index([]string{PDAll: "all", PDLeader: "leader", PDAny: "any"}, s.word())
	if kind < 0 {
		s.pos = start
		return s.recordExpected(start, "all", "leader", "any(K)")
	}
	*sel = PDSelector{Kind: PDKind(kind)}
	return sel.Kind != PDAny || s.argument(&sel.N, ordinalRange)
}

// resolve returns the selected members in ascending order. It skips the fault if there are none.
func (sel PDSelector) resolve(t Target) []world.NodeID {
	switch sel.Kind {
	case PDLeader:
		return []world.NodeID{selectPDLeader(t)}
	case PDAny:
		return []world.NodeID{pick(pdsOf(t), sel.N)}
	}
	return pdsOf(t)
}

// selectPDLeader returns PD's leader. It skips the fault if the leader is unknown.
func selectPDLeader(t Target) world.NodeID {
	leader := pdLeader(t)
	if leader == 0 {
		skipf("the placement driver has no known leader")
	}
	return leader
}

// pdNames formats members by position, as in "pd1 pd2", or returns "pd" for all of them.
func pdNames(t Target, nodes []world.NodeID) string {
	all := pdsOf(t)
	if len(nodes) == len(all) {
		return "pd"
	}
	var words []string
	for _, n := range nodes {
		words = append(words, fmt.Sprintf("pd%d", slices.Index(all, n)+1))
	}
	return strings.Join(words, " ")
}

// randomPDSelector returns a random PD selector with the given weights. With a single member it
// always selects all.
func (g *generator) randomPDSelector(leader, one, all float64) PDSelector {
	if g.opts.PDs < 2 {
		return PDSelector{}
	}
	switch g.weightedIndex([]float64{leader, one, all}) {
	case 0:
		return PDSelector{Kind: PDLeader}
	case 1:
		return PDSelector{Kind: PDAny, N: g.ordinal()}
	}
	return PDSelector{}
}
