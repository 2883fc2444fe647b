package spec

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestJoinDelay(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]time.Duration{
		"start: db ${each $HOST:1} # not $FIRST":    0,
		"start: db --join $FIRST:1":                 defaultJoinDelay,
		"start: db\nenv: {JOIN: '$FIRST:1'}":        defaultJoinDelay,
		"start: db --join $FIRST:1\njoin_delay: 0s": 0,
	} {
		a := new(Adapter)
		require.NoError(t, a.loader().parse(text+"\nclient: {run: client}", nil))
		require.Equal(t, want, a.loader().joinDelay(), text)
	}
}

func TestSpares(t *testing.T) {
	t.Parallel()
	const server = "start: db\nclient: {run: client}\n"
	const remove = "operations: {remove: {post: 'http://$HOST:1/${target $MEMBER}'}}\n"
	require.NoError(t, new(Adapter).loader().parse(server+remove+"nodes: 5\nspares: 2", nil))
	require.ErrorContains(t, new(Adapter).loader().parse(server+remove+"spares: 2", nil), "one less than the key nodes")
	require.ErrorContains(t, new(Adapter).loader().parse(server+"nodes: 5\nspares: 2", nil), "the role remove")
}
