package workloads

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/internal/xrand"
	"ordeal/workloads/internal/padding"
)

// A watcher records each response as an operation,
// and remembers the revision at which to resume each watch, as a client library would.

// The choices of a watcher that are the same in all runs.
const (
	// One in watchFilterOdds watches omits puts, and another omits deletes.
	watchFilterOdds = 8
	// watchPrevPct is the percentage of watches that request previous values.
	watchPrevPct = 40
	// watchFragmentPct is the percentage of watches that allow fragmented responses.
	watchFragmentPct = 20
	// watchAtCompactionPct is the percentage of watches of the past that start next to the
	// compacted revision, once there is one.
	watchAtCompactionPct = 50
	// watchDisconnectPct is the percentage of expired watches that close the whole stream.
	watchDisconnectPct = 5
	// watchReplacePct is the percentage of expired watches that are replaced instead of resumed.
	watchReplacePct = 70
)

func (f *feedClient) randomWatch() feedWatch {
	first := f.Rand.IntN(f.keys)
	filter := f.Rand.IntN(watchFilterOdds)
	width := 1 + f.Rand.IntN(f.keys)
	span := xrand.Pick(f.Rand,
		f.span(first, 1),
		f.span(first, width),
		f.span(0, f.keys),
		checker.Span{Key: feedPrefix, End: checker.Unbounded},
	)
	w := feedWatch{Watch: checker.Watch{
		Span:      span,
		NoPuts:    filter == 0,
		NoDeletes: filter == 1,
		Prev:      f.percent(watchPrevPct),
		Progress:  f.percent(f.periodicPct),
		Fragment:  f.percent(watchFragmentPct),
	}}

	switch {
	case f.percent(f.futurePct):
		soon := 1 + int64(f.randomDistance())
		later := 1 + f.Rand.Int64N(1<<feedDistanceLog)
		w.next = f.recentRevision(0) + xrand.Pick(f.Rand, soon, later, farFuture)
	case !f.percent(f.pastPct): // revision 0 watches from now on
	case f.compacted > 1 && f.percent(watchAtCompactionPct):
		// Start at or next to the compacted revision, where a watch is either just valid or just
		// too old.
		w.next = f.compacted + xrand.Pick[int64](f.Rand, -1, 0, 0, 0, 1)
	default:
		w.next = f.recentRevision(f.randomDistance())
	}
	return w
}

// watch performs one step of a watcher. A watch is resumed or replaced after at most lifetime,
// sometimes on a new stream.
func (f *feedClient) watch(lifetime time.Duration) {
	now := f.Proc.Now()
	if now >= f.phaseEnd {
		f.slow = !f.slow && f.percent(f.slowPct)
		f.phaseEnd = now.Add(f.randomDuration(feedPhaseMax))
		if f.slow {
			extraMax := xrand.Pick(f.Rand, feedPhaseMax, 2*feedPhaseMax, streamPhaseMax/2)
			f.phaseEnd = f.phaseEnd.Add(f.randomDuration(extraMax))
		}
	}

	// A watch that has never been chosen has no key, and has always expired.
	for _, w := range f.watches {
		if now < w.expiry {
			continue
		}
		if f.percent(watchDisconnectPct) {
			f.disconnect()
		}
		f.cancel(w)
		if w.Key == "" || f.percent(watchReplacePct) {
			*w = f.randomWatch()
		}
		w.expiry = now.Add(f.randomDuration(lifetime))
	}

	ok := f.open()
	if ok && f.percent(f.requestPct) {
		ok = f.requestProgress()
	}
	if ok && f.slow {
		f.Proc.Sleep(streamSlowEvery)
		f.receiveFor(0, 1)
		return
	}
	end := now.Add(f.randomDuration(2 * feedStep))
	if ok && f.Proc.Now() <= end {
		f.receiveFor(end.Sub(f.Proc.Now()), streamPollMax)
	}
}

// requestProgress requests a progress notification, and reports whether the request was sent.
func (f *feedClient) requestProgress() bool {
	defer f.endCall(f.beginCall(Call{Kind: callRequestProgress}))
	f.requested = append(f.requested, f.lastID)
	return f.call(Feeds.RequestProgress)
}

// receiveFor calls receive until the time has passed, at least once and at most limit times. It
// returns false after an error.
func (f *feedClient) receiveFor(d time.Duration, limit int) bool {
	defer f.endCall(f.beginCall(Call{Kind: callReceive, For: d, Count: limit}))
	end := f.Proc.Now().Add(d)
	ok := f.receive()
	for n := 1; ok && n < limit && f.Proc.Now() <= end; n++ {
		ok = f.receive()
	}
	return ok
}

// call makes a request on the stream, and reports whether it succeeded. An error ends all watches.
func (f *feedClient) call(do func(Feeds, context.Context) error) bool {
	_, err := request(f.Ctx, reading, func(ctx context.Context, to Feeds) (any, error) { return nil, do(to, ctx) })
	if err != nil {
		op := f.begin(checker.Op{Kind: checker.Notify, Feed: &checker.Feed{Watch: f.watches[0].Watch}})
		f.endAs(op, NoEffect(err))
		f.disconnect()
		f.Proc.Sleep(feedStep)
	}
	return err == nil
}

// disconnect closes the stream. The next call of open resumes all watches on a new one.
func (f *feedClient) disconnect() {
	defer f.endCall(f.beginCall(Call{Kind: callCloseWatches}))
	// The request fails only if there is no client, and hence no stream.
	_, _ = request(f.Ctx, reading, func(_ context.Context, to Feeds) (any, error) {
		to.CloseWatches()
		return nil, nil
	})
	for _, w := range f.watches {
		w.ID = 0
	}
	f.requested = nil
}

// open starts the watches that are not open, and reports whether it succeeded.
func (f *feedClient) open() bool {
	for _, w := range f.watches {
		if w.ID == 0 && !f.start(w) {
			return false
		}
	}
	return true
}

// start opens w at its next revision, and reports whether it succeeded.
func (f *feedClient) start(w *feedWatch) bool {
	f.lastID++
	w.ID = f.lastID
	w.From = w.next
	w.started = false
	w.delivered = false
	defer f.endCall(f.beginCall(Call{Kind: callStartWatch, Slot: slices.Index(f.watches, w), Watch: new(w.Watch)}))
	return f.call(func(to Feeds, ctx context.Context) error { return to.StartWatch(ctx, w.Watch) })
}

// cancel ends w if it is open. Its remaining responses are discarded.
func (f *feedClient) cancel(w *feedWatch) {
	if w.ID == 0 {
		return
	}
	watch := &checker.Watch{ID: w.ID}
	defer f.endCall(f.beginCall(Call{Kind: callCancelWatch, Slot: slices.Index(f.watches, w), Watch: watch}))
	f.call(func(to Feeds, ctx context.Context) error { return to.CancelWatch(ctx, w.ID) })
	w.ID = 0
}

// receive waits briefly for one response and records it. It returns false after an error.
func (f *feedClient) receive() bool {
	var id int64
	var n *checker.Notification
	ok := f.call(func(to Feeds, ctx context.Context) (err error) {
		id, n, err = to.NextNotification(ctx)
		return err
	})
	if !ok || n == nil {
		return ok
	}

	// covered is the ID of the latest watch to which a response to a progress request applies.
	var covered int64
	if id == AllWatches && len(f.requested) > 0 {
		// If the server ignored a request, this is an earlier one, which covers fewer watches.
		covered = f.requested[0]
		f.requested = f.requested[1:]
	}
	n.Events = shortChanges(n.Events)
	for _, w := range f.watches {
		// A notification for all watches applies only to those that the server must have known when
		// it was sent.
		known := w.started && (w.ID <= covered || w.delivered)
		applies := w.ID == id || (id == AllWatches && known)
		if w.ID != 0 && applies {
			f.record(w, n)
		}
	}
	return true
}

// record adds a response to the history and advances its watch.
func (f *feedClient) record(w *feedWatch, n *checker.Notification) {
	op := f.begin(checker.Op{Kind: checker.Notify, Feed: &checker.Feed{Watch: w.Watch, Notification: *n}})
	f.end(op, nil)
	op.Revision = n.Revision
	w.started = true

	// The first response to a watch from now on gives the revision at which it has started.
	if n.IsProgress() || (n.Started && w.From == 0) {
		w.next = max(w.next, n.Revision+1)
	}
	var lacksPrev *checker.Change
	for _, e := range n.Events {
		w.next = max(w.next, e.Revision+1)
		w.delivered = true
		hadValue := e.Deleted || e.Version > 1
		if w.Prev && hadValue && e.Prev == nil && e.Revision > f.compacted {
			lacksPrev = &e
		}
	}
	if lacksPrev != nil && implements[Revisions](f.Client) {
		f.readPrevious(*lacksPrev)
	}
	if n.Canceled {
		w.next = max(w.next, n.Compacted)
		f.cancel(w)
	}
}

// readPrevious reads the value that an event has replaced, but has not included. Only a compaction
// excuses that omission, and the read shows whether there was one.
func (f *feedClient) readPrevious(e checker.Change) {
	op := f.begin(checker.Op{Kind: checker.GetAt, Value: fmt.Sprint(e.Revision - 1)})
	v, err := request(f.Ctx, reading, func(ctx context.Context, kv Revisions) (Value, error) {
		return kv.GetAt(ctx, e.Key, e.Revision-1)
	})
	op.Found = v.Found
	op.Read = padding.Abbreviate(v.Value)
	f.end(op, err)
}

// catchUp adds a watch of all keys from a revision, and receives until every watch has delivered
// the acknowledged changes. It returns false if the stream is broken. The new watch shows that the
// stream works, so that a watch that then stays behind is a violation.
func (f *feedClient) catchUp(from int64) bool {
	defer f.disconnect()
	probe := &feedWatch{Watch: checker.Watch{Span: f.span(0, f.keys), Prev: true}, next: from}
	f.watches = slices.DeleteFunc(f.watches, func(w *feedWatch) bool { return w.Key == "" })
	f.watches = append(f.watches, probe)

	// goals holds the last acknowledged revision that each watch must deliver.
	goals := make([]int64, len(f.watches))
	for i, w := range f.watches {
		for _, c := range f.acked {
			if w.Matches(c) {
				goals[i] = max(goals[i], c.Revision)
			}
		}
	}

	lastProgress := f.Proc.Now()
	var reached int64 // the highest sum so far
	for {
		if !f.open() || !f.receiveFor(0, 1) {
			return false
		}
		// sum grows whenever any watch advances, which restarts the timeouts.
		var sum int64
		behind := -1 // the index of a watch that has not reached its goal
		for i, w := range f.watches {
			sum += w.next
			if w.next <= goals[i] {
				behind = i
			}
		}
		silence := f.Proc.Now().Sub(lastProgress)
		switch {
		case behind < 0:
			return true
		case sum > reached:
			lastProgress = f.Proc.Now()
			reached = sum
		case !probe.started && silence > feedProbeTimeout:
			return false
		case silence > catchUpTimeout:
			w := f.watches[behind]
			f.reportStall(fmt.Sprintf("watch %d of %s", w.ID, w.Span), w.next-1, goals[behind])
			return true
		}
	}
}
