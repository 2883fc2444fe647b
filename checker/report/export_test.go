//go:build long

package report

import (
	"slices"
	"strings"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// DrawnRequest is a request as the picture of a failure shows it.
type DrawnRequest struct {
	// Node is the name of its lane, and Via that of the node that has forwarded it, or "".
	Node, Via      string
	Sent, Returned world.Time
	// Key and Value are those of its first operation in the counterexample.
	Key, Value string
	IsUnknown  bool
}

// Drawn returns what the picture of the first violation places on the lanes of the nodes. It also counts the
// requests without a lane.
func Drawn(d *Data) (requests []DrawnRequest, unplaced int, roles []Role, impairments []world.Impairment) {
	steps, _ := listSteps(d)
	il := illustrate(d, steps)
	for _, s := range il.steps {
		impairments = append(impairments, s.impairments...)
		if len(s.ops) == 0 {
			continue
		}
		if s.node == 0 {
			unplaced++
			continue
		}
		o := il.v.Ops[s.ops[0]]
		_, via, _ := strings.Cut(s.Actor, " via ")
		requests = append(requests, DrawnRequest{
			Node: d.nodeName(s.node), Via: via, Sent: s.from, Returned: s.to, Key: o.Key, Value: o.Value, IsUnknown: s.isUnknown,
		})
	}
	roles = xslices.Filter(il.roles(), func(r Role) bool { return slices.Contains(il.nodes, r.Node) })
	return requests, unplaced, roles, impairments
}

// NodeName exposes Data.nodeName.
var NodeName = (*Data).nodeName
