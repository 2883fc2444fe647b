package search

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestConsoleOverwritesOnlyOnTerminals(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	c := &Console{w: &out, terminal: true}
	c.Status("long status")
	c.Status("short")
	c.Line("line %d", 1)
	c.Done()
	require.Equal(t, "long status\r           \rshort\r     \rline 1\n", out.String())
	out.Reset()
	c = NewConsole(&out)
	c.Status("not yet")
	c.last = time.Now().Add(-statusInterval)
	c.Status("now")
	c.Status("not again")
	require.Equal(t, "now\n", out.String())
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	require.NoError(t, err)
	require.False(t, NewConsole(f).terminal)
	require.NoError(t, f.Close())
}
