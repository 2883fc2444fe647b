package sqldb

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExecIfSimple(t *testing.T) {
	t.Parallel()
	require.Equal(t, "exec ./node.sh --port=$PORT", execIfSimple("./node.sh --port=$PORT"))
	for _, command := range []string{"exec ./node.sh", "A=1 ./node.sh", "cd db && ./node.sh", "./init; ./node.sh"} {
		require.Equal(t, command, execIfSimple(command))
	}
}
