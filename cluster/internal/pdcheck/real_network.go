package pdcheck

import (
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/invariants"
	"ordeal/internal/audit"
	"ordeal/internal/engine"
	"ordeal/internal/engine/simdisk"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
	"ordeal/pd"
	"ordeal/raft"
	"ordeal/world"
	"ordeal/world/sim"
)

const (
	// slowSyncTicks is the duration of a sync on a slow disk.
	slowSyncTicks = 5
	// exchangesMax bounds the rounds of messages between two ticks. A call needs about ten.
	exchangesMax = 1000
	// memberTimers is the number of a member's timers: one for Raft, and one for scheduling.
	memberTimers = 2
)

// The faults of a real member.
var (
	isolated    = &fault{variant: "partition/pd", impairs: world.LinksDegraded, text: "loses all packets of %s"}
	leaderless  = &fault{variant: "partition/pd", impairs: world.LinksDegraded, text: "cuts %s off from the leader"}
	leaderOnly  = &fault{variant: "partition/pd", impairs: world.LinksDegraded, text: "lets %s reach only the leader"}
	lossy       = &fault{variant: "net/delay", impairs: world.LinksDegraded, text: "loses one packet in the group of %s"}
	slowDisk    = &fault{variant: "disk/device", impairs: world.DiskImpaired, text: "slows the disk of %s down"}
	stalledDisk = &fault{variant: "disk/device", impairs: world.DiskImpaired, text: "stalls the disk of %s"}
	poweredOff  = &fault{variant: restartVariant, impairs: world.NodeDown, text: "cuts the power of %s"}
	wipedDisk   = &fault{variant: "corrupt/pd", impairs: world.DataDamaged, text: "wipes the disk of %s"}
	olderDisk   = &fault{variant: "corrupt/wrong-data", impairs: world.DataDamaged, text: "rolls the disk of %s back"}
	lostData    = &fault{variant: "disaster", impairs: world.DataDamaged, text: "destroys the data of %s and its group"}
)

// realMember is a member of PD with its machine.
type realMember struct {
	// Member is nil while the member is down.
	*pd.Member
	id     world.NodeID
	cfg    pd.Config
	disk   *simdisk.Disk
	engine *engine.Engine
	// isBooting is set until the first step of an incarnation.
	isBooting bool
	// inbox holds the events of the next step.
	inbox  []world.Event
	timers []timer
	// syncs holds the pending syncs, oldest first.
	syncs []pendingSync
	// stopReason is the error with which the member has stopped itself, or nil.
	stopReason error
}

// pendingSync is a sync that a member has requested at a tick.
type pendingSync struct {
	world.Barrier
	tick int
}

// realNetwork runs real members of PD. Its messages and syncs take no time, and time passes only in
// tick. Whatever does not happen before the next tick has therefore needed a timer.
type realNetwork struct {
	*exercise
	// property is the one that the current action checks.
	property checker.Property
	// members holds all members that were ever created, in the order of their IDs.
	members []*realMember
	// ticks is the time on the clocks of all members. A tick lasts roundTime.
	ticks int
	// packetsUntilLoss counts down to the packet between members that is lost. It is 0 if none is.
	packetsUntilLoss int
	// hasSentSnapshot is set if a packet of that countdown has held a snapshot.
	hasSentSnapshot bool
	// retryTicks is the time within which the members must make up for the loss. It is 0 until the
	// current action has lost its packet.
	retryTicks int
	// responses holds the responses to calls and to messages, by the ID of their request.
	responses map[uint64]*ordealpb.PDResponse
	// onStorePacket receives the messages to stores.
	onStorePacket func(world.NodeID, *ordealpb.StorePacket)
	pacer         audit.Pacer
}

// abandoned is the panic that ends an exercise of real members after its violation.
type abandoned struct{}

// require ends the exercise with a violation of the current property, unless the condition holds.
func (n *realNetwork) require(condition bool, format string, args ...any) {
	if !condition {
		n.report(n.property.Violation(format, args...))
		panic(abandoned{})
	}
}

// now returns the time on the members' clocks.
func (n *realNetwork) now() world.Time { return world.Time(time.Duration(n.ticks) * roundTime) }

// member returns the member on a node.
func (n *realNetwork) member(id world.NodeID) *realMember { return n.members[id-cluster.PDNode] }

// suffers reports whether m has a fault now.
func (n *realNetwork) suffers(m *realMember, f *fault) bool { return n.has(uint64(m.id), f) }

// tryStart starts a member that is down, unless it refuses its disk.
func (n *realNetwork) tryStart(m *realMember) (err error) {
	if m.engine, err = m.disk.Open(); err != nil {
		return err
	}
	env := world.Env{Addr: world.Addr{Node: m.id}, Rand: n.rng, Nonce: n.rng.Uint64()}
	n.World.Execute(m.id, func() { m.Member, err = pd.New(m.cfg, env, m.engine) })
	m.isBooting = err == nil
	return err
}

// start starts members that are down, and that must accept their disks.
func (n *realNetwork) start(members ...*realMember) {
	for _, m := range members {
		err := n.tryStart(m)
		n.require(err == nil, "%s does not start: %v", mention(m.id), err)
	}
	n.deliverAll()
}

// powerOff stops the member, which loses its unsynced writes.
func (m *realMember) powerOff() {
	m.disk.Crash(m.disk.Durable(), false /* torn */)
	*m = realMember{id: m.id, cfg: m.cfg, disk: m.disk}
}

// tick advances the clocks. The members' timers fire one member at a time, so votes never split.
func (n *realNetwork) tick() {
	n.Proc.Sleep(roundTime)
	n.ticks++
	for _, m := range n.members {
		m.timers = slices.DeleteFunc(m.timers, func(t timer) bool {
			isDue := t.at <= n.now()
			if isDue {
				m.inbox = append(m.inbox, world.Event{Kind: world.EventTimer, Token: t.token})
			}
			return isDue
		})
		n.deliverAll()
	}
}

// deliverAll runs the members until all of them wait for a tick.
func (n *realNetwork) deliverAll() {
	for exchanges, isBusy := 0, true; isBusy; exchanges++ {
		n.require(exchanges < exchangesMax, "PD's members exchange messages endlessly")
		isBusy = false
		for _, m := range n.members {
			n.completeSyncs(m)
			if len(m.inbox) > 0 || m.isBooting {
				n.step(m)
				isBusy = true
			}
		}
	}
}

// completeSyncs completes the syncs of m that are due.
func (n *realNetwork) completeSyncs(m *realMember) {
	for len(m.syncs) > 0 && !n.suffers(m, stalledDisk) {
		sync := m.syncs[0]
		if n.suffers(m, slowDisk) && n.ticks < sync.tick+slowSyncTicks {
			return
		}
		wire.Must(m.disk.Sync(), "sync") // the disk of a running member is open
		m.syncs = m.syncs[1:]
		m.inbox = append(m.inbox, world.Event{Kind: world.EventSynced, Token: sync.Token})
		n.transmit(m, sync.Then)
	}
}

// step passes the inbox to m, and carries out the effects.
func (n *realNetwork) step(m *realMember) {
	events := m.inbox
	m.inbox, m.isBooting = nil, false
	var out world.Effects
	var stopReason error
	n.World.Execute(m.id, func() {
		defer wire.Recover(&stopReason)
		m.Step(n.now(), events, &out)
	})
	if stopReason != nil {
		n.require(n.suffers(m, olderDisk), "%s has stopped: %v", mention(m.id), stopReason)
		m.powerOff()
		m.stopReason = stopReason
		return
	}

	for _, t := range out.Timers {
		m.timers = append(m.timers, timer{at: n.now().Add(t.Delay), token: t.Token})
	}
	for _, b := range out.Barriers {
		m.syncs = append(m.syncs, pendingSync{Barrier: b, tick: n.ticks})
	}
	for _, r := range out.Replies {
		n.World.TraceDelivery(sim.KindReply, m.id, r.To.Node, r.Call, r.Payload)
		n.responses[uint64(r.Call)] = wire.MustDecode[ordealpb.PDResponse](r.Payload)
	}
	n.transmit(m, out.Sends)
	n.audit(m)
}

// audit checks the timers of m, and audits it now and then. It always does so while m uses a list
// of members that it has not applied, because that state is rare and brief.
func (n *realNetwork) audit(m *realMember) {
	if len(m.timers) != memberTimers || m.timers[0].token == m.timers[1].token {
		n.require(false, "%s has the timers %v, want one of each of %d kinds", mention(m.id), m.timers, memberTimers)
	}
	if m.Contacts().GetVersion() > m.Members().GetVersion() {
		n.pacer = audit.Pacer{}
	}
	if r := n.pacer.AfterStep(m.Member, 1 /* work */); r != nil && r.Mismatch != nil {
		n.report(invariants.SelfConsistent.Violation("on %s, %s", mention(m.id), r.Mismatch))
		panic(abandoned{})
	}
}

// transmit passes messages to their receivers, unless a fault loses them.
func (n *realNetwork) transmit(from *realMember, sends []world.Send) {
	for _, s := range sends {
		to := s.To.Node
		if cluster.IsPD(to) && n.loses(from, n.member(to), s.Payload) {
			continue
		}
		n.World.TraceDelivery(sim.KindMessage, from.id, to, 0 /* call */, s.Payload)
		if cluster.IsPD(to) {
			ev := world.Event{Kind: world.EventMessage, From: world.Addr{Node: from.id}, Payload: s.Payload}
			n.member(to).inbox = append(n.member(to).inbox, ev)
			continue
		}
		packet := wire.MustDecode[ordealpb.StorePacket](s.Payload)
		n.responses[packet.GetPd().GetId()] = packet.GetPd()
		n.onStorePacket(to, packet)
	}
}

// loses reports whether a packet between two members is lost.
func (n *realNetwork) loses(from, to *realMember, payload []byte) bool {
	isCutOff := func(m, other *realMember) bool {
		if other.Term() != 0 {
			return n.suffers(m, isolated) || n.suffers(m, leaderless)
		}
		return n.suffers(m, isolated) || n.suffers(m, leaderOnly)
	}
	if to.Member == nil || isCutOff(from, to) || isCutOff(to, from) {
		return true
	}
	if n.packetsUntilLoss == 0 {
		return false
	}
	for _, raw := range wire.MustDecode[ordealpb.PDRequest](payload).GetPdPacket().GetRaft() {
		n.hasSentSnapshot = n.hasSentSnapshot || raft.KindOf(wire.MustDecode[raft.Message](raw)) == raft.KindSnapshot
	}
	n.packetsUntilLoss--
	if n.packetsUntilLoss > 0 {
		return false
	}
	// The next heartbeat reveals the loss of anything but a snapshot or its acknowledgment.
	n.retryTicks = raftHeartbeatTicks
	if n.hasSentSnapshot {
		n.retryTicks += snapshotResendTicks
	}
	return true
}

// await ticks until a condition holds, which must take at most limit ticks, plus retryTicks.
// The format names the awaited event.
func (n *realNetwork) await(limit int, holds func() bool, format string, args ...any) {
	n.Checked(n.property)
	n.deliverAll()
	for waited := 0; !holds(); waited++ {
		if waited >= limit+n.retryTicks {
			n.report(n.property.Violation(format, args...).Suffix(" takes more than %d ticks", waited))
			panic(abandoned{})
		}
		n.tick()
	}
}
