package report

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Node is a server of the system under test.
type Node struct {
	ID world.NodeID
	// Name is the name in the node's log lines, such as "n2".
	Name string
}

// nodeName returns the name of a node. The default is that of a store, such as "s2".
func (d *Data) nodeName(id world.NodeID) string {
	if i := slices.IndexFunc(d.Nodes, func(n Node) bool { return n.ID == id }); i >= 0 {
		return d.Nodes[i].Name
	}
	return storeName(id)
}

// Checkers and schedules know nodes only by their IDs. These patterns capture the ID. They also
// match quoted strings, which hold the user's data and must stay as they are.
var (
	storeInMessage = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\bstore (\d+)\b`)
	storeInFault   = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|/\S+|\bstore\((\d+)\)|\b(?:store |s)(\d+)\b`)
)

// withNodeNames returns a copy of d whose texts call each node by its name, and whose faults name the
// nodes and regions that they have chosen.
func (d Data) withNodeNames() Data {
	if len(d.Nodes) == 0 {
		return d
	}
	d.Reasons = xslices.Map(d.Reasons, func(r string) string { return d.rename(storeInMessage, r) })
	d.Violations = xslices.Map(d.Violations, d.renameInViolation)
	if d.Cause != nil {
		d.Cause = new(d.renameInViolation(*d.Cause))
	}
	d.Faults = xslices.Map(d.Faults, func(f world.FaultRecord) world.FaultRecord { return NameNodesOfFault(f, d.Nodes) })
	return d
}

// NameNodes returns a checker's message with the names that a report gives to the nodes.
func NameNodes(message string, nodes []Node) string {
	if len(nodes) == 0 {
		return message
	}
	return (&Data{Nodes: nodes}).rename(storeInMessage, message)
}

// NameNodesOfFault returns a fault whose evidence calls the nodes by the names that a report gives them.
// FaultRecord.Fault stays as a schedule spells it.
func NameNodesOfFault(f world.FaultRecord, nodes []Node) world.FaultRecord {
	if len(nodes) == 0 {
		return f
	}
	d := &Data{Nodes: nodes}
	f.Named = d.rename(storeInFault, f.Named)
	f.Evidence = d.rename(storeInFault, f.Evidence)
	f.Skipped = d.rename(storeInFault, f.Skipped)
	return f
}

// renameInViolation returns v with the names of nodes in place of their IDs.
func (d *Data) renameInViolation(v checker.Violation) checker.Violation {
	v.Headline = d.rename(storeInMessage, v.Headline)
	v.Message = d.rename(storeInMessage, v.Message)
	v.Events = xslices.Map(v.Events, func(e checker.Event) checker.Event {
		return checker.Event{At: e.At, Text: d.rename(storeInMessage, e.Text)}
	})
	return v
}

// rename replaces each match of pattern that captures an ID with the name of that node.
func (d *Data) rename(pattern *regexp.Regexp, text string) string {
	if pattern == storeInMessage && !strings.Contains(text, "store ") {
		return text // a run has thousands of actions
	}
	return pattern.ReplaceAllStringFunc(text, func(match string) string {
		id, err := strconv.Atoi(strings.Join(pattern.FindStringSubmatch(match)[1:], ""))
		if err != nil {
			return match
		}
		return d.nodeName(world.NodeID(id))
	})
}
