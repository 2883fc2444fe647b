package apiclient

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/harness/calls"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/world"
	"ordeal/world/sim"
)

// runRegistry returns the first violation of a registry caller that change has modified, or "".
func runRegistry(t *testing.T, seed uint64, change func(*registryCaller)) (violation string) {
	w := sim.New(sim.Config{Seed: seed, Net: sim.NetConfig{LatencyMin: time.Microsecond, LatencyMax: time.Millisecond}})
	defer w.Close()
	runner := calls.NewRunner(testStep(seed), w.Now, func(v *checker.Violation) { violation = v.Message })
	c := newRegistryCaller(Env{World: w, OnCheck: func() {}}, testStep(seed))
	change(c)
	err := errors.New("unfinished")
	w.Go(cluster.ProbeNode, "registry", func(p world.Proc) { err = c.run(p, runner) })
	w.Run(world.Time(time.Hour))
	require.NoError(t, err)
	return violation
}

// TestRegistry checks that the model agrees with PD, but not with a PD that has another rule.
func TestRegistry(t *testing.T) {
	t.Parallel()
	const seedsPerCluster = 5
	for seed := range *clusters * seedsPerCluster {
		require.Empty(t, runRegistry(t, seed, func(*registryCaller) {}), "seed %d", seed)
	}

	violation := ""
	for seed := uint64(0); seed < seedsPerCluster && violation == ""; seed++ {
		violation = runRegistry(t, seed, func(c *registryCaller) {
			c.cfg.Replicas = 1
			c.replicas = registryStores
		})
	}
	require.Contains(t, violation, "wrong outcome of *ordealpb.RemoveStoreRequest")
}

func TestRegistryErrorType(t *testing.T) {
	t.Parallel()
	c := newRegistryCaller(Env{}, testStep(0))
	header := &pdpb.ResponseHeader{Error: &pdpb.Error{Type: pdpb.ErrorType_UNKNOWN}}
	resp := wire.Wrap(&ordealpb.PDResponse{}, &pdpb.GetStoreResponse{Header: header})
	require.ErrorContains(t, c.checkOutcome(&pdpb.GetStoreRequest{StoreId: 1}, resp), "want ENTRY_NOT_FOUND")
}

func TestRegistrySchedulerLimit(t *testing.T) {
	t.Parallel()
	violation := ""
	for seed := uint64(0); seed < 10*registryFillOdds && violation == ""; seed++ {
		violation = runRegistry(t, seed, func(c *registryCaller) { c.schedulersMax = 8 })
	}
	require.Contains(t, violation, "wrong limit")
}
