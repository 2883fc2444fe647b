package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
)

// noisyHandler begins the handler of a tinyServer that reads a value that the simulation does not fix,
// like the address of a mapped file. It logs the value and sends it in a header. Its mode makes it also
// wait for a time that depends on the value, or use a feature that is not simulated.
const noisyHandler = `noise, _ := os.ReadFile(os.Args[2])
log.Printf("mapped %s", noise)
w.Header().Set("Noise", string(noise))
if mode := os.Args[3]; mode == "wait" {
	time.Sleep(time.Duration(len(noise)) * time.Millisecond)
} else if mode == "exec" && r.Method == "PUT" {
	exec.Command("/bin/true").Run()
}
value, err := io.ReadAll(r.Body)`

func TestSimulatedServerWithQuirks(t *testing.T) {
	testutil.OnlyLinux(t)
	testutil.OnlySlow(t)
	t.Parallel()
	dir := writeTinyServer(t, "value, err := io.ReadAll(r.Body)", noisyHandler, `"sync";`, `"os/exec"; "sync"; "time";`)
	noise := filepath.Join(t.TempDir(), "noise")
	test := func(mode, seeds string) (code int, output string) {
		require.NoError(t, os.WriteFile(noise, []byte("0x1a2b3c0"), 0o644))
		code, stdout, stderr := ordeal(t, dir, "test", "-simulated", "-check=false", "-nemesis=none",
			"-workload=register", "-duration=300ms", "-clients=2", "-args="+noise+" "+mode, "-out="+mode, "-seeds="+seeds)
		return code, stdout + stderr
	}
	replay := func(t *testing.T, mode string) (code int, output string) {
		code, output = test(mode, "1")
		require.Equal(t, cli.ExitOK, code, output)
		require.NoError(t, os.WriteFile(noise, []byte("0x7f99e4c21000"), 0o644))
		code, stdout, stderr := ordeal(t, dir, "replay", filepath.Join(mode, "register-1"))
		return code, stdout + stderr
	}

	t.Run("noise is no divergence", func(t *testing.T) {
		code, output := replay(t, "log")
		require.Equal(t, cli.ExitOK, code, output)
		require.Contains(t, output, "the histories agree")
	})
	t.Run("another history is a divergence", func(t *testing.T) {
		code, output := replay(t, "wait")
		require.Equal(t, cli.ExitInconclusive, code, output)
		require.Contains(t, output, "replay diverged")
	})
	t.Run("an error of the simulation keeps its run", func(t *testing.T) {
		code, output := test("exec", "2")
		require.Equal(t, cli.ExitInconclusive, code, output)
		require.Contains(t, output, ": 2 INCONCLUSIVE\n")
		require.Regexp(t, `\(os/exec\)\s+is\s+not\s+simulated`, output)
		for _, name := range []string{harness.CrashFile, harness.ScheduleFile, "n1.log"} {
			require.FileExists(t, filepath.Join(dir, "exec", "register-2", name))
		}
	})
}
