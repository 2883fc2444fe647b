package costs_test

import (
	"bytes"
	"slices"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/event"
	"ordeal/world"
)

const (
	// diskSlack is the space that a disk may use without any data, for Raft logs and unflushed WAL
	// segments.
	diskSlack = 512 << 10
	// entryOverheadFactor is the space that the WAL needs per byte of the smallest Raft entries.
	entryOverheadFactor = 4
)

// storageMeter measures disk space, disk commits and memory.
type storageMeter struct {
	*script
	// before holds the result of commits for each node at the start of the measurement.
	before map[world.NodeID]uint64
	// watermarkSaves counts the commits of watermarks by each PD member during the measurement.
	watermarkSaves map[world.NodeID]uint64
}

func newStorageMeter(s *script) *storageMeter {
	m := &storageMeter{script: s, before: map[world.NodeID]uint64{}, watermarkSaves: map[world.NodeID]uint64{}}
	event.On(&s.cfg.PD.Events.KeyWritten, func(e event.KeyWritten) {
		if bytes.Equal(e.Key, engine.WatermarksKey()) {
			m.watermarkSaves[e.Store]++
		}
	})
	return m
}

func (m *storageMeter) reset() {
	clear(m.watermarkSaves)
	for _, n := range slices.Concat(m.sim.Stores(), m.sim.PDs()) {
		m.before[n] = m.commits(n)
	}
}

func (m *storageMeter) metrics() map[string]metric {
	return map[string]metric{
		"disk-per-byte":      m.diskPerByte,
		"idle-disk-per-byte": m.idleDiskPerByte,
		"leaks":              m.leaks,
		// The disk commits of the busiest store or PD member, apart from the probes of its disk.
		"store-commits": func() reading { return m.mostCommits(m.sim.Stores(), nil /* excluded */) },
		"pd-commits":    func() reading { return m.mostCommits(m.sim.PDs(), nil /* excluded */) },
		// The same without the commits of watermarks, which follow a timer.
		"pd-log-commits": func() reading { return m.mostCommits(m.sim.PDs(), m.watermarkSaves) },
	}
}

// diskPerByte returns the bytes in the pairs and the WAL of the fullest store, per byte of its data
// plus diskSlack.
func (m *storageMeter) diskPerByte() (r reading) {
	for _, d := range m.sim.Disks() {
		used, live := d.Usage()
		r.raise(float64(used)/float64(live+diskSlack), "%d bytes on disk for %d bytes of data", used, live)
	}
	return r
}

// idleDiskPerByte returns the bytes in the files of the fullest store, per byte of its data, of an
// idle Raft log for every region, and of engine.SimIdleBytes.
func (m *storageMeter) idleDiskPerByte() (r reading) {
	logs := uint64(len(m.sim.Regions())) * m.cfg.Store.LogIdleBytes * entryOverheadFactor
	for _, d := range m.sim.Disks() {
		files, pairs := d.Footprint()
		ratio := float64(files) / float64(pairs+logs+engine.SimIdleBytes)
		r.raise(ratio, "%d bytes in files for %d bytes of data", files, pairs)
	}
	return r
}

// leaks returns 1 if a node holds memory that an idle node should have released, and otherwise 0.
func (m *storageMeter) leaks() reading {
	if leak := m.sim.FindLeak(); !leak.IsEmpty() {
		return reading{value: 1, detail: leak.String()}
	}
	return reading{}
}

// mostCommits returns the most commits that one of the nodes has made, less its excluded ones.
func (m *storageMeter) mostCommits(nodes []world.NodeID, excluded map[world.NodeID]uint64) (r reading) {
	for _, n := range nodes {
		r.raise(float64(m.commits(n)-m.before[n]-excluded[n]), "on %s", m.sim.NameOf(n))
	}
	return r
}

// commits returns the commits that a node has ever made, apart from the probes of its disk.
func (m *storageMeter) commits(n world.NodeID) uint64 {
	made, _ := m.world.Commits(n)
	return made - m.sim.DiskProbes([]world.NodeID{n})
}
