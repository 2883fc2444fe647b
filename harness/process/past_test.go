package process

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
)

func TestPast(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, new(counterSystem))
		require.Zero(t, s.Stores()[0].Past())
		require.NoError(t, checkQuiet(s, (*quietChecks).checkNewMember))
		require.Equal(t, Past{Restart: true, Replacement: true}, s.Stores()[0].Past())
	})
}

// unrestorable is a generator whose Restore returns err.
type unrestorable struct {
	Generator
	err error
}

func (u unrestorable) Restore(context.Context, *Node) error { return u.err }

func TestFailedRestore(t *testing.T) {
	t.Parallel()
	for err, want := range map[error][]string{
		context.DeadlineExceeded:             nil,
		harness.ErrNoResponse:                {recoveryProperty.Title},
		harness.ErrVanished:                  {existenceProperty.Title},
		harness.ErrCatchingUp:                {recoveryProperty.Title},
		restartProperty.Violation("changed"): {restartProperty.Title},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := startInMemory(t, new(counterSystem))
			s.operations.generator = unrestorable{Generator: s.operations.generator, err: err}
			require.Error(t, s.operations.restore())
			require.Equal(t, want, violatedKinds(s))
			require.True(t, s.Stores()[0].Past().Unrestored)
		})
	}
}

// longAudit is a generator whose Restore starts over at each call.
type longAudit struct{ Generator }

func (longAudit) Restore(ctx context.Context, _ *Node) error {
	Sleep(ctx, 5*defaultElectionMax)
	return ctx.Err()
}

func TestLongAuditFinishes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, new(counterSystem))
		s.operations.generator = longAudit{s.operations.generator}
		require.NoError(t, s.operations.restore())
	})
}

func TestCrashLoopEndsRestore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, new(counterSystem))
		s.operations.generator = unrestorable{Generator: s.operations.generator, err: harness.ErrCatchingUp}
		m := s.nodes[0]
		require.NoError(t, m.kill())
		m.lastExits.Store(&exitHistory{consecutive: crashLoopExits, last: time.Now()})
		require.ErrorIs(t, s.operations.restore(), errCrashLoop)
		require.Empty(t, violatedKinds(s), "the stores had too little time to catch up")
	})
}
