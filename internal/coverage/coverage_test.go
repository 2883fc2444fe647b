package coverage

import (
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	lifecycleStates = []State{{Name: "up", About: "the node started"}, {Name: "down", About: "the node stopped"}}
	removalStates   = []State{{Name: "out", About: "the node was removed"}}
)

func TestCounts(t *testing.T) {
	t.Parallel()
	c := NewCounts(lifecycleStates, removalStates)
	c.Reached("up")
	c.Reached("up")
	require.Equal(t, Counts{"up": 2, "down": 0, "out": 0}, c)
	require.PanicsWithValue(t, `coverage: state "sideways" is not declared`, func() { c.Reached("sideways") })
}
