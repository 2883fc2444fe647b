package live

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/cluster/internal/view"
	"ordeal/world"
)

// statusRefusingProc refuses the calls of the client with which poll queries the peers. It
// recognizes them by their timeout, which is shorter than that of the request for the regions.
type statusRefusingProc struct{ world.Proc }

// Call implements world.Proc.
func (p statusRefusingProc) Call(to world.Addr, request []byte, timeout time.Duration) ([]byte, error) {
	if timeout <= statusTimeout {
		return nil, world.ErrRefused
	}
	return p.Proc.Call(to, request, timeout)
}

// TestPollLosesPDMidway checks that poll returns its last result if PD becomes unreachable after it
// has listed the regions.
func TestPollLosesPDMidway(t *testing.T) {
	t.Parallel()
	c, err := NewReal(cluster.DefaultRealConfig(), t.TempDir())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	require.NoError(t, c.Start())
	want := c.lastPoll()
	require.NotEmpty(t, want)

	var got []view.Store
	err = c.Do(cluster.ProbeNode, "poll", func(p world.Proc) (err error) {
		got, err = c.poll(statusRefusingProc{p})
		return err
	})
	require.Error(t, err)
	require.Equal(t, want, got)
}
