package process

import (
	"context"
	"errors"
	"os/exec"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
)

// unstartableSystem is an inMemorySystem whose third node exits at once after its first start.
type unstartableSystem struct{ inMemorySystem }

func (s unstartableSystem) Start(testbed *harness.Testbed) error {
	err := s.inMemorySystem.Start(testbed)
	s.nodes[2].backend = exitingBackend{s.nodes[2].backend, s.nodes[2]}
	return err
}

// exitingBackend starts programs that log an error and exit.
type exitingBackend struct {
	backend
	machine *machine
}

func (b exitingBackend) start(*exec.Cmd) (program, error) { return exitingProgram{b.machine}, nil }

type exitingProgram struct{ machine *machine }

func (exitingProgram) signal(syscall.Signal) {}

func (p exitingProgram) wait() string {
	p.machine.log.print("fatal: corrupted config file")
	return "exit status 1"
}

// TestNodeThatNeverStartsAgainFails uses clients that do not depend on the node.
func TestNodeThatNeverStartsAgainFails(t *testing.T) {
	t.Parallel()
	for name, a := range map[string]*shardedSystem{
		"all checks pass":  slotSystem("none"),
		"the repair fails": slotSystem("cannot be repaired", RepairShards),
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg := shardedConfig(stuckSystem{a, time.Hour, new(atomic.Int64)}, "+9.5s for 0.4s kill store(3) process")
			cfg.System = unstartableSystem{cfg.System.(inMemorySystem)}
			s := execute(t, cfg)
			require.Equal(t, checker.FAIL, s.Verdict, "%s: %v", name, s.Reasons)
			require.Regexp(t, `a node failed to start.*n3 exited \d+ times.*corrupted config file`, s.Reason(), name)
		})
	}
}

// stuckSystem has a third node that is not ready for a given time after a restart.
type stuckSystem struct {
	*shardedSystem
	stuckFor time.Duration
	probes   *atomic.Int64
}

func (s stuckSystem) Ready(_ context.Context, n *Node) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	hasBegun := !s.began.IsZero() && time.Since(s.began) > quirkTime
	if n.ID == 3 && hasBegun && time.Duration(s.probes.Add(1))*watchInterval < s.stuckFor {
		return errors.New("still loading")
	}
	return nil
}

func TestNodeMustServeInTime(t *testing.T) {
	t.Parallel()
	for stuckFor, want := range map[time.Duration]checker.Verdict{20 * time.Second: checker.OK, time.Hour: checker.FAIL} {
		synctest.Test(t, func(t *testing.T) {
			a := stuckSystem{rangeSystem("none"), stuckFor, new(atomic.Int64)}
			s := execute(t, shardedConfig(a, "+9s for 0.5s kill store(3) process"))
			require.Equal(t, want, s.Verdict, s.Reasons)
			if want == checker.FAIL {
				require.Contains(t, s.Reason(), "n3 is not serving (still loading)")
			}
		})
	}
}

func TestDamageExcusesANodeThatDoesNotStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, new(counterSystem))
		require.NoError(t, s.checkStarts())
		require.NoError(t, s.nodes[1].kill())
		require.ErrorIs(t, s.checkStarts(), harness.ErrNotStarted)
		s.nodes[1].suspect.Store(true)
		require.NoError(t, s.checkStarts())
	})
}
