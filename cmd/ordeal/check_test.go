package main

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
)

// TestCheckStandardInput verifies that `check -` reads its input to the end, even if the writer
// pauses after a violation, and reports the same result as for a file.
func TestCheckStandardInput(t *testing.T) {
	t.Parallel()
	const last = `{"client":1,"kind":"put","key":"k","value":"v2","invoke_ns":5,"return_ns":6,"outcome":"ok"}` + "\n"
	for _, c := range []struct {
		name, read string
		code       int
	}{
		{"linearizable", "v1", harness.ExitOK},
		{"stale read", "", harness.ExitFail},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			dir, first := t.TempDir(), history(t, c.read)
			require.NoError(t, os.WriteFile(filepath.Join(dir, "h.jsonl"), []byte(first+last), 0o644))
			code, want, _ := ordeal(t, dir, "check", "h.jsonl")
			require.Equal(t, c.code, code)
			require.Contains(t, want, "3 operations recorded")

			var got bytes.Buffer
			cmd := exec.Command(binary, "check", "-")
			cmd.Stdout = &got
			in, err := cmd.StdinPipe()
			require.NoError(t, err)
			require.NoError(t, cmd.Start())
			_, err = io.WriteString(in, first)
			require.NoError(t, err)
			time.Sleep(500 * time.Millisecond)
			_, err = io.WriteString(in, last)
			require.NoError(t, err)
			require.NoError(t, in.Close())
			_ = cmd.Wait() // the exit code is checked below
			require.Equal(t, c.code, cmd.ProcessState.ExitCode())
			require.Equal(t, want, got.String())
		})
	}
}
