package servers

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/servers/internal/live"
)

// closeCounter counts the calls of Close.
type closeCounter struct{ closes int }

func (c *closeCounter) Close() { c.closes++ }

func TestResourceLastsForOneRun(t *testing.T) {
	t.Parallel()
	create := func() *closeCounter { return new(closeCounter) }
	_, err := Resource(new(Node), create)
	require.ErrorIs(t, err, ErrNoRun)

	run := &live.Run{Resources: new(live.Resources)}
	first, err := Resource(&Node{state: run.AddNode()}, create)
	require.NoError(t, err)
	second, err := Resource(&Node{state: run.AddNode()}, create)
	require.NoError(t, err)
	require.Same(t, first, second)

	run.Resources.Close()
	require.Equal(t, 1, first.closes)
	_, err = Resource(&Node{state: run.AddNode()}, create)
	require.ErrorIs(t, err, ErrNoRun)
}
