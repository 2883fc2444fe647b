package sim

import (
	"ordeal/internal/kv/event"
	"ordeal/world"
	worldsim "ordeal/world/sim"
)

// This file publishes the events of event.MachineTopics, for stores and PD members.

// diskPublisher publishes the changes of a node's disk. It implements simdisk.Observer.
type diskPublisher struct {
	node world.NodeID
	bus  *event.Bus
}

func (p diskPublisher) Put(commit uint64, key, value []byte) {
	event.Publish(&p.bus.KeyWritten, event.KeyWritten{Store: p.node, Commit: commit, Key: key, Value: value})
}

func (p diskPublisher) PutEntry(commit, region, index uint64) {
	event.Publish(&p.bus.EntryWritten, event.EntryWritten{Store: p.node, Commit: commit, Region: region, Index: index})
}

func (p diskPublisher) Recovered(commit uint64) {
	event.Publish(&p.bus.DiskRecovered, event.DiskRecovered{Store: p.node, Commit: commit})
}

func (p diskPublisher) Wiped() { event.Publish(&p.bus.DiskWiped, event.DiskWiped{Store: p.node}) }

// machineKind describes the stores, or the PD members.
type machineKind struct {
	isPD bool
	// bus receives the events of these nodes.
	bus *event.Bus
	// message is the format of the one-way messages to them.
	message event.Format
	// request and response are the formats of the calls to them.
	request, response event.Format
}

// kindOfMachine returns the kind of a node. It returns false unless n is a store or a PD member.
func (c *Sim) kindOfMachine(n world.NodeID) (machineKind, bool) {
	if c.pdDisk(n) != nil {
		return machineKind{
			isPD:     true,
			bus:      &c.cfg.PD.Events.Bus,
			message:  event.FormatPDRequest,
			request:  event.FormatPDRequest,
			response: event.FormatPDResponse,
		}, true
	}
	return machineKind{
		bus:      c.cfg.Store.Events,
		message:  event.FormatStorePacket,
		request:  event.FormatRequest,
		response: event.FormatResponse,
	}, c.store(n) != nil
}

// publishRequests publishes the calls among the events of a node's turn.
func (c *Sim) publishRequests(n world.NodeID, in []world.Event) {
	for i := range in {
		ev := &in[i]
		if ev.Kind != world.EventRequest {
			continue
		}
		if kind, ok := c.kindOfMachine(n); ok {
			event.Publish(&kind.bus.RequestHandled, event.RequestHandled{
				Store:   n,
				Call:    ev.Call,
				Format:  kind.request,
				Payload: ev.Payload,
			})
		}
	}
}

// publishDeparture publishes a message or a response. It omits messages to nodes that do not exist,
// whose format is unknown.
func (c *Sim) publishDeparture(d worldsim.Departure) {
	sender, ok := c.kindOfMachine(d.From)
	if !ok {
		return
	}
	e := event.MessageDeparted{
		Store:   d.From,
		FromPD:  sender.isPD,
		To:      d.To,
		Call:    d.Call,
		Format:  sender.response,
		Payload: d.Payload,
	}
	if d.Call == 0 {
		receiver, ok := c.kindOfMachine(d.To)
		if !ok {
			return
		}
		e.Format = receiver.message
	}
	event.Publish(&sender.bus.MessageDeparted, e)
}
