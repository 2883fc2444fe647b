package pd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/proto/pdpb"
)

func TestNoBootstrapWhileAnotherClusterCalls(t *testing.T) {
	t.Parallel()
	var other uint64
	h := newMemberHarness(t, func(c *Config) {
		c.BootstrapDelay = time.Minute
		c.OtherCluster = func(uint64) uint64 { return other }
	})
	isCreated := func() bool { return h.call(isBootstrapped()).GetIsBootstrapped().GetBootstrapped() }

	// The new store calls first.
	h.send(4, putStore(4))
	h.send(4, bootstrap(4))
	require.False(t, isCreated())

	other = 7
	h.advance(2 * time.Minute)
	h.send(4, bootstrap(4))
	requireErrorType(t, h, pdpb.ErrorType_UNKNOWN, bootstrap(4))
	requireErrorType(t, h, pdpb.ErrorType_UNKNOWN, putStore(5))
	require.False(t, isCreated())

	other = 0
	h.send(4, bootstrap(4))
	require.True(t, isCreated())

	// A store with a wrong address must not disturb a running cluster.
	other = 7
	require.Nil(t, h.call(putStore(5)).GetPutStore().GetHeader().GetError())
}
