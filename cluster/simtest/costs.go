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
	// Margin is the factor by which the bound exceeds the highest value seen in correct runs.
	// Measured values below 1 count as 1.
	Margin float64
	check  *check
}

var (
	costServe = cost("time-to-serve", "seconds that clients wait for the slowest region after the faults", 4,
		"regions recover slowly")
	costQuiesce = cost("time-to-rest", "seconds from serving to quiescence, excluding the time for snapshots", 4,
		"cluster is slow to become quiescent")
	costSnapshots = cost("snapshots", "snapshots applied by one initialized replica after the faults", 4,
		"replica receives repeated snapshots")
	costReversals = cost("reversals", "splits and merges at the same key after the faults", 5,
		"splits and merges undo each other")
	costDisk = cost("disk", "bytes on a store's disk, including the WAL, per byte of its data plus 512 KiB", 2,
		"store uses too much disk space")
	costDiskBulk = cost("disk-bulk", "bytes on disk per byte of data, after several MiB were written, moved and split", 1.5,
		"store uses too much disk space after large writes")
	costAwake = cost("awake", "ticks until all peers of a quiescent cluster hibernate", 4,
		"idle region does not hibernate")
	costIdleStores = cost("idle-commits", "disk commits by stores in ten idle ticks", 2,
		"idle stores keep writing")
	costIdlePD = cost("idle-commits-pd", "disk commits by PD in ten idle ticks", 2,
		"idle PD keeps writing")
	costSent = cost("bytes-sent", "bytes sent per acknowledged byte and follower", 1.75,
		"replication sends too many bytes")
	costWritten = cost("bytes-written", "bytes committed per acknowledged byte and replica", 1.3,
		"stores write too many bytes")
	costCalls = cost("calls", "client requests per put or get", 1.3,
		"client sends unnecessary requests")
	costPut = cost("put-latency", "put latency as a multiple of two round trips plus one sync", 3,
		"writes are slow")
	costGet = cost("get-latency", "get latency as a multiple of two round trips", 2,
		"reads are slow")
	costTSO = cost("tso-commits", "disk commits by a PD member per 20 timestamps", 2,
		"PD persists its timestamp limit too often")
	costTimeouts = cost("silent-store", "client requests that time out after the client has found the new leaders", 4,
		"client keeps calling an unresponsive store")
	costOperators = cost("operators", "PD operators per region during a prolonged fault", 4,
		"PD keeps scheduling infeasible operators")
)

// Costs lists all costs.
var Costs []*Cost

func cost(name, unit string, margin float64, title string) *Cost {
	c := &Cost{name, unit, margin, phaseCheck(title, "The following cost stays within its bound in cluster/simtest/costs.txt: "+unit+".")}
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

// The bounds apply only to runs that are no larger than the runs from which the bounds were
// derived. Larger runs only record their costs.
const (
	boundedRegions, boundedClients = 4, 8
	boundedDuration                = 10 * time.Second
)

// Bounded reports whether the cost bounds apply to a run with this configuration.
func (c Config) Bounded() bool {
	return c.Regions <= boundedRegions && c.Clients <= boundedClients && c.Duration <= boundedDuration && c.Join == 0 &&
		c.Stores <= randomStoresMax && c.Replicas >= defaultReplicas && c.Replicas <= defaultStores
}

// recordCost records a cost and fails the run if the cost exceeds its bound. The last argument names
// the subject of the measurement.
func (r *run) recordCost(c *Cost, value float64, of string) {
	r.costs[c.Name] = math.Round(value*100) / 100
	bound, known := costBounds[c.Name]
	if !known || !r.cfg.Bounded() || r.hasViolation() { // costs are meaningless after a violation
		return
	}
	if r.countChecks(c.check, 1); value > bound {
		r.violate(c.check, "%s: %.3g %s; the bound is %g", of, value, c.Unit, bound)
	}
}
