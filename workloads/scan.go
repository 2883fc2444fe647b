package workloads

import (
	"fmt"
	"slices"

	"ordeal/internal/xrand"
	"ordeal/workloads/internal/keyspace"
)

// scan writes the keys on both sides of region boundaries, and scans across those boundaries. All
// clients write some of these keys, and each has a private one. A scan must return the keys of its
// range in order, and must omit none that exists.
func scan(c *Ctx) {
	k := c.Knobs.withDefaults()
	s := &scanClient{Ctx: c, windows: c.windows(), rotateAfter: k.RotateAfter}
	s.scanAtSpots()
	c.loop(s.step)
}

// scanAtSpots makes the client treat the keys at spots as registers, and read half of them with scans.
func (s *scanClient) scanAtSpots() {
	s.useRegistersAtSpots("/s")
	get := s.spotCalls.read
	s.spotCalls.read = func(key string) {
		// After a loss of data, a scan would return earlier keys, whose state is unknown.
		if hasHashTags(s.Client) || s.Keys.isAfterLoss || !s.percent(scanAtSpotPct) {
			get(key)
			return
		}
		from := min(key, s.Keys.neighborOf(key, -s.Rand.IntN(scanNeighborsMax)))
		to := s.Keys.neighborOf(key, 1+s.Rand.IntN(scanNeighborsMax))
		if from >= to {
			get(key)
			return
		}
		s.scan(from, to, 1+s.Rand.IntN(scanLimitMax), s.percent(scanReversePct))
	}
	// A range deletion removes all keys between the two that are next to a boundary.
	s.spotCalls.accepts = func(key string) bool {
		return !slices.ContainsFunc(s.windows, func(w window) bool {
			keys := w.BoundaryKeys()
			return keys[0] <= key && key <= keys[len(keys)-1]
		})
	}
}

// scanSetup writes the shared keys of all windows.
func scanSetup(c *Ctx) {
	for _, w := range c.windows() {
		for side := range keyspace.Sides {
			for n := range windowShared {
				c.put(w.SharedKey(side, n), c.value())
			}
		}
	}
}

// windowShared is the number of shared keys on each side of a window.
const windowShared = 4

// window is a client's view of the keys around a region boundary. Its generation is the latest that
// the client has seen; see KeySet.advance.
type window struct {
	keyspace.Window
	// seen holds the last observed state of each key. It is used only for lookups, because
	// iterating over it would make runs nondeterministic.
	seen map[string]keyState
}

// windows returns the windows of the run. With hash tags, each lies in one shard.
func (c *Ctx) windows() (windows []window) {
	for i, w := range keyspace.Windows(c.Knobs.withDefaults().Regions) {
		if hasHashTags(c.Client) {
			w.Tag = hashTag(i)
		}
		windows = append(windows, window{Window: w, seen: map[string]keyState{}})
	}
	return windows
}

func windowBuckets(k Knobs) []int {
	var buckets []int
	for _, w := range keyspace.Windows(k.Regions) {
		buckets = append(buckets, max(w.Bucket-1, 0), w.Bucket)
	}
	return buckets
}

// rotate advances the window to a generation and returns the keys of the previous one.
func (w *window) rotate(generation, clients int) (retired []string) {
	if generation >= keyspace.GenerationsMax {
		panic(fmt.Sprintf("workloads: window generation %d exceeds the maximum of %d", generation,
			keyspace.GenerationsMax))
	}
	w.Generation = generation - 1
	for n := range windowShared {
		retired = append(retired, w.SharedKey(0, n), w.SharedKey(1, n))
	}
	for id := range clients {
		retired = append(retired, w.PrivateKey(id))
	}
	w.Generation = generation
	w.seen = map[string]keyState{}
	return retired
}

// scanClient is a client of the scan workload. It has its own copy of the windows, and follows
// their generations in the KeySet.
type scanClient struct {
	*Ctx
	// windows is in key order, and indexed like KeySet.slots.
	windows []window
	// rotateAfter is the number of operations in one generation of a window.
	rotateAfter int
}

var scanWrites = writeMix{put: 30, cas: 9, compareAndDelete: 9, delete: 1, mismatchPct: 25}

// The rest of scan's operation mix, in percent. The remaining operations read one key.
const (
	scanWindowPct   = 35 // scan a window
	scanWidePct     = 5  // scan to the next window, across retired keys
	scanRetiredPct  = 2  // read a retired key
	scanBoundaryPct = 3  // write or delete the keys next to the boundary
	// boundaryDeletePct is the percentage of those operations that delete all of the keys.
	boundaryDeletePct = 30
	// scanReversePct is the percentage of window scans that are reversed.
	scanReversePct = 25
	// One in scanOneSideOdds window scans stays before the boundary, and another stays after it.
	scanOneSideOdds = 10
	// scanOwnPct is the percentage of single-key operations on the client's private key.
	scanOwnPct = 40
	// scanLimitMax bounds the limits of window scans.
	scanLimitMax = 24
	// scanAtSpotPct is the percentage of the reads at spots that are scans.
	scanAtSpotPct = 50
	// scanNeighborsMax bounds the keys on each side of a spot's key that such a scan covers.
	scanNeighborsMax = 8
	// scanWideLimit is the limit of wide scans.
	scanWideLimit = 30
	// scanWideBuckets bounds the width of wide scans, which would take seconds across many regions.
	scanWideBuckets = 512
)

func (s *scanClient) step() {
	i := s.Rand.IntN(len(s.windows))
	w := &s.windows[i]
	generation, rotated := s.Keys.advance(i, len(s.windows), s.rotateAfter)
	if w.Generation != generation {
		retired := w.rotate(generation, s.Clients)
		// Every client follows a rotation, but only the one that has caused it retires the keys.
		if rotated {
			s.Keys.retire(retired...)
		}
	}

	roll := s.roll()
	switch {
	case roll.selects(scanWindowPct):
		s.scanWindow(w)
	case roll.selects(scanWidePct):
		s.scanWide(w, &s.windows[(i+1)%len(s.windows)])
	case roll.selects(scanRetiredPct) && len(s.Keys.retired) > 0:
		s.getRetired()
	case !s.isReadOnly() && roll.selects(scanBoundaryPct):
		s.mutateBoundaryKeys(w)
	default:
		side := s.Rand.IntN(keyspace.Sides)
		key := w.SharedKey(side, s.Rand.IntN(windowShared))
		if s.percent(scanOwnPct) {
			key = w.PrivateKey(s.ID)
		}
		last := w.seen[key]
		s.writeOrGet(roll, scanWrites, key, &last)
		w.seen[key] = last
	}
}

// scanWide scans from the start of w to the start of next, but across at most scanWideBuckets. next
// precedes w if w is the last window.
func (s *scanClient) scanWide(w, next *window) {
	far := w.Bucket + scanWideBuckets
	end := "" // the end of the key space
	switch {
	case w.Bucket < next.Bucket && next.Bucket <= far:
		end = next.Key(0, "")
	case far < int(w.Grid):
		end = w.Tag + w.Grid.Key(far, "")
	}
	s.scan(w.Key(0, ""), end, scanWideLimit, false /* reverse */)
}

// scanWindow scans part of a window, usually across its boundary.
func (s *scanClient) scanWindow(w *window) {
	// The empty name sorts before all key names, and ~ after them.
	name := func(edge string) string {
		if n := s.Rand.IntN(2 * windowShared); n < windowShared {
			return fmt.Sprint(n)
		}
		return edge
	}
	from := w.Key(0, name(""))
	to := w.Key(1, name("~"))
	switch s.Rand.IntN(scanOneSideOdds) {
	case 0:
		to = w.Key(0, "~")
	case 1:
		from = w.Key(1, "")
	}
	if from < to {
		limit := 1 + s.Rand.IntN(scanLimitMax)
		reverse := s.percent(scanReversePct)
		pairs, _ := s.scan(from, to, limit, reverse)
		// Other keys are left unchanged, since they may lie beyond the limit.
		for _, p := range pairs {
			w.seen[p.Key] = present(p.Value)
		}
	}
}

// mutateBoundaryKeys writes or deletes the keys next to the boundary. No other keys lie between
// them, so they can be deleted as one range, which may succeed in one region and fail in the other.
func (s *scanClient) mutateBoundaryKeys(w *window) {
	keys := w.BoundaryKeys()
	if !s.percent(boundaryDeletePct) || !Supports(s.Client, "DeleteRange") {
		key := xrand.Pick(s.Rand, keys...)
		s.put(key, s.value())
		return
	}
	s.deleteKeys(keys, keys[len(keys)-1]+"\x00")
}
