package invariants

import (
	"ordeal/internal/event"
	"ordeal/world"
)

// LongLogFactor is the factor by which a log may exceed its configured length. A follower that
// needs a snapshot can delay compaction until the log has four times the configured length.
const LongLogFactor = 8

// compactElectionsMax is the number of election timeouts that a leader may take to compact a log
// that exceeds this limit. The leader needs some slack because, for example, it cannot compact
// during a leader transfer.
const compactElectionsMax = 6

func init() { register(watchLongLogs) }

// watchLongLogs reports a leader's log that keeps growing beyond these limits without being
// compacted.
func watchLongLogs(ob *Observer) {
	// A compaction changes the truncated index, and so starts a new observation.
	type log struct {
		leader    world.NodeID
		region    uint64
		term      uint64
		truncated uint64
	}
	type growth struct {
		// since is when the log first exceeded the limit.
		since world.Time
		// entries is the log's length at that time.
		entries uint64
	}
	all := map[log]growth{}
	event.On(&ob.polled, func(ps *pollState) {
		next := map[log]growth{}
		for _, p := range ps.peers {
			n := p.Applied - min(p.Truncated, p.Applied)
			if !p.Leader || n <= LongLogFactor*ob.Limits.LogEntries {
				continue
			}
			key := log{leader: p.Store, region: p.Region.GetId(), term: p.Term, truncated: p.Truncated}
			previous, known := all[key]
			if !known {
				previous = growth{since: ps.at, entries: n}
			}
			next[key] = previous
			if ps.at.Sub(previous.since) > compactElectionsMax*ob.Limits.Election && n > previous.entries {
				ob.CheckQueue(p.Store, "uncompacted Raft log entries", n, LongLogFactor*ob.Limits.LogEntries)
			}
		}
		all = next
	})
}
