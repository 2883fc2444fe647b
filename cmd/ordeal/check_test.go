package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness/search/cli"
)

// TestCheckStandardInput verifies that `check -` reads its input to the end, even if the writer
// pauses after a violation, and reports the same result as for a file.
func TestCheckStandardInput(t *testing.T) {
	t.Parallel()
	const last = `{"client":1,"kind":"put","key":"k","value":"v2","invoke_ns":5,"return_ns":6,"outcome":"ok"}` + "\n"
	for _, c := range []struct {
		name string
		read string
		code int
	}{
		{name: "linearizable", read: "v1", code: cli.ExitOK},
		{name: "stale read", read: "", code: cli.ExitFail},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			first := putGetHistory(t, c.read)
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

// TestCheckPrintsACommandThatWorks verifies that the first suggested command yields a verdict, even
// if the history needs several mappings.
func TestCheckPrintsACommandThatWorks(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "h.json"), []byte(`
{"client":0,"op":1,"account":"a","value":"x","call":1,"return":2,"rack":1}
{"client":0,"op":1,"account":"a","value":"y","call":3,"return":4,"rack":2}
{"client":0,"op":1,"account":"b","value":"z","call":3,"return":4,"rack":2}
{"client":1,"op":0,"account":"a","value":"x","call":5,"return":6,"rack":3}
`), 0o644))
	args := []string{"check", "-json", "-fields=ignore=rack", "h.json"}
	code, _, stderr := ordeal(t, dir, args...)
	require.Equal(t, cli.ExitUsage, code, stderr)
	args = strings.Fields(regexp.MustCompile(`(?m): ordeal (check .*)$`).FindStringSubmatch(stderr)[1])
	code, stdout, stderr := ordeal(t, dir, args...)
	require.Equal(t, cli.ExitFail, code, "%v: %s", args, stderr)
	require.Regexp(t, `"unchecked":\s*\[\s*{\s*"text":\s*"field \\"rack`, stdout)
}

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
