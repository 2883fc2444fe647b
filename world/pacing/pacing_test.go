package pacing

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

func TestEveryHeldMessageHasATimer(t *testing.T) {
	t.Parallel()
	var p Link
	admit := func(slack world.Slack, wantWrite, wantTimer bool) {
		t.Helper()
		writeNow, startTimer := p.Admit(slack, 1 /* bytes */)
		require.Equal(t, [2]bool{wantWrite, wantTimer}, [2]bool{writeNow, startTimer})
	}

	admit(world.UntilResponse, true, false)
	admit(world.UntilResponse, false, true)
	admit(world.FullSlack, false, false)
	require.True(t, p.Release(false), "the response releases the second request")
	require.False(t, p.Release(false), "no request waits for the second response")
	admit(world.UntilResponse, true, false)
	admit(world.NoSlack, true, false)

	require.True(t, p.Release(true))
	admit(world.FullSlack, false, true)
	admit(world.UntilResponse, true, false) // a peer that never responds delays only until the timer
}
