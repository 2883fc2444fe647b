package formats

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"ordeal/checker"
	"ordeal/checker/objects"
)

// etcd's robustness tests record the watches of a client in watch.json, each as one object with a
// Request and its Responses. This file builds a second history from a report, for the watch model:
// a notification for each response, and a commit for each request that may have changed keys.
//
// The servers' logs are not read, so a write that timed out is required of a watch only if some watch has
// reported it. Reads and watches are each compared with the writes, but not with each other.

// etcdWatchLayout lists the fields of a watch.
var etcdWatchLayout = layout{
	"Request": layout{}.with("Key Revision WithPrefix WithProgressNotify WithPrevKV"),
	"Responses": layout{
		"Events": layout{"Value": etcdValueLayout, "PrevValue": etcdPairLayout}.with("Type Key Revision IsCreate"),
	}.with("IsProgressNotify Revision Time Error"),
}

// feedOp is an operation of the watch model, with its origin in the files.
type feedOp struct {
	checker.Op
	client *client
	pos    eventPos
}

// etcdWatches holds the watches of a report.
type etcdWatches struct {
	// count is the number of watches.
	count int
	// responses holds the responses of one watch after the other.
	responses []feedOp
	// commits holds the requests that write, once all files have been read.
	commits []feedOp
	// marksCreations is set if some event has the field IsCreate, which old reports lack.
	marksCreations bool
	// countsVersions is set if some version exceeds 1, so that versions are no placeholders.
	countsVersions bool
}

// isEtcdWatch reports whether v is the record of a watch.
func isEtcdWatch(v *value) bool {
	return v.at("Request").kind == kindMap && (v.get("Responses") != nil || len(v.items) == 2)
}

// prefixSpan returns the span of the keys that have a prefix.
func prefixSpan(prefix string) checker.Span {
	for end := []byte(prefix); len(end) > 0; end = end[:len(end)-1] {
		if last := &end[len(end)-1]; *last < math.MaxUint8 {
			*last++
			return checker.Span{Key: prefix, End: string(end)}
		}
	}
	return checker.Span{Key: prefix, End: checker.Unbounded}
}

// readEtcdWatch reads one watch. It returns an error for a malformed response.
func (r *reader) readEtcdWatch(v *value, source string, line int) error {
	r.rows++
	r.watches.count++
	r.skipOutside(etcdWatchLayout, v, line, source)
	request := v.at("Request")
	w := checker.Watch{
		ID:       int64(r.watches.count),
		Span:     checker.Span{Key: r.names.key(request.at("Key"))},
		From:     max(0, request.at("Revision").integer()),
		Prev:     request.at("WithPrevKV").text == "true",
		Progress: request.at("WithProgressNotify").text == "true",
	}
	if request.at("WithPrefix").text == "true" {
		w.Span = prefixSpan(w.Key)
	}
	responses := v.at("Responses").items
	if len(responses) == 0 {
		r.skip(line, Unchecked{Text: "watches without responses", Reason: "a watch may lag"})
	}
	for i := range responses {
		if err := r.addWatchResponse(w, &responses[i], line); err != nil {
			return err
		}
	}
	return nil
}

// addWatchResponse adds a response of the watch w, whose record begins in the given line.
func (r *reader) addWatchResponse(w checker.Watch, v *value, line int) error {
	if v.kind != kindMap {
		return fmt.Errorf("invalid response of a watch: want a map, got %.60s", v)
	}
	n := checker.Notification{Revision: v.at("Revision").integer()}
	for _, e := range v.at("Events").items {
		change, err := r.parseWatchEvent(&e)
		if err != nil {
			return err
		}
		n.Events = append(n.Events, change)
	}
	add := func(n checker.Notification) {
		feed := &checker.Feed{Watch: w, Notification: n}
		r.watches.responses = append(r.watches.responses, feedOp{
			Op:     checker.Op{Kind: checker.Notify, Outcome: checker.Ok, Feed: feed},
			client: r.clientOf(new(stringOf("the watcher")), typeOK, noWord, line),
			pos:    eventPos{time: v.at("Time").integer(), line: int32(line), index: none, file: r.file},
		})
	}
	if n.Events != nil {
		add(n)
	}
	switch {
	case v.at("Error").text != "":
		r.skip(line, Unchecked{Text: "errors of watches", Reason: "a fault or a compaction may end any watch"})
	// etcd's own validation accepts progress before the start revision, which old versions report.
	case v.at("IsProgressNotify").text == "true" && n.Revision >= w.From-1:
		add(checker.Notification{Revision: n.Revision})
	case n.Events == nil:
		r.skip(line, Unchecked{Text: "empty responses of watches", Reason: "they concern no revision of their watch"})
	}
	return nil
}

// parseWatchEvent returns the change that an event reports. Its Version is 1 if it created the key,
// and otherwise 0.
func (r *reader) parseWatchEvent(e *value) (checker.Change, error) {
	typ := e.at("Type").text
	c := checker.Change{
		Span:     checker.Span{Key: r.names.key(e.at("Key"))},
		Value:    r.names.text(etcdValue(e.at("Value"))),
		Deleted:  typ == etcdDelete,
		Revision: e.at("Revision").integer(),
	}
	if (typ != etcdPut && typ != etcdDelete) || c.Revision <= 0 {
		return c, fmt.Errorf("invalid event of a watch %.100s: want a %s or %s with a Revision", e, etcdPut, etcdDelete)
	}
	r.watches.marksCreations = r.watches.marksCreations || e.get("IsCreate") != nil
	if e.at("IsCreate").text == "true" {
		c.Version = 1
	}
	if prev := e.at("PrevValue"); !prev.isZero() {
		c.Prev = &checker.Change{
			Span:     c.Span,
			Value:    r.names.text(etcdValue(prev.at("Value"))),
			Revision: prev.at("ModRevision").integer(),
			Version:  prev.at("Version").integer(),
		}
		if c.Prev.Revision <= 0 {
			return c, fmt.Errorf("invalid event of a watch %.100s: its PrevValue has no ModRevision", e)
		}
		r.watches.countsVersions = r.watches.countsVersions || c.Prev.Version > 1
	}
	return c, nil
}

// finishWatches derives the commits, and completes the responses. It must run after all files have
// been read.
func (r *reader) finishWatches() {
	all := &r.watches
	if all.responses == nil {
		return
	}
	store := newEtcdStore(r)
	all.commits = append(store.commits(), r.earlierCommits(store.base)...)

	var previous *feedOp
	for i := range all.responses {
		o := &all.responses[i]
		// A response without a time may have followed all requests.
		o.Invoke = r.invoked
		if o.pos.time > 0 {
			o.Invoke = r.nanoseconds(o.pos)
		}
		if previous != nil && previous.Feed.Watch.ID == o.Feed.Watch.ID {
			o.Invoke = max(o.Invoke, previous.Invoke+1) // the file has the order of arrival
		}
		o.Return = o.Invoke
		previous = o
		r.skipImpossibleRevision(o, store.top)

		o.Feed.Watch.Versions = checker.NoVersions
		if all.marksCreations {
			o.Feed.Watch.Versions = checker.CreationsOnly
		}
		for _, e := range o.Feed.Events {
			if e.Prev != nil && e.Prev.Version > 0 && !all.countsVersions {
				e.Prev.Version = 0
				r.skipPlaceholderVersion(int(o.pos.line))
			}
		}
	}
}

// skipImpossibleRevision counts a response whose own revision exceeds top, or precedes its events.
// Neither breaks a guarantee of watches, but the store or the report must be wrong.
func (r *reader) skipImpossibleRevision(o *feedOp, top int64) {
	n := o.Feed.Revision
	isLater := func(e checker.Change) bool { return e.Revision > n }
	if n > top || (n > 0 && slices.ContainsFunc(o.Feed.Events, isLater)) {
		r.skip(int(o.pos.line), Unchecked{
			Text:      "the revisions of responses to watches",
			Reason:    "the recorded requests and events do not explain them",
			CouldHide: true,
		})
	}
}

// earlierCommits returns a commit for each revision up to base that the watches have reported. The
// requests that created those revisions were not recorded, so the events have to be believed.
func (r *reader) earlierCommits(base int64) (commits []feedOp) {
	feeds := map[int64]*checker.Feed{}
	believe := func(o feedOp, c *checker.Change) {
		if c == nil || c.Revision > base || c.Revision <= etcdEmptyRevision {
			return
		}
		r.skip(int(o.pos.line), Unchecked{
			Text:      "the origin of events",
			Reason:    "the files lack the requests that created their revisions",
			CouldHide: true,
		})
		feed := feeds[c.Revision]
		if feed == nil {
			feed = &checker.Feed{}
			feeds[c.Revision] = feed
			o.Op = checker.Op{Kind: checker.Commit, Outcome: checker.Unknown, Return: checker.Never, Feed: feed}
			commits = append(commits, o)
		}
		write := checker.Change{Span: c.Span, Value: c.Value, Deleted: c.Deleted}
		if !slices.Contains(feed.Writes, write) {
			feed.Writes = append(feed.Writes, write)
		}
	}
	for _, o := range r.watches.responses {
		for _, e := range o.Feed.Events {
			believe(o, &e)
			believe(o, e.Prev)
		}
	}
	return commits
}

// checkWatches checks the watches, if there are any, and adds the outcome to r.
func (f *File) checkWatches(r *checker.Result, opts checker.Options) error {
	if f.watches.responses == nil {
		return nil
	}
	all := slices.Concat(f.watches.commits, f.watches.responses)
	slices.SortStableFunc(all, func(a, b feedOp) int { return cmp.Compare(a.Invoke, b.Invoke) })
	h := &checker.History{}
	for i, o := range all {
		o.ID = len(f.calls) + i + 1
		o.Client = o.client.number
		h.Ops = append(h.Ops, o.Op)
	}
	opts.Reads = ""
	watched, err := objects.ByName(watchModel).Check(h, "", opts)
	if err != nil {
		return fmt.Errorf("check watches: %w", err)
	}
	locate(&watched, func(o *checker.Op) string { return f.formatPosition(all[o.ID-len(f.calls)-1].pos) })

	// A history without reads has nothing to check, but here the watches have observed the writes.
	if r.Verdict == checker.INCONCLUSIVE && !r.Undecided {
		r.Verdict = checker.OK
		r.Reasons = nil
	}
	r.Verdict = checker.Worst(r.Verdict, watched.Verdict)
	r.Undecided = r.Undecided || watched.Undecided
	r.Violations = append(r.Violations, watched.Violations...)
	r.Reasons = append(r.Reasons, watched.Reasons...)
	r.Restated = append(r.Restated, watched.Restated...)
	r.OpsChecked += len(f.watches.responses)
	f.warn(fmt.Sprintf("watches checked: %d; their %d responses count as operations",
		f.watches.count, len(f.watches.responses)))
	return nil
}
