package pdcheck

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"

	"google.golang.org/protobuf/proto"

	"ordeal/checker"
	"ordeal/internal/engine/simdisk"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/wire"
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
	// One in burstOdds requests is repeated more often than PD can hold.
	burstOdds = 30
	// One in memberFaultOdds rounds starts a fault of a mock member.
	memberFaultOdds = 3
)

// memberFault is a fault of a mock member.
type memberFault int

const (
	// unreachable loses the packets to the member.
	unreachable memberFault = iota
	// delaying holds back the packets from the member.
	delaying
	// unsynced keeps an old member list on the member's disk.
	unsynced
)

// mockMember is a member of PD that never becomes the leader, and keeps running when it is removed.
type mockMember struct {
	raft.MockFollower
	// version is the version of the member list on its disk.
	version uint64
	// fault is the member's latest fault.
	fault memberFault
	// faultEnd is the round in which the fault ends.
	faultEnd int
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
	rng   *rand.Rand
	model *groupModel
	// round counts the rounds so far.
	round int
	// members holds the mock members, whose IDs follow memberNode without gaps.
	members []*mockMember
	// request is the latest request, or nil.
	request *ordealpb.ChangePDMemberRequest
	// lastCall identifies the latest call.
	lastCall world.CallID
}

// ExerciseGroup runs one PD member in a group of mock members, requests IDs and random membership
// changes, and calls report for each wrong decision. The result depends only on rng. It returns an
// error if PD cannot run.
func ExerciseGroup(rng *rand.Rand, report func(*checker.Violation)) (err error) {
	g := &mockGroup{rng: rng, model: newGroupModel(report)}
	st := &stepper{cfg: g.configure(), rng: rng, disk: simdisk.New(), report: report}
	defer func() { err = errors.Join(err, st.disk.Close()) }()
	st.beforeStep = func(events []world.Event) { g.model.beforeStep(events, st.member.Term() != 0) }
	st.afterStep = func(out *world.Effects) { g.receive(st.member, out) }
	for range groupRounds {
		g.round++
		if err := st.nextRound(); err != nil {
			return fmt.Errorf("start PD: %w", err)
		}
		g.disturb()
		st.deliver(append(g.takePackets(), g.nextRequests()...))
		for range exchangesPerRound - 1 {
			st.deliver(append(g.takePackets(), g.newCall(&pdpb.AllocIDRequest{})))
		}
	}
	return nil
}

// configure creates the initial mock members, and returns the configuration of the real one.
func (g *mockGroup) configure() pd.Config {
	cfg := pd.DefaultConfig()
	cfg.Tick = roundTime
	cfg.ScheduleEvery = 2 * groupRounds * roundTime // the model takes every timer for a Raft tick
	cfg.Jitter = func(_, _ uint64) int { return 0 }
	cfg.IDBatch = xrand.Pick(g.rng, 1, 4, cfg.IDBatch)
	cfg.Join = g.rng.IntN(joinOdds) == 0
	cfg.Members = []world.Addr{{Node: memberNode}}
	for i := range xrand.Pick[uint64](g.rng, 1, 2, 2, 3, 4, membersMax-1) {
		m := g.member(memberNode + 1 + i)
		m.LastIndex = raft.InitialIndex
		cfg.Members = append(cfg.Members, world.Addr{Node: world.NodeID(m.ID)})
	}
	cfg.Events = &pd.Events{}
	cfg.Events.RegionChanged.On(g.model.onApplied)
	cfg.Events.ConfChangeProposed.On(g.model.onProposed)
	return cfg
}

// member returns the mock member with an ID. A new member starts with an empty log.
func (g *mockGroup) member(id uint64) *mockMember {
	for next := memberNode + 1 + uint64(len(g.members)); next <= id; next++ {
		g.members = append(g.members, &mockMember{MockFollower: raft.MockFollower{ID: next}})
	}
	return g.members[id-memberNode-1]
}

// has reports whether m has a fault now.
func (g *mockGroup) has(m *mockMember, fault memberFault) bool {
	return m.fault == fault && g.round < m.faultEnd
}

// disturb lets a random member campaign or send a query, and may start a fault of it.
func (g *mockGroup) disturb() {
	m := xrand.Pick(g.rng, g.members...)
	campaign := &ordealpb.PDPacket{Raft: [][]byte{wire.Marshal(m.PreVote(memberNode))}}
	query := &ordealpb.PDPacket{Question: uint64(g.round), MembersVersion: m.version}
	m.send(xrand.Pick(g.rng, campaign, query))
	if g.rng.IntN(memberFaultOdds) == 0 {
		m.fault = xrand.Pick(g.rng, unreachable, delaying, unsynced)
		m.faultEnd = g.round + 1 + g.rng.IntN(2*changeTimeoutTicks)
	}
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

	copies := 1
	if g.rng.IntN(burstOdds) == 0 {
		copies = changesMax + 1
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
		From:    world.Addr{Node: mockNode},
		Call:    g.lastCall,
		Payload: wire.Marshal(wire.Wrap(&ordealpb.PDRequest{}, req)),
	}
}

// takePackets returns the packets that reach the real member now.
func (g *mockGroup) takePackets() (packets []world.Event) {
	for _, m := range g.members {
		if !g.has(m, delaying) {
			packets = append(packets, m.outbox...)
			m.outbox = nil
		}
	}
	return packets
}

// receive passes the outputs of the real member to the model and to the mock members.
func (g *mockGroup) receive(member *pd.Member, out *world.Effects) {
	for _, reply := range out.Replies {
		resp := wire.MustDecode[ordealpb.PDResponse](reply.Payload)
		if change := resp.GetChangePdMember(); change != nil {
			g.model.onResponse(reply.Call, change.GetHeader().GetError().GetType())
		}
		if id := resp.GetAllocId().GetId(); id != 0 {
			reserved, _ := member.Reserved()
			g.model.onAllocated(id, reserved)
		}
	}
	for _, send := range out.Sends {
		m := g.member(uint64(send.To.Node))
		p := wire.MustDecode[ordealpb.PDRequest](send.Payload).GetPdPacket()
		g.model.onSent(m.ID, p)
		if !g.has(m, unreachable) {
			g.respond(m, p)
		}
	}
}

// respond lets m respond to the Raft messages and the query in p.
func (g *mockGroup) respond(m *mockMember, p *ordealpb.PDPacket) {
	resp := &ordealpb.PDPacket{}
	for _, raw := range p.GetRaft() {
		if message := m.Respond(wire.MustDecode[raft.Message](raw)); message != nil {
			resp.Raft = append(resp.Raft, wire.Marshal(message))
		}
	}
	if !g.has(m, unsynced) {
		m.version = g.model.version()
	}
	if m.LastIndex > 0 {
		resp.Answer = p.GetQuestion()
		resp.MembersVersion = m.version
	}
	if len(resp.Raft) > 0 || resp.Answer != 0 {
		m.send(resp)
	}
}
