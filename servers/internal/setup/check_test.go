package setup

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/servers"
	"ordeal/servers/internal/fake"
	"ordeal/servers/internal/healthy"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/machines/machinestest"
	"ordeal/servers/internal/violations"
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
	for bound, c := range map[string]runs.Config{
		"":                     {Nemesis: "all"},
		" nemesis(none)":       {Nemesis: "none"},
		" nemesis(pause)":      {Nemesis: "pause"},
		" nemesis(net)":        {Nemesis: "kill/store,net", Unhealed: true},
		" nemesis(pause/node)": {Nemesis: "all", Schedule: "+1s for 1s pause all"},
	} {
		require.Equal(t, "then check-setup seed(0)"+bound+"\n", Plan(c))
	}
}

func TestElectionIsMeasuredOnlyWithTheFaultsOfItsRuns(t *testing.T) {
	t.Parallel()
	plan := ElectionPlan(runs.Config{Nemesis: "kill,net"})
	require.Equal(t, "then measure-election seed(0) nemesis(kill/store)\n", plan)
	require.True(t, IsPlanned(runs.Config{Schedule: plan}))
	require.Empty(t, ElectionPlan(runs.Config{Nemesis: "net"}))
	require.Empty(t, ElectionPlan(runs.Config{Nemesis: "all", Schedule: "+1s for 1s pause all"}))
}

// electingAdapter has clients whose writes hang if they begin before a time, and otherwise succeed.
type electingAdapter struct {
	fake.Counter
	client electingClient
}

func (a *electingAdapter) Dial(context.Context, *servers.Node) (servers.Client, error) {
	return a.client, nil
}

type electingClient struct {
	servers.Client
	elected time.Time
}

func (electingClient) Close() {}

func (c electingClient) Put(ctx context.Context, _, _ string) error {
	if time.Now().Before(c.elected) {
		<-ctx.Done()
	}
	return ctx.Err()
}

func TestOutageOfWritesIsMeasured(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := new(electingAdapter)
		c := newCheckOf(t, a)
		for _, want := range []time.Duration{0, 1200 * time.Millisecond} {
			a.client.elected = time.Now().Add(want)
			_, outage, err := c.awaitWrite("key", c.stores(), attemptMin)
			require.NoError(t, err)
			require.Equal(t, want, outage)
		}
		a.client.elected = time.Now().Add(time.Hour)
		_, _, err := c.awaitWrite("key", c.stores(), attemptMin)
		require.EqualError(t, err, "no write succeeded within 15s")
	})
}

// newCheck returns a check of three nodes in memory that has just begun. It must be called within
// synctest.Test.
func newCheck(t *testing.T) *Check { return newCheckOf(t, new(fake.Counter)) }

// newCheckOf is like newCheck, with another adapter.
func newCheckOf(t *testing.T, a servers.Adapter) *Check {
	cluster := machinestest.Start(t, a)
	suite := healthy.NewSuite(cluster, nil /* shards */, new(violations.Log), 0 /* seed */)
	c := NewCheck(cluster, suite, fake.Clock())
	c.began = time.Now()
	return c
}
