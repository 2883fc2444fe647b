package nemesis

import (
	"regexp"
	"slices"
	"strings"

	"ordeal/world"
)

// Schedules call every node with RolePD "pd", so that one syntax serves all systems. The records of the
// faults use the names that the target gives these nodes.

// pdPattern matches the words with which the faults of this package name the nodes with RolePD.
var pdPattern = regexp.MustCompile(`\b(pd|PD|placement driver)\b`)

// severalServices stands for the nodes with RolePD if they belong to different services.
const severalServices = "service"

// serviceOf returns Node.Service of a node, which is "" if the target has no such node.
func serviceOf(t Target, id world.NodeID) string {
	all := t.Nodes()
	if i := slices.IndexFunc(all, func(n Node) bool { return n.ID == id }); i >= 0 {
		return all[i].Service
	}
	return ""
}

// pdService returns the name of the service of the nodes with RolePD, or "" if they have none.
func pdService(t Target) (name string) {
	for _, n := range t.Nodes() {
		switch {
		case n.Role != RolePD:
		case name == "":
			name = n.Service
		case name != n.Service:
			return severalServices
		}
	}
	return name
}

// serviceNamer returns a function that replaces "pd" in the texts of a record by the name of the target's
// service.
func serviceNamer(t Target) func(*world.FaultRecord) {
	service := pdService(t)
	if service == "" {
		return func(*world.FaultRecord) {}
	}
	names := strings.Fields(formatNodes(t, pdsOf(t)))
	return func(r *world.FaultRecord) {
		for _, name := range names {
			r.Named = strings.Replace(r.Named, " "+pdPrefix+" "+name, " "+name, 1) // the node's name suffices
		}
		for _, text := range []*string{&r.Named, &r.Description, &r.Evidence, &r.Skipped} {
			*text = pdPattern.ReplaceAllLiteralString(*text, service)
		}
	}
}
