package simtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/invariants"
	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/workloads"
	"ordeal/world"
)

var (
	checkStallEnds = phaseCheck("a store does not recover from a disk stall",
		"A store goes on once its disk does.").countedAs(checkStalledDisk)
	checkStalledDisk = phaseCheck("a leader with a stalled disk does not step down",
		"A leader whose disk stalls lets another peer lead.")
	checkCompaction = phaseCheck("a log grows without bound",
		"A log is compacted, though a store is down.")
)

// Faults are short, and many strike at once. What one long outage does to the others shows at the end of a run, when
// nothing else is wrong: a store whose disk stalls must lose its leaderships, and a store that is down must not keep
// others from compacting their logs.

const (
	// stallEvery: one run of so many stalls a disk. shortLogMax bounds the configured log length in runs that compact
	// a log behind a store that is down: it takes invariants.LongLog times as many writes.
	stallEvery, shortLogMax = 3, 32
	// writersMax bounds the regions that are written to.
	writersMax = 3
)

// stallDisk stalls the disk of the store that leads most regions, and writes to these regions.
func (r *run) stallDisk() {
	led := r.busiestLeaderRegions()
	if len(led) == 0 || r.cfg.draws()%stallEvery != 0 {
		return
	}
	on, limit := led[0].Leader, r.knobs.elections(invariants.StalledLeaderMax+invariants.LeaderlessMax)
	if err := r.cluster.InjectDiskFault(on, nemesis.DiskFault{Stalls: true}); err != nil {
		r.Fail("stall the disk of store %d: %v", on, err)
		return
	}
	r.countChecks(checkStalledDisk, len(led))
	if why := r.writeTo(led, 1, limit); why != "" {
		r.violate(checkStalledDisk, "the disk of store %d has been stalled for %v, and no other store has taken over: %s", on, limit, why)
		return
	}
	r.cluster.HealDisks()
	limit = settleMax + r.snapshotsTake()
	if why := r.cluster.WaitQuiescent(limit); why != "" {
		r.violate(checkStallEnds, "the cluster is not at rest %v after the disk of store %d was stalled: %s", limit, on, why)
	}
}

// compactWhileDown powers the store that leads most regions off, and writes to one of them until its log must have
// been compacted beyond what that store has. After its restart the store must catch up.
func (r *run) compactWhileDown() {
	led := r.busiestLeaderRegions()
	if len(led) == 0 || r.knobs.logEntries > shortLogMax || r.Load.Transactions {
		return // so many transactions would take too long
	}
	on, g := led[0].Leader, led[0]
	if _, err := r.cluster.Crash(on); err != nil {
		r.Fail("power off store %d: %v", on, err)
		return
	}
	r.countChecks(checkCompaction, 1)
	bound := invariants.LongLog * r.knobs.logEntries
	why := r.writeTo(led[:1], int(bound)+1, harness.RecoverMax)
	r.advance(r.knobs.elections(invariants.CompactMax))
	for _, p := range r.cluster.Peers(nil) {
		if why == "" && p.Leader && p.Region.GetId() == g.ID && p.Applied > p.Truncated+bound {
			r.violate(checkCompaction, "store %d is down, and the log of region %d has %d entries instead of %d", on, g.ID,
				p.Applied-p.Truncated, r.knobs.logEntries)
		}
	}
	if why != "" {
		r.Fail("store %d is down, and region %d was written to: %s", on, g.ID, why)
	}
	if err := r.cluster.Restart(on); err != nil {
		r.Fail("store %d does not start again: %v", on, err)
		return
	}
	limit := settleMax + r.snapshotsTake()
	if why := r.cluster.WaitQuiescent(limit); why != "" {
		r.Fail("the cluster is not at rest %v after store %d, which was down, has started again: %s", limit, on, why)
	}
}

// busiestLeaderRegions returns up to writersMax regions of the store that leads most, if other stores could lead
// them.
func (r *run) busiestLeaderRegions() []nemesis.Region {
	if r.cfg.Regions > manyRegions {
		return nil
	}
	on := r.busiest()
	led := slices.DeleteFunc(r.cluster.Regions(), func(g nemesis.Region) bool {
		return on == 0 || g.Leader != on ||
			len(g.Peers) < 3
	})
	return led[:min(len(led), writersMax)]
}

// writeTo writes a key of each region so many times, and returns the error that it still had after limit.
func (r *run) writeTo(to []nemesis.Region, times int, limit time.Duration) (failed string) {
	end, writing := r.w.Now().Add(limit), len(to)
	for _, g := range to {
		r.w.Go(cluster.ProbeNode, "writer", func(p world.Proc) {
			defer func() { writing-- }()
			kv := r.cluster.KV(p, kvclient.Leader)
			for range times {
				if err := putUntilAnswered(p, kv, r.cluster.FirstKey(g), end); err != nil {
					failed = fmt.Sprintf("region %d takes no writes: %v (%s)", g.ID, err, r.cluster.Describe(g.ID))
					return
				}
			}
		})
	}
	r.Await(func() bool { return writing > 0 }, limit+drainMax)
	return failed
}

// putUntilAnswered writes a key until that succeeds or end has come, with a new value each time.
func putUntilAnswered(p world.Proc, kv workloads.KV, key string, end world.Time) error {
	return until(p, end, func() error { return kv.Put(context.Background(), key, writtenNow(p)) })
}

// writtenNow is a new value: an invariant takes one that is written twice for a repeated write.
func writtenNow(p world.Proc) string { return fmt.Sprintf("written at %d", p.Now()) }

// until repeats an operation until it succeeds, gets a wrong answer, or end has come.
func until(p world.Proc, end world.Time, do func() error) error {
	for ; ; p.Sleep(probePause) {
		if err := do(); err == nil || errors.As(err, new(*wrongAnswer)) || p.Now() >= end {
			return err
		}
	}
}
