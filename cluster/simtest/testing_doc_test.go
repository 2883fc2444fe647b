package simtest

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestTestingPages checks that docs/TESTING.md names every scenario of TestParity, and that the
// tests and scripts named there and in docs/systems/ordeal.md exist.
func TestTestingPages(t *testing.T) {
	t.Parallel()
	tests, scripts := testsAndScripts(t)
	for _, page := range []string{"TESTING.md", "systems/ordeal.md"} {
		text, err := os.ReadFile("../../docs/" + page)
		require.NoError(t, err)
		for _, row := range parityScenarios() {
			require.True(t, page != "TESTING.md" || strings.Contains(string(text), row.name), "%s: no scenario %s",
				page, row.name)
		}
		named := regexp.MustCompile("`(Test[A-Za-z0-9]+)[`/]").FindAllStringSubmatch(string(text), -1)
		require.NotEmpty(t, named, page)
		for _, m := range named {
			require.True(t, tests[m[1]], "%s: unknown test %s", page, m[1])
		}
		for _, m := range regexp.MustCompile("`([a-z0-9_/]+[.]txt)`").FindAllStringSubmatch(string(text), -1) {
			require.True(t, strings.Contains(scripts, "/"+m[1]+"\n"), "%s: unknown script %s", page, m[1])
		}
	}
}

// testsAndScripts returns the names of all tests in the module, and the paths of all scripts, one
// per line.
func testsAndScripts(t *testing.T) (tests map[string]bool, scripts string) {
	tests = map[string]bool{}
	declared := regexp.MustCompile(`(?m)^func (Test[A-Za-z0-9]+)\(`)
	require.NoError(t, filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "out" || strings.HasPrefix(d.Name(), ".") && path != "../.."):
			return filepath.SkipDir
		case strings.HasSuffix(path, ".txt") && strings.Contains(path, "testdata"):
			scripts += filepath.ToSlash(path) + "\n"
		case strings.HasSuffix(path, "_test.go"):
			source, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			for _, m := range declared.FindAllStringSubmatch(string(source), -1) {
				tests[m[1]] = true
			}
		}
		return nil
	}))
	return tests, scripts
}
