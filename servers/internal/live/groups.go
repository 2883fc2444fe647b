package live

import (
	"maps"
	"slices"
	"sync"
)

// groupsPerObjectMax bounds the groups of one object. A stream has one for each of its consumers, and gets
// another when it is created again.
const groupsPerObjectMax = 64

// groups holds the names of Raft groups by their objects. It is safe for concurrent use.
type groups struct {
	mu       sync.Mutex
	byObject map[string][]string
}

// Add adds a group to an object, unless its name is "" or known.
func (g *groups) Add(object, group string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	known := g.byObject[object]
	if group == "" || slices.Contains(known, group) || len(known) == groupsPerObjectMax {
		return
	}
	if g.byObject == nil {
		g.byObject = map[string][]string{}
	}
	g.byObject[object] = append(known, group)
}

// All returns the groups of all objects.
func (g *groups) All() map[string][]string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return maps.Clone(g.byObject)
}
