package wire

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPDMemberNames(t *testing.T) {
	t.Parallel()
	require.Equal(t, "pd1", PDMemberName(FirstPDMemberID))
	id, ok := ParsePDMemberName("pd3")
	require.True(t, ok)
	require.Equal(t, "pd3", PDMemberName(id))
	for _, name := range []string{"", "pd", "pd0", "pd-100", "pd1x", "1"} {
		_, ok := ParsePDMemberName(name)
		require.False(t, ok, name)
	}
}
