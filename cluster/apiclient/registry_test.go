package apiclient

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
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
