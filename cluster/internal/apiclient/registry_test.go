package apiclient

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/wire"
)

// TestRegistry checks that the model agrees with PD, but not with a PD that has another rule.
func TestRegistry(t *testing.T) {
	t.Parallel()
	const seedsPerCluster = 5
	for seed := range *clusters * seedsPerCluster {
		require.NoError(t, CheckRegistry(rand.New(rand.NewPCG(seed, 0))), "seed %d", seed)
	}

	var err error
	for seed := uint64(0); seed < seedsPerCluster && err == nil; seed++ {
		c := newRegistryCaller(rand.New(rand.NewPCG(seed, 0)))
		c.cfg.Replicas = 1
		c.replicas = registryStores
		err = c.run()
	}
	require.ErrorContains(t, err, "wrong outcome of *ordealpb.RemoveStoreRequest")
}

func TestRegistryErrorType(t *testing.T) {
	t.Parallel()
	c := newRegistryCaller(rand.New(rand.NewPCG(0, 0)))
	header := &pdpb.ResponseHeader{Error: &pdpb.Error{Type: pdpb.ErrorType_UNKNOWN}}
	resp := wire.Wrap(&ordealpb.PDResponse{}, &pdpb.GetStoreResponse{Header: header})
	require.ErrorContains(t, c.checkOutcome(&pdpb.GetStoreRequest{StoreId: 1}, resp), "want ENTRY_NOT_FOUND")
}

func TestRegistrySchedulerLimit(t *testing.T) {
	t.Parallel()
	var err error
	for seed := uint64(0); seed < 10*registryFillOdds && err == nil; seed++ {
		c := newRegistryCaller(rand.New(rand.NewPCG(seed, 0)))
		c.schedulersMax = 8
		err = c.run()
	}
	require.ErrorContains(t, err, "wrong limit")
}
