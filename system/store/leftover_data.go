package store

import (
	"bytes"
	"fmt"
	"math"

	"ordeal/internal/engine"
	"ordeal/internal/proto/region"
)

// LeftoverData describes data on disk that belongs to none of the store's peers, or returns "" if
// there is none. The store must be quiescent, because snapshot chunks count as leftovers. Data in
// corrupt blocks is not detected.
func (s *Store) LeftoverData() string {
	for _, find := range []func() string{s.findStrayData, s.findStrayRaftState, s.findStrayChunks, s.findStrayViews} {
		if desc := find(); desc != "" {
			return desc
		}
	}
	return ""
}

// findStrayData checks for data in the gaps between regions.
func (s *Store) findStrayData() (desc string) {
	var from []byte
	for _, r := range append(s.ranges.allOverlapping(0, nil, nil), nil) {
		if r == nil || len(r.GetStartKey()) > 0 {
			lo, hi := engine.DataRange(from, r.GetStartKey())
			s.visitFirstKey(lo, hi, func(k []byte) { desc = "data for key " + region.FormatKey(engine.UserKey(k)) })
		}
		if from = r.GetEndKey(); desc != "" || r != nil && len(from) == 0 {
			break
		}
	}
	return desc
}

// findStrayRaftState checks for logs without a peer and for entries outside a peer's log. A lone hard state
// is allowed: an uninitialized peer may have voted before a restart, and needs that vote if a
// message recreates it.
func (s *Store) findStrayRaftState() (desc string) {
	_, end := engine.RegionRaftRange(^uint64(0))
	for next, found := uint64(0), true; found && desc == ""; {
		start, _ := engine.RegionRaftRange(next)
		found = false
		s.visitFirstKey(start, end, func(k []byte) {
			id, _ := engine.DecodeRaftKey(k)
			found, next = true, id+1
			p := s.peers[id]
			switch {
			case p != nil:
				desc = s.findStrayEntry(p)
			case !bytes.Equal(k, engine.HardStateKey(id)):
				desc = fmt.Sprintf("a log for region %d", id)
			}
		})
	}
	return desc
}

// findStrayEntry checks for entries before and after a peer's log.
func (s *Store) findStrayEntry(p *peer) (desc string) {
	id, first, last := p.region.GetId(), p.group.Truncated().Index+1, p.group.LastIndex()
	for _, side := range [][2]uint64{{0, first}, {last + 1, math.MaxUint64}} {
		lo, hi := engine.RaftLogRange(id, side[0], side[1])
		s.visitFirstKey(lo, hi, func(k []byte) {
			desc = fmt.Sprintf("an entry of region %d (%x) outside its log [%d, %d]", id, k, first, last)
		})
	}
	return desc
}

func (s *Store) findStrayChunks() (desc string) {
	lo, hi := engine.AllSpoolsRange()
	s.visitFirstKey(lo, hi, func(k []byte) { desc = fmt.Sprintf("a snapshot chunk (%x)", k) })
	return desc
}

// findStrayViews checks for open views that no snapshot or hash uses. An open view prevents the engine
// from reclaiming overwritten data.
func (s *Store) findStrayViews() string {
	used := map[*engine.View]bool{}
	s.hashes.addViews(used)
	s.snapshots.addViews(used)
	if open := s.eng.OpenViews(); open > len(used) {
		return fmt.Sprintf("an unused engine view (%d open, %d in use)", open, len(used))
	}
	return ""
}

// visitFirstKey calls fn with the first key in [lo, hi), if any.
func (s *Store) visitFirstKey(lo, hi []byte, fn func(k []byte)) {
	_ = s.eng.ReadRange(lo, hi, func(k, _ []byte) bool {
		fn(k)
		return false
	})
}
