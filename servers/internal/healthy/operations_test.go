package healthy

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/servers"
	"ordeal/servers/internal/fake"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/wait"
	"ordeal/workloads"
)

func TestPast(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, new(fake.Counter))
		require.Zero(t, s.cluster.Stores()[0].Past())
		require.NoError(t, checkQuiet(s, (*quietChecks).checkNewMember))
		require.Equal(t, servers.Past{Restart: true, Replacement: true}, s.cluster.Stores()[0].Past())
	})
}

// unrestorable is a generator whose Restore returns err.
type unrestorable struct {
	servers.Generator
	err error
}

func (u unrestorable) Restore(context.Context, *servers.Node) error { return u.err }

func TestFailedRestore(t *testing.T) {
	t.Parallel()
	for err, want := range map[error][]string{
		context.DeadlineExceeded:             nil,
		harness.ErrNoResponse:                {known.KindNotServing},
		harness.ErrVanished:                  {harness.ObjectsExist.Title},
		harness.ErrCatchingUp:                {known.KindNotServing},
		restartProperty.Violation("changed"): {restartProperty.Title},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := startInMemory(t, new(fake.Counter))
			s.operations.generator = unrestorable{Generator: s.operations.generator, err: err}
			require.Error(t, s.operations.restore())
			require.Equal(t, want, violatedKinds(s))
			require.True(t, s.cluster.Stores()[0].Past().Unrestored)
		})
	}
}

// longAudit is a generator whose Restore starts over at each call.
type longAudit struct{ servers.Generator }

func (longAudit) Restore(ctx context.Context, _ *servers.Node) error {
	wait.Sleep(ctx, 5*machines.DefaultElectionMax)
	return ctx.Err()
}

func TestLongAuditFinishes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, new(fake.Counter))
		s.operations.generator = longAudit{s.operations.generator}
		require.NoError(t, s.operations.restore())
	})
}

func TestCrashLoopEndsRestore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		system := new(fake.Counter)
		s := startInMemory(t, system)
		s.operations.generator = unrestorable{Generator: s.operations.generator, err: harness.ErrCatchingUp}
		system.Quirk = "exits at once"
		m := s.cluster.Stores()[0]
		require.NoError(t, m.Kill())
		for !m.Exits().InCrashLoop() {
			require.NoError(t, m.Start())
			synctest.Wait()
		}
		require.ErrorIs(t, s.operations.restore(), errCrashLoop)
		require.Empty(t, violatedKinds(s), "the stores had too little time to catch up")
	})
}

func TestOnlyEarlierOperationsWithAnEffectAreCircumstances(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, new(fake.Counter))
		perform := func(name, object string, result error) {
			op := servers.Operation{Name: name, Parameters: object, Do: func(context.Context) error { return result }}
			_, _ = s.operations.callOf(s.cluster.Stores()[1], op).Do()
			time.Sleep(time.Second)
		}
		perform("Succeeded", "GEN1", nil)
		perform("TimedOut", "GEN1", context.DeadlineExceeded)
		perform("Rejected", "GEN1", workloads.NoEffect(errors.New("refused")))
		perform("Elsewhere", "GEN2 on n1", nil)
		o := known.Circumstances{Violation: checker.Violation{Message: "GEN1 differs on n1"}, Seen: s.findings.Now() - 1}
		perform("Later", "GEN1", nil)
		s.cluster.Reporter.AddCircumstances(&o)
		require.Regexp(t, `^Succeeded[^\n]*\nTimedOut[^\n]*$`, strings.Join(o.Operations, "\n"))
	})
}
