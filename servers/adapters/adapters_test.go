package adapters

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestFile checks that the case of an extension does not matter.
func TestFile(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"ordeal.yaml", "./ordeal.YAML", "a/b.Yml"} {
		require.Equal(t, name, File(name))
	}
	require.Empty(t, File("etcd"))
}
