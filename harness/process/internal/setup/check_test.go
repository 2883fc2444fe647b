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
		err := c.retry(machines.CommandTimeout, &process.Node{Name: "n1"}, func(context.Context) (err error) {
			err = errs[0]
			errs = errs[1:]
			return err
		})
		require.EqualError(t, err, "client of n1: consequence (the first attempt failed with: cause)")
		require.True(t, harness.IsPermanent(err))
	})
}

func TestCheckThatRunsOutOfTimeBlamesTheServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCheck(t)
		fails := func(context.Context) error { return errors.New("busy") }
		require.NotErrorIs(t, c.retry(time.Second, c.stores()[0], fails), errNoRecovery)
		require.ErrorIs(t, c.retry(time.Second, c.stores()[0], fails), errNoRecovery)
		require.ErrorIs(t, c.retry(time.Second, c.stores()[0], fails), errNoRecovery)
		require.Less(t, time.Since(c.began), patientStarts*c.params.StartTimeout+time.Second)
	})
}

// newCheck returns a check of three nodes in memory that has just begun. It must be called within
// synctest.Test.
func newCheck(t *testing.T) *Check {
	cluster := machinestest.Start(t, new(fake.Counter))
	suite := healthy.NewSuite(cluster, cluster.Params(), nil /* shards */, new(violations.Log), 0 /* seed */)
	c := NewCheck(cluster, cluster, cluster.Params(), suite)
	c.began = time.Now()
	return c
}
