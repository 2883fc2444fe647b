package command_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/workloads"
)

// checkedAdapter requests the check of the setup, and has the given flaw.
type checkedAdapter struct {
	adapter
	flaw string
}

func (a checkedAdapter) Traits() servers.Traits {
	if a.flaw == "no simulated build" {
		return servers.Traits{Check: true} // building fails, because there is no go command
	}
	return servers.Traits{Check: true, RealTime: "this is a test"}
}

func (a checkedAdapter) Helpers(int) []servers.Helper {
	if a.flaw == "service exits" {
		return []servers.Helper{{Name: "s3", Role: target.RoleClient}}
	}
	return nil
}

func (a checkedAdapter) Command(n *servers.Node) (*exec.Cmd, error) {
	if a.flaw == "service exits" {
		return exec.Command("/bin/sh", "-c", "echo fatal: $0 is unhappy; exit 1", n.Name), nil
	}
	if strings.HasPrefix(a.flaw, "panics") || a.flaw == "forgets" {
		return adapter{a.flaw}.Command(n)
	}
	if a.flaw == "server crashes" {
		return adapter{"fragile"}.Command(n)
	}
	return a.adapter.Command(n)
}

func (a checkedAdapter) Views(context.Context, *servers.Node) ([]servers.View, error) {
	if a.flaw == "no views" {
		return nil, errors.New("not implemented")
	}
	return []servers.View{{Name: "constant", Fields: map[string]string{"version": "1"}}}, nil
}

func (a checkedAdapter) Dial(_ context.Context, n *servers.Node) (servers.Client, error) {
	return &flawedClient{client: client{at: n.Addr(port)}, flaw: a.flaw}, nil
}

// flawedClient is a client with one deliberate defect, which flaw names.
type flawedClient struct {
	client
	flaw string
	puts int
}

func (c *flawedClient) Put(ctx context.Context, key, value string) error {
	if c.flaw == "no deadline" {
		ctx = context.WithoutCancel(ctx)
	}
	err := c.client.Put(ctx, key, value)
	c.puts++
	switch {
	case err != nil && c.flaw == "timeouts have no effect":
		return workloads.NoEffect(err)
	case err == nil && c.flaw == "server rejects a write" && c.puts == 3:
		return workloads.NoEffect(errors.New("not the leader"))
	case err != nil && c.flaw == "always unknown":
		return errors.New(err.Error())
	}
	return err
}

func (c *flawedClient) CompareAndSwap(
	ctx context.Context, key string, old workloads.Value, value string,
) (workloads.Swap, error) {
	if c.flaw == "no swap" {
		return workloads.Swap{}, workloads.NoEffect(errors.New("bad request"))
	}
	if c.flaw == "unsupported swap" {
		return workloads.Swap{}, workloads.NoEffect(errors.ErrUnsupported)
	}
	return c.client.CompareAndSwap(ctx, key, old, value)
}

// TestSetupCheck checks that each flaw of a setup is an error or a warning, and that a correct
// setup has neither.
func TestSetupCheck(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	// The check has only the faults that the runs have. They end before the kill is due.
	faults := filepath.Join(t.TempDir(), "faults")
	require.NoError(t, os.WriteFile(faults, []byte("+0.000s for 0.010s pause all\n+9s for 1s kill all process"), 0o644))
	for _, c := range []struct {
		flaw string
		code int
		want string
	}{
		{flaw: "none", code: cli.ExitOK, want: "verdict: OK"},
		{
			flaw: "no deadline",
			code: cli.ExitUsage,
			want: "while the nodes were paused: a call did not return within 2s after the deadline",
		},
		{
			flaw: "timeouts have no effect",
			code: cli.ExitUsage,
			want: "after the nodes were paused: client of n1: a put took effect",
		},
		{
			flaw: "server rejects a write",
			code: cli.ExitFail,
			want: "a put took effect, but its error (not the leader",
		},
		{flaw: "server crashes", code: cli.ExitFail, want: "Unexpected exit of n1 with exit status 3"},
		{flaw: "always unknown", code: cli.ExitOK, want: "warning: a write whose connection was refused"},
		{flaw: "always unknown", code: cli.ExitOK, want: `a client program should report it as rejected ("failed")`},
		{flaw: "no swap", code: cli.ExitInconclusive, want: "(-without=calls accepts that): a"},
		{
			flaw: "no views",
			code: cli.ExitInconclusive,
			want: "a check did not finish: comparison of replicas: views of n1: not",
		},
		{
			flaw: "service exits",
			code: cli.ExitUsage,
			want: `did not start: service s3 keeps exiting, with exit status 1, log: "fatal: s3 is unhappy"`,
		},
		{
			flaw: "service exits",
			code: cli.ExitUsage,
			want: `the command of n1 was ["/bin/sh" "-c" "echo fatal: $0 is unhappy; exit 1" "n1"]`,
		},
	} {
		t.Run(c.flaw, func(t *testing.T) {
			t.Parallel()
			code, text, _ := runCommand(t, "check:"+c.flaw,
				"-net=plain", "-schedule="+faults, "-duration=100ms", "-rate=200")
			require.Equal(t, c.code, code, "%s", text)
			require.Contains(t, text, c.want)
			if c.flaw == "none" {
				require.NotContains(t, text, "warning")
			}
		})
	}
}

// TestSetupCheckObeysNone uses a client whose flaw shows only while its node is paused.
func TestSetupCheckObeysNone(t *testing.T) {
	t.Parallel()
	code, text, _ := runCommand(t, "check:timeouts have no effect",
		"-net=plain", "-nemesis=none", "-duration=100ms", "-rate=200")
	require.Equal(t, cli.ExitOK, code, "%s", text)
}

// TestSetupCheckReportsLostWrite uses a server that deletes its data at each start.
func TestSetupCheckReportsLostWrite(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	for fault, want := range map[string]int{"kill": cli.ExitFail, "pause": cli.ExitOK} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			faults := filepath.Join(t.TempDir(), "faults")
			require.NoError(t, os.WriteFile(faults, []byte("+0s for 0.01s "+fault+" all"), 0o644))
			code, text, out := runCommand(t, "check:forgets", "-net=plain", "-schedule="+faults, "-duration=100ms", "-rate=200")
			require.Equal(t, want, code, "%s", text)
			if want == cli.ExitOK {
				require.NotContains(t, text, "warning")
				return
			}
			s, err := runs.ReadSummary(filepath.Join(out, "check"))
			require.NoError(t, err)
			require.Equal(t, "lost write or stale read", s.Cause().Name)
			require.Equal(t, "kill all process", s.Faults[0].Fault)
		})
	}
}

// TestFailedCheckIsRepeatedOnce verifies that a failure that recurs without the layers ends the check, and
// that a server's own panic needs no repetition.
func TestFailedCheckIsRepeatedOnce(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	for flaw, repetitionsMax := range map[string]int{"service exits": 1, "panics always": 0} {
		t.Run(flaw, func(t *testing.T) {
			t.Parallel()
			code, text, _ := runCommand(t, "check:"+flaw, "-net=plain")
			require.NotEqual(t, cli.ExitOK, code, "%s", text)
			require.LessOrEqual(t, strings.Count(text, "checking again"), repetitionsMax, "%s", text)
		})
	}
}

// TestPanicBeforeReadiness verifies that a panic at the first start fails the command, whether or not
// the node then starts, and whether or not the check sees it first.
func TestPanicBeforeReadiness(t *testing.T) {
	t.Parallel()
	for _, flaw := range []string{"panics once", "panics always"} {
		for _, check := range []string{"-check=true", "-check=false"} {
			t.Run(flaw+check, func(t *testing.T) {
				t.Parallel()
				code, text, _ := runCommand(t, "check:"+flaw, check,
					"-net=plain", "-without=disk,clock", "-nemesis=none", "-duration=100ms", "-rate=200")
				require.Equal(t, cli.ExitFail, code, "%s", text)
				require.Contains(t, text, "Panic on n1: at the start")
			})
		}
	}
}

// TestCheckFindsMissingCalls uses a client that lacks a call without declaring so.
func TestCheckFindsMissingCalls(t *testing.T) {
	t.Parallel()
	for _, flag := range []string{"-workload=set", "-workload=all"} {
		t.Run(flag, func(t *testing.T) {
			t.Parallel()
			code, text, _ := runCommand(t, "check:unsupported swap", flag,
				"-net=plain", "-nemesis=none", "-duration=100ms", "-rate=200")
			if flag == "-workload=all" {
				require.Equal(t, cli.ExitOK, code, "%s", text)
				require.Contains(t, text, "2 runs in")
			} else {
				require.Equal(t, cli.ExitUsage, code, "%s", text)
				require.Contains(t, text, "-workload=set: it needs compare-and-swap")
			}
		})
	}
}

func TestPausesAreRejectedAfterFallback(t *testing.T) {
	t.Setenv("PATH", "")
	code, text, _ := runCommand(t, "check:no simulated build", "-without=pauses")
	require.Equal(t, cli.ExitUsage, code, "%s", text)
	require.Contains(t, text, "-without does not apply in real time")
}
