package process

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/workloads"
	"ordeal/world"
)

// counterSystem is an adapter and a generator for three nodes in memory, which replicate a counter.
// Its operations alternate between a valid increment and a request that is rejected.
type counterSystem struct {
	// quirk names a bug, or an unusual behavior that is correct.
	quirk string

	mu sync.Mutex
	// replicas holds the counter of each node.
	replicas [3]int
	// turns counts the calls of Next.
	turns int
	// started is the time at which a node has last started.
	started time.Time
}

func (c *counterSystem) Dial(context.Context, *Node) (Client, error) {
	return nil, errors.ErrUnsupported
}
func (c *counterSystem) Ready(context.Context, *Node) error         { return nil }
func (c *counterSystem) NewGenerator([]*Node, *rand.Rand) Generator { return c }
func (c *counterSystem) Restore(context.Context, *Node) error       { return nil }
func (c *counterSystem) Close()                                     {}
func (c *counterSystem) Remove(context.Context, *Node, *Node) error { return nil }
func (c *counterSystem) Add(context.Context, *Node, *Node) error    { return nil }

func (c *counterSystem) Command(n *Node) (*exec.Cmd, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.started = time.Now()
	if c.quirk == "persists nothing" || (c.quirk == "sends empty snapshots" && n.Joins) {
		c.replicas[n.ID-1] = 0
	}
	return exec.Command("unused"), nil
}

func (c *counterSystem) Views(_ context.Context, n *Node) ([]View, error) {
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
		return Operation{Name: "invalid", Do: func(context.Context) error {
			if c.quirk == "applies rejected requests" {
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
		case c.quirk == "responds wrongly":
			return &Violation{Property: checker.Property{Title: "wrong response"}}
		case c.quirk == "never catches up":
			c.increment(up)
		default:
			c.increment(all)
		}
		return nil
	}}, nil
}

// idleBackend starts programs that do nothing until they receive a signal.
type idleBackend struct{ backend }

func (idleBackend) start(*exec.Cmd) (program, error) { return make(idleProgram), nil }

type idleProgram chan struct{}

func (p idleProgram) signal(syscall.Signal) { close(p) }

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
	s.StartOperations(nil)
	time.Sleep(5 * time.Second)
	require.NoError(t, s.EndOperations())
	return s
}

// violatedKinds returns the distinct kinds of the system's violations.
func violatedKinds(s *System) (kinds []string) {
	violations, _, _ := s.findings.results()
	for _, v := range violations {
		kinds = append(kinds, v.Kind)
	}
	return slices.Compact(kinds)
}

func TestQuietChecks(t *testing.T) {
	t.Parallel()
	for quirk, want := range map[string][]string{
		"none":                      nil,
		"replays its log slowly":    nil,
		"has a slow follower":       nil,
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
				s.CheckQuiet(harness.QuietFaults{Restart: true, Replace: true, Recovery: time.Minute})
				require.Equal(t, want, violatedKinds(s))
			})
		})
	}
}

func TestQuietChecksUseOnlyRequestedFaults(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, &counterSystem{quirk: "persists nothing"})
		disturbed := s.CheckQuiet(harness.QuietFaults{})
		require.False(t, disturbed)
		require.Empty(t, violatedKinds(s))
	})
}

func TestQuietUpgrade(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := new(counterSystem)
		s := startInMemory(t, c)
		s.CheckQuiet(harness.QuietFaults{Upgrade: func() error { return nil }})
		require.Empty(t, violatedKinds(s))
		s.CheckQuiet(harness.QuietFaults{Upgrade: func() error {
			c.increment(s.Stores())
			return nil
		}})
		require.Equal(t, []string{upgradeProperty.Title}, violatedKinds(s))
	})
}

func TestHeldNodeReceivesNoOperations(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, new(counterSystem))
		held := s.node(1).log.Count()
		other := s.node(2).log.Count()
		s.HoldOperations(1)
		s.StartOperations(nil)
		time.Sleep(5 * time.Second)
		require.Equal(t, held, s.node(1).log.Count())
		require.Greater(t, s.node(2).log.Count(), other)
	})
}

func TestQuietChecksReportTheirActions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, &counterSystem{quirk: "sends empty snapshots"})
		s.CheckQuiet(harness.QuietFaults{Restart: true, Replace: true, Recovery: time.Minute})
		page := report.Data{Verdict: checker.FAIL}
		s.AddToReport(&page)
		require.Regexp(t, `(?s)all nodes with SIG.*removes n\d, wipes its data.*FAILURE`, report.Issue(page))
	})
}
