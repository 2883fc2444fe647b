package testutil

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// PlantedBug is a mutation that checks whether tests detect a plausible bug. In the source file
// File, the text Original is replaced by the text Planted, which contains planted(N, right, wrong)
// in place of the correct expression. All mutations in a list are compiled into one test binary and
// selected by an environment variable, so production code is unaffected. The type is an alias so
// that literals can omit field names.
type PlantedBug = struct {
	File     string
	Original string
	Planted  string
}

// plantedBugEnv is the environment variable that selects the active mutation.
const plantedBugEnv = "ORDEAL_PLANTED_MISTAKE"

// IsPlantedBinary reports whether this process is a test binary with planted bugs. Such a process
// must not build another one.
func IsPlantedBinary() bool { return os.Getenv(plantedBugEnv) != "" }

// PlantedProgram is the path of a test binary with planted bugs.
type PlantedProgram string

// Run runs the binary with the bug at the given index enabled, or with none for -1, and returns its
// combined output.
func (p PlantedProgram) Run(bug int, args ...string) (string, error) {
	cmd := exec.Command(string(p), args...)
	cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%d", plantedBugEnv, bug))
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// BuildPlanted builds the tests of the package in the working directory with the given bugs.
// packages maps the relative directory of each mutated package ("" or ending in a slash) to its
// name.
func BuildPlanted(t *testing.T, bugs []PlantedBug, packages map[string]string) PlantedProgram {
	t.Helper()
	dir := t.TempDir()
	workDir, err := os.Getwd()
	require.NoError(t, err)

	texts := map[string]string{} // the mutated sources, by relative path
	for n, m := range bugs {
		if texts[m.File] == "" {
			source, err := os.ReadFile(m.File)
			require.NoError(t, err)
			texts[m.File] = string(source)
		}
		require.Equal(t, 1, strings.Count(texts[m.File], m.Original), "bug %d: %q must occur exactly once in %s", n,
			m.Original, m.File)
		planted := strings.ReplaceAll(m.Planted, "(N,", fmt.Sprintf("(%d,", n))
		texts[m.File] = strings.Replace(texts[m.File], m.Original, planted, 1)
	}
	for pkgDir, name := range packages {
		texts[pkgDir+"planted_choice.go"] = fmt.Sprintf(selectorSource, name, plantedBugEnv)
	}

	// The overlay makes the compiler read the mutated copies in place of the originals.
	replace := map[string]string{}
	for file, text := range texts {
		copied := filepath.Join(dir, strings.ReplaceAll(file, "/", "_"))
		require.NoError(t, os.WriteFile(copied, []byte(text), 0o600))
		replace[filepath.Join(workDir, file)] = copied
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "overlay.json"), overlay, 0o600))

	program := filepath.Join(dir, "planted.test")
	build := exec.Command("go", "test", "-c", "-vet=off", "-overlay="+filepath.Join(dir, "overlay.json"),
		"-o", program, ".")
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return PlantedProgram(program)
}

// selectorSource is the source file added to each mutated package.
const selectorSource = `package %s

import (
	"os"
	"strconv"
)

var plantedNumber, _ = strconv.Atoi(os.Getenv(%q))

func planted[T any](n int, is, bug T) T {
	if n == plantedNumber {
		return bug
	}
	return is
}
`
