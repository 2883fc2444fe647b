package store

import (
	"strings"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/metapb"
)

// printState prints one aspect of a store's state: regions, data, logs, sizes, staged tables or outgoing
// snapshots.
func (s *script) printState(m *machine, what string) {
	switch what {
	case "data":
		s.printData(m)
	case "records":
		s.printRecords(m)
	case "log":
		s.printLog(m)
	case "sizes":
		s.printSizes(m)
	case "staged":
		names, err := m.eng.StagedTables()
		s.must(err)
		s.printf("s%d: %d staged tables", m.id, len(names))
	case "streams":
		s.printf("s%d is sending %d snapshots", m.id, len(m.node.snapshots.sending))
	default:
		s.printRegions(m)
	}
}

// printData prints all data on a store's disk, regardless of region.
func (s *script) printData(m *machine) {
	var pairs []string
	m.scanData(func(k, v []byte) { pairs = append(pairs, string(k)+"="+string(v)) })
	s.printf("s%d: %s", m.id, strings.Join(pairs, " "))
}

// scanData calls fn for each pair of data on the store's disk, in order.
func (m *machine) scanData(fn func(key, value []byte)) {
	lo, hi := engine.DataRange(nil, nil)
	m.eng.Scan(lo, hi, func(k, v []byte) bool {
		fn(engine.UserKey(k), v)
		return true
	})
}

// region returns the store's descriptor of a region, or nil.
func (m *machine) region(id uint64) *metapb.Region {
	for _, v := range m.node.Peers() {
		if v.Region.GetId() == id {
			return v.Region
		}
	}
	return nil
}

// printLog prints the bounds of the logs of a store's peers.
func (s *script) printLog(m *machine) {
	for _, p := range m.node.sortedPeers {
		g := p.group
		memory := "some in memory"
		switch g.CachedBytes() {
		case g.LogBytes():
			memory = "all in memory"
		case 0:
			memory = "none in memory"
		}
		s.printf("s%d r%d log (%d, %d], %s", m.id, p.region.GetId(), g.Truncated().Index, g.LastIndex(), memory)
	}
}

// printSizes prints a store's estimated region sizes.
func (s *script) printSizes(m *machine) {
	for _, p := range m.node.sortedPeers {
		what := "about"
		switch {
		case p.size.scan != nil:
			what = "being measured,"
		case p.size.known && p.size.bytes == p.size.scannedBytes:
			what = "exactly"
		}
		s.printf("s%d r%d %s %d B in %d keys", m.id, p.region.GetId(), what, p.size.bytes, p.size.keys)
	}
}
