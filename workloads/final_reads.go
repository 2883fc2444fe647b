package workloads

import (
	"slices"
	"time"

	"ordeal/world"
)

// Attempts are spaced by a fraction of the time since the last success. A system that refuses
// requests at once would otherwise receive thousands of them.
const (
	finalBackoffDivisor = 2
	finalIntervalMax    = time.Second
)

// Once one key has failed for finalPatience, a client tries other keys after each failure. A failed
// run then shows which keys are unreadable, instead of only the first. Neighboring keys tend to
// fail together, so the client skips finalSkipPercent of the remaining ones. That is the golden
// section, which spreads the attempts evenly.
const (
	finalPatience    = 5 * time.Second
	finalSkipPercent = 38
)

// The clients together may exceed a system's rate limit, so that some of them never get a turn. One that
// has failed for finalYieldAfter therefore waits until no other has succeeded for finalIntervalMax.
const finalYieldAfter = 2 * time.Second

// FinalProgress has an entry for each key that [FinalReads] has begun to read, which is true once
// the read has succeeded.
type FinalProgress map[string]bool

// FinalReads reads keys one by one, retrying each until it succeeds, and gives up if none has for
// Knobs.FinalWithin, not counting the time for which it has yielded to other clients. It returns the
// keys that it could not read, and updates progress meanwhile, which must not be nil. Call it at the
// end of a run after all faults have healed.
func FinalReads(c *Ctx, keys []string, progress FinalProgress) (unread []string) {
	patience := c.Knobs.withDefaults().FinalWithin
	final := c.Final
	if final == nil {
		final = new(finalGetter).read
	}
	lastSuccess, skips := c.Proc.Now(), false
	for len(keys) > 0 {
		began := c.Proc.Now()
		key := keys[0]
		progress[key] = false
		if final(c, key) {
			progress[key] = true
			keys = keys[1:]
			lastSuccess = c.Proc.Now()
			c.Keys.finalReads.lastSuccess = lastSuccess
			continue
		}
		if c.Proc.Now().Sub(lastSuccess) >= patience {
			return keys
		}
		interval := min(max(instantPause, began.Sub(lastSuccess)/finalBackoffDivisor), finalIntervalMax)
		if c.Proc.Now().Sub(began) < interval {
			c.Proc.Sleep(interval)
		}
		if began.Sub(lastSuccess) >= finalYieldAfter {
			lastSuccess = lastSuccess.Add(c.yieldToFinalReads())
		}
		skips = skips || began.Sub(lastSuccess) > finalPatience
		if skips {
			skipped := 1 + (len(keys)-1)*finalSkipPercent/100
			keys = slices.Concat(keys[skipped:], keys[:skipped])
		}
	}
	return nil
}

// A follower that redirects every read to the leader would only make the leader repeat its responses.
// Once the first redirectedReadsMin final reads of a client have all been redirected, it therefore omits
// the keys that the leader has served to its own clients. It still reads one in redirectedSampleGap of
// them, and reads all remaining keys as soon as one read fails or is not redirected.
const (
	redirectedReadsMin  = 8
	redirectedSampleGap = 16
	// directReadPause is the interval at which such a client checks the progress of the leader's clients.
	directReadPause = 50 * time.Millisecond
)

// leaderClient is implemented by the client of a real server.
type leaderClient interface {
	// RedirectedToLeader reports whether the system has no shards, and another node than the client's
	// own has served the last request.
	RedirectedToLeader() bool
}

// finalReadRun is the state that the clients of a run share during their final reads.
type finalReadRun struct {
	// lastSuccess is when a final read of any client has last succeeded, or 0.
	lastSuccess world.Time
	direct      directReads
}

// ForgetFinalReads must precede a repetition of the final reads, which otherwise omit keys that a
// leader has served earlier.
func (s *KeySet) ForgetFinalReads() { s.finalReads = finalReadRun{} }

// directReads records the final reads that were not redirected.
type directReads struct {
	// keys is the set of their keys, and nodes that of the nodes that have served them.
	keys  map[string]bool
	nodes map[uint64]bool
	// last is the time of the latest one.
	last world.Time
}

func (d *directReads) add(node uint64, key string, now world.Time) {
	if d.keys == nil {
		d.keys = map[string]bool{}
		d.nodes = map[uint64]bool{}
	}
	d.keys[key] = true
	d.nodes[node] = true
	d.last = now
}

// await waits for a key while a single node keeps serving reads, and reports whether that node has served
// the key. Several such nodes indicate undeclared shards or a change of the leader.
func (d *directReads) await(p world.Proc, key string) bool {
	for len(d.nodes) == 1 && !d.keys[key] && p.Now().Sub(d.last) < finalIntervalMax {
		p.Sleep(directReadPause)
	}
	return len(d.nodes) == 1 && d.keys[key]
}

// finalGetter performs one client's final reads for a workload without Workload.Final.
type finalGetter struct {
	// redirected counts the keys that were redirected or omitted.
	redirected int
	// readsAll is set once the client may omit no more keys.
	readsAll bool
}

// read reports whether the key has been read, or need not be.
func (g *finalGetter) read(c *Ctx, key string) bool {
	client, mayRedirect := c.Client.(leaderClient)
	if !mayRedirect {
		return c.get(key).known
	}
	mayOmit := !g.readsAll && g.redirected >= redirectedReadsMin && g.redirected%redirectedSampleGap != 0
	if mayOmit && c.Keys.finalReads.direct.await(c.Proc, key) {
		g.redirected++
		return true
	}

	if !c.get(key).known {
		g.readsAll = g.readsAll || g.redirected > 0 // an election may precede the first success
		return false
	}
	if client.RedirectedToLeader() {
		g.redirected++
	} else {
		g.readsAll = true
		c.Keys.finalReads.direct.add(c.boundNode(), key, c.Proc.Now())
	}
	return true
}

// yieldToFinalReads waits while the final reads of other clients succeed, and returns for how long. The
// number of their keys bounds that time.
func (c *Ctx) yieldToFinalReads() time.Duration {
	began := c.Proc.Now()
	for c.Proc.Now().Sub(c.Keys.finalReads.lastSuccess) < finalIntervalMax {
		c.Proc.Sleep(finalIntervalMax)
	}
	return c.Proc.Now().Sub(began)
}
