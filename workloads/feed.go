package workloads

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/internal/xrand"
	"ordeal/workloads/internal/padding"
	"ordeal/world"
)

// If a client implements Feeds, the watch workload has two roles. Half of the clients write and
// compact. Each of the others keeps a few watches open on one stream. They are separate because a
// writer blocks while its node is partitioned, whereas a watcher should stay connected to it.

const (
	// feedPrefix sorts after all other keys, so that an unbounded watch matches only these.
	feedPrefix = "~watch/"
	// feedKeysMax is the largest number of keys.
	feedKeysMax = 16
	// feedWatchesMax is the usual maximum number of watches on a stream.
	feedWatchesMax = 4
	// feedWatchesCrowded is the number of watches of some streams in runs with slow watchers. They
	// fill the server's buffers even if faults allow few commits.
	feedWatchesCrowded = 20
	// feedCrowdedPct is the percentage of such streams.
	feedCrowdedPct = 30
	// feedStep is the mean time between two decisions of a fast watcher, and its pause after an
	// error.
	feedStep = 150 * time.Millisecond
	// feedPhaseMax bounds a fast phase of a watcher. Slow phases are longer, but must end often:
	// the backlog is lost unchecked if the stream breaks.
	feedPhaseMax = 1500 * time.Millisecond
	// feedDistanceLog is the base 2 logarithm of the longest distance to a recent or near revision.
	feedDistanceLog = 8
	// farFuture is a revision that no run reaches.
	farFuture = 1 << 40
	// forever is a duration that no run reaches.
	forever = 1000 * time.Hour
	// feedProbeTimeout is how long a stream may be silent at the end before it counts as broken.
	// TCP may take much longer to notice a power loss or the end of a partition.
	feedProbeTimeout = 5 * time.Second
)

// feedRun is the state that the clients of the watch workload share, if they implement Feeds.
type feedRun struct {
	// The mix of operations. Each run omits some features, because one operation can mask the bug
	// of another, and a frequent bug would otherwise fail every run.

	keys int
	// valueBytes is the size to which values are padded, or 0.
	valueBytes int
	// rate is the number of commits per second that all writers together aim at.
	rate int
	// commitWritesMax is the maximum number of writes in one commit.
	commitWritesMax int
	// deletePct is the percentage of writes that delete a key or a range.
	deletePct int
	// futurePct is the percentage of watches that start at a future revision.
	futurePct int
	// pastPct is the percentage of the other watches that start at a past revision.
	pastPct int
	// periodicPct is the percentage of watches that request periodic progress notifications.
	periodicPct int
	// requestPct is the percentage of a watcher's steps that request a progress notification.
	requestPct int
	// slowPct is the percentage of fast phases that are followed by a slow one.
	slowPct int
	// compactEvery is the mean time between compactions.
	compactEvery time.Duration
	// idlePeriod is the length of the periods in which writers alternately write and pause.
	idlePeriod time.Duration

	// acked holds the changes of the acknowledged commits.
	acked []checker.Change
	// compacted is the highest revision that a client has tried to compact.
	compacted int64
	// lastID is the ID of the latest watch. IDs are unique among all clients.
	lastID int64
}

// watchSetup chooses the mix of a run.
func watchSetup(c *Ctx) {
	run := &feedRun{
		keys:            xrand.Pick(c.Rand, 2, 5, feedKeysMax),
		valueBytes:      xrand.Pick(c.Rand, 0, 0, 0, watchValueBytes),
		rate:            xrand.Pick(c.Rand, 15, streamRate, streamRate),
		commitWritesMax: xrand.Pick(c.Rand, 1, 4),
		deletePct:       xrand.Pick(c.Rand, 0, 15, 40, 40),
		pastPct:         xrand.Pick(c.Rand, 0, 60, 60, 90),
		futurePct:       xrand.Pick(c.Rand, 0, 30),
		slowPct:         xrand.Pick(c.Rand, 0, 80),
		periodicPct:     xrand.Pick(c.Rand, 0, 0, 0, 50),
		requestPct:      xrand.Pick(c.Rand, 0, 0, 0, 0, 10, 50),
		compactEvery:    xrand.Pick(c.Rand, forever, forever, 4*time.Second, time.Second, time.Second, time.Second/4),
		idlePeriod:      xrand.Pick(c.Rand, forever, forever, forever, 2*time.Second),
	}
	if run.slowPct > 0 { // the server notices a slow watcher only once its buffers are full
		run.valueBytes = watchValueBytes
		run.rate = streamRate
	}
	c.Keys.feed = run
}

type feedClient struct {
	*Ctx
	*feedRun
	// watches is nil for a client that only writes.
	watches []*feedWatch
	// requested has, for each progress request without a response, the ID of the latest watch at
	// that time. A response may overtake the creation of later watches, so it does not apply to
	// them.
	requested []int64
	// slow is set during a phase in which the client receives one response per streamSlowEvery.
	slow bool
	// phaseEnd is the end of the current fast or slow phase.
	phaseEnd world.Time
}

// feedWatch is a watch that the client resumes whenever it ends. Its ID is 0 while it is not open.
type feedWatch struct {
	checker.Watch
	// next is the revision at which to resume.
	next int64
	// started is set once the open watch has had its first response.
	started bool
	// delivered is set once it has had its first event.
	delivered bool
	// expiry is the time at which the watch is canceled, to be resumed or replaced.
	expiry world.Time
}

// feeds runs one client. The lower half of the clients write and the upper half watch. If their
// number is odd, the one in the middle does both.
func feeds(c *Ctx) {
	f := &feedClient{Ctx: c, feedRun: c.Keys.feed}
	writers := (c.Clients + 1) / 2
	watchCount := 1 + c.Rand.IntN(feedWatchesMax)
	lifetime := xrand.Pick(c.Rand, time.Second/2, 4*time.Second, forever)
	if f.slowPct > 0 && c.percent(feedCrowdedPct) {
		watchCount = feedWatchesCrowded
		lifetime = forever
	}
	if c.ID >= c.Clients/2 {
		for range watchCount {
			f.watches = append(f.watches, &feedWatch{})
		}
	}

	c.loop(func() {
		if c.ID < writers {
			interval := time.Second * time.Duration(writers) / time.Duration(f.rate)
			f.write(interval)
		}
		if f.watches != nil {
			f.watch(lifetime)
		}
	})
	if f.watches != nil {
		f.catchUp(0 /* from */)
	}
}

// finalFeed makes one more commit, and watches all changes that the client's node retains.
func finalFeed(c *Ctx) bool {
	f := &feedClient{Ctx: c, feedRun: c.Keys.feed}
	put := checker.Change{Span: f.span(0, 1), Value: c.unpaddedValue()}
	if !f.commit([]checker.Change{put}) {
		return false
	}
	return f.catchUp(1 /* from */)
}

// span returns the span of n keys, starting at the key with index i.
func (f *feedClient) span(i, n int) checker.Span {
	s := checker.Span{Key: fmt.Sprintf("%s%02d", feedPrefix, i)}
	if n > 1 {
		s.End = f.span(i+n, 1).Key
	}
	return s
}

// randomDistance returns a random number that is usually small, and often 0.
func (f *feedClient) randomDistance() int {
	bits := f.Rand.IntN(feedDistanceLog + 1)
	return f.Rand.IntN(1 << bits)
}

// distanceToDelete returns the distance to the latest delete, or 0 if there is none.
func (f *feedClient) distanceToDelete() int {
	for i, c := range slices.Backward(f.acked) {
		if c.Deleted {
			return len(f.acked) - 1 - i
		}
	}
	return 0
}

// recentRevision returns the revision of a recent change, or 1 if there is none.
func (f *feedClient) recentRevision(distance int) int64 {
	if len(f.acked) == 0 {
		return 1
	}
	return f.acked[max(0, len(f.acked)-1-distance)].Revision
}

// write pauses for a mean time of interval, makes a random commit, and sometimes compacts. In every
// other idlePeriod, it only pauses.
func (f *feedClient) write(interval time.Duration) {
	f.Proc.Sleep(f.randomDuration(2 * interval))
	period := time.Duration(f.Proc.Now()) / f.idlePeriod
	if idle := period%2 == 1; idle {
		return
	}
	writes := f.randomWrites()
	if f.commit(writes) {
		f.maybeCompact()
	}
}

func (f *feedClient) randomWrites() (writes []checker.Change) {
	// The writes of a commit must not overlap, so walk the keys in ascending order and then
	// shuffle.
	first := f.Rand.IntN(f.keys)
	n := 1 + f.Rand.IntN(f.commitWritesMax)
	for i := first; i < f.keys && len(writes) < n; i += 1 + f.Rand.IntN(2) {
		w := checker.Change{Span: f.span(i, 1), Value: f.newValue(f.valueBytes, 0)}
		if f.percent(f.deletePct) {
			width := xrand.Pick(f.Rand, 1, 1, 1+f.Rand.IntN(f.keys))
			w = checker.Change{Span: f.span(i, width), Deleted: true}
			i += width - 1
		}
		writes = append(writes, w)
	}
	f.Rand.Shuffle(len(writes), func(i, j int) { writes[i], writes[j] = writes[j], writes[i] })
	return writes
}

// maybeCompact is called after each commit, and compacts about once per compactEvery. It compacts
// at the latest change, at a recent one, or at the latest delete.
func (f *feedClient) maybeCompact() {
	commitInterval := time.Second / time.Duration(f.rate)
	if f.randomDuration(f.compactEvery) > commitInterval {
		return
	}
	distance := xrand.Pick(f.Rand, 0, f.randomDistance(), f.distanceToDelete())
	revision := f.recentRevision(distance)
	if revision > f.compacted {
		f.compact(revision)
	}
}

func (f *feedClient) compact(revision int64) {
	defer f.endCall(f.beginCall(Call{Kind: callCompact, Revision: revision}))
	f.compacted = max(f.compacted, revision)
	op := f.begin(checker.Op{Kind: checker.Compact, Value: fmt.Sprint(revision)})
	err := write(f.Ctx, func(ctx context.Context, to Feeds) error { return to.Compact(ctx, revision) })
	f.endAs(op, err)
}

// shortChanges returns a copy of changes with the values that the history records.
func shortChanges(changes []checker.Change) []checker.Change {
	changes = slices.Clone(changes)
	for i := range changes {
		changes[i] = shortChange(changes[i])
	}
	return changes
}

// shortChange is shortChanges for one change. It leaves the original of c.Prev unchanged.
func shortChange(c checker.Change) checker.Change {
	c.Value = padding.Abbreviate(c.Value)
	if c.Prev != nil {
		c.Prev = new(shortChange(*c.Prev))
	}
	return c
}

// commit performs and records one commit, and reports whether it was acknowledged.
func (f *feedClient) commit(writes []checker.Change) bool {
	defer f.endCall(f.beginCall(Call{Kind: callCommit, Writes: shortChanges(writes)}))
	op := f.begin(checker.Op{Kind: checker.Commit, Feed: &checker.Feed{Writes: shortChanges(writes)}})
	changes, err := request(f.Ctx, writing, func(ctx context.Context, to Feeds) ([]checker.Change, error) {
		return to.Commit(ctx, writes)
	})
	if err == nil {
		// The Feed is replaced and not modified, because the journal may be reading it.
		op.Feed = &checker.Feed{
			Writes:       op.Feed.Writes,
			Notification: checker.Notification{Events: shortChanges(changes)},
		}
		f.acked = append(f.acked, op.Feed.Events...)
	}
	return f.end(op, err)
}
