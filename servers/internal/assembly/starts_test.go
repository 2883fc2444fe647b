package assembly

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
	"ordeal/servers"
	"ordeal/servers/internal/backend"
	"ordeal/servers/internal/fake"
	"ordeal/servers/internal/serverlog"
)

// failRestartsOfThird is like fake.Idle, but the third node exits at once after its first start.
func failRestartsOfThird(b backend.Backend, n *servers.Node, log *serverlog.Log) backend.Backend {
	idle := fake.Idle(b, n, log)
	if n.ID != 3 {
		return idle
	}
	return &exitingBackend{Backend: idle, log: log}
}

// exitingBackend starts programs that log an error and exit, except for the first.
type exitingBackend struct {
	backend.Backend
	log     *serverlog.Log
	started bool
}

func (b *exitingBackend) Start(c *exec.Cmd) (backend.Program, error) {
	if b.started {
		return exitingProgram{b.log}, nil
	}
	b.started = true
	return b.Backend.Start(c)
}

type exitingProgram struct{ log *serverlog.Log }

func (exitingProgram) Signal(syscall.Signal) {}

func (p exitingProgram) Wait() string {
	p.log.Print("fatal: corrupted config file")
	return "exit status 1"
}

// TestNodeThatNeverStartsAgainFails uses clients that do not depend on the node.
func TestNodeThatNeverStartsAgainFails(t *testing.T) {
	t.Parallel()
	for name, a := range map[string]*shardedSystem{
		"all checks pass":  slotSystem("none"),
		"the repair fails": slotSystem("cannot be repaired", servers.RepairShards),
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg := shardedConfig(stuckSystem{a, time.Hour, new(atomic.Int64)}, "+9.5s for 0.4s kill store(3) process")
			cfg.System.(inMemorySystem).cfg.WrapBackend = failRestartsOfThird
			s := execute(t, cfg)
			require.Equal(t, checker.FAIL, s.Verdict, "%s: %v", name, s.Reasons)
			require.Regexp(t, `^A node failed to start: n3 exited \d+ times.*corrupted config file`, s.Reason(), name)
		})
	}
}

// probeInterval is the interval at which a restarted node is probed.
const probeInterval = 250 * time.Millisecond

// stuckSystem has a third node that is not ready for a given time after a restart.
type stuckSystem struct {
	*shardedSystem
	stuckFor time.Duration
	probes   *atomic.Int64
}

func (s stuckSystem) Ready(_ context.Context, n *servers.Node) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	hasBegun := !s.began.IsZero() && time.Since(s.began) > quirkTime
	if n.ID == 3 && hasBegun && time.Duration(s.probes.Add(1))*probeInterval < s.stuckFor {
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
