package nemesis

import (
	"ordeal/internal/phrase"
	"ordeal/world"
)

// The faults in this file hold or drop messages, and leave it to a step to change the region meanwhile.
// They name the region by its ID, because it may be one that only a lagging store still has.

// MessageDrop selects messages to drop.
type MessageDrop struct {
	// Type is the type of the messages, such as MsgApp or snapshot-chunk. The target defines the names.
	Type string
	// Region restricts the drop to the region with that ID, unless it is 0. Messages that name no region
	// are always dropped.
	Region uint64
	// To restricts the drop to the receiver with that ID, unless it is 0.
	To uint64
}

// The types of the messages with which a replica catches up.
const (
	LogMessages      = "MsgApp"
	SnapshotMessages = "snapshot-chunk"
)

// DroppedMessages is implemented by targets that can drop messages by their type.
type DroppedMessages interface {
	// DropMessages drops the selected messages until stop is called, which returns their number.
	DropMessages(MessageDrop) (stop func() (dropped uint64))
}

// needDroppedMessages is the capability that MessageDrop needs.
var needDroppedMessages = requirementOf[DroppedMessages]("dropping messages by their type")

// The forms of MessageDrop and heldMessages.
var (
	messageDropForm = form{
		text:      "drop-messages {Type} [of({Region:0..1000000000})] [to({To:0..1000000})]",
		prototype: MessageDrop{},
		written:   true,
		needs:     []requirement{needDroppedMessages},
		about: "drops all messages of a type, such as MsgApp; optionally only those of the region, or to " +
			"the store, with the given ID",
		step: "drops every {Type}[ of {Region}][ to {To}]",
	}
	heldMessagesForm = form{
		text:      "hold-messages {What:log|snapshot} of({Region:0..1000000000}) [to({To:0..1000000})]",
		prototype: heldMessages{},
		written:   true,
		about: "holds back the log or the next snapshot of the region with the given ID until the fault " +
			"ends; optionally only the log to the store with the given ID",
		step: "holds back the {What} of {Region}[ from {To}]",
	}
)

// apply drops the messages until the fault is healed.
func (f MessageDrop) apply(_ world.Proc, t Target) (Evidence, error) {
	stop := capability[DroppedMessages](t).DropMessages(f)
	impairNode(t, world.LinksDegraded, world.NodeID(f.To), droppedMessages, stop)
	return noteAddressees(t, f.Region, f.To), nil
}

// heldMessages holds back the log or the next snapshot of a region.
type heldMessages struct {
	// What is HeldLog or HeldSnapshot.
	What HeldKind
	// Region is the ID of the region.
	Region uint64
	// To is the ID of the store that gets no log, or 0 for all followers.
	To uint64
}

// apply holds the messages until the fault is healed.
func (f heldMessages) apply(_ world.Proc, t Target) (Evidence, error) {
	holdMessages(t, MessageSelector{Kind: f.What, Region: f.Region, Store: world.NodeID(f.To)})
	return noteAddressees(t, f.Region, f.To), nil
}

// noteAddressees notes the region and the store with the given IDs, unless they are 0, and returns
// evidence that mentions the region.
func noteAddressees(t Target, region, store uint64) Evidence {
	if store != 0 {
		noteNodes(t, "To", world.NodeID(store))
	}
	if region == 0 {
		return Evidence{}
	}
	note(t, regionField, phrase.Format("%s", phrase.Region(region)).String())
	return withoutEffect("%s", phrase.Region(region))
}
