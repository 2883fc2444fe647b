package pdcheck

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/xslices"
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

// runningStores returns the field store of each scheduler of a kind that is enabled and not paused.
func (l *leader) runningStores(kind schedule.Kind) []uint64 {
	isRunning := func(s scheduler) bool { return s.kind == kind && l.now >= l.pausedUntil[s.name] }
	return xslices.Select(l.schedulers, isRunning, func(s scheduler) uint64 { return s.store })
}

// runs reports whether a checker or scheduler of a kind is enabled and not paused.
func (l *leader) runs(kind schedule.Kind) bool { return len(l.runningStores(kind)) > 0 }

// evicts reports whether leaders must leave a store.
func (l *leader) evicts(store uint64) bool {
	return l.isEnabled(schedule.KindEvictLeader, store) || slices.Contains(l.rules.EvictLeaderStores, store)
}

// isGranted reports whether leaders must move to a store.
func (l *leader) isGranted(store uint64) bool { return l.isEnabled(schedule.KindGrantLeader, store) }

// schedulerProblem checks that the checker or scheduler after which o's kind is named is running.
func (l *leader) schedulerProblem(o *operator) string {
	isNamesake := func(s schedule.Scheduler) bool { return s.Name == string(o.Kind) }
	if o.is(schedule.KindScatter) || !slices.ContainsFunc(schedule.Schedulers(), isNamesake) {
		return "" // an administrator may request a scatter
	}
	switch stores := l.runningStores(o.Kind); {
	case len(stores) == 0,
		o.is(schedule.KindEvictLeader) && !slices.Contains(stores, o.origin.leaderStore()),
		o.is(schedule.KindGrantLeader) && !slices.Contains(stores, o.newLeader):
		return "its scheduler is disabled or paused"
	}
	return ""
}
