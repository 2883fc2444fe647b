package pd

import (
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// A leader holds every response until its earlier writes are on its own disk, so a slow disk delays
// all timestamps. Members therefore report their disks in each packet, and a leader whose disk is
// slow hands over; see package diskhealth.

// handOverBackoffElections is the number of election timeouts between two attempts to hand over. An
// attempt that fails blocks all writes for one timeout.
const handOverBackoffElections = 5

// tickHealth measures the disk, and hands the leadership over if the disk is slow.
func (r *replica) tickHealth(now world.Time) {
	if !r.runsRaft() || r.isSingleMember() {
		return
	}
	r.disk.OnRead(r.eng.TakeLongestRead())
	probes := r.disk.Tick(now, len(r.barriers) > 0)
	if probes.Read {
		r.eng.ProbeRead()
	}
	if probes.Sync {
		r.batch.Touch()
		r.mustSync = true
	}
	mayHandOver := r.group.IsLeader() && !r.group.Transferring() && r.ticks >= r.nextHandOverTick
	if mayHandOver && r.disk.IsSlow() {
		r.handOver()
	}
}

// handOver starts a transfer to a voter that has caught up and has a faster disk, if there is one.
func (r *replica) handOver() {
	followers := r.group.Followers()
	for i := range followers {
		// Each attempt begins with another follower, in case one of them cannot win an election.
		f := followers[(i+r.handOvers)%len(followers)]
		isCandidate := f.Active && f.Match >= r.applied.Index && r.disk.Prefers(f.Peer)
		if !isCandidate {
			continue
		}
		if err := r.transferLeader(f.Peer); err == nil {
			r.handOvers++
			r.nextHandOverTick = r.ticks + handOverBackoffElections*electionTicks
			r.recordState(stateHandedOverForSlowDisk, 0)
			return
		}
	}
}

// SlowMembers returns the IDs of the members whose disks are much slower than those of the others.
// Only the leader receives the reports of all members.
func (m *Member) SlowMembers() []uint64 {
	r := m.rep
	if r.isSingleMember() {
		return nil
	}
	isSlow := func(member *ordealpb.PDMember) bool {
		return r.disk.IsPeerSlow(member.GetId()) || (member.GetId() == r.self && r.disk.IsSlow())
	}
	return xslices.Select(r.members.GetMembers(), isSlow, (*ordealpb.PDMember).GetId)
}

// IsDiskHung reports whether a sync has been pending for so long that the member ignores all
// messages.
func (m *Member) IsDiskHung() bool { return m.rep.isDiskStalled() }

// isDiskStalled reports whether a write has waited for the disk for so long that the member should
// ignore all other events. A stalled leader applies nothing, but its heartbeats need no disk and
// would prevent the election of a new leader.
func (r *replica) isDiskStalled() bool {
	if len(r.barriers) == 0 {
		return false
	}
	return r.ticks-r.barriers[0].createdTick >= diskStallElections*electionTicks
}

// handleWhileStalled handles an event while the disk is stalled. It drops messages and redirects
// callers to another member.
func (m *Member) handleWhileStalled(ev *world.Event) {
	switch {
	case ev.Kind == world.EventRequest:
		m.replyNow(ev, m.notLeaderResponse(0))
	case ev.Kind == world.EventTimer && ev.Token == scheduleTickToken:
		m.out.After(m.cfg.ScheduleEvery, scheduleTickToken)
	case ev.Kind == world.EventTimer:
		m.scheduleRaftTick()
	}
}
