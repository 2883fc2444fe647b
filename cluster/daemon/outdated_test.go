package daemon

import (
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
)

func TestOutdatedDirectoryStaysRefused(t *testing.T) {
	t.Parallel()
	s := Settings{Role: Store, ID: 2, Data: t.TempDir()}
	require.Equal(t, io.EOF, s.explainStop(io.EOF))
	require.NoError(t, s.checkNotOutdated())

	err := s.explainStop(fmt.Errorf("region 7: %w", cluster.ErrOutdated))
	require.ErrorContains(t, err, "ordeal ctl decommission 2")
	require.EqualError(t, Run(t.Context(), s), err.Error())
}
