package search

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const editedProgram = `package main

import "sync"

var mu sync.Mutex

//go:noinline
func before() { println("before") }

//go:noinline
func compact() { go func() { mu.Lock(); println("snapshot"); EDIT; mu.Unlock() }() }

//go:noinline
func after() { println("after") }

func main() { before(); compact(); after() }
`

// buildEdited builds editedProgram with the given statements, and returns the executable's path.
func buildEdited(t *testing.T, edit string) string {
	dir := t.TempDir()
	source := strings.Replace(editedProgram, "EDIT", edit, 1)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "main.go"), []byte(source), 0o644))
	build := exec.CommandContext(t.Context(), "go", "build", "-o", "server", "main.go")
	build.Dir = dir
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return filepath.Join(dir, "server")
}

// The edit is in a closure, moves the code of other functions, and links more of the standard library.
func TestOnlyEditedFunctionsDiffer(t *testing.T) {
	t.Parallel()
	old := buildEdited(t, "")
	edited := buildEdited(t, "mu.Unlock(); new(sync.WaitGroup).Wait(); mu.Lock()")
	functions, err := differingFunctions(old, edited)
	require.NoError(t, err)
	require.Equal(t, []string{"main.compact"}, functions)

	_, err = differingFunctions(old, filepath.Join(filepath.Dir(old), "main.go"))
	require.Error(t, err)
}

func TestSiteFunction(t *testing.T) {
	t.Parallel()
	for symbol, want := range map[string]string{
		"example.com/db/mvcc.(*store).Compact.func1.2": "mvcc.(*store).Compact",
		"example.com/db/wal.Map[example.com/db/x.T]":   "wal.Map",
		"main.serve.gowrap2":                           "main.serve",
		"main.scan-range1":                             "main.scan",
		"main.function":                                "main.function",
	} {
		require.Equal(t, want, siteFunction(symbol))
	}
}
