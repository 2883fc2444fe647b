package main

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// pollInterval is the pause between two requests for a peer's status.
const pollInterval = 250 * time.Millisecond

// status is a node's part in the election. A node is a candidate while it reaches a majority, and
// votes for the candidate of the highest rank that it reaches. The highest of all candidates
// therefore wins, even if the network is only partly connected.
type status struct {
	// Rank is 0 unless the node is a candidate.
	Rank uint64
	// Vote is the rank of the candidate that the node supports, or 0.
	Vote          uint64
	Leads         bool
	ReachesLeader bool
}

// peer is another node.
type peer struct {
	addr, clientAddr string
	// status is zero unless the peer is reachable.
	status    status
	reachable bool
	// lost is set while a peer that has been reachable is not.
	lost bool
}

// election tracks the peers of a node.
type election struct {
	// rank is chosen at each start, so that any node may become the leader.
	rank uint64

	mu    sync.Mutex
	peers []*peer
	// regained is set once a lost peer has returned.
	regained bool
}

// startElection begins to poll the peers.
func startElection(peers []*peer) *election {
	e := &election{rank: rand.Uint64() | 1, peers: peers}
	for _, p := range peers {
		go func() {
			for l := (&link{addr: p.addr}); ; time.Sleep(pollInterval) {
				e.observe(p, l.call(message{Type: statusMessage}))
			}
		}()
	}
	return e
}

// observe records the result of a poll.
func (e *election) observe(p *peer, r reply) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.regained = e.regained || (p.lost && r.OK)
	p.lost = !r.OK && (p.reachable || p.lost)
	p.reachable, p.status = r.OK, r.Status
}

// status returns the node's own status.
func (e *election) status() (s status) {
	e.mu.Lock()
	defer e.mu.Unlock()
	reached, votes := 1, 1
	for _, p := range e.peers {
		if p.reachable {
			reached++
		}
		if p.status.Vote == e.rank {
			votes++
		}
		s.Vote = max(s.Vote, p.status.Rank)
		s.ReachesLeader = s.ReachesLeader || p.status.Leads
	}
	majority := (len(e.peers)+1)/2 + 1
	if reached >= majority {
		s.Rank = e.rank
		s.Vote = max(s.Vote, e.rank)
	}
	s.Leads = s.Vote == e.rank && votes >= majority
	return s
}

// nextHop returns the peer that leads, or else one that reaches the leader, or else nil.
func (e *election) nextHop() (next *peer) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, p := range e.peers {
		if p.status.Leads {
			return p
		}
		if p.status.ReachesLeader {
			next = p
		}
	}
	return next
}

// faults reports whether a peer is lost now, and whether one has returned since the node started.
func (e *election) faults() (lost, regained bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.ContainsFunc(e.peers, func(p *peer) bool { return p.lost }), e.regained
}
