package raft

import "math"

// Entries returns the log entries whose indexes are greater than the first argument and at most the
// second. It returns false if any of them has been compacted or not yet appended.
func (g *Group) Entries(after, to uint64) ([]*Entry, bool) {
	if after >= to {
		return nil, true
	}
	es, err := g.log.Entries(after+1, to+1, math.MaxUint64)
	return es, err == nil
}
