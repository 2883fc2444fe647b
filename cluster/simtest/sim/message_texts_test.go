package sim

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDescribeMalformedRaftMessage(t *testing.T) {
	t.Parallel()
	require.Equal(t, "malformed Raft message", describeRaft([]byte{0xff}))
}
