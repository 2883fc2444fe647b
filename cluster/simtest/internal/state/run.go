package state

import (
	"time"

	"ordeal/checker/health"
	"ordeal/cluster/simtest/internal/knobs"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/pd/core"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/sim"
)

// Run is the state that all components of a run share. Its methods record violations and
// inspect the cluster, and never advance the simulation.
//
// The fields are set in stages: the knobs by system.Configure; the simulator, the cluster and the
// observer by system.Start; the handle by system.Extend; and the plan by run.revise.
type Run struct {
	// Config is the run's configuration, with the numbers of stores and replicas filled in.
	Config Config
	// Workload is the one that Config names.
	Workload workloads.Workload
	// Knobs holds the settings that the seed has selected.
	Knobs knobs.Knobs
	// FaultOptions tells the generator of faults what the cluster supports.
	FaultOptions fault.Options
	// Handle advances time, and receives the violations.
	Handle *harness.Handle
	// Plan holds the run's faults and steps.
	Plan nemesis.Plan
	// World is the simulator, whose clock is the run's virtual time.
	World *sim.World
	// Cluster is the cluster under test.
	Cluster *clustersim.Sim
	// Observer receives the cluster's events and checks the invariants.
	Observer *Observer
	// CheckCounts counts the evaluations of each check.
	CheckCounts map[*Check]uint64
	// Incidents lists what has slowed the cluster without being a fault; see NoteIncident.
	Incidents []health.Excuse
	// Step is the step that is running on the healed cluster, or nil. Checks run without one, so
	// they cannot disturb the cluster.
	Step *CurrentStep
	// outcome is the reason why the current due check is incomplete or does not apply, or nil.
	outcome error
	// reportedPlacement is set once a violation by PD's operators has been added to the verdict.
	reportedPlacement bool
}

// NewRun returns the state of a run that has not been configured.
func NewRun(cfg Config) *Run {
	workload, _ := workloads.ByName(cfg.Workload) // the harness reports the error
	return &Run{Config: cfg, Workload: workload, CheckCounts: map[*Check]uint64{}}
}

// HasViolation reports whether a violation has been found so far.
// Unlike the harness, it knows at once of the violations of PD's operators; see ReportPlacement.
func (rs *Run) HasViolation() bool {
	isMuted := rs.Handle.Config().Checks == runs.HistoryChecks
	return rs.Handle.Violated() || (len(rs.Observer.Placement.violations) > 0 && !isMuted)
}

// CurrentHealth returns the present health of the nodes; see harness.Handle.CurrentHealth.
func (rs *Run) CurrentHealth() *health.Period {
	return rs.Handle.CurrentHealth(rs.Knobs.Tolerance(rs.Config.Regions))
}

// NoteIncident records that any request may be slow now, for a reason other than a fault. Incidents within
// one election timeout are joined, which bounds their number.
func (rs *Run) NoteIncident(reason string) {
	now := rs.World.Now()
	if n := len(rs.Incidents); n > 0 && now.Sub(rs.Incidents[n-1].To) <= rs.Knobs.Elections(1) {
		rs.Incidents[n-1].To = now
		return
	}
	rs.Incidents = append(rs.Incidents, health.Excuse{Reason: reason, From: now, To: max(now, 1), Mild: true})
}

// SnapshotTime returns the time that one store needs to send all data once per replica, at its
// maximum rate. This is the worst case, in which one store leads all regions and all other stores
// are new.
func (rs *Run) SnapshotTime() time.Duration {
	bytes := xslices.Sum(rs.Cluster.PD().Regions(), func(x *core.RegionInfo) uint64 { return x.ApproximateSize })
	return rs.SendTime(bytes)
}

// SendTime is like SnapshotTime for the given amount of data.
func (rs *Run) SendTime(bytes uint64) time.Duration {
	s := &rs.Knobs.Store
	ticks := bytes * uint64(rs.Config.Replicas) / uint64(min(s.SnapshotBytesPerTick, s.SnapshotBusyBytesPerTick))
	return time.Duration(ticks) * rs.Knobs.Store.TickInterval
}

// FindRegion returns the current state of a region, or the zero region.
func (rs *Run) FindRegion(id uint64) target.Region {
	return xslices.Find(rs.Cluster.Regions(), func(g target.Region) bool { return g.ID == id })
}

// BusiestStore returns the store that leads the most regions, or 0 if no region has a leader.
func (rs *Run) BusiestStore() (most world.NodeID) {
	leads := map[world.NodeID]int{}
	for _, g := range rs.Cluster.Regions() {
		leads[g.Leader]++
		if g.Leader != 0 && (most == 0 || leads[g.Leader] > leads[most]) {
			most = g.Leader
		}
	}
	return most
}

// PeerKey identifies a peer by its store and region.
type PeerKey struct {
	Store  world.NodeID
	Region uint64
}

// Time limits for a healed cluster, in virtual time.
const (
	// SettleTimeout bounds the time until every region is fully replicated and its replicas agree.
	SettleTimeout = 120 * time.Second
	// ResponseTimeout bounds the time until stores have responded to or dropped all client
	// requests.
	ResponseTimeout = 10 * time.Second
	// DrainTimeout bounds the time until clients have finished their last operations.
	DrainTimeout = 30 * time.Second
	// ProgressInterval is how often a run reports its progress, in virtual time.
	ProgressInterval = 100 * time.Millisecond
)

// IdlePollInterval is the interval at which the checks of a healed cluster poll it.
const IdlePollInterval = 500 * time.Millisecond

// ProbePause is the delay before an operation is retried.
const ProbePause = 50 * time.Millisecond
