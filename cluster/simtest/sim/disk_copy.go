package sim

import (
	"bytes"
	"errors"
	"slices"

	"ordeal/cluster"
	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/engine/simdisk"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/nemesis/target"
	"ordeal/raft"
	"ordeal/raft/watermark"
	"ordeal/system/store"
	"ordeal/world"
)

// A store can refuse an older copy of its disk only if it first hears from a witness: a node that
// has seen a higher watermark. In any other order, correct code may lose writes. The incarnation on
// a copy therefore runs outside the simulated network. It receives one packet that a witness has
// sent to the store, and all other packets from and to it count as lost.

// diskCopy implements target.DiskCopy.
type diskCopy struct {
	sim *Sim
	// owner is the store whose disk was copied.
	owner world.NodeID
	disk  *simdisk.Disk
	// hasJoined is true if the copy is readable, and records that PD has admitted its owner.
	hasJoined bool
	// watermark is the owner's watermark on the copy.
	watermark uint64
	// witnesses holds the incarnation of each store that has received a higher watermark.
	witnesses map[world.NodeID]*store.Store
	// packet is a packet from a witness to the owner, or nil.
	packet *world.Event
}

// CopyDisk implements target.Losses. Only the latest copy collects witnesses. A copy that cannot be
// read is no error, since a fault may have damaged the disk; it is wrong for no store.
func (dm *damage) CopyDisk(n world.NodeID) target.DiskCopy {
	if dm.lastCopy == nil {
		bus := dm.sim.cfg.Store.Events
		event.On(&bus.PacketReceived, func(e event.PacketReceived) { dm.lastCopy.onReceived(e) })
		event.On(&bus.MessageDeparted, func(e event.MessageDeparted) { dm.lastCopy.onDeparted(e) })
	}
	c := &diskCopy{sim: dm.sim, owner: n, disk: dm.sim.disk(n).Copy(), witnesses: map[world.NodeID]*store.Store{}}
	if eng, err := c.disk.Open(); err == nil {
		raw, _ := eng.Get(engine.StoreIdentKey())
		c.hasJoined = wire.MustDecode[ordealpb.StoreIdent](raw).GetRegistered()
		table := watermark.Load(eng)
		c.watermark = table.Written()
		c.powerOff()
	}
	dm.lastCopy = c
	return c
}

// powerOff closes the copy.
func (c *diskCopy) powerOff() { c.disk.Crash(c.disk.Position(), false /* torn */) }

// onReceived records the witnesses.
func (c *diskCopy) onReceived(e event.PacketReceived) {
	if c.packet != nil || e.Packet.GetSenderWatermark() <= c.watermark {
		return
	}
	sender := e.Packet.GetAlive().GetStoreId()
	if messages := e.Packet.GetRaft(); len(messages) > 0 {
		sender = messages[0].GetFromPeer().GetStoreId()
	}
	if world.NodeID(sender) == c.owner {
		c.witnesses[e.Store] = c.sim.store(e.Store).store
	}
}

// onDeparted keeps the first packet that a witness has addressed to the owner.
func (c *diskCopy) onDeparted(e event.MessageDeparted) {
	if c.packet != nil || e.To != c.owner || c.witnesses[e.Store] != c.sim.store(e.Store).store {
		return
	}
	pkt := &ordealpb.StorePacket{}
	if err := wire.Unmarshal(e.Payload, pkt); err != nil {
		return
	}
	// Other packets may have waited for a sync since before their sender became a witness.
	if pkt.GetAlive() != nil || slices.ContainsFunc(pkt.GetRaft(), isAppend) {
		from := world.Addr{Node: e.Store}
		c.packet = &world.Event{Kind: world.EventMessage, From: from, Payload: bytes.Clone(e.Payload)}
	}
}

// isAppend reports whether a message carries a leader's entries.
func isAppend(m *ordealpb.RaftMessage) bool {
	msg, err := raft.DecodeMessage(m.GetMessage())
	return err == nil && raft.KindOf(msg) == raft.KindAppend
}

// IsWrongFor implements target.DiskCopy.
func (c *diskCopy) IsWrongFor(n world.NodeID) bool {
	return c.hasJoined && (n != c.owner || c.packet != nil)
}

// Start implements target.DiskCopy.
func (c *diskCopy) Start(n world.NodeID) (refusal error) {
	refusal = c.run(n)
	c.powerOff()
	if c.sim.OnWrongDisk != nil {
		c.sim.OnWrongDisk(n, c.owner, refusal != nil)
	}
	return refusal
}

// run boots store n on the copy, and delivers the packet if it is addressed to that store. It
// returns the error with which the store stops.
func (c *diskCopy) run(n world.NodeID) (refusal error) {
	defer func() {
		panicked := recover()
		if err, _ := panicked.(error); errors.Is(err, cluster.ErrOutdated) {
			refusal = err
		} else if panicked != nil {
			panic(panicked)
		}
	}()
	cfg := c.sim.cfg
	cfg.Store.Events = nil // the invariants follow the store's own disk
	rng := c.sim.World.NewRand("disk copy", n)
	env := world.Env{Addr: world.Addr{Node: n}, Rand: rng, Nonce: rng.Uint64()}
	node := cluster.NewNode(cluster.NodeSpec{ID: n, Disk: c.disk, Config: cfg.ForNode})
	actors, err := node.Boot([]world.Env{env})
	if err == nil && n == c.owner {
		actors[0].Step(c.sim.World.Now(), []world.Event{*c.packet}, &world.Effects{})
	}
	return err
}
