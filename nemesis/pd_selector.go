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
	N    uint64
}

// String returns the selector in schedule syntax.
func (w PDSelector) String() string {
	switch w.Kind {
	case PDLeader:
		return "leader"
	case PDAny:
		return fmt.Sprintf("any(%d)", w.N)
	}
	return "all"
}

func (w *PDSelector) read(s *scanner) bool {
	start := s.pos
	switch s.word() {
	case "all":
		*w = PDSelector{}
		return true
	case "leader":
		*w = PDSelector{Kind: PDLeader}
		return true
	case "any":
		w.Kind = PDAny
		return s.literal("(") && s.number(&w.N, ordinal) && s.literal(")")
	}
	s.pos = start
	return s.miss(start, "all", "leader", "any(K)")
}

// resolve returns the selected members in ascending order, or the reason why there are none.
func (w PDSelector) resolve(t Target) (nodes []world.NodeID, why string) {
	switch w.Kind {
	case PDLeader:
		if leader := pdLeader(t); leader != 0 {
			return []world.NodeID{leader}, ""
		}
		return nil, "the placement driver has no known leader"
	case PDAny:
		return []world.NodeID{pick(pdsOf(t), w.N)}, ""
	}
	return pdsOf(t), ""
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

// member returns a random PD selector with the given weights. With a single member it always
// selects all.
func (d *generator) member(leader, one, all float64) PDSelector {
	if d.opts.PDs < 2 {
		return PDSelector{}
	}
	switch d.weighted([]float64{leader, one, all}) {
	case 0:
		return PDSelector{Kind: PDLeader}
	case 1:
		return PDSelector{Kind: PDAny, N: d.ordinal()}
	}
	return PDSelector{}
}
