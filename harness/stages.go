package harness

import (
	"slices"
	"time"

	"ordeal/harness/runs"
)

// Names of the harness's own stages, other than those that are named after a check.
const (
	faultsStage = "faults"
	// noStage follows the last stage.
	noStage = ""
)

// stageStart holds the readings of the run's counters at the start of a stage.
type stageStart struct {
	// name and step are those of the Stage.
	name string
	step int
	// virtualS, events and wallS count from the start of the run.
	virtualS float64
	events   uint64
	wallS    float64
}

// stageLog records the stages of a run.
type stageLog struct {
	env *environment
	// began is the real time at which the run began.
	began time.Time
	// starts lists the stages that have begun.
	starts []stageStart
}

// begin ends the current stage, and begins the next. step is Stage.Step.
func (l *stageLog) begin(name string, step int) {
	start := l.readCounters()
	start.name = name
	start.step = step
	l.starts = append(l.starts, start)
}

// end ends the last stage, so that it does not include the report.
func (l *stageLog) end() { l.begin(noStage, 0 /* step */) }

// readCounters returns the start of an unnamed stage that begins now.
func (l *stageLog) readCounters() stageStart {
	now := stageStart{virtualS: l.env.Now().Seconds(), wallS: sinceWall(l.began).Seconds()}
	if l.env.sim != nil {
		now.events = l.env.sim.Events()
	}
	return now
}

// list returns the stages so far. One that is still in progress ends now.
func (l *stageLog) list() (all []runs.Stage) {
	starts := append(slices.Clip(l.starts), l.readCounters())
	for i, start := range l.starts {
		if start.name == noStage {
			continue
		}
		end := starts[i+1]
		all = append(all, runs.Stage{
			Name:   start.name,
			Step:   start.step,
			StartS: start.virtualS,
			EndS:   end.virtualS,
			Events: end.events - start.events,
			WallS:  end.wallS - start.wallS,
		})
	}
	return all
}

// failedStage returns the stage in which the first violation became observable, or nil if the run
// has not failed. No step begins after a violation, so the later of two adjacent stages gets their
// common instant. The exception is the healing, which begins as soon as a violation has ended a
// step under load.
func failedStage(s *runs.Summary) *runs.Stage {
	if len(s.Failures) == 0 {
		return nil
	}
	at := s.Cause().AtS
	for i, stage := range slices.Backward(s.Stages) {
		followsStep := stage.Name == healingCheck && i > 0 && s.Stages[i-1].Step != 0
		if stage.StartS < at || (stage.StartS == at && !followsStep) {
			return &stage
		}
	}
	return nil
}
