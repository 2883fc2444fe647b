package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
)

// TestCheckJSONAccountsForEveryOperation verifies that the checked and the unchecked operations add
// up to the recorded ones.
func TestCheckJSONAccountsForEveryOperation(t *testing.T) {
	t.Parallel()
	for flag, ops := range map[string][]string{
		"-initial=0":            {`"get","value":0`, `"get","status":"timeout"`, `"cas","old":1,"new":2,"success":false`},
		"-order=time":           {`"put","value":1`, `"get","value":1`, `"get","value":1`, `"get`}, // truncated
		"-consistency=eventual": {`"add","value":1`, `"read","value":[]`, `"add","value":2`, `"read","value":[1,2]`},
	} {
		dir := t.TempDir()
		text := ""
		for i, op := range ops {
			text += fmt.Sprintf("\n"+`{"client":%d,"call":%d,"return":%d,"op":%s}`, i, 10*i+1, 10*i+5, op)
		}
		require.NoError(t, os.WriteFile(filepath.Join(dir, "h.json"), []byte(text), 0o644))
		code, stdout, stderr := ordeal(t, dir, "check", "-json", flag, "h.json")
		require.Equal(t, cli.ExitOK, code, stdout+stderr)
		var r checkJSON
		require.NoError(t, json.Unmarshal([]byte(stdout), &r))
		for _, u := range r.Unchecked {
			require.NotEmpty(t, u.Reason)
			if u.Text != "the rest of the file" {
				r.Checked += u.Count
			}
		}
		require.Equal(t, r.Ops, r.Checked, stdout)
	}
}

// TestCheckUsesRunConsistency checks that a run's history is checked at the run's consistency
// level by default.
func TestCheckUsesRunConsistency(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	summary := &runs.Summary{Consistency: "strong-snapshot-isolation", Config: runs.Config{Reads: checker.StaleReads}}
	require.NoError(t, runs.WriteSummary(dir, summary))
	flags := flag.NewFlagSet("check", flag.ContinueOnError)
	c := checkArgs{flags: flags, files: []string{dir}}
	c.applyRunDefaults(io.Discard)
	require.Equal(t, "strong-snapshot-isolation", c.level)
	require.Equal(t, checker.StaleReads, c.opts.Reads)
	c = checkArgs{flags: flags, files: []string{filepath.Join(dir, runs.HistoryFile)}, level: "serializable"}
	c.readsName = "linearizable"
	c.applyRunDefaults(io.Discard)
	require.Equal(t, "serializable", c.level, "flags take precedence")
	require.Empty(t, c.opts.Reads)
	c = checkArgs{files: []string{filepath.Join(dir, "absent")}}
	c.applyRunDefaults(io.Discard)
	require.Empty(t, c.level)
}

// TestCheckTrustsFinalReadsOfRun checks that unobserved updates are accepted only in the history of a run
// whose final reads have passed.
func TestCheckTrustsFinalReadsOfRun(t *testing.T) {
	t.Parallel()
	for _, state := range []checker.CheckState{checker.Passed, checker.NotExercised, checker.Unfinished} {
		dir := t.TempDir()
		due := []checker.DueCheck{{Name: checker.FinalReadsCheck, State: state}}
		require.NoError(t, runs.WriteSummary(dir, &runs.Summary{Due: due}))
		c := checkArgs{files: []string{dir}}
		c.applyRunDefaults(io.Discard)
		require.Equal(t, state == checker.Passed, c.opts.AllowUnobserved, state)
	}
}

// TestCheckTriesSuggestions verifies that a suggestion is completed until it yields a verdict, or
// else withheld, even if the input can be read only once.
func TestCheckTriesSuggestions(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		history string
		want    []string
	}{
		{
			name:    "sufficient",
			history: `{"who":0,"type":"invoke","f":"read"}`,
			want:    []string{"-fields=client=who"},
		},
		{
			name:    "needs another flag",
			history: `{"who":0,"type":"invoke","f":"peek"}`,
			want:    []string{"-fields=client=who", "-ops=peek=get"},
		},
		{name: "refused", history: `{"who":"slow disk"}`},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			args := checkArgs{files: []string{"-"}}
			args.read.Open = pipeCache{"-": []byte(c.history)}.open
			got, err := args.trySuggestion([]string{"-fields=client=who"})
			require.Equal(t, c.want, got)
			require.Equal(t, c.want == nil, err != nil, "error: %v", err)
		})
	}
}

// TestCheckShowsProgress verifies, on a fake clock, that only a long check prints its phase.
func TestCheckShowsProgress(t *testing.T) {
	t.Parallel()
	for phaseLength, want := range map[time.Duration]string{
		4 * time.Second:  "",
		16 * time.Second: "reading the history, 10 s\nchecking 3 operations, 30 s\n",
	} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			p := startCheckProgress(search.NewConsole(&out))
			time.Sleep(phaseLength)
			p.enter("checking 3 operations")
			time.Sleep(phaseLength)
			p.stop()
			p.stop()
			time.Sleep(time.Hour)
			require.Equal(t, want, out.String())
		})
	}
}
