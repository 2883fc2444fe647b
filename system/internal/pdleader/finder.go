// Package pdleader finds the member of PD that leads, for stores, clients and servers. It follows what answers say, and
// sends nothing itself, so that actors and blocking clients use it alike.
package pdleader

import (
	"slices"

	"ordeal/internal/proto/ordealpb"
	"ordeal/world"
)

// Finder knows PD's members, and which of them leads as far as answers tell.
type Finder struct {
	members []world.Addr
	// changed is the newest list of members that was heard, nil if they never changed.
	changed *ordealpb.PDMembers
	// at is the place of the leader in members.
	at int
	// asked are those that did not lead, or did not answer, since the leader answered last.
	asked []world.Addr
}

// New returns a finder that begins with the first of members, of which there must be one at least.
func New(members []world.Addr) Finder { return Finder{members: members} }

// Leader is the member to ask next.
func (f *Finder) Leader() world.Addr { return f.members[f.at] }

// Members are those that can lead, in the order in which they are asked.
func (f *Finder) Members() []world.Addr { return f.members }

// Changed is the newest list of members that any answer has brought, nil if they never changed.
func (f *Finder) Changed() *ordealpb.PDMembers { return f.changed }

// Use replaces the members. The leader stays, if it is still there.
func (f *Finder) Use(members []world.Addr) {
	f.at, f.members = max(0, slices.Index(members, f.Leader())), members
}

// Learn takes over the members that an answer has brought, and says whether they are news. Learners can't lead.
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

// Found takes note that the leader has answered, so that the next search begins anew.
func (f *Finder) Found() { f.asked = nil }

// Follow goes on with the member that one which does not lead has named, and says whether it is known.
func (f *Finder) Follow(leader string) bool {
	i := slices.IndexFunc(f.members, func(a world.Addr) bool { return a.String() == leader })
	if i >= 0 && i != f.at {
		f.fail(f.Leader())
		f.at = i
	}
	return i >= 0
}

// Next goes on after a member did not answer, or did not lead and named no other one. Each member gets its turn before any
// is asked again, unless another one names it.
func (f *Finder) Next(failed world.Addr) {
	f.fail(failed)
	for range f.members {
		if !slices.Contains(f.asked, f.Leader()) {
			return
		}
		f.at = (f.at + 1) % len(f.members)
	}
	f.at, f.asked = (f.at+1)%len(f.members), nil
}

func (f *Finder) fail(member world.Addr) {
	if !slices.Contains(f.asked, member) {
		f.asked = append(f.asked, member)
	}
}
