package process

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"ordeal/harness/internal/network"
	"ordeal/nemesis"
	"ordeal/world"
)

// linkFaults puts together what several faults do to a directed link at a time: it may be cut, made worse and late, each by
// another one.
type linkFaults struct {
	net network.Network
	ids []world.NodeID

	mu   sync.Mutex
	cut  map[directedLink]bool
	late map[directedLink]time.Duration
	// lateSince is how many pieces were late before the first of these delays.
	lateSince uint64
	trouble   []badLinks
	// failed is what the network could not do. Most calls can't say so themselves.
	failed error
}

type directedLink struct{ from, to world.NodeID }

// badLinks is what a family of faults has done to all links of a node. Where several have, the newest counts.
type badLinks struct {
	family string
	on     world.NodeID
	what   nemesis.LinkFault
	since  network.PacketCounts
}

func newWires(net network.Network, ids []world.NodeID) *linkFaults {
	return &linkFaults{net: net, ids: ids, cut: map[directedLink]bool{}, late: map[directedLink]time.Duration{}}
}

// set tells the network how a link is now. The lock is held.
func (w *linkFaults) set(l directedLink) {
	link := network.Link{Cut: w.cut[l], StreamDelay: w.late[l]}
	for _, t := range w.trouble {
		if t.on == l.from || t.on == l.to {
			link.Loss, link.Duplicate, link.Reorder, link.Delay = t.what.Loss, t.what.Duplicate, t.what.Reorder, t.what.Delay
		}
	}
	if err := w.net.Set(int(l.from), int(l.to), link); err != nil {
		w.failed = errors.Join(w.failed, fmt.Errorf("the link from node %d to %d: %w", l.from, l.to, err))
	}
}

// setAll does so for all links from and to a node.
func (w *linkFaults) setAll(n world.NodeID) {
	for _, m := range w.ids {
		if m != n {
			w.set(directedLink{n, m})
			w.set(directedLink{m, n})
		}
	}
}

func (w *linkFaults) setCut(from, to world.NodeID, cut bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if l := (directedLink{from, to}); w.cut[l] != cut {
		w.cut[l] = cut
		w.set(l)
	}
}

func (w *linkFaults) uncutAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for l, cut := range w.cut {
		if cut {
			w.cut[l] = false
			w.set(l)
		}
	}
}

func (w *linkFaults) worsen(family string, n world.NodeID, t nemesis.LinkFault) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.trouble = slices.DeleteFunc(w.trouble, func(b badLinks) bool { return b.family == family && b.on == n })
	w.trouble = append(w.trouble, badLinks{family: family, on: n, what: t, since: w.net.Done()})
	w.setAll(n)
}

// endWorsen returns what was done to links since the family's first fault that is still on. The network counts for all
// families together.
func (w *linkFaults) endWorsen(family string) nemesis.LinkEffects {
	w.mu.Lock()
	defer w.mu.Unlock()
	at := slices.IndexFunc(w.trouble, func(b badLinks) bool { return b.family == family })
	if at < 0 {
		return nemesis.LinkEffects{}
	}
	since, now := w.trouble[at].since, w.net.Done()
	ended := slices.Clone(w.trouble)
	w.trouble = slices.DeleteFunc(w.trouble, func(b badLinks) bool { return b.family == family })
	for _, b := range ended {
		if b.family == family {
			w.setAll(b.on)
		}
	}
	return nemesis.LinkEffects{
		Lost: now.Lost - since.Lost, Again: now.Again - since.Again, Overtook: now.Overtaken - since.Overtaken,
		Slowed: now.Slowed - since.Slowed,
	}
}

type links struct{ sys *System }

// Cut implements nemesis.Links.
func (s links) Cut(from, to world.NodeID) { s.sys.wires.setCut(from, to, true) }

// Uncut implements nemesis.Links.
func (s links) Uncut(from, to world.NodeID) { s.sys.wires.setCut(from, to, false) }

// HealNetwork implements nemesis.Links.
func (s links) HealNetwork() { s.sys.wires.uncutAll() }

// MessagesCut implements nemesis.Links. It counts packets, or pieces of a stream.
func (s links) MessagesCut() uint64 { return s.sys.net.Done().Cut }

// DegradeLinks implements nemesis.LinkQuality.
func (s links) DegradeLinks(family string, n world.NodeID, t nemesis.LinkFault) error {
	s.sys.wires.worsen(family, n, t)
	return nil
}

// RestoreLinks implements nemesis.LinkQuality.
func (s links) RestoreLinks(family string) nemesis.LinkEffects { return s.sys.wires.endWorsen(family) }

// Delay implements nemesis.Latencies.
func (s links) Delay(from, to world.NodeID, late time.Duration) {
	s.sys.wires.delay(directedLink{from, to}, late)
}

// EndDelays implements nemesis.Latencies.
func (s links) EndDelays() (late uint64) { return s.sys.wires.endDelays() }

func (w *linkFaults) delay(l directedLink, late time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.late) == 0 {
		w.lateSince = w.net.Done().Late
	}
	w.late[l] = late
	w.set(l)
}

func (w *linkFaults) endDelays() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.late) == 0 {
		return 0
	}
	delayed := slices.Collect(maps.Keys(w.late))
	clear(w.late)
	for _, l := range delayed {
		w.set(l)
	}
	return w.net.Done().Late - w.lateSince
}
