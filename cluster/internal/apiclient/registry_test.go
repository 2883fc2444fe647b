package apiclient

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/calls"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/wire"
	"ordeal/world"
)

// runRegistry returns the first violation of a registry caller that change has modified, or "".
func runRegistry(t *testing.T, seed uint64, change func(*registryCaller)) (violation string) {
	now := func() world.Time { return 0 }
	runner := calls.NewRunner(testStep(seed), now, func(v *checker.Violation) { violation = v.Message })
	c := newRegistryCaller(runner.Turn(0).Rand, checker.Property{})
	change(c)
	require.NoError(t, c.run(runner))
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
	c := newRegistryCaller(rand.New(rand.NewPCG(0, 0)), checker.Property{})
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
