package catalog

import (
	"slices"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Merges is the variant of Merge.
var Merges = fault.Variant{
	Name:      "merge",
	About:     "adjacent regions are merged",
	Change:    world.RegionMerge,
	Busy:      450 * time.Millisecond,
	StoresMin: 1,
	Needs:     []fault.Requirement{fault.NeedRegions, needMerges, needSplits}, // prepare may split a region
	Generate:  randomMerge,
	Traits:    fault.ChangesReplicas,
	Forms: []fault.Form{
		{
			Text:      "merge region({Region}) {Right:left|right}",
			Prototype: Merge{},
			About:     "merges the region into its neighbor on the given side",
			Step:      "merges {Region} into its {Right} neighbor",
		},
		{
			Text:      "merge region({Region}) {Right:left|right} racing disk",
			Prototype: Merge{Race: RaceDisk},
			Needs:     []fault.Requirement{needDisks, needStates},
			About:     "slows the leader's disk, and cuts its power once other replicas have frozen the region",
			Step: "merges {Region} into its {Right} neighbor while its leader has a slow disk and then loses " +
				"power",
		},
		{
			Text:      "merge region({Region}) {Right:left|right} racing {Race:split|target|source}",
			Prototype: Merge{},
			Needs:     []fault.Requirement{NeedTransfers, needMembers},
			About:     "concurrently splits the neighbor, or changes the replicas of the target or the source",
			Step: "merges {Region} into its {Right} neighbor, while a split or a conf change competes with " +
				"the merge",
		},
		{
			Text:      "merge into region({Region})",
			Prototype: Absorb{},
			Needs:     []fault.Requirement{needBatchSplits},
			About:     "splits the region, which then absorbs a neighbor",
			Step:      "splits {Region}, which then absorbs a neighbor",
		},
	},
}

// Race is an operation that runs concurrently with a merge, after the source is frozen and before
// the merge commits.
type Race uint8

// The kinds of Race. All except RaceNone and RaceDisk start with a leadership transfer in the
// target region, which accepts no commands during the transfer.
const (
	RaceNone Race = iota
	// RaceSplit splits the target.
	RaceSplit
	// RaceTarget changes the target's replicas.
	RaceTarget
	// RaceSource changes the source's replicas.
	RaceSource
	// RaceDisk slows the disk of the source's leader, and cuts its power once other replicas have
	// frozen the region.
	RaceDisk
)

// Merge merges a region into one of its neighbors.
type Merge struct {
	// Region is an index into the list of regions, modulo its length. If that region cannot be
	// merged in the given direction, the following regions are tried.
	Region uint64
	// Right selects the right neighbor instead of the left one.
	Right bool
	// Race is the concurrent operation, if any.
	Race Race
}

// Parts implements fault.Composite.
func (f Merge) Parts() []fault.Fault {
	switch f.Race {
	case RaceDisk:
		return []fault.Fault{Disk{}, Blackout()}
	case RaceSplit:
		return []fault.Fault{Split{}}
	}
	return fault.PartsIf(f.Race != RaceNone, ConfChange{Kind: AddReplica})
}

// Inject requests the merge and waits briefly for the region to disappear, or at least freeze. If
// the merge loses a race, it is requested again while the leader's old messages are replayed:
// responses to the first merge must not count for the second.
func (f Merge) Inject(s *fault.Scope) (fault.Evidence, error) {
	// First request a merge of neighbors with different numbers of replicas, if there are any.
	mismatched := func(a, b target.Region) bool { return len(a.Peers) != len(b.Peers) }
	if a, b, ok := f.findNeighbors(target.RegionsOf(s.Target), mismatched); ok {
		// must be rejected; otherwise the invariants catch the result
		_ = s.Capability[target.Merges]().Merge(s, a.ID, b.ID)
	}
	if prepared, err := f.prepare(s); !prepared.TookEffect {
		return prepared, err
	}
	regions := target.RegionsOf(s.Target)
	source, into, ok := f.colocatedPair(regions)
	if !ok {
		s.Skipf("no region has its replicas on the same stores as its neighbor on that side")
	}
	s.NoteRegion(source)
	if f.Race == RaceDisk {
		err := mergeWithSlowLeaderDisk(s, source, into)
		return awaitMerge(s, source, into, len(regions), err)
	}
	request := requestMerge
	if f.Race != RaceNone {
		request = mergeDuringTransfer
	}
	err := request(s, source, into)
	if err == nil {
		f.race(s, source, into)
	}
	evidence, err := awaitMerge(s, source, into, len(regions), err)
	if f.Race != RaceNone && evidence.TookEffect {
		f.retryMerge(s, source.ID)
	}
	return evidence, err
}

// requestMerge requests a merge, and does not wait for it to commit.
func requestMerge(s *fault.Scope, source, into target.Region) error {
	err := s.Capability[target.Merges]().Merge(s, source.ID, into.ID)
	return fault.Wrapf(err, "merge region %d into region %d", source.ID, into.ID)
}

// mergeDuringTransfer starts a leader transfer in the target, and requests the merge. A system that
// performs one operation on a region at a time rejects the merge until the transfer has ended, so
// the request is repeated up to settlePolls times.
func mergeDuringTransfer(s *fault.Scope, source, into target.Region) error {
	to := target.UpOnly(s.Target, into.Followers())
	if len(to) == 0 || s.Capability[target.Transfers]().TransferLeader(s, into.ID, to[0]) != nil {
		return requestMerge(s, source, into) // the window for the race is just shorter
	}
	for poll := 0; ; poll++ {
		err := requestMerge(s, source, into)
		if err == nil || poll == settlePolls {
			return err
		}
		s.Sleep(target.TimeScaleOf(s.Target).Scale(SettleInterval))
	}
}

// mergeRetryTimeout is the time limit for retrying a merge.
const mergeRetryTimeout = time.Second

// retryMerge retries the merge of a region that still exists, until one request is accepted. The
// retry has the same race as the first merge, so that the same leader may have to roll back both.
func (f Merge) retryMerge(s *fault.Scope, id uint64) {
	for end := s.Now().Add(mergeRetryTimeout); s.Now() < end; s.Sleep(SettleInterval) {
		regions := target.RegionsOf(s.Target)
		i := slices.IndexFunc(regions, func(r target.Region) bool { return r.ID == id })
		if i < 0 {
			return
		}
		next := Merge{Region: uint64(i), Right: f.Right}
		source, into, ok := next.colocatedPair(regions)
		if !ok || source.ID != id || source.Leader == 0 {
			continue
		}
		if target.Has[target.Links](s.Target) {
			// On failure, the second merge runs without replays.
			_ = s.DegradeLinks([]world.NodeID{source.Leader}, world.LinkFault{Replay: 100})
		}
		accepted := s.Capability[target.Merges]().Merge(s, source.ID, into.ID) == nil
		if accepted {
			f.race(s, source, into)
			_, _ = awaitMerge(s, source, into, len(regions), nil)
		}
		s.RestoreLinks()
		if accepted {
			return
		}
	}
}

// awaitMerge waits briefly and returns the evidence for a merge that was requested, or rejected
// with err. before is the number of regions before the merge.
func awaitMerge(s *fault.Scope, source, into target.Region, before int, err error) (fault.Evidence, error) {
	for poll := 0; ; poll++ {
		after := target.RegionsOf(s.Target)
		i := slices.IndexFunc(after, func(r target.Region) bool { return r.ID == source.ID })
		if i < 0 {
			return fault.WithEffect("%s merged into %s, regions %d to %d",
				phrase.Region(source.ID), phrase.Region(into.ID), before, len(after)), err
		}
		switch now := after[i]; {
		case err == nil && poll < settlePolls:
			s.Sleep(target.TimeScaleOf(s.Target).Scale(SettleInterval))
		case now.Version > source.Version:
			return fault.WithEffect("%s started to merge into %s (version %d to %d)",
				phrase.Region(source.ID), phrase.Region(into.ID), source.Version, now.Version), err
		default:
			return fault.WithoutEffect("%s did not change (still at version %d)", phrase.Region(source.ID),
				now.Version), err
		}
	}
}

// prepare splits a region if no two neighbors have their replicas on the same stores, because the
// halves stay colocated until PD moves one. The evidence has TookEffect set if such a pair exists.
func (f Merge) prepare(s *fault.Scope) (fault.Evidence, error) {
	if _, _, ok := f.colocatedPair(target.RegionsOf(s.Target)); ok {
		return fault.Evidence{TookEffect: true}, nil
	}
	return Split{Region: f.Region}.Inject(s)
}

// race performs the concurrent operation. It is expected to be too late or rejected most of the
// time.
func (f Merge) race(s *fault.Scope, source, into target.Region) {
	r := into
	switch f.Race {
	case RaceNone:
		return
	case RaceSplit:
		if key := s.Capability[target.Splits]().SplitKey(s, into.ID); key != nil {
			_ = s.Capability[target.Splits]().Split(s, key)
		}
		return
	case RaceSource:
		r = source
	}
	followers := target.UpOnly(s.Target, r.Followers())
	if spare := target.SpareStores(s.Target, r); f.Race == RaceTarget && len(spare) > 0 {
		_ = s.Capability[target.Members]().AddPeer(s, r.ID, spare[0])
		return
	}
	canShrink := len(r.Peers) > ReplicasMin
	hasLeader := len(followers) == len(r.Peers)-1
	if canShrink && hasLeader && len(target.UpOnly(s.Target, r.Stores())) == len(r.Peers) &&
		corruptedStoreReason(s.Target, r.ID, r.Stores()) == "" {
		_ = removePeer(s, r.ID, followers[0])
	}
}

// colocatedPair returns two adjacent regions whose replicas are on the same stores. It returns the
// first such pair, starting the search at f.Region.
func (f Merge) colocatedPair(regions []target.Region) (source, into target.Region, ok bool) {
	return f.findNeighbors(regions, func(a, b target.Region) bool { return slices.Equal(a.Stores(), b.Stores()) })
}

// findNeighbors returns a region and its neighbor on the selected side. It returns the first pair
// that satisfies the predicate, starting the search at f.Region.
func (f Merge) findNeighbors(
	regions []target.Region, fit func(a, b target.Region) bool,
) (source, into target.Region, ok bool) {
	step := -1
	if f.Right {
		step = 1
	}
	for i := range regions {
		at := int((f.Region + uint64(i)) % uint64(len(regions)))
		if at+step >= 0 && at+step < len(regions) && fit(regions[at], regions[at+step]) {
			return regions[at], regions[at+step], true
		}
	}
	return target.Region{}, target.Region{}, false
}

func randomMerge(d *fault.Dice) fault.Fault {
	f := Merge{Region: d.Region(), Right: xrand.OneIn(d.Rand, 2)}
	f.Race = xrand.Pick(d.Rand, RaceNone, RaceSplit, RaceTarget, RaceSource, RaceDisk)
	return f
}

// mergeSyncDelay is the extra fsync latency of the source's leader, long enough for the other
// replicas to commit the merge.
const mergeSyncDelay = 200 * time.Millisecond

// mergeWithSlowLeaderDisk merges a region whose leader has a slow disk. Once another store has
// frozen the region, the leader briefly loses power and so loses its own record of the merge. If the
// cluster cannot spare the leader, the merge is requested without either fault.
func mergeWithSlowLeaderDisk(s *fault.Scope, source, into target.Region) error {
	n := source.Leader
	if !target.HasLiveLeader(s.Target, source) || !canLoseStore(s.Target) {
		return requestMerge(s, source, into)
	}
	if err := s.ImpairDisk(n, world.DiskFault{Slow: mergeSyncDelay}); err != nil {
		return err
	}
	defer s.UndoKind(world.DiskImpaired)
	s.Sleep(SettleInterval) // new writes reach the followers, but not the leader's disk
	var crashErr error
	isDown := false
	cancel, err := target.OnState(s.Target, "merging", source.ID, func(p world.Proc, _ target.Match) {
		isDown = true
		_, crashErr = s.CrashNode(n)
		p.Sleep(restartDown)
		crashErr = fault.JoinErrors(crashErr, s.BringUp(n))
		isDown = false
	})
	if err != nil {
		return err
	}
	err = s.Capability[target.Merges]().Merge(s, source.ID, into.ID)
	cancel()
	fault.WaitUntil(s, restartDown, SettleInterval, func() bool { return !isDown })
	return fault.JoinErrors(err, crashErr)
}

// Absorb splits a region and then merges a neighbor into it. Inside DelayMessages, it makes a
// replica of a merge's target lag by several versions, while the source's replica is up to date.
type Absorb struct{ Region uint64 }

// Parts implements fault.Composite.
func (Absorb) Parts() []fault.Fault { return []fault.Fault{BatchSplit{}} }

// Inject keeps the region's ID in the part next to the neighbor. A region with too few keys is not
// split.
func (f Absorb) Inject(s *fault.Scope) (fault.Evidence, error) {
	into := s.SelectRegionWithLeader(f.Region)
	neighbors := xslices.Filter(target.RegionsOf(s.Target), func(r target.Region) bool {
		return AreAdjacent(r, into) && slices.Equal(r.Stores(), into.Stores())
	})
	if len(neighbors) == 0 {
		s.Skipf("no neighbor of region %d has its replicas on the same stores", into.ID)
	}
	source := neighbors[0]

	splits := s.Capability[target.BatchSplits]()
	if keys := splits.SplitKeys(s, into.ID, 1); len(keys) > 0 {
		if err := splits.BatchSplit(s, keys, Precedes(into, source)); err != nil {
			return fault.Evidence{}, fault.Wrapf(err, "split region %d", into.ID)
		}
	}
	before := len(target.RegionsOf(s.Target))
	err := retryChange(s, func() error { return requestMerge(s, source, into) })
	return awaitMerge(s, source, into, before, err)
}
