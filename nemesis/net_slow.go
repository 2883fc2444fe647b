package nemesis

import (
	"math/rand/v2"
	"time"

	"ordeal/nemesis/target"
	"ordeal/world"
)

// needLinkDelays is the capability that slowLinks needs.
var needLinkDelays = requirementOf[target.Latencies]("slow links")

// slowLinksForm is the form of slowLinks. Only steps generate it.
var slowLinksForm = form{
	text:      "net slow [from {From}] to {Nodes} by {By:1ns..1h}",
	prototype: slowLinks{From: everyStore},
	needs:     []requirement{needLinkDelays},
	about:     "delays the messages from the first STORES, or from all, to the second by TIME, and keeps their order",
	step:      "delays the messages from {From} to {Nodes} by {By}",
}

// slowLinks makes stores learn of everything late, while the others hear from them at once. Unlike a
// store that is cut off, such a store keeps receiving responses, and so believes that it is up to date.
type slowLinks struct {
	// From selects the senders, and Nodes the receivers.
	From, Nodes Selector
	// By is the delay of each message.
	By time.Duration
}

// maxDelays implements latencyFault.
func (f slowLinks) maxDelays() (stall, network time.Duration) { return 0, f.By }

// apply slows the links until the fault is healed.
func (f slowLinks) apply(_ world.Proc, t target.Target) (Evidence, error) {
	nodes := f.Nodes.resolveUp(t)
	forEachPair(f.From.resolve(t), nodes, func(from, to world.NodeID) { delayLink(t, from, to, f.By) })
	return Evidence{Text: "slowed the links to " + formatNodes(t, nodes)}, nil
}

// needGarbledMessages is the capability that garbleFault needs.
var needGarbledMessages = requirementOf[target.Messages]("damaged messages")

// garbleForm is the form of garbleFault. Only steps generate it.
var garbleForm = form{
	text:      "net garble pick({Pick})",
	prototype: garbleFault{},
	needs:     []requirement{needGarbledMessages},
	about: "corrupts snapshot chunks, and sends copies of messages to wrong stores; PICK is the seed " +
		"that selects them",
	step: "corrupts snapshot chunks, and sends copies of messages to wrong nodes",
}

// garbleFault damages and misdirects some messages between all stores.
type garbleFault struct {
	// Pick seeds the choice of the messages.
	Pick uint64
}

// apply damages messages until the fault is healed.
func (f garbleFault) apply(_ world.Proc, t target.Target) (Evidence, error) {
	stop := capability[target.Messages](t).GarbleMessages(rand.New(rand.NewPCG(f.Pick, 0)))
	impairNode(t, world.LinksDegraded, target.AnyNode, unit{"packet", "garbled"}, stop)
	return Evidence{}, nil
}
