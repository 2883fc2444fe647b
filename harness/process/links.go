package process

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"ordeal/harness/internal/network"
	"ordeal/nemesis"
	"ordeal/world"
)

// links implements the nemesis capabilities for links. Different faults may cut, degrade and delay
// a link at the same time; links combines them into one world.Link for the network.
//
// Only DegradeLinks can return the network's errors. If another change fails, its fault is left
// without evidence.
type links struct {
	net   network.Network
	nodes []nemesis.Node

	mu      sync.Mutex
	cut     map[directedLink]bool
	latency map[directedLink]time.Duration
	// lateSince is the network's Late count before the first of these delays.
	lateSince uint64
	// degraded is ordered oldest first. The newest fault on either end of a link applies.
	degraded []degradation
}

type directedLink struct{ from, to world.NodeID }

// degradation is a fault that one family has injected into all links of a node.
type degradation struct {
	family string
	node   world.NodeID
	fault  world.LinkFault
	// since holds the network's counts when the fault began.
	since world.LinkEffects
}

func newLinks(net network.Network, nodes []nemesis.Node) *links {
	return &links{net: net, nodes: nodes, cut: map[directedLink]bool{}, latency: map[directedLink]time.Duration{}}
}

// update passes the current state of a link to the network. The caller holds s.mu.
func (s *links) update(l directedLink) error {
	link := world.Link{Cut: s.cut[l], Latency: s.latency[l]}
	for _, d := range s.degraded {
		if d.node == l.from || d.node == l.to {
			link.LinkFault = d.fault
		}
	}
	link.Replay = 0 // unsupported: it must not make a link count as faulty
	if err := s.net.Set(int(l.from), int(l.to), link); err != nil {
		return fmt.Errorf("set link from node %d to %d: %w", l.from, l.to, err)
	}
	return nil
}

// updateNode updates all links from and to a node.
func (s *links) updateNode(n world.NodeID) (err error) {
	for _, m := range s.nodes {
		if m.ID != n {
			err = errors.Join(err, s.update(directedLink{n, m.ID}), s.update(directedLink{m.ID, n}))
		}
	}
	return err
}

func (s *links) setCut(l directedLink, cut bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cut[l] != cut {
		s.cut[l] = cut
		_ = s.update(l)
	}
}

// Cut implements nemesis.Links.
func (s *links) Cut(from, to world.NodeID) { s.setCut(directedLink{from, to}, true) }

// Uncut implements nemesis.Links.
func (s *links) Uncut(from, to world.NodeID) { s.setCut(directedLink{from, to}, false) }

// HealNetwork implements nemesis.Links.
func (s *links) HealNetwork() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for l, cut := range s.cut {
		if cut {
			s.cut[l] = false
			_ = s.update(l)
		}
	}
}

// MessagesCut implements nemesis.Links. It counts packets, or segments of a stream.
func (s *links) MessagesCut() uint64 { return s.net.Effects().Cut }

// DegradeLinks implements nemesis.LinkQuality.
func (s *links) DegradeLinks(family string, n world.NodeID, f world.LinkFault) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.degraded = slices.DeleteFunc(s.degraded, func(d degradation) bool { return d.family == family && d.node == n })
	s.degraded = append(s.degraded, degradation{family: family, node: n, fault: f, since: s.net.Effects()})
	return s.updateNode(n)
}

// RestoreLinks implements nemesis.LinkQuality. It returns the effects since the family's oldest
// fault began. They include those of other families, because the network counts all together.
func (s *links) RestoreLinks(family string) world.LinkEffects {
	s.mu.Lock()
	defer s.mu.Unlock()
	ended := slices.DeleteFunc(slices.Clone(s.degraded), func(d degradation) bool { return d.family != family })
	if len(ended) == 0 {
		return world.LinkEffects{}
	}
	since, now := ended[0].since, s.net.Effects()
	s.degraded = slices.DeleteFunc(s.degraded, func(d degradation) bool { return d.family == family })
	for _, d := range ended {
		_ = s.updateNode(d.node)
	}
	return world.LinkEffects{
		Lost: now.Lost - since.Lost, Duplicated: now.Duplicated - since.Duplicated,
		Reordered: now.Reordered - since.Reordered, Delayed: now.Delayed - since.Delayed,
	}
}

// Delay implements nemesis.Latencies.
func (s *links) Delay(from, to world.NodeID, late time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.latency) == 0 {
		s.lateSince = s.net.Effects().Late
	}
	s.latency[directedLink{from, to}] = late
	_ = s.update(directedLink{from, to})
}

// EndDelays implements nemesis.Latencies.
func (s *links) EndDelays() (late uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.latency) == 0 {
		return 0
	}
	for l := range s.latency {
		delete(s.latency, l)
		_ = s.update(l)
	}
	return s.net.Effects().Late - s.lateSince
}
