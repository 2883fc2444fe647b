package simulated

import (
	"slices"
	"strings"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/simproc"
	"ordeal/world"
)

// This file chooses the place of a hold. Each place counts once, however often it runs. The choice knows
// no function or library by its name.

const (
	// A place is rare if it has had no visit for rareIdleMin, and at most rareVisits for each election
	// time that its process has begun.
	rareIdleMin = 50 * time.Millisecond
	rareVisits  = 2
	// startTime is the time for which a process counts as starting. No place is chosen meanwhile, and the
	// goroutines that begin then are its main loops.
	startTime = 300 * time.Millisecond
	// mainLoopWeight is the weight of a main loop. That of another goroutine is 1.
	mainLoopWeight = 4
	// operationsPerSite is the number of a site's locks or channel operations that count as places of their
	// own. Of its other operations, only the first does.
	operationsPerSite = 3
	// The picks up to evenPicks are spread over rare places with a total of evenWeight, which is about half
	// of an election in a small server. Each further pick passes over latePickWeight, for larger servers.
	evenPicks      = 900
	evenWeight     = 135
	latePickWeight = 6
	// A sync counts for GoroutineHold.Synced after an election time divided by idleDiskDivisor without one.
	idleDiskDivisor = 4
	// Busy places are collected for an election time divided by surveyDivisor.
	surveyDivisor = 16
)

// visit is a visit on a node. Its stack is not empty.
type visit struct {
	simproc.Visit
	node world.NodeID
	// uptime is the age of the process.
	uptime time.Duration
}

// code returns the kind of the visited code.
func (v visit) code(election time.Duration) target.Code {
	visitsMax := rareVisits * uint64(1+v.uptime/election)
	if v.Earlier == 0 || v.Idle >= rareIdleMin && v.Earlier <= visitsMax {
		return target.RareCode
	}
	return target.BusyCode
}

// weight returns the weight of the visiting goroutine.
func (v visit) weight() uint64 {
	if v.uptime-v.Age < startTime && !v.IsCallback {
		return mainLoopWeight
	}
	return 1
}

// isAt reports whether the visit has the site and the point of a place.
func (v visit) isAt(p target.Place) bool {
	return v.Point == p.Point && v.Stack[0] == p.Function && (p.Caller == "" || slices.Contains(v.Stack[1:], p.Caller))
}

// concurrentPackages holds the packages in which goroutines are known to begin. The others, such as those
// of loggers, metrics and encodings, only serve their callers. A hold there has the effect of one in the
// caller, or blocks all other callers too.
type concurrentPackages map[string]bool

// packageOf returns the package of a function.
func packageOf(function string) string {
	name, _, _ := strings.Cut(function, ".")
	return name
}

// has reports whether a function is in one of the packages.
func (c concurrentPackages) has(function string) bool { return c[packageOf(function)] }

// candidate is a place that a hold may choose.
type candidate struct {
	visit
	place target.Place
}

// placeFinder finds the visit at which one hold catches its goroutine.
type placeFinder struct {
	// GoroutineHold gets its Place once that has been chosen.
	target.GoroutineHold
	election time.Duration
	packages concurrentPackages

	// skipped counts the visits of Place that have passed.
	skipped uint64
	// visits holds the visits before the choice, by their innermost function.
	visits map[string][]visit
	// hasSynced is set once a node has begun a sync after a time without any.
	hasSynced bool
	// rareWeight is the weight of the rare candidates so far.
	rareWeight uint64
	// busy holds the busy candidates up to surveyEnd, which the first of them sets.
	busy      []candidate
	surveyEnd time.Duration
}

// newPlaceFinder returns the finder of a hold. It adds to packages, which all holds of a run share.
func newPlaceFinder(hold target.GoroutineHold, election time.Duration, packages concurrentPackages) *placeFinder {
	return &placeFinder{GoroutineHold: hold, election: election, packages: packages, visits: map[string][]visit{}}
}

// consider reports whether the hold catches a visit. again, if not 0, is the time after which the finder
// needs further visits of that place.
func (f *placeFinder) consider(v visit) (isFound bool, again time.Duration) {
	f.packages[packageOf(v.Stack[len(v.Stack)-1])] = true
	f.hasSynced = f.hasSynced || v.Point == world.AtSync && v.Idle >= f.election/idleDiskDivisor
	if len(f.busy) > 0 && v.At >= f.surveyEnd {
		f.Place = chooseBusy(f.busy, f.Pick)
		f.busy = nil
	}
	switch isWanted := f.Code == 0 || f.Code == v.code(f.election) && v.uptime >= startTime; {
	case v.isAt(f.Place):
		if isWanted {
			f.skipped++
		}
		return f.skipped > f.Skip, time.Millisecond
	case f.Function != "" || !isWanted:
		return false, 0
	}

	place, isCandidate := f.placeOf(v)
	switch {
	case !isCandidate || f.Synced && !f.hasSynced:
		return false, 0
	case f.Code == target.BusyCode:
		return false, f.survey(candidate{visit: v, place: place})
	}
	f.rareWeight += v.weight()
	if f.rareWeight > weightToPass(f.Pick) {
		f.Place = place
		return true, 0
	}
	return false, 0
}

// weightToPass returns the weight of the rare candidates that a pick passes over.
func weightToPass(pick uint64) uint64 {
	if pick <= evenPicks {
		return pick * evenWeight / evenPicks
	}
	return evenWeight + (pick-evenPicks)*latePickWeight
}

// placeOf notes a visit, and returns its place. It reports whether the hold may choose that place.
func (f *placeFinder) placeOf(v visit) (p target.Place, isCandidate bool) {
	p.Function, p.Point = v.Stack[0], v.Point
	p.Caller = xslices.Find(v.Stack, func(caller string) bool { return caller != p.Function && f.packages.has(caller) })
	isOfOtherGoroutine := false
	for _, earlier := range f.visits[p.Function] {
		if earlier.isAt(p) {
			p.Skip++
			isOfOtherGoroutine = isOfOtherGoroutine || !earlier.hasGoroutineOf(v)
		}
	}
	f.visits[p.Function] = append(f.visits[p.Function], v)

	synchronizes := p.Point == world.AtLock || p.Point == world.AtChannel
	isRepeated := isOfOtherGoroutine || p.Skip >= operationsPerSite || p.Skip > 0 && !synchronizes
	isOnFile := p.Point == world.AtSync || p.Point == world.AtFile
	return p, !isRepeated && (isOnFile || f.packages.has(p.Function))
}

// hasGoroutineOf reports whether one goroutine has made both visits.
func (v visit) hasGoroutineOf(other visit) bool {
	return v.node == other.node && v.Goroutine == other.Goroutine
}

// survey collects a busy candidate, and returns the rest of the survey's time. It returns 0 if the
// goroutine only serves a request, which the network can delay as well.
func (f *placeFinder) survey(c candidate) time.Duration {
	length := f.election / surveyDivisor
	if c.IsCallback || c.Age < length {
		return 0
	}
	if len(f.busy) == 0 {
		f.surveyEnd = c.At + length
	}
	f.busy = append(f.busy, c)
	return f.surveyEnd - c.At + time.Millisecond
}

// chooseBusy chooses a goroutine, and then one of its places. A short loop is thus held as often as a
// long one. A loop that syncs files gets no preference, because a stalled disk holds it too.
func chooseBusy(all []candidate, pick uint64) target.Place {
	var goroutines []visit
	for _, c := range all {
		isOwnSync := func(other candidate) bool { return other.Point == world.AtSync && c.hasGoroutineOf(other.visit) }
		switch {
		case slices.ContainsFunc(goroutines, c.hasGoroutineOf):
		case slices.ContainsFunc(all, isOwnSync):
			goroutines = append(goroutines, c.visit)
		default:
			goroutines = append(goroutines, slices.Repeat([]visit{c.visit}, int(c.weight()))...)
		}
	}
	chosen := goroutines[pick*uint64(len(goroutines))/target.HoldPicks]
	own := xslices.Filter(all, func(c candidate) bool { return c.hasGoroutineOf(chosen) })
	return own[pick%uint64(len(own))].place
}
