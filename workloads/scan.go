package workloads

import (
	"errors"
	"fmt"

	"ordeal/checker"
)

// scan works on windows, each of which lies on both sides of a border between regions: keys that all clients write, and
// one key for each client that nobody else writes. Scans read windows across their border.
func scan(c *Ctx) {
	k := c.Knobs.withDefaults()
	s := &scanClient{Ctx: c, windows: newWindows(k.Regions), rotateAfter: k.RotateAfter}
	c.loop(s.step)
}

// scanSetup writes the common keys of all windows.
func scanSetup(c *Ctx) {
	for _, w := range newWindows(c.Knobs.withDefaults().Regions) {
		for side := range sides {
			for n := range windowShared {
				c.put(w.shared(side, n), c.value())
			}
		}
	}
}

const (
	// windowsMax is how many windows there are at most, and windowsMin if there is only one region: it may get
	// borders later.
	windowsMax, windowsMin = 16, 8
	// windowShared is how many common keys a window has on each of its sides.
	windowShared = 4
	// seamKeys is how many keys lie next to a border on each of its sides.
	seamKeys = 1
	sides    = 2
	// generationsMax bounds the generations of a window; more would not sort as they should.
	generationsMax = 1_000_000
)

// window is a group of keys around a border.
type window struct {
	grid grid
	// bucket is the one behind the border.
	bucket     int
	generation int
	// seen is only looked up.
	seen map[string]keyState
}

func newWindows(regions int) []window {
	n := regions - 1
	if n < 1 {
		n = windowsMin
	}
	buckets := borders(n + 1)
	windows := make([]window, min(n, windowsMax))
	for i := range windows {
		windows[i] = window{grid: gridFor(n + 1), bucket: buckets[i*n/len(windows)], seen: map[string]keyState{}}
	}
	return windows
}

// windowBuckets are those on both sides of the windows.
func windowBuckets(k Knobs) []int {
	var buckets []int
	for _, w := range newWindows(k.Regions) {
		buckets = append(buckets, max(w.bucket-1, 0), w.bucket)
	}
	return buckets
}

// key returns a key of the window in front of its border (side 0) or behind it (side 1). Generations sort so that the
// newest of both sides lie next to the border: a scan from the one to the other meets no retired key.
func (w *window) key(side int, name string) string {
	if side == 0 {
		return w.grid.key(w.bucket-1, fmt.Sprintf("/s/%06d/%s", w.generation, name))
	}
	return w.grid.key(w.bucket, fmt.Sprintf("/s/%06d/%s", generationsMax-1-w.generation, name))
}

func (w *window) shared(side, n int) string { return w.key(side, fmt.Sprint(n)) }

// own returns the key that only one client writes.
func (w *window) own(id int) string { return w.key(id%sides, fmt.Sprintf("c%d", id)) }

// borderKeys returns the keys that lie closer to the border than all others, on both sides of it. They have no generations.
func (w *window) borderKeys() (keys []string) {
	for side, first := range [sides]string{"/t/", "/r/"} {
		for n := range seamKeys {
			keys = append(keys, w.grid.key(w.bucket-1+side, fmt.Sprint(first, n)))
		}
	}
	return keys
}

// renew moves the window on to a generation and returns the keys of the one before.
func (w *window) renew(generation, clients int) (retired []string) {
	if generation >= generationsMax {
		panic(fmt.Sprintf("traffic: generation %d of a window, at most %d fit into its keys", generation,
			generationsMax))
	}
	w.generation = generation - 1
	for n := range windowShared {
		retired = append(retired, w.shared(0, n), w.shared(1, n))
	}
	for id := range clients {
		retired = append(retired, w.own(id))
	}
	w.generation, w.seen = generation, map[string]keyState{}
	return retired
}

type scanClient struct {
	*Ctx
	windows     []window
	rotateAfter int
}

// scanWrites are the writes of single keys by a client of scan.
var scanWrites = writeMix{put: 30, cas: 9, compareAndDelete: 9, delete: 1, wrong: 25}

// What else a client of scan does, in percent; the rest is reading one key.
const (
	scanWindowPct  = 35 // scan a window
	scanWidePct    = 5  // scan to the next window, across retired keys
	scanRetiredPct = 2  // read a retired key
	scanSeamPct    = 3  // work on the keys next to the border
	// seamDeletePct is how much of that is to delete them all.
	seamDeletePct = 30
	// scanReversePct is how many scans of windows go downwards.
	scanReversePct = 25
	// scanOwnPct is how many of the single operations go to the client's own key.
	scanOwnPct = 40
	// scanLimitMax bounds the limits of scans of windows, scanWideLimit is that of wide ones.
	scanLimitMax, scanWideLimit = 24, 30
	// scanWideBuckets bounds wide scans: with many regions between two windows they would take seconds.
	scanWideBuckets = 512
)

func (s *scanClient) step() {
	i := s.Rand.IntN(len(s.windows))
	w := &s.windows[i]
	generation, rotated := s.Keys.turn(i, len(s.windows), s.rotateAfter)
	if w.generation != generation {
		retired := w.renew(generation, s.Clients)
		if rotated {
			s.Keys.retire(retired...)
		}
	}
	d := s.roll()
	switch {
	case d.in(scanWindowPct):
		s.scanWindow(w)
	case d.in(scanWidePct):
		next := &s.windows[(i+1)%len(s.windows)]
		end := ""
		if next.bucket > w.bucket && next.bucket-w.bucket <= scanWideBuckets {
			end = next.key(0, "")
		} else if far := w.bucket + scanWideBuckets; far < int(w.grid) {
			end = w.grid.key(far, "")
		}
		s.scan(w.key(0, ""), end, scanWideLimit, false)
	case d.in(scanRetiredPct) && len(s.Keys.retired) > 0:
		s.getRetired()
	case !s.reads() && d.in(scanSeamPct):
		s.workOnSeam(w)
	default:
		key := w.shared(s.Rand.IntN(sides), s.Rand.IntN(windowShared))
		if s.Rand.IntN(100) < scanOwnPct {
			key = w.own(s.ID)
		}
		last := w.seen[key]
		if s.reads() || !s.tryWrite(d, scanWrites, key, &last) {
			last = s.get(key)
		}
		w.seen[key] = last
	}
}

// scanWindow scans a part of a window, in most cases one that has the border in it.
func (s *scanClient) scanWindow(w *window) {
	// The empty name sorts before all names of keys, and ~ behind them.
	name := func(edge string) string {
		if n := s.Rand.IntN(2 * windowShared); n < windowShared {
			return fmt.Sprint(n)
		}
		return edge
	}
	from, to := w.key(0, name("")), w.key(1, name("~"))
	switch s.Rand.IntN(10) {
	case 0:
		to = w.key(0, "~")
	case 1:
		from = w.key(1, "")
	}
	if from < to {
		limit := 1 + s.Rand.IntN(scanLimitMax)
		pairs, _ := s.scan(from, to, limit, s.Rand.IntN(100) < scanReversePct)
		s.remember(w, pairs)
	}
}

// workOnSeam writes or deletes the keys next to the border. No other keys lie between them, so they can be deleted as
// one range: of its two regions one may execute its part and the other one not.
func (s *scanClient) workOnSeam(w *window) {
	keys := w.borderKeys()
	if s.Rand.IntN(100) >= seamDeletePct {
		s.put(keys[s.Rand.IntN(len(keys))], s.value())
		return
	}
	ops := s.beginAll(keys, func(int) checker.Op { return checker.Op{Kind: checker.Delete} })
	done, err := s.deleteRange(keys[0], keys[len(keys)-1]+"\x00")
	for _, op := range ops {
		if err != nil && !errors.Is(err, ErrNoEffect) && op.Key < done {
			s.endAs(op, nil) // this part was deleted
			continue
		}
		s.end(op, err)
	}
}

// remember records what a scan saw of a window's keys. Keys that it did not see may be behind its limit.
func (s *scanClient) remember(w *window, pairs []checker.KV) {
	for _, p := range pairs {
		w.seen[p.Key] = present(p.Value)
	}
}
