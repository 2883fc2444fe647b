package engine

import (
	"bytes"
	"slices"
)

// Inert returns a handle to e for observers that discards all commits. The handle claims each key
// that Get or Read reads, and each range that Scan reads to its end.
func (e *Engine) Inert() *Engine {
	inert := *e
	inert.claimed = new([]keyRange)
	return &inert
}

// Claim records that the keys in [start, end) have an owner. The engine must be inert.
func (e *Engine) Claim(start, end []byte) {
	*e.claimed = append(*e.claimed, keyRange{start: start, end: end})
}

// FirstUnclaimed returns the first key that is neither claimed nor exempt, or nil. It misses keys
// in and after corrupt blocks. The engine must be inert.
func (e *Engine) FirstUnclaimed(exempt func(key []byte) bool) (first []byte) {
	// Search the gaps between the claimed ranges, which may overlap. An empty range at keysEnd
	// closes the last gap.
	slices.SortFunc(*e.claimed, func(a, b keyRange) int { return bytes.Compare(a.start, b.start) })
	from := firstKey
	for _, r := range append(*e.claimed, keyRange{start: keysEnd, end: keysEnd}) {
		if first == nil && bytes.Compare(from, r.start) < 0 {
			_ = e.ReadRange(from, r.start, func(key, _ []byte) bool {
				if !exempt(key) {
					first = bytes.Clone(key)
				}
				return first == nil
			})
		}
		if bytes.Compare(from, r.end) < 0 {
			from = r.end
		}
	}
	return first
}
