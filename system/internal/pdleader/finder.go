// Package pdleader tracks the PD leader for stores, clients and servers. It only processes
// responses and sends nothing itself, so both actors and blocking clients can use it.
package pdleader

import (
	"slices"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Finder tracks the PD members and the presumed leader.
type Finder struct {
	members []world.Addr
	// latest is the newest member list received, or nil if the membership never changed.
	latest *ordealpb.PDMembers
	// leaderIndex is the index of the presumed leader in members.
	leaderIndex int
	// tried lists the members that have failed, or have turned out not to be the leader, since the
	// last response from the leader.
	tried []world.Addr
}

// New returns a Finder that starts with the first of members, which must not be empty.
func New(members []world.Addr) Finder { return Finder{members: members} }

// Leader returns the member to call next.
func (f *Finder) Leader() world.Addr { return f.members[f.leaderIndex] }

// Members returns the members, in the order in which they are tried.
func (f *Finder) Members() []world.Addr { return f.members }

// LatestMembers returns the newest member list from any response, or nil if the membership never
// changed.
func (f *Finder) LatestMembers() *ordealpb.PDMembers { return f.latest }

// SetMembers replaces the members. The presumed leader is kept if it is still a member.
func (f *Finder) SetMembers(members []world.Addr) {
	f.leaderIndex = max(0, slices.Index(members, f.Leader()))
	f.members = members
}

// UpdateMembers adopts the member list from a response if it is newer, and reports whether it was.
// Learners come last. They cannot be the leader now, but may be the only members left by the time
// of the next call.
func (f *Finder) UpdateMembers(list *ordealpb.PDMembers) bool {
	if list.GetVersion() <= f.latest.GetVersion() {
		return false
	}
	f.latest = list
	voters := xslices.Filter(list.GetMembers(), func(m *ordealpb.PDMember) bool { return !m.GetLearner() })
	learners := xslices.Filter(list.GetMembers(), (*ordealpb.PDMember).GetLearner)
	f.SetMembers(xslices.Map(slices.Concat(voters, learners), func(m *ordealpb.PDMember) world.Addr {
		return world.Addr{Node: world.NodeID(m.GetId())}
	}))
	return true
}

// ResetSearch records that the leader responded, so that the next search starts afresh.
func (f *Finder) ResetSearch() { f.tried = nil }

// Follow switches to the leader named in a redirect, and reports whether it is a known member.
func (f *Finder) Follow(leader string) bool {
	i := slices.IndexFunc(f.members, func(a world.Addr) bool { return a.String() == leader })
	if i >= 0 && i != f.leaderIndex {
		f.markTried(f.Leader())
		f.leaderIndex = i
	}
	return i >= 0
}

// Next switches to another member after one failed to respond or knew no leader. Every member is
// tried before any is retried, unless a redirect names it.
func (f *Finder) Next(failed world.Addr) {
	f.markTried(failed)
	for range f.members {
		if !slices.Contains(f.tried, f.Leader()) {
			return
		}
		f.leaderIndex = (f.leaderIndex + 1) % len(f.members)
	}
	// Every member has been tried. Start another pass.
	f.leaderIndex = (f.leaderIndex + 1) % len(f.members)
	f.tried = nil
}

func (f *Finder) markTried(member world.Addr) {
	if !slices.Contains(f.tried, member) {
		f.tried = append(f.tried, member)
	}
}
