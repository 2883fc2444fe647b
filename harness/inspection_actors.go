package harness

import (
	"cmp"
	"fmt"
	"os"
	"slices"

	"ordeal/checker/report"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
	"ordeal/world/sim"
)

// MessageDescriber is implemented by a System of actors that can explain its packets. Without it,
// the diagrams of a report show only their kinds and sizes.
type MessageDescriber interface {
	// NodeName returns the name of any node, even of one that has left the cluster. isServer is
	// false for a client, and for a node of the harness.
	NodeName(id world.NodeID) (name string, isServer bool)
	// DescribeMessages returns the messages in a packet, with the fields Text, Region and About. A
	// reply inherits the last two from its request unless it has them.
	DescribeMessages(p world.Packet) []report.Message
}

// actorInspector performs an Inspection in a simulated world of actors.
type actorInspector struct {
	*runs.Inspection
	env *environment
	// describer is the system, or the inspector itself if the system is no MessageDescriber.
	describer MessageDescriber
	// journeys holds the latest packets, up to twice runs.MessagesMax.
	journeys []sim.Journey
	// activities holds the latest activities of the nodes, up to twice runs.MessagesMax.
	activities []Activity
	// stacks holds one copy of each of their stacks.
	stacks map[activityStack]*activityStack
	// held is set once the process has waited for a debugger.
	held bool
}

// inspect makes the environment's world perform an inspection of the system.
func (e *environment) inspect(in *runs.Inspection, system System) {
	e.inspector = &actorInspector{Inspection: in, env: e}
	e.inspector.describer = e.inspector
	if describer, ok := system.(MessageDescriber); ok {
		e.inspector.describer = describer
	}
	e.sim.SetInspector(e.inspector)
	if in.FailedAt != 0 {
		e.inspector.stacks = map[activityStack]*activityStack{}
		e.testbed.OnActivity = e.inspector.onActivity
	}
}

// Running implements sim.Inspector.
func (in *actorInspector) Running(node world.NodeID) {
	if in.Hold == nil || in.env.sim.Now() < in.Hold.At {
		return
	}
	sim.Seconds = in.env.sim.Now().Seconds()
	sim.Node, _ = in.describer.NodeName(node)
	if in.held {
		return
	}
	in.held = true
	if err := in.Attach(runs.HeldProcess{PID: os.Getpid()}); err != nil {
		panic(fmt.Sprintf("wait for a debugger: %v", err))
	}
}

// Ended implements sim.Inspector.
func (in *actorInspector) Ended(j sim.Journey) {
	if !in.KeepsMessagesAt(j.At) {
		return
	}
	if len(in.journeys) == 2*runs.MessagesMax {
		in.journeys = slices.Delete(in.journeys, 0, runs.MessagesMax)
	}
	in.journeys = append(in.journeys, j)
}

// messages returns the messages of the packets that have arrived or were lost, in that order.
func (in *actorInspector) messages() (all []report.Message) {
	requests := map[world.CallID]report.Message{}
	journeys := in.journeys[max(0, len(in.journeys)-runs.MessagesMax):]
	all = make([]report.Message, 0, 2*len(journeys)) // few packets have more than one message
	for _, j := range journeys {
		for _, m := range in.describe(j) {
			if j.Kind == world.PacketRequest {
				requests[j.Call] = m
			} else if j.Call != 0 {
				m.Region = cmp.Or(m.Region, requests[j.Call].Region)
				m.About = cmp.Or(m.About, requests[j.Call].About)
			}
			all = append(all, in.withJourney(m, j))
		}
	}
	return all
}

// describe returns the messages of a journey. Those in its rest have another journey.
func (in *actorInspector) describe(j sim.Journey) []report.Message {
	messages := in.describer.DescribeMessages(j.Packet)
	if j.Rest == nil {
		return messages
	}
	j.Payload = j.Rest
	for _, passed := range in.describer.DescribeMessages(j.Packet) {
		if i := slices.Index(messages, passed); i >= 0 {
			messages = slices.Delete(messages, i, i+1)
		}
	}
	return messages
}

// withJourney returns a message with its times and its parties.
func (in *actorInspector) withJourney(m report.Message, j sim.Journey) report.Message {
	party := func(id world.NodeID) string {
		name, isServer := in.describer.NodeName(id)
		if isServer {
			return name
		}
		m.Text += " (" + name + ")"
		return report.Clients
	}
	m.From = party(j.From)
	m.To = party(j.To)
	// A node calls itself for a client whose connection it terminates, as one of gRPC.
	if j.From == j.To && j.Kind == world.PacketRequest {
		m.From = report.Clients
	} else if j.From == j.To && j.Call != 0 {
		m.To = report.Clients
	}
	m.Sent = j.At
	m.Loss = j.Loss
	if j.Loss == "" {
		m.Arrived = j.At.Add(j.Took)
	}
	return m
}

// NodeName implements MessageDescriber.
func (in *actorInspector) NodeName(id world.NodeID) (name string, isServer bool) {
	if t := in.env.target; t != nil {
		if n := xslices.Find(t.Nodes(), func(n target.Node) bool { return n.ID == id }); n.Name != "" {
			return n.Name, n.Role != target.RoleClient
		}
	}
	if id > nodesMax {
		return "harness", false
	}
	return in.env.nodeName(id), true
}

// DescribeMessages implements MessageDescriber.
func (*actorInspector) DescribeMessages(p world.Packet) []report.Message {
	return []report.Message{{Text: fmt.Sprintf("%v of %d bytes", p.Kind, len(p.Payload))}}
}
