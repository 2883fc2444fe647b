package fault

import (
	"fmt"
	"regexp"
	"slices"

	"ordeal/nemesis/target"
	"ordeal/world"
)

// Side places the clients or the PD members in a partition. The zero value puts them all in the
// second group.
type Side struct {
	// Both connects the nodes to both groups. In is then ignored.
	Both bool
	// In is a bit mask of the nodes in the first group. The others are in the second.
	In uint64
}

// The named sides.
var (
	SideBoth = Side{Both: true}
	SideIn   = Side{In: ^uint64(0)}
	SideOut  = Side{}
)

// String returns the side in schedule syntax.
func (s Side) String() string {
	switch {
	case s.Both:
		return "both"
	case s == SideIn:
		return "in"
	case s == SideOut:
		return "out"
	}
	return fmt.Sprintf("%#x", s.In)
}

// Read parses a named side or a mask.
func (s *Side) Read(from *Scanner) bool {
	switch from.OneOf([]string{"in", "out", "both"}) {
	case 0:
		*s = SideIn
	case 1:
		*s = SideOut
	case 2:
		*s = SideBoth
	default:
		*s = Side{}
		return from.Number(&s.In, "0x0..")
	}
	return true
}

// Split returns the nodes that join the first group and those that join the second. Nodes that
// reach both groups join neither.
func (s Side) Split(nodes []world.NodeID) (first, second []world.NodeID) {
	if s.Both {
		return nil, nil
	}
	return target.SplitByMask(s.In, nodes)
}

// Endpoint names one end of a link.
type Endpoint struct {
	// Word is one of endpointWords.
	Word string
	// N is the ID of a store or another node, the position of a PD member from 1, or the index of a client.
	N uint64
}

// endpointWords lists the words of endpoints. The last is for the nodes that a target does not list, such
// as the one from which the nemesis sends its commands.
var endpointWords = []string{"store", "pd", "client", "node"}

// EndpointOf returns the name of a node.
func EndpointOf(t target.Target, id world.NodeID) Endpoint {
	if slices.Contains(target.StoresOf(t), id) {
		return Endpoint{Word: "store", N: uint64(id)}
	}
	if i := slices.Index(target.PDsOf(t), id); i >= 0 {
		return Endpoint{Word: "pd", N: uint64(i + 1)}
	}
	if i := slices.Index(target.ClientsOf(t), id); i >= 0 {
		return Endpoint{Word: "client", N: uint64(i)}
	}
	return Endpoint{Word: "node", N: uint64(id)}
}

// String returns the endpoint in schedule syntax.
func (e Endpoint) String() string { return fmt.Sprintf("%s(%d)", e.Word, e.N) }

// name returns the name of the endpoint's node. t may be nil.
func (e Endpoint) name(t target.Target) string {
	if e.Word == "store" {
		return storeName(t, e.N)
	}
	if t != nil {
		for _, n := range t.Nodes() {
			if EndpointOf(t, n.ID) == e {
				return target.NameOf(t, n.ID)
			}
		}
	}
	return fmt.Sprint(e.Word, " ", e.N)
}

// Read parses the result of String.
func (e *Endpoint) Read(s *Scanner) bool {
	i := s.OneOf(endpointWords)
	if i < 0 {
		return false
	}
	e.Word = endpointWords[i]
	return s.argument(&e.N, ordinalRange)
}

var functionPattern = regexp.MustCompile(`^\S+\.\S*`)

// readSite parses a site such as "main.syncPath under main.snapshot".
func readSite(s *world.Site, in *Scanner) bool {
	readName := func(to *string) bool {
		in.SkipSpace()
		*to = in.Take(functionPattern)
		return *to != "" || in.RecordExpected(in.Pos, "a function such as main.snapshot")
	}
	if !readName(&s.Function) {
		return false
	}
	in.SkipSpace()
	return !in.Literal("under") || readName(&s.Caller)
}
