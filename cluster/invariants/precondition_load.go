package invariants

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"ordeal/internal/event"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
)

var checkLoadSplit = newCheck("hot region handled wrongly",
	"A store samples the requests to a region that has most of its load, and splits it exactly when two "+
		"samples agree on a key that divides the load.")

// loadSamplesMax is the number of keys in a full sample.
const loadSamplesMax = 256

// windowLoad bounds the load of a replica, in seconds of the load at which a region is hot.
type windowLoad struct{ least, most float64 }

// hotRegion is the state of a store's search for a region to split.
type hotRegion struct {
	// endedAt is the tick at which the last window has ended.
	endedAt uint64
	// id and version identify the region that was hot in that window, and candidate is its split
	// key.
	id, version uint64
	candidate   []byte
	// requests counts the requests that the region has served since then.
	requests int
	// requested holds the keys at which the store has begun a split in the current tick.
	requested [][]byte
}

// splitsByLoad reports whether the store splits hot regions.
func (s *storeModel) splitsByLoad() bool {
	return s.LoadSplitRequests > 0 && s.SplitLimits != event.SplitLimits{}
}

// watchLoad checks the splits by load.
func (pc *preconditions) watchLoad() {
	// record adds operations of a size between the given bounds.
	record := func(r *replica, ops, leastBytes, mostBytes int) {
		s := r.store
		weight := float64(ops) / float64(s.LoadSplitRequests)
		r.load.least += weight + float64(leastBytes)/float64(s.LoadSplitBytes)
		r.load.most += weight + float64(mostBytes)/float64(s.LoadSplitBytes)
		if pc.isActingLeader(r) && r.region.GetId() == s.hot.id {
			s.hot.requests++
		}
	}
	event.On(&pc.RequestStarted, func(e event.RequestStarted) {
		r := pc.replica(e.Store, e.Context.GetRegionId())
		if r != nil && r.store.splitsByLoad() && !e.Read && e.Request.GetAdmin() == nil {
			record(r, 1 /* ops */, 0 /* leastBytes */, 3*wire.Size(e.Request)) // the log may repeat an encoded key
		}
	})
	event.On(&pc.ReadServed, func(e event.ReadServed) {
		if r := pc.replica(e.Store, e.Region); r != nil && r.store.splitsByLoad() && pc.isActingLeader(r) {
			size := int(amountRead(e.Response).bytes)
			record(r, 1 /* ops */, size, size)
		}
	})
	event.On(&pc.Applied, func(e event.Applied) {
		r := pc.replica(e.Store, e.Region)
		if r != nil && r.store.splitsByLoad() && r.prediction.command != nil && !pc.isActingLeader(r) {
			record(r, r.prediction.command.ops, 0 /* leastBytes */, len(e.Payload.Data))
		}
	})
	event.On(&pc.Hibernated, func(e event.Hibernation) {
		pc.withReplica(e.Store, e.Region, func(r *replica) { r.load = windowLoad{} })
	})
	event.On(&pc.Ticked, func(e event.Ticked) { pc.stores[e.Store].hot.requested = nil })
	event.On(&pc.SplitIDsRequested, func(e event.SplitIDsRequested) {
		pc.withReplica(e.Store, e.Region.GetId(), func(r *replica) { r.store.hot.requested = e.Keys })
	})
	event.On(&pc.LoadWindowEnded, pc.onWindowEnded)
}

// onWindowEnded checks the decisions at the end of a window, and starts the next one.
func (pc *preconditions) onWindowEnded(e event.LoadWindowEnded) {
	s := pc.stores[e.Store]
	next := hotRegion{endedAt: s.ticks, id: e.Region, candidate: e.Candidate}
	pc.withReplica(e.Store, e.Region, func(r *replica) { next.version = epochOf(r.region).Version })
	objection := cmp.Or(pc.objectToHotRegion(s, e.Region), s.objectToLoadKey(next, e.Sample))
	if elapsed := s.ticks - s.hot.endedAt; s.hasExactClock() && (elapsed != s.LoadSplitTicks || !s.splitsByLoad()) {
		objection = fmt.Sprintf("no window ends after %d ticks", elapsed)
	}
	pc.verifyStore(checkLoadSplit, s, "ended a window of load", objection)
	s.hot = next
	//tidy:maporder each replica is changed independently
	for _, r := range s.replicas {
		r.load.least = 0
		if s.upkeep.paced == 0 { // a peer that waits for the pacer keeps its load
			r.load.most = 0
		}
	}
}

// objectToHotRegion returns the reason that a store must not consider a region hot, or "". id may
// be 0.
func (pc *preconditions) objectToHotRegion(s *storeModel, id uint64) string {
	// margin covers the rounding of the store's integers.
	const margin = 1.01
	if s.upkeep.paced > 0 || s.upkeep.reshapedAt+1 >= s.ticks {
		return "" // the total may lack a waiting peer, or include a destroyed one
	}
	ids := slices.Sorted(maps.Keys(s.replicas))
	var total windowLoad
	for _, id := range ids {
		total.least += s.replicas[id].load.least
		total.most += s.replicas[id].load.most
	}
	window := (time.Duration(s.LoadSplitTicks) * s.TickInterval).Seconds()
	threshold := func(total float64) float64 { return max(window, total*float64(s.LoadSplitPercent)/100) }
	if r := s.replicas[id]; id != 0 && (r == nil || !pc.isActingLeader(r) || r.load.most*margin < threshold(total.least)) {
		return fmt.Sprintf("region %d, which it considers hot, has no leader here or too little load", id)
	}
	for _, other := range ids {
		r := s.replicas[other]
		isPreferred := id == 0 || (other == s.hot.id && other != id)
		if isPreferred && pc.isActingLeader(r) && r.load.least > threshold(total.most)*margin {
			return fmt.Sprintf("the hot region is %d, want %d, which has %.1f times the necessary load",
				id, other, r.load.least/threshold(total.most))
		}
	}
	return ""
}

// objectToLoadKey returns the reason that a sample must not lead to the store's next state, or "".
func (s *storeModel) objectToLoadKey(next hotRegion, sample [][]byte) string {
	hot := &s.hot
	if want := min(hot.requests, loadSamplesMax); len(sample) != want {
		return fmt.Sprintf("its sample has %d keys, want %d", len(sample), want)
	}
	if next.id != hot.id || next.version != hot.version {
		sample = nil // it describes another region
	}
	sample = slices.SortedFunc(slices.Values(sample), bytes.Compare)
	// smallerSide returns the part of the sample on the smaller side of a key, or 0 if that is too
	// small.
	smallerSide := func(key []byte) int {
		left, _ := slices.BinarySearchFunc(sample, key, bytes.Compare)
		if side := min(left, len(sample)-left); side >= len(sample)/4 {
			return side
		}
		return 0
	}

	if smallerSide(hot.candidate) > 0 {
		r := s.replicas[hot.id]
		isInside := keysOf(r.region).contains(string(hot.candidate)) && string(hot.candidate) != keysOf(r.region).start
		canSplit := isInside && r.frozen() == nil && !region.IsJoint(r.region) && s.canCallPD()
		if !bytes.Equal(next.candidate, hot.candidate) || (canSplit && hot.requested == nil) {
			return fmt.Sprintf("it has not split region %d at %s, which two samples support",
				hot.id, region.FormatKey(hot.candidate))
		}
		return ""
	}
	best := 0
	for _, key := range sample {
		best = max(best, smallerSide(key))
	}
	// In a sample of an odd size, the key that is closest to the middle may have the smaller side.
	switch got := smallerSide(next.candidate); {
	case hot.requested != nil:
		return fmt.Sprintf("it has split region %d at a key that no second sample supports", next.id)
	case (next.candidate != nil && got == 0) || (got+1 < best && best > len(sample)/4+1):
		return fmt.Sprintf("its split key has %d of %d sampled keys on its smaller side, want %d", got, len(sample), best)
	}
	return ""
}
