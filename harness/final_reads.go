package harness

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ordeal/internal/xslices"
	"ordeal/workloads"
)

// crashLoopWait is how long the final reads may continue once a node is in a crash loop.
const crashLoopWait = 3 * time.Second

// finalReads reads every key that the run used, and returns the result of a check. The clients must
// have been drained.
func (p *player) finalReads() error {
	began := p.env.Now()
	p.record.finalReadsStart = cmp.Or(p.record.finalReadsStart, began)
	mayAwaitClocks := p.env.table.HasSetBackClocks()
	err := p.readAllKeys()
	hasGivenUp := p.verdict.excused[excuseOf(workloads.MissingRedelivery, workloads.ClockFault)] > 0
	if (err != nil || hasGivenUp) && mayAwaitClocks && p.clients.activeProcs == 0 && !p.verdict.violated() {
		p.env.table.AdvanceClocks()
		err = p.readAllKeys()
	}
	if err != nil {
		return err
	}
	return p.awaitConvergence(began)
}

// readAllKeys performs one round of final reads. If clients are bound to nodes, it reads each key
// from every node, because replicas may have diverged permanently. A node that only redirects to the
// leader gets a sample of the keys.
func (p *player) readAllKeys() error {
	patience := p.readPatience()
	var progress []workloads.FinalProgress
	for _, t := range p.record.traffic {
		progress = append(progress, p.clients.startReads(t, p.clients.shareAmongAllNodes(t), patience)...)
	}
	p.awaitFinalReads(progress, patience)

	_, unread := countRead(progress)
	if len(unread) > 0 && p.hasReadEachKey(progress) {
		// Followers may reject requests. The check of availability decides whether they had to
		// serve, and reports a node that never does.
		unread = nil
	}
	switch {
	case p.supervisor.crashLoopDuration > 0 && !p.verdict.muted && !p.judge.hasReported:
		return p.supervisor.failedStart()
	case len(unread) > 0: // whether the system had to serve them is left to the check of availability
		return p.unreadError(slices.Min(unread))
	case p.clients.activeProcs > 0:
		return fmt.Errorf("%d clients have not finished", p.clients.activeProcs)
	}
	return nil
}

// readPatience returns the time for which the final reads may make no progress.
func (p *player) readPatience() time.Duration {
	waits := xslices.Sum(p.record.traffic, func(t *traffic) time.Duration { return t.Load.FinalWait })
	return p.judge.outageMax() + waits
}

// unreadError returns the error for a key whose final read has failed. That of a lock is an attempt
// to take it.
func (p *player) unreadError(key string) error {
	isLeased := func(t *traffic) bool { return t.Load.Lease > 0 && slices.Contains(t.Keys.Used(), key) }
	if slices.ContainsFunc(p.record.traffic, isLeased) {
		return fmt.Errorf("no client could acquire %q after the faults; "+
			"the lease of its last holder may never expire", key)
	}
	return fmt.Errorf("some keys cannot be read, such as %q, so their last writes were not checked", key)
}

// hasReadEachKey reports whether each key has been read through at least one node. progress has the
// clients of one workload after another.
func (p *player) hasReadEachKey(progress []workloads.FinalProgress) bool {
	for i, t := range p.record.traffic {
		own := progress[i*p.cfg.Clients:][:p.cfg.Clients]
		for _, key := range p.clients.readableKeys(t) {
			if !slices.ContainsFunc(own, func(read workloads.FinalProgress) bool { return read[key] }) {
				return false
			}
		}
	}
	return true
}

// awaitFinalReads waits until the final reads have ended, the system has failed to serve them, or a
// node is in a crash loop. They continue while they make progress, because many keys can take long.
func (p *player) awaitFinalReads(progress []workloads.FinalProgress, patience time.Duration) {
	isReading := func() bool { return p.clients.activeProcs > 0 && p.supervisor.crashLoopDuration < crashLoopWait }
	round := p.judge.declared().Promise.Limit / roundsPerLimit
	before, progressAt := 0, p.env.Now()
	for !p.env.waitWhile(isReading, round) {
		if read, _ := countRead(progress); read > before {
			before, progressAt = read, p.env.Now()
			continue
		}
		p.judge.checkSoFar()
		if p.judge.hasReported && !p.verdict.muted {
			return
		}
		if p.env.Now().Sub(progressAt) > patience+drainTimeout {
			p.supervisor.fail(NodesServe, "%d clients did not return from their final reads", p.clients.activeProcs)
			return
		}
	}
}

// countRead returns the number of keys that have been read, and those that have only been tried, in
// any order.
func countRead(progress []workloads.FinalProgress) (read int, unread []string) {
	for _, keys := range progress {
		//tidy:maporder the caller ignores the order
		for key, done := range keys {
			if done {
				read++
			} else {
				unread = append(unread, key)
			}
		}
	}
	return read, unread
}

// readableKeys returns the keys of a workload whose values follow from its history.
func (cl *clients) readableKeys(t *traffic) []string {
	return xslices.Difference(t.Keys.Used(), cl.overwrittenKeys)
}

// shareAmongAllNodes returns the keys that each client is to read, so that each node serves all.
// The clients of one node divide the keys among themselves.
func (cl *clients) shareAmongAllNodes(t *traffic) [][]string {
	keys := cl.readableKeys(t)
	nodes := max(1, min(len(cl.record.homes), cl.cfg.Clients))
	shares := make([][]string, cl.cfg.Clients)
	for i := range shares {
		clientsOfNode := (cl.cfg.Clients - nodeOfClient(i, nodes) + nodes - 1) / nodes
		shares[i] = workloads.Share(keys, i/nodes, clientsOfNode)
	}
	return shares
}

// startReads lets each client of a workload make the final reads of its share of the keys, and
// returns the progress of each. A client gives up once it has read nothing for patience.
func (cl *clients) startReads(t *traffic, shares [][]string, patience time.Duration) []workloads.FinalProgress {
	progress := make([]workloads.FinalProgress, len(shares))
	t.Keys.ForgetFinalReads()
	for i, share := range shares {
		progress[i] = workloads.FinalProgress{}
		if len(share) == 0 {
			continue
		}
		cl.startClient(t, i, func(c *workloads.Ctx) {
			pin(c)
			c.Knobs.FinalWithin = cmp.Or(c.Knobs.FinalWithin, patience)
			workloads.FinalReads(c, share, progress[i])
		})
	}
	return progress
}

// pin keeps a client from resorting to other nodes.
func pin(c *workloads.Ctx) {
	if p, ok := c.Client.(Pinner); ok {
		p.Pin()
	}
}
