package pd

import (
	"errors"

	"ordeal/internal/restart"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// Twin loads an inert copy of the member from its disk, as a restart would. Observers may call it
// between steps. It returns nil and no error if the member has lost its disk or was removed.
func (m *Member) Twin() (*restart.Twin, error) {
	cfg, eng := m.cfg, m.rep.eng.Inert()
	cfg.Events, cfg.Rules = nil, m.rules
	loaded, err := open(cfg, world.Env{Addr: m.env.Addr}, eng)
	if m.rep.removed && errors.Is(err, ErrRemoved) || m.rep.fenced && !m.rep.removed {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	// The other members would send the newer member list again.
	loaded.rep.quorum.received = m.rep.quorum.adopted
	loaded.rep.adoptMembers()
	loaded.rep.group.ReleaseCache() // as an idle member does
	t := &restart.Twin{Live: m, Loaded: loaded, Disk: eng, Limits: map[string]int{
		"evictions.version": core.EvictionsMax, "evictions.order": core.EvictionsMax,
		"history.records": schedule.HistoryMax, "waitForGraph.edges": 2 * waitEdgesMax,
	}}
	for _, r := range loaded.Regions() {
		t.Members += len(r.Region.GetPeers())
	}
	// Only the leader keeps the applied state in memory, and it is ahead of its disk until its
	// changes are applied.
	if m.term == 0 || m.rebuild != nil || !m.isApplied() || len(m.dirtyRegions) > 0 {
		t.Live, t.Loaded = m.rep, loaded.rep
	}
	return t, nil
}
