package pd

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/cluster/simtest/invariants"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/testutil"
	"ordeal/world"
	"ordeal/world/sim"
)

var (
	quorumScripts = flag.Int("quorum-scripts", testutil.Seeds(50, 1500),
		"number of random scripts that TestMajorityIsKept runs")
	quorumSeed = flag.Int("quorum-seed", 1, "seed of the first random script")
)

// quorumScript is a random sequence of membership changes, disk losses, delayed messages and
// restarts.
type quorumScript struct {
	*pdGroup
	inv   *invariants.Observer
	rng   *rand.Rand
	lines []string
	// lists are the member lists that may be in effect: that of the last acknowledged change, and
	// all proposed since.
	lists []*ordealpb.PDMembers
	// lostDisk is the set of members that have lost their disks.
	lostDisk map[uint64]bool
	// shutDown is the set of removed members whose machines were shut down.
	shutDown map[uint64]bool
	// inDoubtUntil is the time until which a leader may still handle an unacknowledged request.
	inDoubtUntil time.Duration
}

// messageDelayMax is the maximum message delay.
const messageDelayMax = 1500 * time.Millisecond

// TestMajorityIsKept checks that PD elects a leader as long as a majority of its members has kept
// its disks, despite membership changes, restarts, disk losses and delayed messages. Until a change
// is acknowledged, both the old and the new list need such a majority.
func TestMajorityIsKept(t *testing.T) {
	t.Parallel()
	for seed := *quorumSeed; seed < *quorumSeed+*quorumScripts; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			s := newQuorumScript(t, uint64(seed))
			defer s.close()
			defer func() {
				if t.Failed() {
					t.Log(strings.Join(s.lines, "\n"))
				}
			}()
			for range 5 + s.rng.IntN(25) {
				s.step()
			}
			s.finish()
			require.Empty(t, s.inv.Violations())
		})
	}
}

func newQuorumScript(t require.TestingT, seed uint64) *quorumScript {
	s := &quorumScript{rng: rand.New(rand.NewPCG(seed, 0)), lostDisk: map[uint64]bool{}, shutDown: map[uint64]bool{}}
	w := sim.New(sim.Config{
		Seed:   seed,
		Net:    sim.DefaultNet(),
		Disk:   sim.DefaultDisk(),
		KindOf: func([]byte) uint64 { return 1 },
	})
	s.pdGroup = newPDGroupIn(t, w, 2+s.rng.IntN(4), func(c *Config) {
		c.Versions.Oldest = c.Versions.Newest // without stores, the version would never rise
		c.LogEntriesMax = 1 + s.rng.Uint64N(20)
		if c.Events == nil {
			c.Events = &Events{}
			s.inv = invariants.New(w.Now, &c.Events.Bus)
			event.On(&c.Events.ConfChangeProposed, func(e event.ConfChangeProposed) {
				s.lists = append(s.lists, membersOf(e.After))
			})
		}
	})
	s.recordLeaderList()
	return s
}

// membersOf is the inverse of groupRegion.
func membersOf(r *metapb.Region) *ordealpb.PDMembers {
	list := &ordealpb.PDMembers{Version: r.GetRegionEpoch().GetConfVer() - 1}
	for _, m := range r.GetPeers() {
		list.Members = append(list.Members,
			&ordealpb.PDMember{Id: m.GetId(), Learner: m.GetRole() == metapb.PeerRole_Learner})
	}
	return list
}

func (s *quorumScript) logf(format string, args ...any) {
	s.lines = append(s.lines, fmt.Sprintf("%8.3fs  ", time.Duration(s.w.Now()).Seconds())+fmt.Sprintf(format, args...))
}

// recordLeaderList records that the leader's member list is in effect.
func (s *quorumScript) recordLeaderList() {
	now := s.members[s.awaitLeader(-1)].Members()
	s.lists = slices.DeleteFunc(s.lists, func(l *ordealpb.PDMembers) bool { return l.GetVersion() <= now.GetVersion() })
	s.lists = append(s.lists, now)
}

// randomMember returns a random member whose machine has not been shut down.
func (s *quorumScript) randomMember() int {
	for {
		if i := s.rng.IntN(len(s.members)); !s.shutDown[memberID(memberAddr(i))] {
			return i
		}
	}
}

// step performs one random membership change, fault or wait.
func (s *quorumScript) step() {
	i := s.randomMember()
	switch s.rng.IntN(8) {
	case 0, 1:
		s.requestChange("remove", i, removeMember(i))
	case 2:
		s.wipe(i)
	case 3:
		if s.w.Up(memberAddr(i).Node) {
			s.logf("crash %d", i)
			s.crash(i)
		} else {
			s.boot(i)
		}
	case 4:
		q := world.LinkFault{}
		if s.rng.IntN(3) > 0 {
			q = world.LinkFault{
				Loss:      10,
				Duplicate: 30,
				Reorder:   30,
				Replay:    30,
				Delay:     time.Duration(s.rng.Int64N(int64(messageDelayMax))),
			}
		}
		s.logf("links of %d %+v", i, q)
		require.NoError(s.t, s.w.DegradeLinks("script", memberAddr(i).Node, q))
	case 5:
		if len(s.members) < 8 {
			i = len(s.members)
			s.start(true)
			s.requestChange("add", i, addMember(i))
		}
	case 6:
		s.logf("restart all")
		for i := range s.members {
			if s.w.Up(memberAddr(i).Node) {
				s.crash(i)
			}
		}
		for i := range s.members {
			s.boot(i)
		}
	case 7:
		s.runFor(time.Duration(s.rng.IntN(2000)) * time.Millisecond)
	}
}

// requestChange requests a membership change from the leader, without always waiting for the
// response. The machine of a removed member may be shut down.
func (s *quorumScript) requestChange(what string, i int, req *ordealpb.PDRequest) {
	leader := s.leader()
	if leader < 0 {
		return
	}
	resp := s.call(leader, req, time.Duration(1+s.rng.IntN(1000))*time.Millisecond)
	done := resp.GetChangePdMember() != nil && changeErrorMessage(resp) == ""
	s.logf("%s %d, by %d: %v", what, i, leader, resp)
	if !done {
		s.inDoubtUntil = time.Duration(s.w.Now()) + messageDelayMax + time.Second
		return
	}
	if what != "remove" {
		return
	}
	s.lists = slices.DeleteFunc(s.lists, func(l *ordealpb.PDMembers) bool {
		return l.GetVersion() < s.members[leader].Members().GetVersion()
	})
	if id := memberID(memberAddr(i)); s.rng.IntN(2) == 0 {
		s.logf("shut down %d", i)
		s.shutDown[id] = true
		if s.w.Up(memberAddr(i).Node) {
			s.crash(i)
		}
	}
}

// possibleLists returns all lists that may be in effect, including those in which a learner has
// been promoted.
func (s *quorumScript) possibleLists() []*ordealpb.PDMembers {
	all := slices.Clone(s.lists)
	for _, list := range s.lists {
		if one := findLearner(list); one != nil {
			list = proto.CloneOf(list)
			findMember(list, one.GetId()).Learner = false
			all = append(all, list)
		}
	}
	return all
}

// wipe erases a member's disk, provided that the remaining disks form a majority of every list that
// may be in effect, and that the founders do not look like a new group.
func (s *quorumScript) wipe(i int) {
	id := memberID(memberAddr(i))
	if s.lostDisk[id] || time.Duration(s.w.Now()) < s.inDoubtUntil || s.wouldFoundGroup(i) {
		return
	}
	for _, list := range s.possibleLists() {
		voters, kept := confState(list).GetVoters(), 0
		for _, v := range voters {
			if v != id && !s.lostDisk[v] {
				kept++
			}
		}
		if kept <= len(voters)/2 {
			return
		}
	}
	s.logf("wipe %d", i)
	s.lostDisk[id] = true
	if s.w.Up(memberAddr(i).Node) {
		s.crash(i)
	}
	require.NoError(s.t, s.disks[i].Wipe())
	s.boot(i)
}

// wouldFoundGroup reports whether a majority of the founders would be waiting with empty disks if the
// given member lost its own. They would admit each other, even those that have been removed.
func (s *quorumScript) wouldFoundGroup(wiped int) bool {
	founders, waiting := len(s.cfg.Members), 0
	for i := range founders {
		if i == wiped || (s.lostDisk[memberID(memberAddr(i))] && !s.members[i].Fenced()) {
			waiting++
		}
	}
	return waiting > founders/2
}

// boot restarts a crashed member, unless its machine was shut down.
func (s *quorumScript) boot(i int) {
	id := memberID(memberAddr(i))
	if s.w.Up(memberAddr(i).Node) || s.shutDown[id] {
		return
	}
	if err := s.w.Restart(memberAddr(i).Node); err != nil {
		require.ErrorIs(s.t, err, ErrRemoved)
	}
}

// finish heals all faults and requires that a leader is elected.
func (s *quorumScript) finish() {
	s.logf("heal all faults")
	s.w.RestoreLinks("script")
	for i := range s.members {
		s.boot(i)
	}
	s.runFor(messageDelayMax)
	for end := s.w.Now().Add(20 * time.Second); s.w.Now() < end && s.leader() < 0; {
		s.runFor(100 * time.Millisecond)
	}
	require.GreaterOrEqual(s.t, s.leader(), 0, "no leader")
	require.NotZero(s.t, s.mustCall(allocID(1)).GetAllocId().GetId())
}

// TestMemberListPropagatesWithoutLeader checks that member lists propagate without a leader. The
// member with the longest log does not know that a removal was committed, so it needs the removed
// member's vote, and it denies its own vote to the member that has the newer list.
func TestMemberListPropagatesWithoutLeader(t *testing.T) {
	t.Parallel()
	d := newPDGroup(t, 4)
	defer d.close()
	until := func(done func() bool) {
		require.True(t, d.w.RunWhile(func() bool { return !done() }, d.w.Now().Add(5*time.Second)))
	}
	first := d.awaitLeader(-1)
	d.runFor(time.Second)
	upToDate, late, removed := (first+1)%4, (first+2)%4, (first+3)%4
	group := d.members[late].rep.group
	last := group.LastIndex()
	d.w.Go(callerNode, "administrator", func(p world.Proc) {
		_, _ = p.Call(memberAddr(first), marshal(removeMember(removed)), time.Second)
	})
	until(func() bool { return group.DurableIndex() > last })
	d.isolate(late)
	d.mustChangeMembers(removeMember(removed))
	require.Zero(t, d.members[late].Members().GetVersion())

	// The lagging member is elected, but the first entry of its term reaches no other member.
	for _, i := range []int{removed, first, upToDate, late} {
		d.crash(i)
	}
	d.w.HealNetwork()
	d.isolate(first)
	d.w.Uncut(memberAddr(first).Node, memberAddr(late).Node)
	d.w.Uncut(memberAddr(late).Node, memberAddr(first).Node)
	d.restart(first)
	d.restart(upToDate)
	d.runFor(100 * time.Millisecond)
	d.restart(late)
	until(func() bool { return d.members[late].rep.group.IsLeader() })
	d.isolate(late)
	d.runFor(100 * time.Millisecond)
	require.Greater(t, d.members[late].rep.group.LastIndex(), d.members[upToDate].rep.group.LastIndex())

	d.crash(first) // never restarted, as if its disk were lost
	d.crash(late)
	d.restart(late)
	d.w.HealNetwork()
	d.awaitLeader(first)
	require.NotZero(t, d.mustCall(allocID(1)).GetAllocId().GetId())
}

// TestResponseReportsListOnDisk checks that a query in the same packet as a response does not make
// the response confirm a member list that is only in memory. A removed member would then stop while
// a crash can still make its vote necessary.
func TestResponseReportsListOnDisk(t *testing.T) {
	t.Parallel()
	d := newPDGroup(t, 3)
	defer d.close()
	r := d.members[0].rep
	other := memberID(memberAddr(1))
	onDisk := r.members.GetVersion()
	r.members = proto.CloneOf(r.members)
	r.members.Version++

	r.respondToQuery(other, &ordealpb.PDPacket{Question: 7})
	r.sendQuery()
	packet := r.sendNow.getOrCreate(other)
	require.NotZero(t, packet.GetQuestion())
	require.Equal(t, uint64(7), packet.GetAnswer())
	require.Equal(t, onDisk, packet.GetMembersVersion())
}
