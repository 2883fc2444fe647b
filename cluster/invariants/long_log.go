package invariants

import "ordeal/world"

// A log may have LongLog times its configured number of entries; a follower that needs a snapshot may hold back four times as
// many. CompactMax is how many election timeouts a leader may take to compact; it can't during a leadership transfer, say.
const LongLog, CompactMax = 8, 6

// A log that has grown for longer, and was not compacted, has no bound.

func watchLongLogs(v *Observer) {
	type log struct {
		leader                  world.NodeID
		region, term, truncated uint64
	}
	type growth struct { // since a log was seen to be too long, and how long it was then
		since   world.Time
		entries uint64
	}
	all := map[log]growth{}
	v.look.On(func(c *sight) {
		next := map[log]growth{}
		for _, p := range c.peers {
			n := p.Applied - min(p.Truncated, p.Applied)
			if !p.Leader || n <= LongLog*v.Limits.LogEntries {
				continue
			}
			one := log{p.Store, p.Region.GetId(), p.Term, p.Truncated}
			was, known := all[one]
			if !known {
				was = growth{c.at, n}
			}
			next[one] = was
			if c.at.Sub(was.since) > CompactMax*v.Limits.Election && n > was.entries {
				v.Queue(p.Store, "Raft log entries that are not compacted", n, was.entries)
			}
		}
		all = next
	})
}
