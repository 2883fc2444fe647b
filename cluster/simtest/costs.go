package simtest

import (
	_ "embed"
	"fmt"
	"math"
	"strings"
	"time"
)

// A store can return correct results at a cost that no operator would accept, so each run also
// measures costs that are bounded in a healthy system. The bounds are empirical: `ordeal run
// -costs=cluster/simtest/costs.txt` derives them from many runs of correct code.

// Cost is a resource or latency metric that a run measures.
type Cost struct {
	// Name is the cost's key in a summary, and Unit describes the measurement.
	Name, Unit string
	// Margin is the factor between the bound and the highest value seen in correct runs. Values
	// below 1 count as 1.
	Margin float64
	check  *check
}

var (
	costServe = cost("time-to-serve", "seconds that clients wait for the slowest region after the faults", 4,
		"regions recover slowly")
	costRest = cost("time-to-rest", "seconds until a cluster that serves is at rest, less the time for snapshots", 4,
		"the cluster comes to rest slowly")
	costSnapshots = cost("snapshots", "snapshots that one replica with data applied after the faults", 4,
		"a replica gets snapshot after snapshot")
	costReversals = cost("reversals", "splits and merges at one key after the faults", 5,
		"splits and merges undo each other")
	costDisk = cost("disk", "bytes on a store's disk, WAL included, for a byte of its data and of 512 KiB", 2,
		"a store uses too much disk")
	costDiskBulk = cost("disk-bulk", "bytes on a disk for a byte of data, after MiB were written, moved and split", 1.5,
		"a store keeps too much of large writes")
	costAwake = cost("awake", "ticks until all peers of a cluster at rest hibernate", 4,
		"an idle region does not hibernate")
	costIdleStores = cost("idle-commits", "commits of stores to their disks in ten idle ticks", 2,
		"idle stores keep writing")
	costIdlePD = cost("idle-commits-pd", "commits of PD to its disks in ten idle ticks", 2,
		"an idle PD keeps writing")
	costSent = cost("bytes-sent", "bytes that nodes send for a byte acknowledged and a follower", 1.75,
		"replication sends too many bytes")
	costWritten = cost("bytes-written", "bytes that stores commit for a byte acknowledged and a replica", 1.3,
		"stores write too many bytes")
	costCalls = cost("calls", "calls of a client for a put or a get", 1.3,
		"a client makes needless calls")
	costPut = cost("put-latency", "times the time of two round trips and a sync for a put", 3,
		"writes are slow")
	costGet = cost("get-latency", "times the time of two round trips for a get", 2,
		"reads are slow")
	costTSO = cost("tso-commits", "commits of a PD member for 20 timestamps", 2,
		"PD writes too often for timestamps")
	costGarbage = cost("garbage", "bytes of a replica for a byte that transactions see, and 100 a key, after garbage collection", 1.5,
		"garbage collection leaves old versions")
	costTimeouts = cost("silent-store", "calls of a client that time out after it has found the new leaders", 4,
		"a client keeps calling a silent store")
	costOperators = cost("operators", "operators of PD for each region while a shortage lasts", 4,
		"PD keeps scheduling what can't be done")
)

// Costs lists all costs.
var Costs []*Cost

func cost(name, unit string, margin float64, title string) *Cost {
	c := &Cost{name, unit, margin, phaseCheck(title, "Within the bound of cluster/simtest/costs.txt: "+unit+".")}
	Costs = append(Costs, c)
	return c
}

//go:embed costs.txt
var costsText string

// costBounds holds the bounds from costs.txt, each line of which begins with a name and a bound.
var costBounds = func() map[string]float64 {
	bounds := map[string]float64{}
	for line := range strings.Lines(costsText) {
		name, bound := "", 0.0
		if _, err := fmt.Sscan(line, &name, &bound); err == nil {
			bounds[name] = bound
		}
	}
	return bounds
}()

// The bounds apply to runs no larger than those that they were derived from. Larger runs only
// record their costs.
const (
	boundedRegions, boundedClients = 4, 8
	boundedDuration                = 10 * time.Second
)

// Bounded reports whether the cost bounds apply to a run with this configuration.
func (c Config) Bounded() bool {
	return c.Regions <= boundedRegions && c.Clients <= boundedClients && c.Duration <= boundedDuration && c.Join == 0 &&
		c.Stores <= drawnStoresMax && c.Replicas >= usualReplicas && c.Replicas <= usualStores
}

// measured records a cost and fails the run if it exceeds its bound. The of argument names the
// subject of the measurement.
func (r *run) measured(c *Cost, value float64, of string) {
	r.costs[c.Name] = math.Round(value*100) / 100
	bound, known := costBounds[c.Name]
	if !known || !r.cfg.Bounded() || r.violated() { // costs are meaningless after a violation
		return
	}
	if r.countChecks(c.check, 1); value > bound {
		r.violate(c.check, "%s: %.3g %s; the bound is %g", of, value, c.Unit, bound)
	}
}
