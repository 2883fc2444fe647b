package harness

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/workloads"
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
	stores := xslices.Filter(cl.env.target.Nodes(), func(n nemesis.Node) bool { return n.Role == nemesis.RoleStore })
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
