package harness

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/workloads"
	"ordeal/world"
)

const (
	// finalProgressWait is the time within which the final reads must read another key, once their
	// limit has passed.
	finalProgressWait = 5 * time.Second
	// crashLoopWait is how long the final reads may continue once a node is in a crash loop.
	crashLoopWait = 3 * time.Second
)

// finalReads reads every key that the run used. If clients are bound to nodes, it reads each key
// from every node, because replicas may have diverged permanently. It returns a violation if a key
// stays unreadable for RecoveryTimeout, or if a node is in a crash loop. The clients must have been
// drained.
func (cl *clients) finalReads() error {
	limit := cl.cfg.recoveryLimit()
	for _, t := range cl.record.traffic {
		limit += t.Load.FinalWait
	}
	var readers []*finalReader
	for _, t := range cl.record.traffic {
		readers = append(readers, cl.startFinalReads(t, limit)...)
	}
	cl.awaitFinalReads(readers, limit)

	hasFailed := func(r *finalReader) bool { return len(r.failedRuns()) > 0 }
	crashLoop := cl.supervisor.crashLoopDuration > 0
	if !crashLoop && cl.activeProcs == 0 && !slices.ContainsFunc(readers, hasFailed) {
		return nil
	}

	if cl.cfg.Checks == HistoryChecks {
		// The violation would be muted, and a lost write of these keys would pass unnoticed.
		return errors.New("some keys cannot be read, so their last writes were not checked")
	}
	outages := findOutages(readers, keyRegionsOf(cl.env.target))
	var unreadable phrase.Text
	if len(outages) > 0 {
		unreadable = phrase.Format("; %s", describeOutages(outages))
	}
	var v *checker.Violation
	if crashLoop {
		// The diagnosis comes first, because it explains the outages.
		v = cl.supervisor.recoveryViolation(nodeNotStarted)
		v.Message += unreadable.String()
	} else {
		v = cl.supervisor.recoveryViolation("some keys cannot be read %v"+AfterHealing+"%s", limit, unreadable)
	}
	dateOutages(v, outages)
	return v
}

// awaitFinalReads waits until the final reads have ended or stalled, or a node is in a crash loop.
func (cl *clients) awaitFinalReads(readers []*finalReader, limit time.Duration) {
	isReading := func() bool { return cl.activeProcs > 0 && cl.supervisor.crashLoopDuration < crashLoopWait }
	read := 0
	// Many keys can take longer than the limit, so the reads continue while they make progress.
	for wait := limit - finalProgressWait; !cl.env.waitWhile(isReading, wait); wait = finalProgressWait {
		before := read
		read = countRead(readers)
		if read == before && wait == finalProgressWait {
			break
		}
	}
}

// countRead returns the number of keys that the readers have read.
func countRead(readers []*finalReader) (n int) {
	for _, r := range readers {
		//tidy:maporder only counts
		for _, done := range r.progress {
			if done {
				n++
			}
		}
	}
	return n
}

// startFinalReads starts the final reads of a workload. It returns a reader for each node to which
// clients are bound, or else a single one.
func (cl *clients) startFinalReads(t *traffic, limit time.Duration) []*finalReader {
	keys := t.Keys.Used()
	nodes := max(1, min(cl.readFrom, cl.cfg.Clients))
	stores := xslices.Filter(cl.env.target.Nodes(), func(n target.Node) bool { return n.Role == target.RoleStore })
	readers := make([]*finalReader, nodes)
	for i := range readers {
		readers[i] = &finalReader{began: cl.env.Now(), progress: workloads.FinalProgress{}, history: t.recs}
		if cl.readFrom > 0 && i < len(stores) {
			readers[i].node = stores[i]
		}
		if len(cl.record.companions()) > 0 {
			readers[i].workload = t.Load.Name
		}
	}
	for i := range cl.cfg.Clients {
		// The clients of one node divide the keys among themselves.
		node := nodeOfClient(i, nodes)
		reader := readers[node]
		reader.clients = append(reader.clients, i)
		clientsOfNode := (cl.cfg.Clients - node + nodes - 1) / nodes
		share := workloads.Share(keys, i/nodes, clientsOfNode)
		cl.startClient(t, i, func(c *workloads.Ctx) {
			if p, ok := c.Client.(Pinner); ok {
				p.Pin()
			}
			c.Knobs.FinalWithin = cmp.Or(c.Knobs.FinalWithin, 2*limit)
			workloads.FinalReads(c, share, reader.progress)
		})
	}
	return readers
}

// If the final reads fail, the violation names what was unreadable, where, and since when:
//
//	["k12", "k40") (region 7) since 4.210 s (last served at 4.198 s)
//	all keys on n2 since 3.002 s (last served at 2.950 s)

const (
	// outagesMax bounds the outages that a violation describes.
	outagesMax = 5
	// outageObjectsMax bounds the regions, and the keys, that the description of one outage lists.
	outageObjectsMax = 4
)

// finalReader describes the final reads of one workload through one node.
type finalReader struct {
	// workload is the name of the workload, or "" if the run has no other.
	workload string
	// node is zero if the clients may use any node.
	node target.Node
	// began is when the reads began.
	began world.Time
	// progress is shared by the clients of the node.
	progress workloads.FinalProgress
	// history holds the operations of all clients of the workload.
	history []*checker.Recorder
	// clients lists the clients of the node.
	clients []int
}

// keyRegion is a region with its boundaries as clients see them.
type keyRegion struct {
	id   uint64
	keys world.KeyRange
}

// keyRegionsOf returns the regions of a target in the order of their keys, or nil if it has none.
func keyRegionsOf(t target.Target) []keyRegion {
	regions, ok := target.As[target.RegionMap](t)
	if !ok {
		return nil
	}
	return xslices.Map(regions.Regions(), func(r target.Region) keyRegion {
		if keysBetween := target.TraitsOf(t).KeysBetween; keysBetween != nil {
			return keyRegion{id: r.ID, keys: keysBetween(r.Start, r.End)}
		}
		return keyRegion{id: r.ID, keys: world.KeyRange{Start: string(r.Start), End: string(r.End)}}
	})
}

// outage is a range of keys in which all final reads have failed.
type outage struct {
	// subject names the keys.
	subject phrase.Text
	// nodes lists the nodes through which they were read. It is empty if clients may use any node.
	nodes []phrase.Text
	// lastServed is the end of the last successful read of the keys, or 0 if there was none.
	lastServed world.Time
	// since is the start of the first read after it, or that of the final reads if it is earlier.
	since world.Time
}

// findOutages returns the outages that the readers have met, the earliest first. Equal ones on
// several nodes count as one, which began when the last of these nodes stopped serving.
func findOutages(readers []*finalReader, regions []keyRegion) (all []outage) {
	for _, r := range readers {
		for _, keys := range r.failedRuns() {
			subject, extent := r.describe(keys, regions)
			o := outage{subject: subject}
			o.lastServed, o.since = r.lastService(extent)
			if r.node.ID != 0 {
				o.nodes = []phrase.Text{phrase.Node(r.node.ID, r.node.Name)}
			}
			i := slices.IndexFunc(all, o.sameKeys)
			if i < 0 {
				all = append(all, o)
				continue
			}
			same := &all[i]
			same.lastServed = max(same.lastServed, o.lastServed)
			same.since = max(same.since, o.since)
			// Another workload may have met the outage on the same node.
			if !slices.Contains(same.where().Objects().Nodes, r.node.ID) {
				same.nodes = append(same.nodes, o.nodes...)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b outage) int { return cmp.Compare(a.since, b.since) })
	return all
}

// sameKeys reports whether two outages name the same keys.
func (o outage) sameKeys(other outage) bool { return o.subject.String() == other.subject.String() }

// failedRuns returns the keys whose reads have not succeeded, sorted, and divided at each key that
// was read.
func (r *finalReader) failedRuns() (runs [][]string) {
	var run []string
	for _, key := range slices.Sorted(maps.Keys(r.progress)) {
		if read := r.progress[key]; !read {
			run = append(run, key)
		} else if len(run) > 0 {
			runs = append(runs, run)
			run = nil
		}
	}
	if len(run) > 0 {
		runs = append(runs, run)
	}
	return runs
}

// hasReadIn reports whether a final read has succeeded in a range.
func (r *finalReader) hasReadIn(keys world.KeyRange) bool {
	//tidy:maporder the result is the same in any order
	for key, read := range r.progress {
		if read && keys.Contains(key) {
			return true
		}
	}
	return false
}

// describe names a run of unreadable keys, and returns the range for which the name stands. That is
// the whole key space, or all of the keys' regions, if no read has succeeded there.
func (r *finalReader) describe(keys []string, regions []keyRegion) (subject phrase.Text, extent world.KeyRange) {
	regions = xslices.Filter(regions, func(g keyRegion) bool { return slices.ContainsFunc(keys, g.keys.Contains) })
	if len(regions) == 0 && len(keys) > 1 && !r.hasReadIn(world.KeyRange{}) {
		if r.workload != "" {
			return phrase.Format("all keys of the workload %s", r.workload), world.KeyRange{}
		}
		return phrase.Format("all keys"), world.KeyRange{}
	}
	names := listFirst(xslices.Map(regions, func(g keyRegion) phrase.Text { return phrase.Region(g.id) }))
	if len(regions) > 0 {
		extent = world.KeyRange{Start: regions[0].keys.Start, End: regions[len(regions)-1].keys.End}
		if !r.hasReadIn(extent) {
			return phrase.Format("%s (%s)", phrase.Range(extent), names), extent
		}
	}

	last := keys[len(keys)-1]
	extent = world.KeyRange{Start: keys[0], End: last + "\x00"}
	switch {
	case len(keys) == 1:
		subject = phrase.Format("key %q", phrase.Key(last))
	case len(keys) <= outageObjectsMax:
		quote := func(key string) phrase.Text { return phrase.Format("%q", phrase.Key(key)) }
		subject = phrase.Format("keys %s", phrase.Join(xslices.Map(keys, quote), ", "))
	default:
		subject = phrase.Mention(fmt.Sprintf("keys %q to %q", keys[0], last), world.Objects{Keys: keys})
	}
	if len(regions) > 0 {
		subject = phrase.Format("%s (in %s)", subject, names)
	}
	return subject, extent
}

// listFirst joins the first outageObjectsMax items, and counts the others.
func listFirst(items []phrase.Text) phrase.Text {
	if more := len(items) - outageObjectsMax; more > 0 {
		return phrase.Format("%s and %d more", phrase.Join(items[:outageObjectsMax], ", "), more)
	}
	return phrase.Join(items, ", ")
}

// lastService returns the fields lastServed and since of an outage in a range. If a get has failed there,
// only gets count, because a system may still accept writes that it cannot read.
func (r *finalReader) lastService(keys world.KeyRange) (lastServed, since world.Time) {
	var ops []*checker.Op
	for _, recorder := range r.history {
		ops = append(ops, xslices.Filter(recorder.Since(0), func(o *checker.Op) bool {
			return o.Kind != checker.Scan && keys.Contains(o.Key) && r.hasReceived(o)
		})...)
	}
	if slices.ContainsFunc(ops, func(o *checker.Op) bool { return o.Kind == checker.Get && o.Outcome != checker.Ok }) {
		ops = xslices.Filter(ops, func(o *checker.Op) bool { return o.Kind == checker.Get })
	}
	for _, o := range ops {
		if o.Outcome == checker.Ok {
			lastServed = max(lastServed, o.Return)
		}
	}
	since = max(lastServed, r.began)
	for _, o := range ops {
		if o.Outcome != checker.Ok && o.Invoke >= lastServed {
			since = min(since, o.Invoke)
		}
	}
	return lastServed, since
}

// hasReceived reports whether an operation was sent to the reader's node, if it has one.
func (r *finalReader) hasReceived(o *checker.Op) bool {
	switch {
	case r.node.ID == 0:
		return true
	case o.Store != 0:
		return world.NodeID(o.Store) == r.node.ID
	}
	return slices.Contains(r.clients, o.Client)
}

// where names the keys and the nodes of the outage.
func (o outage) where() phrase.Text {
	if len(o.nodes) == 0 {
		return o.subject
	}
	return phrase.Format("%s on %s", o.subject, phrase.Join(o.nodes, ", "))
}

// describe names the keys, the nodes and the times of the outage.
func (o outage) describe() phrase.Text {
	text := phrase.Format("%s since %s", o.where(), checker.Clock(o.since))
	if o.lastServed == 0 {
		return phrase.Format("%s (never served)", text)
	}
	return phrase.Format("%s (last served at %s)", text, checker.Clock(o.lastServed))
}

// describeOutages returns the word "unreadable" with the first outagesMax outages. There must be some.
func describeOutages(outages []outage) phrase.Text {
	shown := outages[:min(len(outages), outagesMax)]
	text := phrase.Format("unreadable: %s", phrase.Join(xslices.Map(shown, outage.describe), "; "))
	if more := len(outages) - len(shown); more > 0 {
		text = phrase.Format("%s; and %d more", text, more)
	}
	return text
}

// dateOutages makes the beginnings of the first outagesMax outages the events of v, unless it has some.
func dateOutages(v *checker.Violation, outages []outage) {
	if len(outages) == 0 || len(v.Events) > 0 {
		return
	}
	shown := outages[:min(len(outages), outagesMax)]
	v.Since = shown[0].since
	for _, o := range shown {
		text := fmt.Sprintf("from now on, %s cannot be read", o.where())
		v.Events = append(v.Events, checker.Event{At: o.since, Text: text})
	}
}
