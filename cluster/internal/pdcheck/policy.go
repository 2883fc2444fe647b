package pdcheck

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/internal/proto/ordealpb"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// scheduler is an enabled checker or scheduler.
type scheduler struct {
	name string
	kind schedule.Kind
	// store is the store from which leaders are evicted, or to which they are granted, or 0.
	store uint64
}

// adoptPolicy derives the schedulers and the rules from the settings. It first records a pause,
// unless that is nil.
func (l *leader) adoptPolicy(pause *ordealpb.SchedulerPause) {
	if pause != nil {
		l.pausedUntil[pause.GetName()] = l.now.Add(time.Duration(pause.GetMilliseconds()) * time.Millisecond)
	}
	names := append(slices.Clone(l.cfg.Schedulers), string(schedule.KindReplica))
	l.rules = l.cfg.Rules
	if merging := l.cfg.Merging; merging.RegionBytesMax != 0 && merging.RegionKeysMax != 0 {
		names = append(names, string(schedule.KindMerge))
		l.rules.MergeBytes = cmp.Or(l.rules.MergeBytes, merging.RegionBytesMax)
		l.rules.MergeKeys = cmp.Or(l.rules.MergeKeys, merging.RegionKeysMax)
		l.rules.MergeLoadMax = cmp.Or(l.rules.MergeLoadMax, merging.LoadMax)
		l.rules.SplitMergeInterval = cmp.Or(l.rules.SplitMergeInterval, merging.SplitInterval)
		l.rules.SplitBytes = cmp.Or(l.rules.SplitBytes, l.cfg.Stores.RegionSplitBytes)
		l.rules.SplitKeys = cmp.Or(l.rules.SplitKeys, l.cfg.Stores.RegionSplitKeys)
	}
	maps.DeleteFunc(l.pausedUntil, func(name string, _ world.Time) bool { return !slices.Contains(names, name) })

	l.schedulers = nil
	for _, name := range names {
		kind := strings.TrimRight(name, "-0123456789")
		store, _ := strconv.ParseUint(strings.TrimPrefix(name, kind+"-"), 10, 64) // 0 if there is none
		l.schedulers = append(l.schedulers, scheduler{name: name, kind: schedule.Kind(kind), store: store})
	}
}

// isEnabled reports whether a scheduler is enabled, even if it is paused.
func (l *leader) isEnabled(kind schedule.Kind, store uint64) bool {
	return slices.ContainsFunc(l.schedulers, func(s scheduler) bool { return s.kind == kind && s.store == store })
}

// runs reports whether a checker or scheduler is enabled and not paused.
func (l *leader) runs(kind schedule.Kind, store uint64) bool {
	return slices.ContainsFunc(l.schedulers, func(s scheduler) bool {
		return s.kind == kind && s.store == store && l.now >= l.pausedUntil[s.name]
	})
}

// evicts reports whether leaders must leave a store.
func (l *leader) evicts(store uint64) bool {
	return l.isEnabled(schedule.KindEvictLeader, store) || slices.Contains(l.rules.EvictLeaderStores, store)
}

// isGranted reports whether leaders must move to a store.
func (l *leader) isGranted(store uint64) bool { return l.isEnabled(schedule.KindGrantLeader, store) }

// schedulerProblem checks that the checker or scheduler that creates operators like o is running.
func (l *leader) schedulerProblem(o *operator) string {
	kind, store := o.Kind, uint64(0)
	switch o.Kind {
	case schedule.KindAdmin, schedule.KindScatter:
		return "" // an administrator may request either
	case schedule.KindLowSpace:
		kind = schedule.KindBalanceRegion
	case schedule.KindEvictLeader:
		store = o.origin.leaderStore()
	case schedule.KindGrantLeader:
		store = o.newLeader
	}
	if !l.runs(kind, store) {
		return "its scheduler is disabled or paused"
	}
	return ""
}
