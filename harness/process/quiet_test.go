package process

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/workloads"
	"ordeal/world"
)

// counterSystem is an adapter and a generator for three nodes in memory, which replicate a counter.
// Its operations alternate between a valid increment and a request that is rejected.
type counterSystem struct {
	// quirk names a bug, or an unusual behavior that is correct.
	quirk string
	// hung is set once a quiet call has had no answer.
	hung atomic.Bool

	mu sync.Mutex
	// replicas holds the counter of each node.
	replicas [3]int
	// turns counts the calls of Next.
	turns int
	// started is the time at which a node has last started.
	started time.Time
}

// newVersion is the executable of an upgraded counterSystem.
const newVersion = "/new"

func (c *counterSystem) Dial(context.Context, *Node) (Client, error) {
	return nil, errors.ErrUnsupported
}
func (c *counterSystem) Ready(context.Context, *Node) error         { return nil }
func (c *counterSystem) NewGenerator([]*Node, *rand.Rand) Generator { return c }
func (c *counterSystem) Close()                                     {}
func (c *counterSystem) Remove(context.Context, *Node, *Node) error { return nil }
func (c *counterSystem) Add(context.Context, *Node, *Node) error    { return nil }

func (c *counterSystem) Restore(context.Context, *Node) error {
	if c.quirk == "cannot be restored" {
		return errors.New("busy")
	}
	return nil
}

func (c *counterSystem) Command(n *Node) (*exec.Cmd, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.started = time.Now()
	if c.quirk == "persists nothing" || (c.quirk == "sends empty snapshots" && n.Joins) {
		c.replicas[n.ID-1] = 0
	}
	if c.quirk == "misreads old data" && n.Settings.Bin == newVersion {
		c.replicas[n.ID-1] = 0
	}
	return exec.Command("unused", n.Settings.Bin), nil
}

func (c *counterSystem) Views(ctx context.Context, n *Node) ([]View, error) {
	delays := map[string]time.Duration{"has slow views": 20 * time.Second, "never returns views": time.Hour}
	if !Sleep(ctx, delays[c.quirk]) {
		return nil, ctx.Err()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	fields := map[string]string{"value": fmt.Sprint(c.replicas[n.ID-1])}
	if c.quirk == "replays its log slowly" && time.Since(c.started) < time.Second/4 {
		clear(fields)
	}
	if c.quirk == "has a slow follower" && n.ID == 3 && time.Since(c.started) < 12*time.Second {
		clear(fields)
	}
	return []View{{Name: "counter", Fields: fields}}, nil
}

// increment increments the replicas of the given nodes.
func (c *counterSystem) increment(nodes []*Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range nodes {
		c.replicas[n.ID-1]++
	}
}

func (c *counterSystem) Next(_ context.Context, turn Turn) (Operation, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.turns++
	all := turn.Node.All
	refused := workloads.NoEffect(errors.New("refused"))
	if c.turns%2 == 0 {
		return Operation{Name: "invalid", Do: func(ctx context.Context) error {
			hangs := c.quirk == "leaves a call unanswered" || (c.quirk == "answers late once" && !c.hung.Load())
			if hangs && turn.Node.ID == 2 && turn.Quiet {
				c.hung.Store(true)
				<-ctx.Done()
				return ctx.Err()
			}
			if c.quirk == "applies rejected requests" || c.quirk == "applies an increment late" {
				c.increment(all)
			}
			return refused
		}}, nil
	}
	attempts := 0
	return Operation{Name: "increment", Valid: true, Do: func(context.Context) error {
		attempts++
		up := slices.DeleteFunc(slices.Clone(all), func(n *Node) bool { return !n.Up() })
		switch {
		case c.quirk == "needs all nodes" && len(up) < len(all):
			return refused
		case c.quirk == "refuses at first" && attempts < 3:
			return refused
		case c.quirk == "loses a response" && attempts == 1:
			c.increment(all)
			return context.DeadlineExceeded
		case c.quirk == "loses a response":
			return refused // as a duplicate
		case c.quirk == "applies an increment late" && attempts == 1:
			return context.DeadlineExceeded
		case c.quirk == "responds wrongly":
			return &checker.Violation{Check: "wrong response"}
		case c.quirk == "never catches up":
			c.increment(up)
		default:
			c.increment(all)
		}
		return nil
	}}, nil
}

// idleBackend starts programs that do nothing until a signal ends them.
type idleBackend struct{ backend }

func (idleBackend) start(*exec.Cmd) (program, error) { return make(idleProgram), nil }

type idleProgram chan struct{}

func (p idleProgram) signal(sig syscall.Signal) {
	select {
	case <-p:
	default:
		if sig != syscall.SIGCONT && sig != syscall.SIGSTOP {
			close(p)
		}
	}
}

func (p idleProgram) wait() string {
	<-p
	return "exit status 0"
}

// startInMemory starts a system without processes, and performs operations for some seconds. It
// must be called within synctest.Test.
func startInMemory(t *testing.T, a Adapter) *System {
	began := time.Now()
	now := func() world.Time { return world.Time(time.Since(began)) }
	s := New(Config{Adapter: a, Nodes: 3})
	s.findings.now = now
	s.data.sys = s
	s.ready.Store(true)
	dir := t.TempDir()
	for _, n := range s.planNodes(dir) {
		m, err := s.newMachine(n, dir, now)
		require.NoError(t, err)
		m.backend = idleBackend{m.backend}
		s.nodes = append(s.nodes, m)
	}
	require.NoError(t, s.startNodes())
	t.Cleanup(func() { require.NoError(t, s.Stop()) })
	s.operations.prepare()
	s.operations.start(new(harness.StepRun))
	time.Sleep(5 * time.Second)
	require.NoError(t, s.operations.end())
	return s
}

// checkQuiet performs checks as consecutive steps, and returns the first error.
func checkQuiet(s *System, checks ...func(*quietChecks) error) error {
	q := &quietChecks{operations: s.operations}
	for _, check := range checks {
		if err := q.run(new(harness.StepRun), func() error { return check(q) }); err != nil {
			return err
		}
	}
	return nil
}

// violatedKinds returns the distinct kinds of the system's violations.
func violatedKinds(s *System) (kinds []string) {
	violations, _ := s.findings.results()
	for _, v := range violations {
		kinds = append(kinds, v.Check)
	}
	return slices.Compact(kinds)
}

// allQuietChecks lists all checks except that of an upgrade.
var allQuietChecks = []func(*quietChecks) error{
	(*quietChecks).checkRestart,
	(*quietChecks).checkNewMember,
	(*quietChecks).checkOperations,
	(*quietChecks).checkDegraded,
}

func TestQuietChecks(t *testing.T) {
	t.Parallel()
	for quirk, want := range map[string][]string{
		"none":                      nil,
		"replays its log slowly":    nil,
		"has a slow follower":       nil,
		"has slow views":            nil,
		"never returns views":       {recoveryProperty.Title},
		"refuses at first":          nil,
		"loses a response":          nil,
		"persists nothing":          {restartProperty.Title},
		"sends empty snapshots":     {newMemberProperty.Title},
		"applies rejected requests": {rejectionProperty.Title},
		"needs all nodes":           {validityProperty.Title},
		"never catches up":          {agreementProperty.Title},
		"responds wrongly":          {"wrong response"},
	} {
		t.Run(quirk, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startInMemory(t, &counterSystem{quirk: quirk})
				err := checkQuiet(s, allQuietChecks...)
				require.Equal(t, want, violatedKinds(s))
				if want == nil {
					require.NoError(t, err)
				} else {
					require.ErrorIs(t, err, harness.ErrViolated)
				}
			})
		})
	}
}

// TestLateEffectIsNoViolation changes a view at a rejection, which an earlier timeout can explain.
func TestLateEffectIsNoViolation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &counterSystem{quirk: "applies an increment late"}
		s := startInMemory(t, c)
		c.turns = 0 // the increment comes first
		require.ErrorIs(t, checkQuiet(s, (*quietChecks).checkOperations), errUnknownOutcome)
		require.Empty(t, violatedKinds(s))
	})
}

// TestSuspectIsRepairedForQuietChecks verifies that damaged files do not disable the checks.
func TestSuspectIsRepairedForQuietChecks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, &counterSystem{quirk: "applies rejected requests"})
		s.node(2).suspect.Store(true)
		require.ErrorIs(t, checkQuiet(s, (*quietChecks).checkOperations), harness.ErrViolated)
		require.Equal(t, []string{rejectionProperty.Title}, violatedKinds(s))
		require.Equal(t, 1, s.node(2).Removals())
	})
}

func TestQuietUpgrade(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := new(counterSystem)
		s := startInMemory(t, c)
		upgrade := func(change func()) error {
			return checkQuiet(s, func(q *quietChecks) error {
				before, err := q.viewsBeforeUpgrade()
				require.NoError(t, err)
				change()
				return q.checkUpgraded(before)
			})
		}
		require.NoError(t, upgrade(func() {}))
		require.Empty(t, violatedKinds(s))
		err := upgrade(func() { c.increment(s.Stores()) })
		require.ErrorIs(t, err, harness.ErrViolated)
		require.Equal(t, []string{upgradeProperty.Title}, violatedKinds(s))
	})
}

func TestHeldNodeReceivesNoOperations(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, new(counterSystem))
		held := s.node(1).log.Count()
		other := s.node(2).log.Count()
		s.operations.start(new(harness.StepRun))
		s.operations.hold(1)
		time.Sleep(5 * time.Second)
		require.Equal(t, held, s.node(1).log.Count())
		require.Greater(t, s.node(2).log.Count(), other)
	})
}
