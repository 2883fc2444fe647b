package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// newTinyRepository returns a Git repository whose tag v1 has testdata/tiny, and the hash of that
// commit. In the working copy, before is replaced with after in the server's source.
func newTinyRepository(t *testing.T, before, after string) (dir, commit string) {
	t.Helper()
	testutil.OnlyLinux(t)
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("the test needs git")
	}
	dir = copyTinyServer(t)
	git := func(args ...string) string {
		identity := []string{"-c", "user.name=test", "-c", "user.email=test@example.com"}
		cmd := exec.Command("git", append(identity, args...)...)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_AUTHOR_DATE=2020-01-01T00:00:00Z",
			"GIT_COMMITTER_DATE=2020-01-01T00:00:00Z") // all runs share the cached build of this commit
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return strings.TrimSpace(string(out))
	}
	require.NoError(t, editFile(filepath.Join(dir, "ordeal.yaml"), "nodes: 1", "nodes: 1\nrollback: always"))
	git("init")
	git("add", ".")
	git("commit", "-m", "first")
	git("tag", "v1")
	require.NoError(t, editFile(filepath.Join(dir, "server", "main.go"), before, after))
	return dir, git("rev-parse", "HEAD")
}

// upgradeTiny tests the upgrade from v1 to the working copy in real time, with the given schedule.
func upgradeTiny(t *testing.T, dir, schedule string) (code int, output string, s *runs.Summary) {
	t.Helper()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "faults.txt"), []byte(schedule), 0o644))
	out := t.TempDir()
	code, stdout, stderr := ordeal(t, dir, "test", ".@v1", "-upgrade-to=.", "-simulated=false", "-check=false",
		"-schedule=faults.txt", "-duration=1s", "-rate=200", "-clients=2", "-shrink=0", "-out="+out)
	s, err := runs.ReadSummary(filepath.Join(out, "register-1"))
	require.NoError(t, err, "%s%s", stdout, stderr)
	return code, stdout + stderr, s
}

// TestUpgradeFromRevision upgrades to a version that cannot find the old version's keys.
func TestUpgradeFromRevision(t *testing.T) {
	testutil.OnlyLong(t)
	t.Parallel()
	dir, commit := newTinyRepository(t, `"key-"`, `"renamed-"`)

	code, output, s := upgradeTiny(t, dir, "+0.400s upgrade all\n+0.700s rollback all\n")
	require.Equal(t, cli.ExitFail, code, output)
	require.Equal(t, "ordeal test "+dir+"/ordeal.yaml@"+commit, s.Program)
	require.Equal(t, dir, s.Config.Options["upgrade-to"])
	faults := xslices.Filter(s.Faults, world.FaultRecord.IsFault) // the record also has the exits
	require.Len(t, faults, 3)
	require.Equal(t, "n1 rolled back to "+commit[:12], faults[1].Evidence)
	require.Contains(t, faults[2].Evidence, "after healing")
	require.EqualValues(t, 1, s.Reached["upgrade completed"])

	code, output, _ = upgradeTiny(t, dir, "+0.100s for 0.100s kill all process\n")
	require.Equal(t, cli.ExitInconclusive, code, output)
	require.Contains(t, output, "in every run, "+known.KindNoUpgrade)
}

// TestUpgradedNodeCannotStart waits for the timeouts of healing, which take a minute.
func TestUpgradedNodeCannotStart(t *testing.T) {
	testutil.OnlyLong(t)
	t.Parallel()
	dir, _ := newTinyRepository(t, "onStart()", `log.Fatal("unsupported data format")`)
	code, output, s := upgradeTiny(t, dir, "+0.200s upgrade all\n")
	require.Equal(t, cli.ExitFail, code, output)
	const want = `The upgrade did not finish: .* n1 \(upgraded to .*\) exited .*unsupported data format`
	require.Regexp(t, want, s.Reason())
}

func TestUpgradeUsageErrors(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	dir, _ := newTinyRepository(t, "", "")
	for _, c := range []struct {
		system, to string
		want       string
	}{
		{system: "redis", to: "v8.0.0", want: "pass the path of its executable to -bin or -upgrade-to"},
		{system: ".@v1", to: "v2", want: "-upgrade-to=v2: look up v2 in the repository"},
		{system: ".@v1", to: "./missing", want: "no such file"},
	} {
		code, _, stderr := ordeal(t, dir, "test", c.system, "-simulated=false", "-upgrade-to="+c.to)
		require.Equal(t, cli.ExitUsage, code, stderr)
		require.Contains(t, stderr, c.want)
	}
}
