package engine

// Usage returns the bytes of an open disk's WAL and of all its pairs, and those of the user data among them. What
// compactions have yet to drop is left out: a simulated disk compacts rarely. It reads up to a damaged block.
func (d *SimDisk) Usage() (used, live uint64) {
	for _, s := range d.pace.log.log.Segments() {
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

// Written is how many bytes were committed to an open disk since it was opened.
func (d *SimDisk) Written() uint64 { return d.pace.written }
