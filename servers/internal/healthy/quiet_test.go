package healthy

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/internal/nodelog"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/fake"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/machines/machinestest"
	"ordeal/servers/internal/violations"
)

// startInMemory starts a system without processes, and performs operations for some seconds. It
// must be called within synctest.Test.
func startInMemory(t *testing.T, a servers.Adapter) *Suite {
	cluster := machinestest.Start(t, a)
	s := NewSuite(cluster, nil /* shards */, &violations.Log{Now: fake.Clock()}, 0 /* seed */)
	t.Cleanup(s.Close)
	s.operations.prepare()
	s.operations.start(new(harness.StepRun))
	time.Sleep(5 * time.Second)
	require.NoError(t, s.operations.end())
	return s
}

// checkQuiet performs checks as consecutive steps, and returns the first error.
func checkQuiet(s *Suite, checks ...func(*quietChecks) error) error {
	q := &quietChecks{operations: s.operations}
	for _, check := range checks {
		if err := q.run(new(harness.StepRun), func() error { return check(q) }); err != nil {
			return err
		}
	}
	return nil
}

// violatedKinds returns the distinct kinds of the system's violations.
func violatedKinds(s *Suite) (kinds []string) {
	found, _ := s.findings.Results()
	for _, v := range found {
		kinds = append(kinds, v.Check)
	}
	return slices.Compact(kinds)
}

// allQuietChecks lists all checks except that of an upgrade.
var allQuietChecks = []func(*quietChecks) error{
	(*quietChecks).checkRestart,
	(*quietChecks).checkNewMember,
	(*quietChecks).checkOperations,
	checkWithStoreDown,
}

// checkWithStoreDown does what a step partial-healing and the checks after it do with the generated operations.
func checkWithStoreDown(q *quietChecks) error {
	down := q.randomStore()
	if err := down.Kill(); err != nil {
		return err
	}
	time.Sleep(q.suite.params.Election)
	if err := q.checkDegraded(q.step, down.Name+" was down"); err != nil {
		return err
	}
	if err := errors.Join(down.Start(), q.restore()); err != nil {
		return err
	}
	return q.awaitHealthy("the step")
}

func TestQuietChecks(t *testing.T) {
	t.Parallel()
	for quirk, want := range map[string][]string{
		"none":                      nil,
		"replays its log slowly":    nil,
		"has a slow follower":       nil,
		"has slow views":            nil,
		"never returns views":       {known.KindNotServing},
		"refuses at first":          nil,
		"loses a response":          nil,
		"persists nothing":          {restartProperty.Title},
		"sends empty snapshots":     {violations.NewMember.Title},
		"applies rejected requests": {rejectionProperty.Title},
		"needs all nodes":           {validityProperty.Title},
		"never catches up":          {sameViewsProperty.Title},
		"responds wrongly":          {"wrong response"},
	} {
		t.Run(quirk, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startInMemory(t, &fake.Counter{Quirk: quirk})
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
		c := &fake.Counter{Quirk: "applies an increment late"}
		s := startInMemory(t, c)
		c.Rewind() // the increment comes first
		require.ErrorIs(t, checkQuiet(s, (*quietChecks).checkOperations), errUnknownOutcome)
		require.Empty(t, violatedKinds(s))
	})
}

// corruptible is a system that tolerates damage to any file.
type corruptible struct{ *fake.Counter }

func (corruptible) Traits() servers.Traits {
	return servers.Traits{Tolerances: servers.Tolerances{Corruption: []string{"*"}}}
}

// TestSuspectIsRepairedForQuietChecks verifies that damaged files do not disable the checks.
func TestSuspectIsRepairedForQuietChecks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, corruptible{&fake.Counter{Quirk: "applies rejected requests"}})
		suspect := s.cluster.Stores()[1]
		require.NoError(t, os.WriteFile(filepath.Join(suspect.Dir, "data"), []byte("intact"), 0o644))
		faults, _ := target.As[target.Processes](s.cluster)
		_, err := faults.InjectDataFault(2, target.FlipBit, 0 /* choice */)
		require.NoError(t, err)
		require.True(t, suspect.IsSuspect())
		require.ErrorIs(t, checkQuiet(s, (*quietChecks).checkOperations), harness.ErrViolated)
		require.Equal(t, []string{rejectionProperty.Title}, violatedKinds(s))
		require.Equal(t, 1, suspect.Removals())
	})
}

func TestQuietUpgrade(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := new(fake.Counter)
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
		err := upgrade(func() { c.Increment(machines.NodesOf(s.cluster.Stores())) })
		require.ErrorIs(t, err, harness.ErrViolated)
		require.Equal(t, []string{upgradeProperty.Title}, violatedKinds(s))
	})
}

// loggedBy returns the number of lines in the log of a node.
func loggedBy(s *Suite, node string) int {
	var page report.Data
	s.cluster.Reporter.AddToReport(&page)
	return len(xslices.Filter(page.Logs, func(line nodelog.Line) bool { return line.Node == node }))
}

func TestHeldNodeReceivesNoOperations(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, new(fake.Counter))
		held := loggedBy(s, "n1")
		other := loggedBy(s, "n2")
		s.operations.start(new(harness.StepRun))
		s.operations.hold(1)
		time.Sleep(5 * time.Second)
		require.Equal(t, held, loggedBy(s, "n1"))
		require.Greater(t, loggedBy(s, "n2"), other)
	})
}

// countsOf returns how often each property has been evaluated, by its title.
func countsOf(log *violations.Log) map[string]uint64 {
	counts := map[string]uint64{}
	_, checks := log.Results()
	for _, c := range checks {
		counts[c.Title] = c.Times
	}
	return counts
}
