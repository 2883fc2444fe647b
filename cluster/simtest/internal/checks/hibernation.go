package checks

import (
	"slices"
	"time"

	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
	"ordeal/nemesis/target"
)

var checkIdleReports = state.NewCheck("idle region sends no heartbeats to PD",
	"Each region's leader reports to PD once per interval, even while it hibernates.")

var checkHibernation = state.NewCheck("idle regions do not hibernate", "An idle region needs no ticks.")

var checkStaysAsleep = state.NewCheck("idle region keeps waking",
	"In a healthy cluster without clients, no timeout wakes a hibernating region.")

// HibernationSample counts the hibernating peers on running stores at one point of a run.
type HibernationSample struct {
	// When is SampleStart, SampleChaos or SampleEnd.
	When string `json:"when"`
	// Hibernating is the number of peers that hibernate.
	Hibernating int `json:"hibernating"`
	// Peers is the number of all peers.
	Peers int `json:"peers"`
}

// These are the points at which hibernation is sampled: before the workload and faults start, after
// both have ended, and at the end of the run.
const (
	SampleStart = "start"
	SampleChaos = "chaos"
	SampleEnd   = "end"
)

const (
	// hibernateTimeout is the virtual time that thousands of idle regions may take to hibernate.
	hibernateTimeout = 60 * time.Second
	// HibernatePercent is the percentage of peers that must hibernate by then. The remainder allows
	// for regions that PD is moving.
	HibernatePercent = 90
	// idleTicksMax is the number of ticks that a run waits for all peers to hibernate.
	idleTicksMax = 1000
	// sleepReports is the length of a window in which no peer should wake, in intervals between the reports
	// of a hibernating leader. It exceeds the time for which that leader does without renewals.
	sleepReports = 4
	// sleepWindows is the number of windows in a row in which a region must wake for a violation. A single
	// wake-up may be for a last consistency check, an operator or a lost message.
	sleepWindows = 5
)

// Hibernation checks that idle regions hibernate, and that they still report to PD.
type Hibernation struct {
	state.Script
	// Samples holds the counts for the summary and the report, in the order in which they were
	// taken.
	Samples []HibernationSample
}

// SampleHibernation records a HibernationSample.
func (h *Hibernation) SampleHibernation(when string) {
	hibernating, peers := h.Cluster.CountHibernating()
	h.Samples = append(h.Samples, HibernationSample{When: when, Hibernating: hibernating, Peers: peers})
}

// MostHibernate reports whether at least HibernatePercent of the peers hibernate.
func (h *Hibernation) MostHibernate() bool {
	hibernating, peers := h.Cluster.CountHibernating()
	return hibernating*100 >= peers*HibernatePercent
}

// AwaitMostHibernate waits until most regions hibernate, if the cluster has too many regions to
// keep them all awake. In such a cluster, hibernation is as essential as correctness.
func (h *Hibernation) AwaitMostHibernate(when string) {
	if h.Config.Regions > knobs.ManyRegions {
		h.CountChecks(checkHibernation, 1)
		if ok := h.Poll(hibernateTimeout, state.ProgressInterval, h.MostHibernate); !ok {
			hibernating, peers := h.Cluster.CountHibernating()
			h.Violate(checkHibernation, "only %d of %d peers hibernate after %v of idleness (%s)",
				hibernating, peers, hibernateTimeout, when)
		}
	}
	h.SampleHibernation(when)
}

// AwaitAllHibernate checks that all peers hibernate.
// It allows idleTicksMax ticks, and requires that the knobs enable hibernation.
func (h *Hibernation) AwaitAllHibernate() {
	var awake []event.Peer
	allHibernate := func() bool {
		awake = slices.DeleteFunc(h.Cluster.Peers(nil), func(p event.Peer) bool { return p.Hibernating })
		return len(awake) == 0
	}
	h.CountChecks(checkHibernation, 1)
	if ok := h.Poll(h.Knobs.Ticks(idleTicksMax), state.ProgressInterval, allHibernate); !ok {
		h.Violate(checkHibernation, "%s is awake after %d idle ticks",
			phrase.Region(awake[0].Region.GetId()), idleTicksMax)
	}
}

// CheckStaysAsleep checks that each region has a window in which none of its peers wakes. All peers must
// hibernate.
func (h *Hibernation) CheckStaysAsleep() {
	woken := map[uint64]bool{}
	event.On(&h.Observer.Stores.Woke, func(e event.Hibernation) { woken[e.Region] = true })
	window := h.Knobs.Ticks(sleepReports * h.Knobs.Store.HibernateReportTicks)
	restless := h.Cluster.Regions()
	h.CountChecks(checkStaysAsleep, len(restless))
	for range sleepWindows {
		clear(woken)
		h.Advance(window)
		restless = slices.DeleteFunc(restless, func(g target.Region) bool { return !woken[g.ID] })
		if len(restless) == 0 || h.HasViolation() {
			return
		}
	}
	h.Violate(checkStaysAsleep, "%s has woken in each of %d periods of %v without any client",
		phrase.Region(restless[0].ID), sleepWindows, window)
}

// AwaitIdleReports waits until each region has sent a heartbeat to PD.
// A region that stayed silent would keep a new PD leader from ever learning its state.
func (h *Hibernation) AwaitIdleReports() {
	reported := map[uint64]bool{}
	event.On(&h.Observer.PDs.RegionHeartbeat, func(e event.RegionReported) { reported[e.Region.GetId()] = true })
	interval := h.Knobs.Ticks(max(h.Knobs.Store.HibernateReportTicks, h.Knobs.Store.RegionHeartbeatTicks))
	limit := knobs.ReportsMax * interval
	h.CountChecks(checkIdleReports, len(h.Cluster.Regions()))

	var silent []target.Region
	allReported := func() bool {
		silent = slices.DeleteFunc(h.Cluster.Regions(), func(g target.Region) bool { return reported[g.ID] })
		return len(silent) == 0
	}
	if ok := h.Poll(limit, state.IdlePollInterval, allReported); !ok {
		id := silent[0].ID
		h.Violate(checkIdleReports, "PD has received no heartbeat from %s for %v%s",
			phrase.Region(id), limit, phrase.Detail(" (%s)", h.Cluster.Describe(id)))
	}
}
