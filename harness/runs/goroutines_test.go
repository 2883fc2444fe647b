package runs

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGoroutinesOfLibrariesAreShownOnlyIfStuck(t *testing.T) {
	t.Parallel()
	const stack = "runtime.gopark()\n\t/go/proc.go:1 +0x1\nexample.org/raft.replicate()\n\t/raft/send.go:7 +0x1\n"
	for wait, want := range map[string]int{"chan send, 25000": 1, "chan send, 5": 0, "select, 25000": 0} {
		dump := GoroutineDump{Node: "n1", Main: "example.com/server", Text: "goroutine 7 [" + wait + " ms]:\n" + stack}
		groups := GroupWaiting([]GoroutineDump{dump})
		require.Len(t, groups, want, wait)
		for _, g := range groups {
			require.Equal(t, 7, g.Frames[0].Line)
		}
	}
}
