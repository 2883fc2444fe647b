package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// binary is the path of the ordeal executable that TestMain builds.
var binary string

// closeBrowser is replaced if the tests that use a browser are built.
var closeBrowser = func() {}

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "ordeal-test-")
	if err != nil {
		panic(err)
	}
	binary = filepath.Join(dir, "ordeal")
	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-w", "-o", dir, ".")
	if out, err := build.CombinedOutput(); err != nil {
		panic(string(out))
	}
	code := m.Run()
	closeBrowser()
	if err := os.RemoveAll(dir); err != nil {
		panic(err)
	}
	os.Exit(code)
}

// ordeal runs the binary in dir. Outside the source tree, the binary acts as its own worker.
func ordeal(t *testing.T, dir string, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	cmd := exec.Command(binary, args...)
	cmd.Dir = dir
	var out, errs bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &errs
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		require.NoError(t, err)
	}
	return cmd.ProcessState.ExitCode(), out.String(), errs.String()
}

// copyTinyServer returns the directory of a new copy of testdata/tiny.
func copyTinyServer(t *testing.T) (dir string) {
	if _, err := exec.LookPath("cc"); err != nil {
		t.Skip("cgo needs a C compiler")
	}
	dir = filepath.Join(t.TempDir(), "tiny")
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/tiny")))
	return dir
}

// editFile replaces the first occurrence of old, which the file must contain.
func editFile(file, old, replacement string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	before, after, found := strings.Cut(string(text), old)
	if !found {
		return fmt.Errorf("%s does not contain %q", file, old)
	}
	return os.WriteFile(file, []byte(before+replacement+after), 0o644)
}
