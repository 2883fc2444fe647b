package catalog

import (
	"ordeal/internal/phrase"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Unlike DelayMessages, these faults only drop or hold messages, and leave it to a step to change
// the region meanwhile. They name the region by its ID, because it may be one that only a lagging
// store still has.

// MessageDrop is the fault that drops the selected messages.
type MessageDrop target.DropSelector

// LogMessages is the type of the messages that replicate a log.
const LogMessages = "MsgApp"

var needDroppedMessages = fault.Requires[target.Internals]("dropping messages by their type")

// The forms of MessageDrop and HeldMessages.
var (
	messageDropForm = fault.Form{
		Text:      "drop-messages {Type} [of({Region:0..1000000000})] [to({To:0..1000000})] [nth({Nth:0..1000})]",
		Prototype: MessageDrop{},
		Written:   true,
		Needs:     []fault.Requirement{needDroppedMessages},
		About: "drops all messages of a type, such as MsgApp; optionally only those of the region, or to " +
			"the store, with the given ID, or only the nth of them. Unlike the types of single messages, " +
			"TYPE has hyphens for underscores, as in region-heartbeat-request",
		Step: "drops messages of the type {Type}[ of {Region}][ to {To}][, but only number {Nth}]",
	}
	heldMessagesForm = fault.Form{
		Text:      "hold-messages {What:log|snapshot|votes} of({Region:0..1000000000}) [to({To:0..1000000})]",
		Prototype: HeldMessages{},
		Written:   true,
		About: "holds back the log or the next snapshot of the region with the given ID until the fault " +
			"ends; optionally only the log to the store with the given ID. With votes, it holds that " +
			"store's vote requests, and drops the region's messages to it",
		Step: "holds back the {What} of {Region}[ from {To}]",
	}
)

// Inject implements fault.Fault.
func (f MessageDrop) Inject(s *fault.Scope) (fault.Evidence, error) {
	stop := s.Capability[target.Internals]().DropMessages(target.DropSelector(f))
	s.ImpairNode(world.LinksDegraded, world.NodeID(f.To), fault.DroppedMessages, stop)
	return noteAddressees(s, f.Region, f.To), nil
}

// HeldMessages holds back the log, the next snapshot or the vote requests of a region.
type HeldMessages struct {
	// What is the kind of the messages.
	What target.HeldKind
	// Region is the ID of the region.
	Region uint64
	// To is the ID of the store of target.MessageSelector.
	To uint64
}

// Inject implements fault.Fault.
func (f HeldMessages) Inject(s *fault.Scope) (fault.Evidence, error) {
	s.HoldMessages(target.MessageSelector{Kind: f.What, Region: f.Region, Store: world.NodeID(f.To)})
	return noteAddressees(s, f.Region, f.To), nil
}

// noteAddressees notes the region and the store with the given IDs, unless they are 0, and returns
// evidence that mentions the region.
func noteAddressees(s *fault.Scope, region, store uint64) fault.Evidence {
	if store != 0 {
		s.NoteNodes("To", world.NodeID(store))
	}
	if region == 0 {
		return fault.Evidence{}
	}
	s.Note(fault.RegionField, phrase.Format("%s", phrase.Region(region)).String())
	return fault.WithoutEffect("%s", phrase.Region(region))
}
