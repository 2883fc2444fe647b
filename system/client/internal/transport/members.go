package transport

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ordeal/internal/proto/pdpb"
	"ordeal/system/internal/pdleader"
	"ordeal/world"
)

// PD members come and go. A client that is used asks now and then who they are, so that those that
// it was given may all leave.

const (
	// membersEvery is the time between two questions, and membersMax how long one member may take to answer.
	membersEvery = 10 * time.Second
	membersMax   = 2 * time.Second
)

// members is what a network knows of the PD members.
type members struct {
	// given are those that the client was created with.
	given []world.Addr
	// finder has the ones to ask. version rises when they change.
	finder  pdleader.Finder
	version int
	// asked is when they were asked last, on the clock of the network.
	asked atomic.Int64
}

// RefreshMembers queries the list of PD members in the background, unless it did so recently.
func (n *Network) RefreshMembers() {
	now, last := int64(time.Since(n.begin)), n.members.asked.Load()
	if last != 0 && time.Duration(now-last) < membersEvery || !n.members.asked.CompareAndSwap(last, now) {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.closed {
		n.looks.Go(n.ask)
	}
}

// ask asks one member after the other until one answers.
func (n *Network) ask() {
	n.mu.Lock()
	finder := n.members.finder
	n.mu.Unlock()
	for range finder.Members() {
		at := finder.Leader()
		conn, err := n.conn(at.Node)
		if err != nil {
			return // the client is closed
		}
		ctx, cancel := context.WithTimeout(context.Background(), membersMax)
		got := &pdpb.GetMembersResponse{}
		err = conn.Invoke(ctx, "/pdpb.PD/GetMembers", &pdpb.GetMembersRequest{Header: &pdpb.RequestHeader{ClusterId: n.clusterID.Load()}}, got)
		cancel()
		if err == nil && got.GetHeader().GetError() == nil {
			n.learn(at, got)
			return
		}
		finder.Next(at)
	}
}

// learn puts the one that has answered first, then the others, and at last those that the client was given: it may reach
// members at other addresses than they think.
func (n *Network) learn(answered world.Addr, got *pdpb.GetMembersResponse) {
	n.mu.Lock()
	defer n.mu.Unlock()
	next := []world.Addr{answered}
	for _, m := range got.GetMembers() {
		for _, url := range m.GetClientUrls() {
			_, at, _ := strings.Cut(url, "://")
			next = append(next, n.pdMember(at))
		}
	}
	seen := map[world.Addr]bool{}
	next = slices.DeleteFunc(append(next, n.members.given...), func(a world.Addr) bool {
		was := seen[a]
		seen[a] = true
		return was
	})
	if !slices.Equal(next, n.members.finder.Members()) {
		n.members.finder = pdleader.New(next)
		n.members.version++
	}
}

// pdMember returns the node that stands for an address of PD. n.mu must be held.
func (n *Network) pdMember(at string) world.Addr {
	id := firstPDNode
	for ; n.at[id] != "" && n.at[id] != at; id++ {
	}
	n.at[id] = at
	return world.Addr{Node: id}
}

// PDMembers returns the PD members to call, and the version of that list.
func (n *Network) PDMembers() ([]world.Addr, int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.members.finder.Members(), n.members.version
}
