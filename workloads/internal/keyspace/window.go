package keyspace

import "fmt"

const (
	// windowsMax is the maximum number of windows.
	windowsMax = 16
	// windowsMin is the number used for a single region, which may split later.
	windowsMin = 8
	// Sides is the number of sides of a boundary.
	Sides = 2
	// GenerationsMax bounds the generations of a window. Higher numbers would not sort correctly.
	GenerationsMax = 1_000_000
)

// Window is a group of keys around a region boundary.
type Window struct {
	// Grid is the grid of the keys.
	Grid Grid
	// Bucket is the first bucket after the boundary.
	Bucket int
	// Tag is the hash tag of the window's keys, or "".
	Tag string
	// Generation selects the keys that are in use. Those of lower generations are retired.
	Generation int
}

// Windows returns windows at evenly spaced boundaries of the given number of regions, in key order.
func Windows(regions int) []Window {
	n := regions - 1
	if n < 1 {
		n = windowsMin
	}
	buckets := Boundaries(n + 1)
	windows := make([]Window, min(n, windowsMax))
	for i := range windows {
		windows[i] = Window{Grid: GridFor(n + 1), Bucket: buckets[i*n/len(windows)]}
	}
	return windows
}

// Key returns a key of the window before (side 0) or after (side 1) its boundary. Generations are
// ordered so that the newest lies next to the boundary on both sides, and a scan across the
// boundary sees no retired key.
func (w *Window) Key(side int, name string) string {
	if side == 0 {
		return w.Tag + w.Grid.Key(w.Bucket-1, fmt.Sprintf("/s/%06d/%s", w.Generation, name))
	}
	return w.Tag + w.Grid.Key(w.Bucket, fmt.Sprintf("/s/%06d/%s", GenerationsMax-1-w.Generation, name))
}

// SharedKey returns the n-th of the keys on one side that all clients write.
func (w *Window) SharedKey(side, n int) string { return w.Key(side, fmt.Sprint(n)) }

// PrivateKey returns the key that only one client writes.
func (w *Window) PrivateKey(id int) string { return w.Key(id%Sides, fmt.Sprintf("c%d", id)) }

// BoundaryKeys returns the key closest to the boundary on each side. They have no generations.
func (w *Window) BoundaryKeys() []string {
	return []string{w.Tag + w.Grid.Key(w.Bucket-1, "/t/0"), w.Tag + w.Grid.Key(w.Bucket, "/r/0")}
}
