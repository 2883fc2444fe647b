package pdcheck

import (
	"testing"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/xslices"
)

// groupFixture plays member 100 of a group with the members 100 to 102.
type groupFixture struct{ *groupModel }

// inGroup returns a scenario's function, which runs do on a new group.
func inGroup(do func(g groupFixture)) func(*fixture) {
	return func(f *fixture) {
		g := groupFixture{newGroupModel(f.report)}
		g.apply(100, 101, 102)
		do(g)
	}
}

func (g groupFixture) nextStep() { g.beforeStep(nil, true /* isLeader */) }

func (g groupFixture) apply(voters ...uint64) {
	epoch := &metapb.RegionEpoch{ConfVer: g.list.GetRegionEpoch().GetConfVer() + 1}
	g.onApplied(event.RegionChanged{Region: &metapb.Region{RegionEpoch: epoch, Peers: xslices.Map(voters, peer)}})
	g.nextStep()
}

func (g groupFixture) propose(voters ...uint64) {
	g.onProposed(event.ConfChangeProposed{After: &metapb.Region{Peers: xslices.Map(voters, peer)}})
}

// requestRemoval makes call 1.
func (g groupFixture) requestRemoval(id uint64) {
	g.onRequest(1, &ordealpb.ChangePDMemberRequest{Change: &ordealpb.ChangePDMemberRequest_Remove{Remove: id}})
	g.nextStep()
}

// confirm queries a member, which has the current list on its disk.
func (g groupFixture) confirm(id uint64) {
	query := uint64(g.step)
	g.onSent(id, &ordealpb.PDPacket{Question: query})
	g.onReceived(id, &ordealpb.PDPacket{Answer: query, MembersVersion: g.version()})
	g.nextStep()
}

func TestMemberChanges(t *testing.T) {
	t.Parallel()
	runScenarios(t, Membership, []scenario{
		{want: "", do: inGroup(func(g groupFixture) {
			g.requestRemoval(102)
			g.confirm(101)
			g.propose(100, 101)
			g.apply(100, 101)
			g.confirm(101)
			g.onResponse(1, pdpb.ErrorType_OK)
		})},
		{want: "was confirmed", do: inGroup(func(g groupFixture) {
			g.confirm(101)
			g.requestRemoval(102)
			g.propose(100, 101)
		})},
		{want: "resulting voters", do: inGroup(func(g groupFixture) {
			g.requestRemoval(102)
			g.confirm(102)
			g.propose(100, 101)
		})},
		{want: "before a majority", do: inGroup(func(g groupFixture) {
			g.requestRemoval(102)
			g.confirm(101)
			g.apply(100, 101)
			g.onResponse(1, pdpb.ErrorType_OK)
		})},
		{want: "responded OK to the request to remove", do: inGroup(func(g groupFixture) {
			g.requestRemoval(103)
			g.confirm(101)
			g.onResponse(1, pdpb.ErrorType_OK)
		})},
		{want: "", do: inGroup(func(g groupFixture) {
			g.requestRemoval(102)
			g.onResponse(1, pdpb.ErrorType_INVALID_VALUE)
		})},
		{want: "does not hold", do: inGroup(func(g groupFixture) { g.onResponse(1, pdpb.ErrorType_OK) })},
		{want: "removes itself", do: inGroup(func(g groupFixture) { g.propose(101, 102) })},
		{want: "not caught up", do: inGroup(func(g groupFixture) {
			g.list.Peers[2].Role = metapb.PeerRole_Learner
			g.propose(100, 101, 102)
		})},
		{want: "not durable", do: inGroup(func(g groupFixture) {
			g.apply(100, 101, 102, 103)
			g.list.Peers[3].Role = metapb.PeerRole_Learner
			g.contact(103).match = 1
			g.propose(100, 101, 102, 103)
		})},
	})
}

func TestMemberPackets(t *testing.T) {
	t.Parallel()
	runScenarios(t, Membership, []scenario{
		{want: "removed member", do: inGroup(func(g groupFixture) {
			g.apply(100, 101)
			g.onSent(102, &ordealpb.PDPacket{Raft: [][]byte{nil}})
		})},
		{want: "empty disk", do: inGroup(func(g groupFixture) {
			g.list = nil
			g.onSent(102, &ordealpb.PDPacket{Answer: 1})
		})},
		{want: "without the member list", do: inGroup(func(g groupFixture) {
			g.apply(100, 101)
			g.onReceived(102, &ordealpb.PDPacket{Question: 1})
			g.onSent(102, &ordealpb.PDPacket{Answer: 1})
		})},
		{want: "no query", do: inGroup(func(g groupFixture) { g.onSent(102, &ordealpb.PDPacket{}) })},
	})
}

func TestAllocations(t *testing.T) {
	t.Parallel()
	runScenarios(t, Allocation, []scenario{
		{want: "", do: inGroup(func(g groupFixture) { g.onAllocated(4, 4) })},
		{want: "only up to 4", do: inGroup(func(g groupFixture) { g.onAllocated(5, 4) })},
		{want: "after ID 4", do: inGroup(func(g groupFixture) {
			g.onAllocated(4, 8)
			g.onAllocated(4, 8)
		})},
	})
}
