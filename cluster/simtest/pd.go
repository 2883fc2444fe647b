package simtest

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/cluster"
	"ordeal/cluster/journal"
	"ordeal/cluster/simtest/internal/pdcheck"
	"ordeal/cluster/simtest/internal/steps"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/internal/kv/event"
	"ordeal/internal/nodelog"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/pd"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/sim"
)

// Real stores rarely report unusual states, so some steps test PD against mocks. They form a
// workload of their own, because a failure in another workload's run would show the story of the
// wrong cluster. A run has many steps, because -seeds gives each workload equally many runs.

// pdStepTimeout bounds a step of the workload pd, on the run's clock.
const pdStepTimeout = time.Hour

// pdSystem is the system of the workload pd: PD without stores or clients. The steps start its
// members, and play all other nodes.
type pdSystem struct {
	describer
	// bug is the planted bug, or "".
	bug    string
	world  *sim.World
	handle *harness.Handle
	// log keeps the lines that PD logs.
	log *nodelog.Writer
	// earlierLines counts the lines from before the latest step, which concern a disk that is gone.
	earlierLines int
	// counts lists the properties that the steps have evaluated.
	counts []checker.CheckCount
}

var _ interface {
	harness.Configurer
	harness.Extender
	harness.MessageDescriber
	harness.Monitor
	harness.Reporter
	harness.Stopper
} = (*pdSystem)(nil)

// SuitsPD reports whether a search with the given flags should include the workload pd without
// being asked to. That requires a generated plan with one of its faults, all checks, and no
// pinned setting.
func SuitsPD(h runs.Config) bool {
	selection, _ := nemesis.ParseSelection(h.Nemesis) // the search reports errors
	hasFaults := slices.ContainsFunc(steps.PDAlone, func(k steps.PDKind) bool {
		return len(selection.Intersect(k.Uses)) > 0
	})
	if _, err := Decode(h); err != nil {
		return false
	}
	return hasFaults && h.Schedule == "" && h.Script == nil && !h.Unhealed && h.Checks == "" && len(h.Companions) == 0
}

// rejectPDSteps returns an error if the plan of another workload has a step of the workload pd.
func rejectPDSteps(plan nemesis.Plan) error {
	for _, step := range plan.Steps {
		if slices.ContainsFunc(steps.PDAlone, func(k steps.PDKind) bool { return k.Name == step.Name }) {
			return fmt.Errorf("schedule: %v: this step tests PD without a cluster; delete the line, or run "+
				"-workload=%s with a plan that has only lines such as \"then %s\"", step, workloads.PD, step.Name)
		}
	}
	return nil
}

// Configure implements harness.Configurer.
func (*pdSystem) Configure(p *harness.Parameters) {
	p.WithoutClients = true
	// The model of pd-registry neglects the duration of calls.
	p.World.Net = sim.NetConfig{LatencyMin: time.Microsecond, LatencyMax: time.Millisecond}
}

// Start implements harness.System.
func (s *pdSystem) Start(testbed *harness.Testbed) (err error) {
	s.world = testbed.World()
	s.log, err = nodelog.Create(testbed.Events, journalMax)
	if err := cmp.Or(enableBug(s.bug), err); err != nil {
		return runs.Usagef("%w", err)
	}
	return nil
}

// Client implements harness.System. It is never called.
func (*pdSystem) Client(world.Proc, int) workloads.KV { return nil }

// Stop implements harness.Stopper.
func (s *pdSystem) Stop() error {
	disableBug(s.bug)
	return s.log.Close()
}

// Extend implements harness.Extender.
func (s *pdSystem) Extend(handle *harness.Handle) harness.Extension {
	s.handle = handle
	return harness.Extension{
		Quiet:   harness.Phase{harness.Steps(xslices.Map(steps.PDAlone, s.declare))},
		Stopped: []harness.Check{{Name: "decisions of PD", Run: s.requireDecisions}},
		Monitor: s,
	}
}

// declare completes a kind of step.
func (s *pdSystem) declare(kind steps.PDKind) harness.StepKind {
	kind.Run = func(step *harness.StepRun) (result error) {
		events := new(pd.Events)
		s.earlierLines = s.log.Count()
		journal.New(s.world.Now, s.log.Add).Listen(new(event.Bus), events, cluster.PDName)
		running := true
		s.handle.Go(cluster.ProbeNode, step.Name, func(p world.Proc) {
			result = kind.Perform(pdcheck.Env{Proc: p, World: s.world, Step: step, Events: events, Checked: s.count})
			running = false
		})
		if !s.handle.WaitWhile(func() bool { return running }, pdStepTimeout) {
			s.handle.End()
			return fmt.Errorf("no result within %v", pdStepTimeout)
		}
		return result
	}
	return kind.StepKind
}

// count implements pdcheck.Env.Checked.
func (s *pdSystem) count(properties ...checker.Property) {
	for _, p := range properties {
		i := slices.IndexFunc(s.counts, func(c checker.CheckCount) bool { return c.Title == p.Title })
		if i < 0 {
			i = len(s.counts)
			s.counts = append(s.counts, checker.CheckCount{Property: p})
		}
		s.counts[i].Times++
	}
}

// requireDecisions keeps a run from being OK if it has checked nothing.
func (s *pdSystem) requireDecisions() error {
	if len(s.counts) == 0 {
		return errors.New("none was checked; the plan needs a step with actions, such as \"then pd-mock-stores\"")
	}
	return nil
}

// Poll implements harness.Monitor.
func (*pdSystem) Poll() {}

// Result implements harness.Monitor. The steps return their violations themselves.
func (*pdSystem) Result() checker.Result { return checker.Result{Verdict: checker.OK} }

// CheckCounts implements harness.Monitor.
func (s *pdSystem) CheckCounts() []checker.CheckCount { return s.counts }

// AddToSummary implements harness.Reporter.
func (*pdSystem) AddToSummary(*runs.Summary) {}

// AddToReport implements harness.Reporter.
func (s *pdSystem) AddToReport(d *report.Data) {
	d.Logs = s.log.Since(s.earlierLines)
	d.Nodes = []report.Node{{ID: cluster.PDNode, Name: cluster.PDName(cluster.PDNode)}}
	for _, f := range d.Faults {
		for _, id := range f.Nodes {
			name, _ := cluster.NodeName(id)
			d.Nodes = append(d.Nodes, report.Node{ID: id, Name: name})
		}
	}
	slices.SortFunc(d.Nodes, func(a, b report.Node) int { return cmp.Compare(a.ID, b.ID) })
	d.Nodes = slices.CompactFunc(d.Nodes, func(a, b report.Node) bool { return a.ID == b.ID })
}

// explainPD is Explain for the workload pd.
func explainPD(h runs.Config, w io.Writer) error {
	prepared, err := harness.Prepare(harness.Config{Config: h, System: new(pdSystem)})
	if err != nil {
		return err
	}
	defer prepared.Close()
	fmt.Fprintf(w, "%s seed %d: PD without stores or clients\n\nplan:\n", h.Workload, h.Seed)
	for line := range strings.Lines(prepared.Summary().Schedule) {
		fmt.Fprint(w, "  ", line)
	}
	return nil
}
