package transport

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ordeal/internal/kv/proto/pdpb"
	"ordeal/system/internal/pdleader"
	"ordeal/world"
)

// PD's membership can change. An active client periodically refreshes the member list, so that it
// keeps working after all of its configured members have left.

const (
	// membersRefreshInterval is the interval between member list refreshes.
	membersRefreshInterval = 10 * time.Second
	// pdRequestTimeout is the timeout for one member's response.
	pdRequestTimeout = 2 * time.Second
)

// members is a Network's view of the PD members.
type members struct {
	// configured are the members that the client was created with.
	configured []world.Addr
	// finder holds the members to call.
	finder pdleader.Finder
	// version increases whenever that list changes.
	version int
	// lastRefresh is the time of the last refresh, in nanoseconds since Network.startTime.
	lastRefresh atomic.Int64
}

// RefreshMembers queries the list of PD members in the background, unless it did so recently.
func (n *Network) RefreshMembers() {
	now := int64(time.Since(n.startTime))
	last := n.members.lastRefresh.Load()
	recent := last != 0 && time.Duration(now-last) < membersRefreshInterval
	// Of several concurrent callers, only one succeeds in updating the time.
	if recent || !n.members.lastRefresh.CompareAndSwap(last, now) {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.closed {
		n.refreshes.Go(n.queryMembers)
	}
}

// queryMembers queries the members in order until one responds. If the leader responds too, it
// becomes the first member to call, which saves the hop through a follower.
func (n *Network) queryMembers() {
	n.mu.Lock()
	// Work on a copy, so that the lock is not held during the requests.
	finder := n.members.finder
	n.mu.Unlock()
	for range finder.Members() {
		member := finder.Leader()
		got := n.getMembers(member)
		if got == nil {
			finder.Next(member)
			continue
		}
		if leader, known := n.leaderIn(got); known && leader != member {
			// Another cluster may be listening at an address that is not meant for this client.
			confirmed := n.getMembers(leader)
			if confirmed != nil && confirmed.GetHeader().GetClusterId() == got.GetHeader().GetClusterId() {
				member = leader
			}
		}
		n.updateMembers(member, got)
		return
	}
}

// getMembers returns a member's list of members, or nil after any error.
func (n *Network) getMembers(member world.Addr) *pdpb.GetMembersResponse {
	conn, err := n.conn(member.Node)
	if err != nil {
		return nil // the client is closed
	}
	ctx, cancel := context.WithTimeout(context.Background(), pdRequestTimeout)
	defer cancel()
	got := &pdpb.GetMembersResponse{}
	req := &pdpb.GetMembersRequest{Header: &pdpb.RequestHeader{ClusterId: n.clusterID.Load()}}
	if err := conn.Invoke(ctx, "/pdpb.PD/GetMembers", req, got); err != nil || got.GetHeader().GetError() != nil {
		return nil
	}
	return got
}

// leaderIn returns the leader that a list of members names.
func (n *Network) leaderIn(got *pdpb.GetMembersResponse) (leader world.Addr, known bool) {
	urls := got.GetLeader().GetClientUrls()
	if len(urls) == 0 {
		return leader, false
	}
	_, hostPort, _ := strings.Cut(urls[0], "://")
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.pdMember(hostPort), true
}

// updateMembers updates the member list. The member that responded comes first, followed by the
// other reported members. The configured members stay at the end of the list, because the client
// may reach members at addresses other than those they advertise.
func (n *Network) updateMembers(responder world.Addr, got *pdpb.GetMembersResponse) {
	n.mu.Lock()
	defer n.mu.Unlock()
	next := []world.Addr{responder}
	for _, m := range got.GetMembers() {
		for _, url := range m.GetClientUrls() {
			_, hostPort, _ := strings.Cut(url, "://")
			next = append(next, n.pdMember(hostPort))
		}
	}
	next = append(next, n.members.configured...)

	// Keep only the first occurrence of each member.
	seen := map[world.Addr]bool{}
	next = slices.DeleteFunc(next, func(a world.Addr) bool {
		previous := seen[a]
		seen[a] = true
		return previous
	})
	if !slices.Equal(next, n.members.finder.Members()) {
		n.members.finder = pdleader.New(next)
		n.members.version++
	}
}

// pdMember returns the node that represents a PD address. n.mu must be held.
func (n *Network) pdMember(hostPort string) world.Addr {
	id := firstPDNode
	for n.addrs[id] != "" && n.addrs[id] != hostPort {
		id++
	}
	n.addrs[id] = hostPort
	return world.Addr{Node: id}
}

// PDMembers returns the PD members to call, and the version of that list.
func (n *Network) PDMembers() ([]world.Addr, int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.members.finder.Members(), n.members.version
}
