package healthy

import (
	"fmt"

	"ordeal/harness"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
)

// simulatedInterruptions is the mean number of steps in a simulated run, whose schedule often interrupts
// changes too. A run in real time has one.
const simulatedInterruptions = 0.1

// Interruptions returns the step interruptions for a system with a single group. It must follow Parts.
func (s *Suite) Interruptions() harness.Steps {
	kind := s.quiet.run.InterruptionsKind(1)
	if s.params.Simulated {
		kind.PerRun = simulatedInterruptions
	}
	interrupt := kind.Run
	kind.Run = func(step *harness.StepRun) error {
		if err := s.quiet.prepareAbsence(); err != nil {
			return err
		}
		return interrupt(step)
	}
	_, hasLeader := servers.As[servers.LeaderReporter](s.params.Adapter)
	_, hasTransfers := servers.As[servers.Transfer](s.params.Adapter)
	_, hasMembers := servers.As[servers.Members](s.params.Adapter)
	switch {
	case !hasLeader || !hasTransfers && !hasMembers:
		kind.Unavailable = "it needs a leader, and commands that transfer the leadership or change the members"
	case len(s.cluster.Voters()) < machines.ReplaceMinNodes:
		kind.Unavailable = fmt.Sprintf("it needs at least %d voters", machines.ReplaceMinNodes)
	}
	return harness.Steps{kind}
}
