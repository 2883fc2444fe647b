// Package ddmin minimizes a failing input by delta debugging (Zeller and Hildebrandt, 2002). It
// tries to remove halves, then quarters, and so on down to single items.
package ddmin

// Minimize removes successively smaller chunks from items for as long as the fails function returns
// true, and returns the remaining items.
//
// The removeChunk function returns a copy of its argument with the chunk [from, to) removed. It may
// keep items of the chunk that other items depend on, or remove the dependent items too. It returns
// nil to skip the chunk.
func Minimize[T any](items []T, removeChunk func(items []T, from, to int) []T, fails func([]T) bool) []T {
	for size := (len(items) + 1) / 2; size >= 1; size /= 2 {
		// Removing one item can make an earlier one removable, so the pass over single items
		// repeats until it removes nothing.
		for again := true; again; {
			again = false
			for from := 0; from < len(items); {
				rest := removeChunk(items, from, min(from+size, len(items)))
				if len(rest) > 0 && len(rest) < len(items) && fails(rest) {
					items = rest
					again = size == 1
				} else {
					from += size
				}
			}
		}
	}
	return items
}
