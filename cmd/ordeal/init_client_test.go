package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/driver"
)

// TestInitClient runs each client program as init writes it, and again after filling it in. In the
// filled program, the second connect fails, and delete blocks until it is interrupted.
func TestInitClient(t *testing.T) {
	t.Parallel()
	const operations = `{"id":1,"kind":"get","key":"k","timeout_ms":60000}
{"id":2,"kind":"cas","key":"k","value":"v","timeout_ms":60000}
{"id":3,"kind":"delete","key":"k","timeout_ms":200}
{"id":4,"kind":"put","key":"k","value":"v","timeout_ms":60000}
{"id":5,"kind":"put","key":"k","value":"v","timeout_ms":60000}
`
	for language, c := range map[string]struct {
		file, command, prefix string
		bodies                []string
	}{
		"python": {"client.py", "python3 client.py", "dials = []\n", []string{
			"dials.append(1); assert len(dials) != 2; return 1", `return b"v"`, "pass", "signal.pause()"}},
		"go": {"testclient/main.go", "go run main.go", "", []string{
			`if os.Setenv("DIALS", os.Getenv("DIALS")+"x"); os.Getenv("DIALS") == "xx" { return nil, os.ErrClosed }; c, _ := net.Pipe(); return c, nil`,
			`return "v", true, nil`, "return nil", "_, err := c.Read(make([]byte, 1)); return err"}},
	} {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			args := strings.Fields(c.command + " localhost:1")
			if _, err := exec.LookPath(args[0]); err != nil {
				t.Skip(err)
			}
			expect := func(want int, text string, args ...string) {
				code, stdout, stderr := ordeal(t, dir, args...)
				require.Equal(t, want, code, stderr)
				require.Contains(t, stdout+stderr, text)
			}
			file := filepath.Join(dir, c.file)
			run := func() (string, error) {
				cmd := exec.Command(args[0], args[1:]...)
				cmd.Dir = filepath.Dir(file)
				cmd.Stdin = strings.NewReader(operations)
				out, err := cmd.CombinedOutput()
				return string(out), err
			}
			expect(driver.ExitUsage, "unknown client language", "init", "-client=cobol")
			expect(driver.ExitOK, c.file, "init", "-client="+language)
			expect(driver.ExitOK, "-check", "test", "-h")
			out, err := run()
			require.Error(t, err)
			require.Contains(t, out, "fill in connect in "+c.file)

			text, err := os.ReadFile(file)
			require.NoError(t, err)
			filled := c.prefix + string(text)
			for i, stub := range regexp.MustCompile(`\S+\("fill in .*`).FindAllString(filled, -1) {
				filled = strings.Replace(filled, stub, c.bodies[i], 1)
			}
			require.NoError(t, os.WriteFile(file, []byte(filled), 0o644))
			require.NoError(t, os.Remove(filepath.Join(dir, "ordeal.yaml")))
			expect(driver.ExitUsage, "already exists", "init", "-client="+language)
			require.NoFileExists(t, filepath.Join(dir, "ordeal.yaml"))

			out, err = run()
			require.NoError(t, err, out)
			var got []string
			for line := range strings.Lines(out) {
				var r struct{ Outcome, Read string }
				require.NoError(t, json.Unmarshal([]byte(line), &r), line)
				got = append(got, strings.TrimSpace(r.Outcome+" "+r.Read))
			}
			require.Equal(t, []string{"ok v", "failed", "unknown", "failed", "ok"}, got)
		})
	}
}

// TestInitStockClients checks that the commented clients in the file are valid.
func TestInitStockClients(t *testing.T) {
	t.Parallel()
	clients := regexp.MustCompile(`(?m)^# (client: .*)`).FindAllStringSubmatch(initTemplate, -1)
	require.NotEmpty(t, clients)
	for _, client := range clients {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, "ordeal.yaml"), []byte("start: db\n"+client[1]), 0o644))
		code, _, stderr := ordeal(t, dir, "test", "-h")
		require.Equal(t, driver.ExitOK, code, stderr)
	}
}
