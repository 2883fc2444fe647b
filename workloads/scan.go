package workloads

import (
	"fmt"

	"ordeal/internal/xrand"
)

// scan writes the keys on both sides of region boundaries, and scans across those boundaries. All
// clients write some of these keys, and each has a private one. A scan must return the keys of its
// range in order, and must omit none that exists.
func scan(c *Ctx) {
	k := c.Knobs.withDefaults()
	s := &scanClient{Ctx: c, windows: c.windows(), rotateAfter: k.RotateAfter}
	c.loop(s.step)
}

// scanSetup writes the shared keys of all windows.
func scanSetup(c *Ctx) {
	for _, w := range c.windows() {
		for side := range sides {
			for n := range windowShared {
				c.put(w.sharedKey(side, n), c.value())
			}
		}
	}
}

const (
	// windowsMax is the maximum number of windows.
	windowsMax = 16
	// windowsMin is the number used for a single region, which may split later.
	windowsMin = 8
	// windowShared is the number of shared keys on each side of a window.
	windowShared = 4
	// sides is the number of sides of a boundary.
	sides = 2
	// generationsMax bounds the generations of a window. Higher numbers would not sort correctly.
	generationsMax = 1_000_000
)

// window is a group of keys around a region boundary.
type window struct {
	grid grid
	// bucket is the first bucket after the boundary.
	bucket int
	// tag is the hash tag of the window's keys, or "".
	tag string
	// generation is the latest generation that this client has seen; see KeySet.advance.
	generation int
	// seen holds the last observed state of each key. It is used only for lookups, because
	// iterating over it would make runs nondeterministic.
	seen map[string]keyState
}

// newWindows returns windows at evenly spaced boundaries of the given number of regions, in key
// order.
func newWindows(regions int) []window {
	n := regions - 1
	if n < 1 {
		n = windowsMin
	}
	buckets := boundaries(n + 1)
	windows := make([]window, min(n, windowsMax))
	for i := range windows {
		windows[i] = window{grid: gridFor(n + 1), bucket: buckets[i*n/len(windows)], seen: map[string]keyState{}}
	}
	return windows
}

// windows returns the windows of the run. With hash tags, each lies in one shard.
func (c *Ctx) windows() []window {
	windows := newWindows(c.Knobs.withDefaults().Regions)
	if hasHashTags(c.Client) {
		for i := range windows {
			windows[i].tag = hashTag(i)
		}
	}
	return windows
}

// windowBuckets returns the buckets on both sides of each window.
func windowBuckets(k Knobs) []int {
	var buckets []int
	for _, w := range newWindows(k.Regions) {
		buckets = append(buckets, max(w.bucket-1, 0), w.bucket)
	}
	return buckets
}

// key returns a key of the window before (side 0) or after (side 1) its boundary. Generations are
// ordered so that the newest lies next to the boundary on both sides, and a scan across the
// boundary sees no retired key.
func (w *window) key(side int, name string) string {
	if side == 0 {
		return w.tag + w.grid.key(w.bucket-1, fmt.Sprintf("/s/%06d/%s", w.generation, name))
	}
	return w.tag + w.grid.key(w.bucket, fmt.Sprintf("/s/%06d/%s", generationsMax-1-w.generation, name))
}

// sharedKey returns the n-th of the keys on one side that all clients write.
func (w *window) sharedKey(side, n int) string { return w.key(side, fmt.Sprint(n)) }

// privateKey returns the key that only one client writes.
func (w *window) privateKey(id int) string { return w.key(id%sides, fmt.Sprintf("c%d", id)) }

// boundaryKeys returns the key closest to the boundary on each side. They have no generations.
func (w *window) boundaryKeys() []string {
	return []string{w.tag + w.grid.key(w.bucket-1, "/t/0"), w.tag + w.grid.key(w.bucket, "/r/0")}
}

// rotate advances the window to a generation and returns the keys of the previous one.
func (w *window) rotate(generation, clients int) (retired []string) {
	if generation >= generationsMax {
		panic(fmt.Sprintf("workloads: window generation %d exceeds the maximum of %d", generation,
			generationsMax))
	}
	w.generation = generation - 1
	for n := range windowShared {
		retired = append(retired, w.sharedKey(0, n), w.sharedKey(1, n))
	}
	for id := range clients {
		retired = append(retired, w.privateKey(id))
	}
	w.generation = generation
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

// scanWrites is the mix of single-key writes of scan.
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
	// scanWideLimit is the limit of wide scans.
	scanWideLimit = 30
	// scanWideBuckets bounds the width of wide scans, which would take seconds across many regions.
	scanWideBuckets = 512
)

// step performs one operation on a random window.
func (s *scanClient) step() {
	i := s.Rand.IntN(len(s.windows))
	w := &s.windows[i]
	generation, rotated := s.Keys.advance(i, len(s.windows), s.rotateAfter)
	if w.generation != generation {
		retired := w.rotate(generation, s.Clients)
		// Every client follows a rotation, but only the one that has caused it retires the keys.
		if rotated {
			s.Keys.retire(retired...)
		}
	}

	d := s.roll()
	switch {
	case d.selects(scanWindowPct):
		s.scanWindow(w)
	case d.selects(scanWidePct):
		s.scanWide(w, &s.windows[(i+1)%len(s.windows)])
	case d.selects(scanRetiredPct) && len(s.Keys.retired) > 0:
		s.getRetired()
	case !s.isReadOnly() && d.selects(scanBoundaryPct):
		s.mutateBoundaryKeys(w)
	default:
		side := s.Rand.IntN(sides)
		key := w.sharedKey(side, s.Rand.IntN(windowShared))
		if s.percent(scanOwnPct) {
			key = w.privateKey(s.ID)
		}
		last := w.seen[key]
		s.writeOrGet(d, scanWrites, key, &last)
		w.seen[key] = last
	}
}

// scanWide scans from the start of w to the start of next, but across at most scanWideBuckets. next
// precedes w if w is the last window.
func (s *scanClient) scanWide(w, next *window) {
	far := w.bucket + scanWideBuckets
	end := "" // the end of the key space
	switch {
	case w.bucket < next.bucket && next.bucket <= far:
		end = next.key(0, "")
	case far < int(w.grid):
		end = w.tag + w.grid.key(far, "")
	}
	s.scan(w.key(0, ""), end, scanWideLimit, false /* reverse */)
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
	from := w.key(0, name(""))
	to := w.key(1, name("~"))
	switch s.Rand.IntN(scanOneSideOdds) {
	case 0:
		to = w.key(0, "~")
	case 1:
		from = w.key(1, "")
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
	keys := w.boundaryKeys()
	if !s.percent(boundaryDeletePct) || !Supports(s.Client, "DeleteRange") {
		key := xrand.Pick(s.Rand, keys...)
		s.put(key, s.value())
		return
	}
	s.deleteKeys(keys, keys[len(keys)-1]+"\x00")
}
