package runner

import (
	"bufio"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func TestCaptureKeepsBothEnds(t *testing.T) {
	t.Parallel()
	c := &capture{}
	line := strings.Repeat("x", 999) + "\n"
	for range 10_000 {
		n, err := c.Write([]byte(line))
		require.NoError(t, err)
		require.Equal(t, len(line), n)
	}
	_, err := c.Write([]byte("the end"))
	require.NoError(t, err)
	s := c.String()
	require.Less(t, len(s), captureHeadMax+captureTailMax+100)
	require.True(t, strings.HasPrefix(s, "xxx"))
	require.True(t, strings.HasSuffix(s, "the end"))
	require.Contains(t, s, "bytes omitted")
	c.reset()
	require.Empty(t, c.String())
}

func TestPanicLine(t *testing.T) {
	t.Parallel()
	require.Equal(t, "panic: no [recovered]", panicLine("log\npanic: no [recovered]\n\tpanic: again\n"))
	require.Equal(t, "fatal error: all goroutines are asleep", panicLine("fatal error: all goroutines are asleep\n"))
	require.Empty(t, panicLine("nothing special\n"))
}

func TestStuckStep(t *testing.T) {
	t.Parallel()
	s := loopDetector{}
	for i := range uint64(100) {
		require.False(t, s.observe(2*i+1), "steps are progressing")
		require.False(t, s.observe(2000), "no step is running")
	}
	for range stepSeconds {
		require.False(t, s.observe(7))
	}
	require.True(t, s.observe(7))
}

// TestReadErrorIsReported checks that a failure to read a report is not taken for the worker's exit.
func TestReadErrorIsReported(t *testing.T) {
	t.Parallel()
	p := &process{reports: make(chan report, 1)}
	p.read(iotest.ErrReader(bufio.ErrTooLong))
	require.Contains(t, (<-p.reports).Err, bufio.ErrTooLong.Error())
}
