package simtest

import (
	"fmt"
	"math"
	"time"
)

// A store can return correct results at a cost that no operator would accept, so runs also measure
// some costs. Each bound follows from the design, as its comment explains.

// cost is a measure of resource use.
type cost struct {
	// name is the cost's key in a summary.
	name string
	// unit describes the measurement, and completes the sentence "There are at most N ...".
	unit string
	// bound is the highest value that passes.
	bound float64
	// title names a violation.
	title string
	// check is violated by a value above bound. declareCost sets it.
	check *check
}

var (
	// A disk holds the data once. The WAL holds the Raft log with as much garbage again, and up to
	// three times the flush size; see internal/engine/release.go.
	costDisk = declareCost(cost{
		name:  "disk",
		unit:  "bytes on a store's disk, including the WAL, per byte of its data plus 512 KiB",
		bound: 1 + 2 + 3,
		title: "store uses too much disk space",
	})
	// Once writes stop, leaders compact their logs to LogIdleBytes, the tables are merged, and the
	// WAL shrinks to twice its live entries plus engine.SimIdleBytes; see
	// internal/engine/reclaim.go. The tables get the same factor, for their indexes, filters and
	// footers.
	costIdleDisk = declareCost(cost{
		name:  "idle-disk",
		unit:  "bytes in an idle store's files per byte of its data, idle Raft logs and 16 KiB",
		bound: 2,
		title: "idle store does not free disk space",
	})
	// Nothing is persisted periodically, so the quietest window has no commit.
	costIdle = declareCost(cost{
		name:  "idle-commits",
		unit:  "disk commits in ten idle ticks",
		bound: 0,
		title: "idle node keeps writing",
	})
	// An entry is sent once, and again if the leader probes the follower. The rest is for headers.
	costSent = declareCost(cost{
		name:  "bytes-sent",
		unit:  "bytes sent per acknowledged byte and follower",
		bound: 2.5,
		title: "replication sends too many bytes",
	})
	// With a warm region cache, an operation is one request.
	costCalls = declareCost(cost{
		name:  "calls",
		unit:  "client requests per put or get",
		bound: 1,
		title: "client sends unnecessary requests",
	})
	// PD reserves timestamps for seconds, so the measurement spans at most one reservation. That is
	// one commit to append it and one to apply it.
	costTSO = declareCost(cost{
		name:  "tso-commits",
		unit:  "disk commits by a PD member per 20 timestamps",
		bound: 2,
		title: "PD persists its timestamp limit too often",
	})
	// Each of the two clients may try the store once before and once after it has asked PD.
	costTimeouts = declareCost(cost{
		name:  "silent-store",
		unit:  "client requests that time out after the client has found the new leaders",
		bound: 2 * 2,
		title: "client keeps calling an unresponsive store",
	})
	// A turn sends a store at most one packet at once and one after the sync. In each tick, a store
	// has a turn for the tick, and one for each of the other store's messages and syncs that it
	// responds to.
	costPackets = declareCost(cost{
		name:  "packets",
		unit:  "packets per tick from one store to another",
		bound: 2 * (1 + 4),
		title: "stores exchange too many messages",
	})
	// Heartbeats and queries are sent by timers, at most one per tick and peer.
	costPDCalls = declareCost(cost{
		name:  "pd-calls",
		unit:  "messages per tick and peer from a store to PD",
		bound: 1,
		title: "store calls PD too often",
	})
)

// declareCost declares a cost and the check of its bound. Like phaseCheck, it must be called only
// to initialize a package variable.
func declareCost(c cost) *cost {
	text := fmt.Sprintf("There are at most %g %s.", c.bound, c.unit)
	c.check = phaseCheck(c.title, text)
	return &c
}

// The bounds assume a small cluster, whose Raft logs fit in diskSlack and whose regions stay in
// place during a measurement.
const (
	boundedRegions  = 4
	boundedClients  = 8
	boundedDuration = 10 * time.Second
)

// bounded reports whether the cost bounds apply to a run with this configuration.
func (c Config) bounded() bool {
	light := c.Regions <= boundedRegions && c.Clients <= boundedClients && c.Duration <= boundedDuration
	usualShape := c.Stores <= randomStoresMax && c.Replicas >= defaultReplicas && c.Replicas <= defaultStores
	return light && usualShape && c.Join == 0
}

// costMeter measures the costs of a healed cluster. Background work can inflate any single
// measurement, so most measurements are repeated, and the lowest or the median value counts.
type costMeter struct {
	script
	// highest holds the highest value of each cost by name, rounded to two decimals.
	highest map[string]float64
}

// recordCost records a cost and fails the run if the cost exceeds its bound. subject describes what
// was measured.
//
// If the configuration is not bounded, the cost appears in the summary but is not checked.
func (cm *costMeter) recordCost(c *cost, value float64, subject string) {
	cm.recordRatio(c.name, value, 1)
	if !cm.cfg.bounded() || cm.hasViolation() { // costs are meaningless after a violation
		return
	}
	cm.countChecks(c.check, 1)
	if value > c.bound {
		cm.violate(c.check, "%s: %.3g %s; the bound is %g", subject, value, c.unit, c.bound)
	}
}

// recordRatio records a measurement for the summary, as a multiple of a reference value.
func (cm *costMeter) recordRatio(name string, value, reference float64) {
	rounded := math.Round(value/reference*100) / 100
	cm.highest[name] = max(cm.highest[name], rounded)
}
