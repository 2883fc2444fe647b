package process

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

// fixedDigests has the digest of each node, by name.
type fixedDigests map[string]string

func (d fixedDigests) Digest(_ context.Context, n *Node) (string, error) { return d[n.Name], nil }

func TestOnlyNodesWithAReplicaAreCompared(t *testing.T) {
	t.Parallel()
	nodes := []*Node{{Name: "n1"}, {Name: "n2"}, {Name: "n3"}}
	for want, digests := range map[string]fixedDigests{
		"":                   {"n1": "a", "n3": "a"},
		"n1 has a, n3 has b": {"n1": "a", "n3": "b"},
	} {
		differ, err := compareDigests(digests, nodes)
		require.NoError(t, err)
		require.Equal(t, want, differ)
	}
}
