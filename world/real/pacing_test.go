package real

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

func TestEveryHeldMessageHasATimer(t *testing.T) {
	t.Parallel()
	var p pacing
	admit := func(slack world.Slack, wantWrite, wantTimer bool) {
		t.Helper()
		writeNow, startTimer := p.admit(slack)
		require.Equal(t, [2]bool{wantWrite, wantTimer}, [2]bool{writeNow, startTimer})
	}

	admit(world.UntilResponse, true, false)
	admit(world.UntilResponse, false, true)
	admit(world.FullSlack, false, false)
	require.True(t, p.release(false), "the response releases the second request")
	require.False(t, p.release(false), "no request waits for the second response")
	admit(world.UntilResponse, true, false)
	admit(world.NoSlack, true, false)

	p.release(true)
	admit(world.FullSlack, false, true)
	admit(world.UntilResponse, true, false) // a peer that never responds delays only until the timer
}
