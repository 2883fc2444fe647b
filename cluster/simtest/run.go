package simtest

import (
	"time"

	"ordeal/checker"
	"ordeal/cluster/simtest/knobs"
	"ordeal/internal/nodelog"
	"ordeal/nemesis"
	"ordeal/workloads"
)

// ms shortens the durations of steps and checks.
const ms = time.Millisecond

// Time limits for a healed cluster, in virtual time.
const (
	// recoverTimePerRegion is added to harness.RecoveryTimeout for each region, since regions are
	// probed one after another.
	recoverTimePerRegion = 2 * time.Millisecond
	// settleTimeout bounds the time until every region is fully replicated and its replicas agree.
	settleTimeout = 120 * time.Second
	// responseTimeout bounds the time until stores have responded to or dropped all client
	// requests.
	responseTimeout = 10 * time.Second
	// drainTimeout bounds the time until clients have finished their last operations.
	drainTimeout = 30 * time.Second
	// progressStep is how often a run reports its progress, in virtual time.
	progressStep = 100 * time.Millisecond
)

// run is one simulated run. The harness drives it through type system, whose Extend method lists the
// steps and checks of the components.
//
// A run has three layers. runState holds what every part needs: the configuration, the cluster and
// the violations. script adds the primitives of steps and checks. Each component embeds a
// script, owns its own state, and reaches another component only through an explicit field.
type run struct {
	script

	// clients configures the workload's clients and checks their retries.
	clients *clients
	// txns runs the background work of a transactional cluster.
	txns *transactions
	// pd checks PD's guarantees, during the faults and after them.
	pd *pdChecks
	// joining adds empty stores and checks how PD fills them.
	joining *joining
	// prober checks that the healed cluster serves requests.
	prober *prober
	// quiescence waits for background work to end, and compares the replicas.
	quiescence *quiescence
	// hibernation checks that idle regions hibernate.
	hibernation *hibernation
	// costs measures the use of disks, network and memory.
	costs *costMeter
	// idleFaults runs the steps with races and long outages.
	idleFaults *idleFaults
	// shortages runs the step with a sustained fault.
	shortages *shortages
	// bulk runs the step with large regions.
	bulk *bulk
	// realSize runs the step under continuous load.
	realSize *realSize

	// log keeps the lines that the nodes log. It is nil until the system has started.
	log *nodelog.Writer
	// tune, if not nil, modifies the generated knobs. Benchmarks and tests use it.
	tune func(*knobs.Knobs)
	// reportedPlacement is set once a violation by PD's operators has been added to the verdict.
	reportedPlacement bool
	// probeResult is the result of the probe, or errProbePostponed.
	probeResult error
	// episodes describes how the schedule was generated. It is empty for a given plan.
	episodes []nemesis.Episode
	// logOrder is the result of checking the log positions of responses.
	logOrder checker.Result
	// logOrderCount is the number of responses that logOrder covers.
	logOrderCount checker.CheckCount
}

// assembleRun returns a run with all of its components. The harness supplies the simulator and the
// handle later; see runState.
func assembleRun(cfg Config) *run {
	workload, _ := workloads.ByName(cfg.Workload) // the harness reports the error
	sc := script{runState: &runState{cfg: cfg, workload: workload, checkCounts: map[*check]uint64{}}}
	r := &run{
		script:      sc,
		clients:     &clients{script: sc},
		joining:     &joining{script: sc},
		prober:      &prober{script: sc},
		quiescence:  &quiescence{script: sc},
		hibernation: &hibernation{script: sc},
		costs:       &costMeter{script: sc, highest: map[string]float64{}},
		pd:          &pdChecks{script: sc},
	}
	r.txns = &transactions{script: sc, clients: r.clients}
	r.idleFaults = &idleFaults{script: sc, pd: r.pd}
	r.shortages = &shortages{script: sc, costs: r.costs, quiescence: r.quiescence}
	r.bulk = &bulk{script: sc, quiescence: r.quiescence}
	r.realSize = &realSize{script: sc, costs: r.costs, quiescence: r.quiescence}
	return r
}
