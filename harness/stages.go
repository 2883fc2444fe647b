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

// stageLog records the stages of a run.
type stageLog struct {
	env *environment
	// began is the real time at which the run began.
	began time.Time
	// begun lists the stages that have begun. Their Events and WallS are the readings at their start.
	begun []runs.Stage
}

// begin ends the current stage, and begins the next. step is Stage.Step.
func (l *stageLog) begin(name string, step int) { l.begun = append(l.begun, l.startNow(name, step)) }

// end ends the last stage, so that it does not include the report.
func (l *stageLog) end() { l.begin(noStage, 0 /* step */) }

// startNow returns an element of begun with the current readings of the run's counters.
func (l *stageLog) startNow(name string, step int) runs.Stage {
	s := runs.Stage{Name: name, Step: step, StartS: l.env.Now().Seconds(), WallS: sinceWall(l.began).Seconds()}
	if l.env.sim != nil {
		s.Events = l.env.sim.Events()
	}
	return s
}

// list returns the stages so far. One that is still in progress ends now.
func (l *stageLog) list() (all []runs.Stage) {
	starts := append(slices.Clip(l.begun), l.startNow(noStage, 0 /* step */))
	for i, s := range l.begun {
		if next := starts[i+1]; s.Name != noStage {
			s.EndS, s.Events, s.WallS = next.StartS, next.Events-s.Events, next.WallS-s.WallS
			all = append(all, s)
		}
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
