package workloads

import (
	"slices"
	"time"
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
		final = func(c *Ctx, key string) bool { return c.get(key).known }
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
			c.Keys.lastFinalRead = lastSuccess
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
		if skips = skips || began.Sub(lastSuccess) > finalPatience; skips {
			skipped := 1 + (len(keys)-1)*finalSkipPercent/100
			keys = slices.Concat(keys[skipped:], keys[:skipped])
		}
	}
	return nil
}

// yieldToFinalReads waits while the final reads of other clients succeed, and returns for how long. The
// number of their keys bounds that time.
func (c *Ctx) yieldToFinalReads() time.Duration {
	began := c.Proc.Now()
	for c.Proc.Now().Sub(c.Keys.lastFinalRead) < finalIntervalMax {
		c.Proc.Sleep(finalIntervalMax)
	}
	return c.Proc.Now().Sub(began)
}
