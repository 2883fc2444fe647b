package pd

import (
	"errors"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/restart"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// Twin loads an inert copy of the member from its disk, as a restart would. Observers may call it
// between steps. It returns nil and no error if the member has lost its disk or was removed.
func (m *Member) Twin() (*restart.Twin, error) {
	eng := m.rep.eng.Inert()
	cfg := m.cfg
	cfg.Events = nil // the copy must publish nothing
	cfg.Settings = m.own
	loaded, err := open(cfg, world.Env{Addr: m.env.Addr}, eng)
	removed := m.rep.removed && errors.Is(err, ErrRemoved)
	lostDisk := m.rep.fenced && !m.rep.removed
	if removed || lostDisk {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	// The other members would send the newer member list again.
	loaded.rep.quorum.received = m.rep.quorum.adopted
	loaded.rep.adoptMembers()
	loaded.rep.group.ReleaseCache() // as an idle member does
	if m.provisional != nil && loaded.provisional != nil {
		// The nodes would repeat their proposals.
		loaded.useSettings(loaded.provisional.withPolicy(m.cfg.Settings))
	}
	t := &restart.Twin{
		Live:   m,
		Loaded: loaded,
		Disk:   eng,
		Limits: map[string]int{
			"evictions.version":  core.EvictionsMax,
			"evictions.order":    core.EvictionsMax,
			"history.records":    schedule.HistoryMax,
			"waitForGraph.edges": 2 * waitEdgesMax, // a map entry and a slice element for each edge
		},
	}
	for _, r := range loaded.Regions() {
		t.Members += len(r.Region.GetPeers())
	}
	// Only the leader keeps the applied state in memory, and it is ahead of its disk until its
	// changes are applied.
	hasLeaderState := m.term != 0 && m.rebuild == nil
	isAhead := !m.isApplied() || len(m.dirtyRegions) > 0
	if !hasLeaderState || isAhead {
		t.Live = m.rep
		t.Loaded = loaded.rep
	}
	return t, nil
}

// LoadInert loads an inert copy of a member from its disk, as a restart would. Observers may call
// it at any time. The result has no live member. It is nil, without an error, in the same cases as
// that of [Member.Twin]. Like a restart, LoadInert may panic if the state is invalid.
func LoadInert(cfg Config, addr world.Addr, disk *engine.Engine) (*restart.Twin, error) {
	eng := disk.Inert()
	cfg.Events = nil // the copy must publish nothing
	loaded, err := open(cfg, world.Env{Addr: addr}, eng)
	if errors.Is(err, ErrRemoved) || (err == nil && loaded.rep.fenced) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &restart.Twin{Loaded: loaded, Disk: eng}, nil
}
