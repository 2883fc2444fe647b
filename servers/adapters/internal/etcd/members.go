package etcd

import (
	"context"
	"fmt"
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"ordeal/checker"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/servers"
)

// Faults replace the members that nodes run; see admin.go. Generated calls add, update and remove
// phantoms: members that never start. To the cluster, a phantom is a member that is down. Phantoms
// exist only in quiet turns, because a node can join only if its flags list the current members.

// phantomURLs holds the peer addresses of phantoms. No server listens at them.
var phantomURLs = []string{"http://127.0.0.1:2", "http://127.0.0.1:4", "http://127.0.0.1:6", "http://127.0.0.1:8"}

// membershipProperty is the property of calls of the Cluster service.
var membershipProperty = checker.Property{
	Title: "wrong member list",
	Text:  "A membership change that succeeds names an existing member, and changes only what it requests.",
}

// members returns the member list.
func (c admin) members(ctx context.Context, linearizable bool) ([]*pb.Member, error) {
	r, err := c.cluster().MemberList(ctx, &pb.MemberListRequest{Linearizable: linearizable})
	return r.GetMembers(), err
}

// memberWithID returns the member with an ID, or nil.
func memberWithID(members []*pb.Member, id uint64) *pb.Member {
	return xslices.Find(members, func(m *pb.Member) bool { return m.ID == id })
}

// memberAt returns a member that has any of the peer addresses, or nil.
func memberAt(members []*pb.Member, urls ...string) *pb.Member {
	return xslices.Find(members, func(m *pb.Member) bool {
		return slices.ContainsFunc(urls, func(url string) bool { return slices.Contains(m.PeerURLs, url) })
	})
}

// isPhantom reports whether a generated call has added m.
func isPhantom(m *pb.Member) bool { return memberAt([]*pb.Member{m}, phantomURLs...) != nil }

// drawMember returns the ID of a present or removed member, and prefers phantoms. g.mu must be held.
func (g *generator) drawMember() any {
	ids := []uint64{g.removedMember}
	for _, m := range g.members {
		if isPhantom(m) && xrand.OneIn(g.rand, 2) {
			return m.ID
		}
		ids = append(ids, m.ID)
	}
	return xrand.Pick(g.rand, ids...)
}

// toleratesVoter reports whether the running members would be a quorum with one more voter.
func (g *generator) toleratesVoter(members []*pb.Member) bool {
	voters := 1
	running := 0
	for _, m := range members {
		if m.IsLearner {
			continue
		}
		voters++
		if !isPhantom(m) {
			running++
		}
	}
	running -= xslices.Count(g.stores, func(n *servers.Node) bool { return !n.Up() })
	return running > voters/2
}

// constrainMembers adjusts a call that names members, so that it preserves the quorum and the
// addresses of the members that nodes run. It reports whether the call may be made. g.mu must be held.
func (g *generator) constrainMembers(c *call) bool {
	switch r := c.request().(type) {
	case *pb.MemberAddRequest:
		r.PeerURLs = r.PeerURLs[:min(1, len(r.PeerURLs))]
		r.IsLearner = r.IsLearner || !g.toleratesVoter(c.members)
		g.leftovers.phantoms = g.leftovers.phantoms || c.Quiet
		return c.Quiet
	case *pb.MemberUpdateRequest:
		r.PeerURLs = slices.Compact(slices.Sorted(slices.Values(r.PeerURLs)))
		m := memberWithID(c.members, r.ID)
		if m != nil && !isPhantom(m) {
			r.PeerURLs = m.PeerURLs
		}
		// Only a quiet turn checks that a learner remains one.
		return len(r.PeerURLs) > 0 && (c.Quiet || !m.GetIsLearner())
	case *pb.MemberRemoveRequest:
		if m := memberWithID(c.members, r.ID); m != nil && !isPhantom(m) {
			r.ID = g.removedMember
		}
		g.removedMember = r.ID
	case *pb.MemberPromoteRequest:
		isNonVoter := func(url string) bool {
			n := g.stores[0].NodeAt(url)
			return n != nil && n.NonVoter
		}
		return !slices.ContainsFunc(memberWithID(c.members, r.ID).GetPeerURLs(), isNonVoter)
	case *pb.MoveLeaderRequest:
		// A transfer to a member that is down ends with a timeout, which would end the quiet checks.
		m := memberWithID(c.members, r.TargetID)
		runs := func(n *servers.Node) bool { return n.Name == m.Name && n.Up() }
		return !c.Quiet || m == nil || m.IsLearner || slices.ContainsFunc(g.stores, runs)
	}
	return true
}

// isValidChange reports whether the addition, update or removal of a member must succeed in a quiet
// turn.
func (g *generator) isValidChange(c *call) bool {
	switch r := c.request().(type) {
	case *pb.MemberAddRequest:
		// etcd allows one learner by default, and counts a new one as a voter for its health check.
		exceedsLearners := r.IsLearner && slices.ContainsFunc(c.members, (*pb.Member).GetIsLearner)
		isNew := len(r.PeerURLs) > 0 && memberAt(c.members, r.PeerURLs...) == nil
		return isNew && !exceedsLearners && g.toleratesVoter(c.members)
	case *pb.MemberUpdateRequest:
		others := slices.DeleteFunc(slices.Clone(c.members), func(m *pb.Member) bool { return m.ID == r.ID })
		return len(others) < len(c.members) && memberAt(others, r.PeerURLs...) == nil
	case *pb.MemberRemoveRequest:
		return memberWithID(c.members, r.ID) != nil
	}
	return false
}

// checkMembers returns a *checker.Violation unless the list in a response of the Cluster service
// follows from the request and the list before it. No other change may be in progress.
func checkMembers(c *call, response proto.Message) error {
	want := proto.CloneOf(&pb.MemberListResponse{Members: c.members}).Members
	var target *pb.Member
	if r, ok := c.request().(interface{ GetID() uint64 }); ok {
		target = memberWithID(want, r.GetID())
		if target == nil {
			return membershipProperty.Violation("%v succeeded, although there is no such member", c)
		}
	}
	switch r := c.request().(type) {
	case *pb.MemberAddRequest:
		id := response.(*pb.MemberAddResponse).Member.GetID()
		want = append(want, &pb.Member{ID: id, PeerURLs: r.PeerURLs, IsLearner: r.IsLearner})
	case *pb.MemberUpdateRequest:
		target.PeerURLs = r.PeerURLs
	case *pb.MemberPromoteRequest:
		target.IsLearner = false
	case *pb.MemberRemoveRequest:
		want = slices.DeleteFunc(want, func(m *pb.Member) bool { return m == target })
	}

	wanted := memberFields(want)
	got := memberFields(response.(interface{ GetMembers() []*pb.Member }).GetMembers())
	fields := slices.Concat(slices.Sorted(maps.Keys(wanted)), slices.Sorted(maps.Keys(got)))
	for _, field := range fields {
		if got[field] != wanted[field] {
			return membershipProperty.Violation("%s is %q instead of %q after %v", field, got[field], wanted[field], c)
		}
	}
	return nil
}

// memberFields describes members as the fields of a view.
func memberFields(members []*pb.Member) map[string]string {
	fields := map[string]string{}
	for _, m := range members {
		id := fmt.Sprintf("%x", m.ID)
		fields[id+".name"] = m.Name
		fields[id+".learner"] = fmt.Sprint(m.IsLearner)
		fields[id+".peerURLs"] = fmt.Sprint(m.PeerURLs)
		fields[id+".clientURLs"] = fmt.Sprint(m.ClientURLs)
	}
	return fields
}
