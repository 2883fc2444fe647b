// Package pdleader tracks the PD leader for stores, clients and servers. It only processes
// responses and sends nothing itself, so both actors and blocking clients can use it.
package pdleader

import (
	"slices"

	"ordeal/internal/proto/ordealpb"
	"ordeal/world"
)

// Finder tracks the PD members and the presumed leader.
type Finder struct {
	members []world.Addr
	// changed is the newest member list received, or nil if the membership never changed.
	changed *ordealpb.PDMembers
	// at is the index of the presumed leader in members.
	at int
	// tried are the members that failed or were not the leader since the leader last responded.
	tried []world.Addr
}

// New returns a Finder that starts with the first of members, which must not be empty.
func New(members []world.Addr) Finder { return Finder{members: members} }

// Leader returns the member to call next.
func (f *Finder) Leader() world.Addr { return f.members[f.at] }

// Members returns the members that can be the leader, in the order in which they are tried.
func (f *Finder) Members() []world.Addr { return f.members }

// Changed returns the newest member list from any response, or nil if the membership never changed.
func (f *Finder) Changed() *ordealpb.PDMembers { return f.changed }

// Use replaces the members. The presumed leader is kept if it is still a member.
func (f *Finder) Use(members []world.Addr) {
	f.at, f.members = max(0, slices.Index(members, f.Leader())), members
}

// Learn adopts the member list from a response if it is newer, and reports whether it was. Learners
// are skipped, since they cannot be the leader.
func (f *Finder) Learn(list *ordealpb.PDMembers) bool {
	if list.GetVersion() <= f.changed.GetVersion() {
		return false
	}
	f.changed = list
	var members []world.Addr
	for _, m := range list.GetMembers() {
		if !m.GetLearner() {
			members = append(members, world.Addr{Node: world.NodeID(m.GetId())})
		}
	}
	f.Use(members)
	return true
}

// Found records that the leader responded, so that the next search starts afresh.
func (f *Finder) Found() { f.tried = nil }

// Follow switches to the leader named in a redirect, and reports whether it is a known member.
func (f *Finder) Follow(leader string) bool {
	i := slices.IndexFunc(f.members, func(a world.Addr) bool { return a.String() == leader })
	if i >= 0 && i != f.at {
		f.fail(f.Leader())
		f.at = i
	}
	return i >= 0
}

// Next switches to another member after one failed to respond or knew no leader. Every member is
// tried before any is retried, unless a redirect names it.
func (f *Finder) Next(failed world.Addr) {
	f.fail(failed)
	for range f.members {
		if !slices.Contains(f.tried, f.Leader()) {
			return
		}
		f.at = (f.at + 1) % len(f.members)
	}
	f.at, f.tried = (f.at+1)%len(f.members), nil
}

func (f *Finder) fail(member world.Addr) {
	if !slices.Contains(f.tried, member) {
		f.tried = append(f.tried, member)
	}
}
