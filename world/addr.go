package world

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// ParseAddr parses an address in the format of Addr.String.
func ParseAddr(s string) (Addr, error) {
	node, actor, ok := strings.Cut(s, "/")
	if !ok {
		return Addr{}, fmt.Errorf("parse address %q: want node/actor, such as 3/0", s)
	}
	n, err := strconv.ParseUint(node, 10, 64)
	if err != nil {
		return Addr{}, fmt.Errorf("parse address %q: node %q is not a number", s, node)
	}
	a, err := strconv.ParseUint(actor, 10, 16)
	if err != nil {
		return Addr{}, fmt.Errorf("parse address %q: actor %q is not a number below %d", s, actor, math.MaxUint16+1)
	}
	return Addr{Node: NodeID(n), Actor: uint16(a)}, nil
}
