package network

import "sync"

// path is a directed link.
type path struct{ from, to int }

func (p path) back() path { return path{p.to, p.from} }

// packets says whether the link does anything to single packets.
func (l Link) packets() bool {
	return l.Cut || l.Loss > 0 || l.Duplicate > 0 || l.Reorder > 0 || l.Delay > 0
}

// links holds what is not good. Who waits for a change closes over the channel that get returns.
type links struct {
	mu      sync.RWMutex
	hurt    map[path]Link
	changed chan struct{}
}

func newLinks() *links { return &links{hurt: make(map[path]Link), changed: make(chan struct{})} }

// get returns the link, and a channel that is closed when any link changes.
func (s *links) get(p path) (Link, <-chan struct{}) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.hurt[p], s.changed
}

func (s *links) set(p path, l Link) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l == (Link{}) {
		delete(s.hurt, p)
	} else {
		s.hurt[p] = l
	}
	s.wake()
}

// wake has everybody look again. s.mu is held.
func (s *links) wake() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// all returns the paths that are not good.
func (s *links) all() []path {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var paths []path
	for p := range s.hurt {
		paths = append(paths, p)
	}
	return paths
}

// late says whether messages between two nodes, in either direction, are late.
func (s *links) late(p path) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.hurt[p].StreamDelay > 0 || s.hurt[p.back()].StreamDelay > 0
}
