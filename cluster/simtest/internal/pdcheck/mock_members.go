package pdcheck

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xrand"
	"ordeal/pd"
	"ordeal/raft"
	"ordeal/world"
)

const (
	// groupRounds is the length of an exercise of PD's group. A round lasts one tick.
	groupRounds = 80
	// exchangesPerRound is the number of round trips that fit in a round.
	exchangesPerRound = 2
	// One in joinOdds exercises starts the real member with an empty disk.
	joinOdds = 20
	// One in requestOdds rounds requests a membership change.
	requestOdds = 3
	// One in burstOdds requests is repeated burstRepeats times.
	burstOdds    = 30
	burstRepeats = 20
	// One in memberFaultOdds rounds starts a fault of a mock member.
	memberFaultOdds = 3
	// memberFaultRoundsMax bounds the duration of such a fault.
	memberFaultRoundsMax = 10
)

// The faults of a mock member.
var (
	unreachable = &fault{variant: "partition/pd", impairs: world.LinksCut, text: "loses the packets to %s"}
	delaying    = &fault{variant: "net/delay", impairs: world.LinksDegraded, text: "delays the packets of %s"}
	unsynced    = &fault{variant: "disk/device", impairs: world.DiskImpaired, text: "keeps %s from syncing its list"}
)

// GroupVariants lists the variants of the faults of ExerciseGroup.
var GroupVariants = []string{restartVariant, unreachable.variant, delaying.variant, unsynced.variant}

// mockMember is a member of PD that never becomes the leader, and keeps running when it is removed.
type mockMember struct {
	raft.MockFollower
	// version is the version of the member list on its disk.
	version uint64
	// outbox holds the packets on their way to the real member.
	outbox []world.Event
}

// send sends a packet to the real member.
func (m *mockMember) send(p *ordealpb.PDPacket) {
	m.outbox = append(m.outbox, world.Event{
		Kind:    world.EventMessage,
		From:    world.Addr{Node: world.NodeID(m.ID)},
		Payload: wire.Marshal(&ordealpb.PDRequest{PdPacket: p}),
	})
}

// mockGroup generates the packets of all members but one, and the requests of an administrator.
type mockGroup struct {
	*exercise
	model *groupModel
	// members holds the mock members, whose IDs follow memberNode without gaps.
	members []*mockMember
	// request is the latest request, or nil.
	request *ordealpb.ChangePDMemberRequest
	// lastCall identifies the latest call.
	lastCall world.CallID
}

// ExerciseGroup runs one PD member in a group of mock members, requests IDs and random membership
// changes, and returns its first wrong decision as a *checker.Violation. The result depends only on
// the step.
func ExerciseGroup(env Env) error {
	e := newExercise(env)
	g := &mockGroup{exercise: e, model: newGroupModel(e.report)}
	event.On(&e.Events.RegionChanged, g.model.onApplied)
	event.On(&e.Events.ConfChangeProposed, g.model.onProposed)
	st := newStepper(e, g.configure())
	st.beforeStep = func(events []world.Event) { g.model.beforeStep(events, st.member.Term() != 0) }
	st.afterStep = func(out *world.Effects) { g.receive(st.member, out) }
	return e.run(st, func() (done bool, err error) {
		g.disturb()
		events := g.takePackets()
		e.act(requestAction, func() { events = append(events, g.nextRequests()...) })
		st.deliver(events)
		for range exchangesPerRound - 1 {
			st.deliver(append(g.takePackets(), g.newCall(&pdpb.AllocIDRequest{})))
		}
		return e.round == groupRounds, nil
	})
}

// configure creates the initial mock members, and returns the configuration of the real one.
func (g *mockGroup) configure() pd.Config {
	cfg := pd.DefaultConfig()
	cfg.Tick = roundTime
	cfg.Jitter = func(_, _ uint64) int { return 0 }
	cfg.IDBatch = xrand.Pick(g.rng, 1, 4, cfg.IDBatch)
	cfg.Join = g.rng.IntN(joinOdds) == 0
	cfg.Members = []world.Addr{{Node: memberNode}}
	for i := range xrand.Pick[uint64](g.rng, 1, 2, 2, 3, 4, 6) {
		m := g.member(memberNode + 1 + i)
		m.LastIndex = raft.InitialIndex
		cfg.Members = append(cfg.Members, world.Addr{Node: world.NodeID(m.ID)})
	}
	g.recordStart("in a group of %d members", len(cfg.Members))
	return cfg
}

// member returns the mock member with an ID. A new member starts with an empty log.
func (g *mockGroup) member(id uint64) *mockMember {
	for next := memberNode + 1 + uint64(len(g.members)); next <= id; next++ {
		g.members = append(g.members, &mockMember{MockFollower: raft.MockFollower{ID: next}})
	}
	return g.members[id-memberNode-1]
}

// disturb lets a random member campaign or send a query, and may start a fault of it.
func (g *mockGroup) disturb() {
	m := xrand.Pick(g.rng, g.members...)
	campaign := &ordealpb.PDPacket{Raft: [][]byte{wire.Marshal(m.PreVote(memberNode))}}
	query := &ordealpb.PDPacket{Question: uint64(g.round), MembersVersion: m.version}
	m.send(xrand.Pick(g.rng, campaign, query))
	g.act(changeAction, func() {
		if g.rng.IntN(memberFaultOdds) == 0 {
			until := g.round + 1 + g.rng.IntN(memberFaultRoundsMax)
			g.inject(xrand.Pick(g.rng, unreachable, delaying, unsynced), world.NodeID(m.ID), until)
		}
	})
}

// nextRequests returns the administrator's calls of one round, which need not be valid.
func (g *mockGroup) nextRequests() (calls []world.Event) {
	if g.rng.IntN(requestOdds) > 0 {
		return nil
	}
	unused := memberNode + 1 + uint64(len(g.members))
	anyID := memberNode + g.rng.Uint64N(unused-memberNode+1)
	added := &ordealpb.PDMember{Id: xrand.Pick(g.rng, unused, unused, anyID)}
	add := &ordealpb.ChangePDMemberRequest{Change: &ordealpb.ChangePDMemberRequest_Add{Add: added}}
	remove := &ordealpb.ChangePDMemberRequest{Change: &ordealpb.ChangePDMemberRequest_Remove{Remove: anyID}}
	retry := cmp.Or(g.request, add)
	g.request = xrand.Pick(g.rng, add, remove, retry)

	if added := g.request.GetAdd(); added != nil {
		g.note("requests the addition of %s", mention(added.GetId()))
	} else {
		g.note("requests the removal of %s", mention(g.request.GetRemove()))
	}
	copies := 1
	if g.rng.IntN(burstOdds) == 0 {
		copies += burstRepeats
		g.note("repeats that request %d times", burstRepeats)
	}
	for range copies {
		calls = append(calls, g.newCall(g.request))
	}
	return calls
}

// newCall returns the event that delivers a request to the real member.
func (g *mockGroup) newCall(req proto.Message) world.Event {
	g.lastCall++
	return world.Event{
		Kind:    world.EventRequest,
		From:    world.Addr{Node: adminNode},
		Call:    g.lastCall,
		Payload: wire.Marshal(wire.Wrap(&ordealpb.PDRequest{}, req)),
	}
}

// takePackets returns the packets that reach the real member now.
func (g *mockGroup) takePackets() (packets []world.Event) {
	for _, m := range g.members {
		if !g.has(m.ID, delaying) {
			packets = append(packets, m.outbox...)
			m.outbox = nil
		}
	}
	return packets
}

// receive passes the outputs of the real member to the model and to the mock members.
func (g *mockGroup) receive(member *pd.Member, out *world.Effects) {
	g.Checked(Membership)
	for _, reply := range out.Replies {
		resp := wire.MustDecode[ordealpb.PDResponse](reply.Payload)
		if change := resp.GetChangePdMember(); change != nil {
			g.model.onResponse(reply.Call, change.GetHeader().GetError().GetType())
		}
		if id := resp.GetAllocId().GetId(); id != 0 {
			g.Checked(Allocation)
			reserved, _ := member.Reserved()
			g.model.onAllocated(id, reserved)
		}
	}
	for _, send := range out.Sends {
		m := g.member(uint64(send.To.Node))
		p := wire.MustDecode[ordealpb.PDRequest](send.Payload).GetPdPacket()
		g.model.onSent(m.ID, p)
		if !g.has(m.ID, unreachable) {
			g.respond(m, p)
		}
	}
}

// respond lets m respond to the Raft messages and the query in p, and register the disk in p.
func (g *mockGroup) respond(m *mockMember, p *ordealpb.PDPacket) {
	resp := &ordealpb.PDPacket{DiskRegistered: p.GetRegisterDisk()}
	for _, raw := range p.GetRaft() {
		if message := m.Respond(wire.MustDecode[raft.Message](raw)); message != nil {
			resp.Raft = append(resp.Raft, wire.Marshal(message))
		}
	}
	if !g.has(m.ID, unsynced) {
		m.version = g.model.version()
	}
	if m.LastIndex > 0 {
		resp.Answer = p.GetQuestion()
		resp.MembersVersion = m.version
	}
	if len(resp.Raft) > 0 || resp.Answer != 0 || resp.DiskRegistered != nil {
		m.send(resp)
	}
}
