package sim

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/cespare/xxhash/v2"

	"ordeal/world"
)

// node is a simulated machine. Procs and unused addresses also have a node, which serves only as a
// network endpoint.
type node struct {
	id    world.NodeID
	index int // index in World.nodes
	// linkRand is the random source that all of the node's DegradeLinks faults share.
	linkRand *rand.Rand
	links    []*link // by index of the destination; nil if never used
	// port limits the rate of the links from and to the node.
	port port
	// preemptionRand draws the preemptions of the node's actors and procs. It is nil until its first use.
	preemptionRand *rand.Rand

	// The remaining fields are valid only after AddNode. added is set by AddNode, and stays set
	// after RemoveNode.
	added bool
	// spec is the argument of AddNode, or zero after RemoveNode.
	spec        world.Node
	clock       nodeClock
	crashRand   *rand.Rand // decides which commits survive a crash
	disk        world.Disk // nil if the node has no disk
	syncs       syncQueue
	taskRand    *rand.Rand // determines the durations of tasks
	tasks       taskQueue
	incarnation uint64 // counts boots
	// up is set from a successful boot until the next crash.
	up bool
	// paused is set during a pause. The node still counts as up.
	paused bool
	// actors is indexed by actor number. It is nil while the node is down.
	actors []actor
	// processor makes turns take time.
	processor processor
	// stall is the extra duration of the current turn.
	stall time.Duration
	// stalledUntil is the earliest time of the node's next turn.
	stalledUntil world.Time
	// deferred applies the effects of the turns whose stall ended during a pause, and the releases of links.
	deferred []func()
	// pendingCalls holds the requests that this incarnation has received and not replied to.
	pendingCalls map[world.CallID]struct{}
	procCounts   map[string]uint64 // number of procs started on this node, by name
}

// actor is an actor with its inbox.
type actor struct {
	impl world.Actor
	// inbox holds the events for the next turn, in the order of their arrival.
	inbox  []world.Event
	sums   []uint64 // hashes of the inbox's payloads, under Config.CheckPayloads
	queued bool     // a turn is in the queue, or held
	held   bool     // a turn waits for the end of a pause
	// tasksEnd is the time at which the actor's last task ends.
	tasksEnd world.Time
}

// accepts reports whether the actor that ev is addressed to is running in the intended incarnation.
func (n *node) accepts(ev *event) bool {
	sameIncarnation := ev.incarnation == 0 || ev.incarnation == n.incarnation
	return n.up && sameIncarnation && int(ev.actor) < len(n.actors)
}

// isRunning reports whether the node is up in the given incarnation.
func (n *node) isRunning(incarnation uint64) bool { return n.up && n.incarnation == incarnation }

// node returns the node with the given ID, and creates it on first use.
func (w *World) node(id world.NodeID) *node {
	cached := &w.nodeCache[id%world.NodeID(len(w.nodeCache))]
	if *cached != nil && (*cached).id == id {
		return *cached
	}
	n := w.nodesByID[id]
	if n == nil {
		n = &node{
			id:           id,
			index:        len(w.nodes),
			port:         port{bandwidth: w.cfg.Bandwidth},
			procCounts:   map[string]uint64{},
			pendingCalls: map[world.CallID]struct{}{},
		}
		w.nodesByID[id] = n
		w.nodes = append(w.nodes, n)
	}
	*cached = n
	return n
}

// AddNode adds a machine to the world and boots it. It fails if spec is invalid, the ID is in use
// or Boot fails. After a failed boot the node exists but is down.
func (w *World) AddNode(spec world.Node) error {
	w.mustNotStep("AddNode")
	switch {
	case spec.ID == 0:
		return fmt.Errorf("add node %q: ID 0 is reserved", spec.Name)
	case spec.Boot == nil:
		return fmt.Errorf("add node %d: missing Boot", spec.ID)
	case spec.Actors < 1 || spec.Actors > procActor:
		return fmt.Errorf("add node %d: %d actors, want 1 to %d", spec.ID, spec.Actors, procActor)
	}
	n := w.node(spec.ID)
	if n.added {
		return fmt.Errorf("add node %d: node already exists", spec.ID)
	}
	n.added = true
	n.spec = spec
	n.disk = spec.Disk
	n.clock = newNodeClock(w.cfg.Seed, n.id, w.cfg.ClockDrift)
	n.crashRand = w.newStream("crash", uint64(n.id))
	n.syncs.rng = w.newStream("disk", uint64(n.id))
	n.taskRand = w.newStream("task", uint64(n.id))
	n.syncs.durable = n.position() // data that predates the world is durable
	n.syncs.bandwidth = w.cfg.Disk.Bandwidth
	n.syncs.charged = n.writtenBytes()
	return w.boot(n)
}

// Restart boots a node that is down.
func (w *World) Restart(id world.NodeID) error {
	w.mustNotStep("Restart")
	n := w.node(id)
	switch {
	case !n.added:
		return fmt.Errorf("restart node %d: no such node", id)
	case n.isRemoved():
		return fmt.Errorf("restart node %d: node was removed", id)
	case n.up:
		return fmt.Errorf("restart node %d: already up", id)
	}
	return w.boot(n)
}

// RemoveNode permanently removes a machine and its disk, whether it is up or down. Messages to it
// are dropped from then on, and only ReplaceNode can reuse its ID.
func (w *World) RemoveNode(id world.NodeID) error {
	w.mustNotStep("RemoveNode")
	n := w.node(id)
	if !n.added || n.isRemoved() {
		return fmt.Errorf("remove node %d: no such node", id)
	}
	if n.up {
		w.crash(n)
		w.notifyPower(n, nil)
	}
	n.spec = world.Node{}
	n.disk = nil
	n.syncs = syncQueue{}
	n.links = nil
	n.linkRand = nil
	for _, o := range w.nodes {
		if n.index < len(o.links) {
			o.links[n.index] = nil
		}
	}
	return nil
}

// ReplaceNode is like AddNode, but also accepts the ID of a removed machine. It is for a system that
// starts over, in which no other node remembers that machine.
func (w *World) ReplaceNode(spec world.Node) error {
	if n := w.nodesByID[spec.ID]; n != nil && n.isRemoved() {
		n.added = false
	}
	return w.AddNode(spec)
}

// isRemoved reports whether RemoveNode has removed the machine.
func (n *node) isRemoved() bool { return n.added && n.spec.Boot == nil }

// Up reports whether a node exists and is running.
func (w *World) Up(id world.NodeID) bool { return w.node(id).up }

// Incarnation returns the incarnation number of a running node, which counts its boots from 1. It
// returns 0 if the node is not running.
func (w *World) Incarnation(id world.NodeID) uint64 {
	if !w.Up(id) {
		return 0
	}
	return w.node(id).incarnation
}

// boot starts a new incarnation, whose actors get fresh random streams and a first turn without
// events. A failpoint that crashes the node in Boot leaves it down, and is not an error.
func (w *World) boot(n *node) error {
	n.incarnation++
	n.stall = 0
	n.processor.remaining = 0
	n.stalledUntil = 0
	envs := make([]world.Env, n.spec.Actors)
	for i := range envs {
		ids := []uint64{uint64(n.id), uint64(i), n.incarnation}
		envs[i] = world.Env{
			Addr:  world.Addr{Node: n.id, Actor: uint16(i)},
			Rand:  w.newStream("actor", ids...),
			Nonce: max(1, deriveSeed(w.cfg.Seed, "nonce", ids...)),
			Usage: func() world.Usage {
				return world.Usage{Elapsed: time.Duration(w.now), Turns: n.processor.used, Disk: n.syncs.used}
			},
		}
	}
	w.tracer.add(TraceEvent{Time: w.now, Kind: KindBoot, Node: n.id, Ref: n.incarnation})

	if w.inspector != nil {
		w.inspector.Running(n.id)
	}
	w.stepping = n
	w.steppingActor = 0
	var impls []world.Actor
	var err error
	crash := w.executeOrCrash(n, func() { impls, err = n.spec.Boot(envs) })
	w.stepping = nil
	if crash != nil {
		w.selfCrash(n, crash)
		return nil
	}
	if err == nil && len(impls) != n.spec.Actors {
		err = fmt.Errorf("got %d actors, want %d", len(impls), n.spec.Actors)
	}
	if err != nil {
		if n.disk != nil {
			// Close the disk, so that another boot attempt starts from the same state.
			err = errors.Join(err, n.disk.Close())
		}
		w.notifyPower(n, &world.Crash{Node: n.id, Point: BootFailed})
		return fmt.Errorf("boot node %d: %w", n.id, err)
	}

	n.up = true
	n.actors = make([]actor, len(impls))
	for i, impl := range impls {
		n.actors[i].impl = impl
		w.scheduleTurn(n, uint16(i))
	}
	w.notifyPower(n, nil)
	return nil
}

// crashFromPanic converts a recovered world.Crash of this node, or a failure of its disk, to a
// crash. It re-panics with any other value while the original frames are still on the stack, so
// that the stack trace includes them.
func (n *node) crashFromPanic(recovered any) *world.Crash {
	if recovered == nil {
		return nil
	}
	if f, ok := recovered.(world.DiskFailure); ok {
		return &world.Crash{Node: n.id, Point: f.DiskFailure()}
	}
	c, ok := recovered.(world.Crash)
	if !ok || c.Node != n.id {
		panic(recovered)
	}
	return &c
}

// post adds an event to an actor's inbox. sum is the hash of its payload.
func (w *World) post(n *node, to uint16, ev world.Event, sum uint64) {
	a := &n.actors[to]
	a.inbox = append(a.inbox, ev)
	if w.cfg.CheckPayloads {
		a.sums = append(a.sums, sum)
	}
	if !a.queued {
		w.scheduleTurn(n, to)
	}
}

// scheduleTurn schedules a turn of an actor.
func (w *World) scheduleTurn(n *node, to uint16) {
	n.actors[to].queued = true
	ev := event{kind: KindTurn, to: n, actor: to, incarnation: n.incarnation}
	w.queue.pushMonotonic(w.timeAfter(w.cfg.TurnDelay), &ev)
}

// runTurn steps an actor with its inbox and converts the effects to events. If a failpoint crashes
// the node during the step, all of the step's effects are dropped.
func (w *World) runTurn(n *node, actorID uint16) {
	a := &n.actors[actorID]
	a.queued = false
	n.processor.beginTurn(len(a.inbox))
	out := &w.effects
	w.stepping = n
	w.steppingActor = actorID
	crash := w.executeOrCrash(n, func() { a.impl.Step(n.clock.read(w.now), a.inbox, out) })
	w.stepping = nil
	if crash != nil {
		out.Reset()
		w.selfCrash(n, crash)
		return
	}
	w.tracer.add(TraceEvent{
		Time:  w.now,
		Kind:  KindTurn,
		Node:  n.id,
		Actor: actorID,
		Ref:   n.position(),
		Len:   len(a.inbox),
		Hash:  effectCounts(out),
	})
	w.checkInbox(n, actorID)
	w.notifyTurn(n, a.inbox)
	clear(a.inbox)
	a.inbox = a.inbox[:0]
	a.sums = a.sums[:0]

	n.stall += w.samplePreemption(n, w.preemption.ActorMax)
	n.stall += n.processor.takeSlice()
	if n.stall > 0 {
		w.delayEffects(n, actorID, out)
	} else {
		w.applyEffects(n, actorID, out)
	}
	out.Reset()
}

// effectCounts packs the numbers of sends, replies, timers and barriers into 16 bits each, for the
// trace.
func effectCounts(out *world.Effects) uint64 {
	const bits = 16
	var packed uint64
	for _, n := range [...]int{len(out.Sends), len(out.Replies), len(out.Timers), len(out.Barriers)} {
		packed = packed<<bits | uint64(n)
	}
	return packed
}

// checkInbox panics if a step modified one of its input payloads.
func (w *World) checkInbox(n *node, actorID uint16) {
	a := &n.actors[actorID]
	for i, sum := range a.sums {
		if in := &a.inbox[i]; xxhash.Sum64(in.Payload) != sum {
			panic(fmt.Sprintf("sim: %s modified a payload (%d bytes) from %s; now %.64x",
				world.Addr{Node: n.id, Actor: actorID}, len(in.Payload), in.From, in.Payload))
		}
	}
}

// applyEffects converts effects to events, in order.
func (w *World) applyEffects(n *node, actorID uint16, out *world.Effects) {
	for _, s := range out.Sends {
		w.send(n, actorID, s, w.payloadHash(s.Payload))
	}
	for _, r := range out.Replies {
		w.reply(n, actorID, r)
	}
	for _, t := range out.Timers {
		ev := event{kind: KindTimer, to: n, actor: actorID, incarnation: n.incarnation, ref: t.Token}
		w.queue.push(w.timeAfter(n.clock.worldDuration(t.Delay)), &ev)
	}
	if len(out.Barriers) > 0 {
		w.sync(n, actorID, out.Barriers)
	}
	for _, t := range out.Tasks {
		w.startTask(n, actorID, t)
	}
}

// send puts a one-way message on the network. sum is the result of payloadHash at the time when the
// actor gave up the payload.
func (w *World) send(n *node, actorID uint16, s world.Send, sum uint64) {
	w.notifyDeparture(Departure{From: n.id, To: s.To.Node, Payload: s.Payload})
	from := world.Addr{Node: n.id, Actor: actorID}
	if w.filter != nil && n.id != s.To.Node {
		whole := s.Payload
		s.Payload = w.filter(from, s.To, whole)
		if w.inspector != nil && !bytes.Equal(s.Payload, whole) {
			w.inspectFiltered(n.id, s.To.Node, whole, s.Payload)
		}
		if s.Payload == nil {
			return
		}
		sum = w.payloadHash(s.Payload)
	}
	w.pace(&event{
		kind:    KindMessage,
		src:     n,
		to:      w.node(s.To.Node),
		actor:   s.To.Actor,
		from:    from,
		payload: s.Payload,
		sum:     sum,
	}, s.Slack)
}
