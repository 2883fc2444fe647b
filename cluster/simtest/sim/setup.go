package sim

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/internal/setup"
	"ordeal/world"
)

// Start runs the simulation until the new cluster is bootstrapped, split at the configured keys and
// fully replicated. It returns an error if a split fails or the cluster is not ready in time.
func (c *Sim) Start() error {
	if len(c.cfg.SplitKeys) >= manyRegions {
		return c.startManyRegions()
	}
	if err := c.splitAll("setup", false /* batched */, c.cfg.SplitKeys); err != nil {
		return err
	}
	return c.awaitReady()
}

// awaitReady runs the simulation until a new cluster is quiescent, or returns an error after
// setup.Timeout.
func (c *Sim) awaitReady() error {
	if reason := c.WaitQuiescent(setup.Timeout); reason != "" {
		return setup.NotReady(errors.New(reason))
	}
	return nil
}

// splitAll calls setup.SplitAt concurrently, in one proc of the given name per list of keys. It
// runs the simulation until all procs have returned, and returns the last of their errors.
func (c *Sim) splitAll(name string, batched bool, lists ...[][]byte) (failed error) {
	remaining := len(lists)
	limit := setup.SplitLimit(len(c.cfg.SplitKeys), batched)
	for _, keys := range lists {
		c.World.Go(cluster.SetupNode, name, func(p world.Proc) {
			err := setup.SplitAt(p, c.cfg.PDAddrs(), keys, batched, limit)
			failed = cmp.Or(err, failed)
			remaining--
		})
	}
	finished := c.World.RunWhile(func() bool { return remaining > 0 }, c.World.Now().Add(limit))
	if !finished {
		progress := "no store has bootstrapped the first region"
		if n := len(c.Regions()); n > 0 {
			progress = fmt.Sprintf("got %d regions", n)
		}
		return fmt.Errorf("cluster: not split into %d regions after %v: %s", len(c.cfg.SplitKeys)+1, limit, progress)
	}
	return failed
}

// WaitQuiescent runs the simulation for up to limit, until the cluster is quiescent. It returns ""
// on success, and otherwise the reason why the cluster is not quiescent.
func (c *Sim) WaitQuiescent(limit time.Duration) string {
	c.runUntil(limit, func() bool { return c.QuiescenceBlocker() == "" })
	return c.QuiescenceBlocker()
}

// runUntil runs the simulation for up to limit, until a poll finds the condition true.
func (c *Sim) runUntil(limit time.Duration, done func() bool) {
	end := c.World.Now().Add(limit)
	for c.World.Now() < end && !done() {
		c.World.Run(min(end, c.World.Now().Add(setup.PollInterval)))
	}
}
