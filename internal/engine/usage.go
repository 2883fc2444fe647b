package engine

// Usage returns two sizes of an open disk, in bytes: used is the size of the WAL plus all key-value
// pairs, and live is the size of the user data alone. Both exclude garbage that awaits compaction,
// because a simulated disk compacts rarely. Counting stops at a corrupt block.
func (d *SimDisk) Usage() (used, live uint64) {
	for _, s := range d.flusher.log.log.Segments() {
		used += uint64(s.Bytes)
	}
	_ = scan(d.db, nil, nil, false, func(k, v []byte) bool {
		if used += uint64(len(k) + len(v)); k[0] == spaceData {
			live += uint64(len(k) + len(v))
		}
		return true
	})
	return used, live
}
