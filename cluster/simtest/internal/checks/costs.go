package checks

import (
	"fmt"
	"math"
	"slices"

	"ordeal/cluster/simtest/internal/state"
	"ordeal/world"
)

// A store can return correct results at a cost that no operator would accept, so runs also measure
// some costs. Each bound follows from the design, as its comment explains.

// Cost is a measure of resource use.
type Cost struct {
	// Name is the cost's key in a summary.
	Name string
	// unit describes the measurement, and completes the sentence "There are at most N ...".
	unit string
	// Bound is the highest value that passes.
	Bound float64
	// title names a violation.
	title string
	// Check is violated by a value above Bound. declareCost sets it.
	Check *state.Check
}

var (
	// CostDisk is the disk space under load. A disk holds the data once. The WAL holds the Raft log
	// with as much garbage again, and up to three times the flush size; see
	// internal/engine/release.go.
	CostDisk = declareCost(Cost{
		Name:  "disk",
		unit:  "bytes on a store's disk, including the WAL, per byte of its data plus 512 KiB",
		Bound: 1 + 2 + 3,
		title: "store uses too much disk space",
	})
	// CostIdleDisk is the disk space at rest. Once writes stop, leaders compact their logs to
	// LogIdleBytes, the tables are merged, and the WAL shrinks to twice its live entries plus
	// engine.SimIdleBytes; see internal/engine/reclaim.go. The tables get the same factor, for
	// their indexes, filters and footers.
	CostIdleDisk = declareCost(Cost{
		Name:  "idle-disk",
		unit:  "bytes in an idle store's files per byte of its data, idle Raft logs and 16 KiB",
		Bound: 2,
		title: "idle store does not free disk space",
	})
	// CostIdle is the disk commits at rest. Nothing is persisted periodically, so the quietest
	// window has no commit.
	CostIdle = declareCost(Cost{
		Name:  "idle-commits",
		unit:  "disk commits in ten idle ticks",
		Bound: 0,
		title: "idle node keeps writing",
	})
	// CostSent is the bytes sent for a write. An entry is sent once, and again if the leader probes
	// the follower. The rest is for headers.
	CostSent = declareCost(Cost{
		Name:  "bytes-sent",
		unit:  "bytes sent per acknowledged byte and follower",
		Bound: 2.5,
		title: "replication sends too many bytes",
	})
	// CostCalls is the requests of an operation. With a warm region cache, an operation is one
	// request.
	CostCalls = declareCost(Cost{
		Name:  "calls",
		unit:  "client requests per put or get",
		Bound: 1,
		title: "client sends unnecessary requests",
	})
	// CostTSO is PD's commits for timestamps. PD reserves timestamps for seconds, so the
	// measurement spans at most one reservation. That is one commit to append it and one to apply
	// it.
	CostTSO = declareCost(Cost{
		Name:  "tso-commits",
		unit:  "disk commits by a PD member per 20 timestamps",
		Bound: 2,
		title: "PD persists its timestamp limit too often",
	})
	// CostPackets is the packets between stores. A turn sends a store at most one packet at once
	// and one after the sync. In each tick, a store has a turn for the tick, and one for each of
	// the other store's messages and syncs that it responds to.
	CostPackets = declareCost(Cost{
		Name:  "packets",
		unit:  "packets per tick from one store to another",
		Bound: 2 * (1 + 4),
		title: "stores exchange too many messages",
	})
	// CostPDCalls is the calls to PD. Heartbeats and queries are sent by timers, at most one per
	// tick and peer.
	CostPDCalls = declareCost(Cost{
		Name:  "pd-calls",
		unit:  "messages per tick and peer from a store to PD",
		Bound: 1,
		title: "store calls PD too often",
	})
)

// declareCost declares a cost and the check of its bound. Like state.NewCheck, it must be called
// only to initialize a package variable.
func declareCost(c Cost) *Cost {
	text := fmt.Sprintf("There are at most %g %s.", c.Bound, c.unit)
	c.Check = state.NewCheck(c.title, text)
	return &c
}

// CostMeter measures the costs of a healed cluster. Background work can inflate any single
// measurement, so most measurements are repeated, and the lowest or the median value counts.
type CostMeter struct {
	state.Script
	// Highest holds the highest value of each cost by name, rounded to two decimals.
	Highest map[string]float64
}

// RecordCost records a cost and fails the run if the cost exceeds its bound. subject describes what
// was measured.
//
// If the configuration is not bounded, the cost appears in the summary but is not checked.
func (cm *CostMeter) RecordCost(c *Cost, value float64, subject string) {
	cm.RecordRatio(c.Name, value, 1)
	if !cm.Config.Bounded() || cm.HasViolation() { // costs are meaningless after a violation
		return
	}
	cm.CountChecks(c.Check, 1)
	if value > c.Bound {
		cm.Violate(c.Check, "%s: %.3g %s; the bound is %g", subject, value, c.unit, c.Bound)
	}
}

// RecordRatio records a measurement for the summary, as a multiple of a reference value.
func (cm *CostMeter) RecordRatio(name string, value, reference float64) {
	rounded := math.Round(value/reference*100) / 100
	cm.Highest[name] = max(cm.Highest[name], rounded)
}

// trafficFrom returns the total traffic from the given nodes to stores and PD.
// The counts are totals since the start of the run, so callers subtract two results.
func (cm *CostMeter) trafficFrom(nodes ...world.NodeID) (packets, bytes uint64) {
	for _, to := range slices.Concat(cm.Cluster.Stores(), cm.Cluster.PDs()) {
		for _, from := range nodes {
			p, b := cm.World.Sent(from, to)
			packets += p
			bytes += b
		}
	}
	return packets, bytes
}

// commits returns the number of disk commits that the nodes have made so far, durable or not.
func (cm *CostMeter) commits(nodes []world.NodeID) (sum uint64) {
	for _, n := range nodes {
		made, _ := cm.World.Commits(n)
		sum += made
	}
	return sum
}
