package setup

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/harness/process"
	"ordeal/harness/process/internal/fake"
	"ordeal/harness/process/internal/healthy"
	"ordeal/harness/process/internal/machines"
	"ordeal/harness/process/internal/machines/machinestest"
	"ordeal/harness/process/internal/violations"
)

func TestCheckReportsFirstError(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCheck(t)
		errs := []error{errors.New("cause"), harness.Permanent(errors.New("consequence"))}
		err := c.retry(machines.CommandTimeout, func(context.Context) (err error) {
			err = errs[0]
			errs = errs[1:]
			return err
		})
		require.EqualError(t, err, "consequence (the first attempt failed with: cause)")
		require.True(t, harness.IsPermanent(err))
	})
}

func TestCheckThatRunsOutOfTimeBlamesTheServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCheck(t)
		fails := func(context.Context) error { return errors.New("busy") }
		require.NotErrorIs(t, c.retry(c.params.StartTimeout+time.Millisecond, fails), errServer)
		require.ErrorIs(t, c.retry(c.params.StartTimeout+time.Millisecond, fails), errServer)
		require.ErrorIs(t, c.retry(c.params.StartTimeout+time.Millisecond, fails), errServer)
		require.Less(t, time.Since(c.began), patientStarts*c.params.StartTimeout+time.Second)
	})
}

func TestCheckHasOnlyTheFaultsOfItsRuns(t *testing.T) {
	t.Parallel()
	for bound, c := range map[string]harness.Config{
		"":                     {Nemesis: "all"},
		" nemesis(none)":       {Nemesis: "none"},
		" nemesis(pause)":      {Nemesis: "pause"},
		" nemesis(net)":        {Nemesis: "kill/store,net", Unhealed: true},
		" nemesis(pause/node)": {Nemesis: "all", Schedule: "+1s for 1s pause all"},
	} {
		require.Equal(t, "then check-setup seed(0)"+bound+"\n", Plan(c))
	}
}

// newCheck returns a check of three nodes in memory that has just begun. It must be called within
// synctest.Test.
func newCheck(t *testing.T) *Check { return newCheckOf(t, new(fake.Counter)) }

// newCheckOf is like newCheck, with another adapter.
func newCheckOf(t *testing.T, a process.Adapter) *Check {
	cluster := machinestest.Start(t, a)
	suite := healthy.NewSuite(cluster, cluster.Params(), nil /* shards */, new(violations.Log), 0 /* seed */)
	c := NewCheck(cluster, cluster, cluster.Params(), suite, fake.Clock())
	c.began = time.Now()
	return c
}
