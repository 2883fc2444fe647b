package store

import (
	"slices"

	"ordeal/internal/event"
	"ordeal/internal/xslices"
)

// A log may exceed its limits while its compaction is in flight, or cannot be proposed. The meter
// therefore measures a log only at the ticks at which its leader decides to leave it as it is.

// onCompacting records that a leader tries to compact its log in this tick.
func (s *meter) onCompacting(p *peer) { s.tickWork.compacting = p }

// onLogChecked measures the log of a leader that has just checked whether to compact it.
func (s *meter) onLogChecked(p *peer) {
	if !s.isOn() || s.tickWork.compacting == p {
		return
	}
	cfg := &s.cfg
	applied, truncated := p.applied.Index, p.group.Truncated().Index
	// Every follower that is not abandoned has the entries up to acknowledged. Those that still make
	// progress have the entries up to advancing.
	acknowledged, advancing := applied, applied
	factor := uint64(1)
	for _, f := range p.retention.followers {
		if max(f.match, f.snapshot) < f.abandonedAt {
			continue
		}
		has := max(f.match, f.snapshot, truncated)
		acknowledged = min(acknowledged, has)
		if s.ticks-f.progressTick < uint64(cfg.LogGraceTicks) {
			advancing = min(advancing, has)
		}
		if f.snapshot > f.match {
			factor = snapshotGrace
		}
	}
	bytesThrough := func(index uint64) int { return int(p.group.LogBytes() - p.group.LogBytesAfter(index)) }
	s.report(event.LimitUnneededEntries, p, int(acknowledged-truncated), int(cfg.LogCompactEntries))
	s.report(event.LimitUnneededBytes, p, bytesThrough(acknowledged), int(cfg.LogCompactBytes))

	// A leader does not compact for a small gain, so each bound has that much slack.
	entriesMax := factor*cfg.LogEntriesMax + cfg.LogEntriesMax/compactDivisor
	s.report(event.LimitRetainedEntries, p, int(applied-truncated), int(entriesMax))
	if slack := min(cfg.LogCompactBytes, cfg.LogRetainBytes) / compactDivisor; bytesThrough(advancing) > int(slack) {
		allowance := max(cfg.LogRetainBytes, p.size.bytes+p.retention.splitBytes)
		s.report(event.LimitRetainedBytes, p, int(p.group.LogBytes()), int(factor*allowance+slack))
	}
}

// onVictimSelected measures the cost of the peers' logs, if the store leaves them as they are
// although it could shorten the largest.
func (s *meter) onVictimSelected(peers []*peer) {
	if !s.isOn() || s.logs.victim != 0 || len(peers) == 0 {
		return
	}
	cost := func(p *peer) int {
		if p.destroyed {
			return 0
		}
		return int(p.group.LogBytes() + (p.group.LastIndex()-p.group.Truncated().Index)*entryCharge)
	}
	largest := slices.MaxFunc(peers, func(a, b *peer) int { return cost(a) - cost(b) })
	if !largest.destroyed && s.logs.canShorten(largest) {
		s.report(event.LimitLogBudget, nil, xslices.Sum(peers, cost), int(s.cfg.LogStoreBytesMax))
	}
}
