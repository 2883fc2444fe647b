package simtest

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

// TestPhasesAreTold: the words by which a failure is known are those of the code that fails, every promise has all of its
// parts, and the files that keep them are there.
func TestPhasesAreTold(t *testing.T) {
	t.Parallel()
	var code strings.Builder
	for _, dir := range []string{".", "../../workloads", "..", "../../raft", "../../harness", "../../nemesis", "../../system/store", "../../internal/proto/region"} {
		require.NoError(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") ||
				e.Name() == "failure_patterns.go" {
				return err
			}
			b, err := os.ReadFile(path)
			code.Write(b)
			return err
		}))
	}
	for _, c := range causes {
		require.True(t, strings.Contains(code.String(), c.words), "nothing says %q: %s", c.words, c.check.Title)
	}
	titles := map[string]bool{}
	for _, c := range checks {
		require.False(t, titles[c.Title], "two checks are called %q", c.Title)
		titles[c.Title] = true
		require.Same(t, c.counter, c.counter.counter, "%s is counted as a check without a count of its own", c.Title)
		require.NotEmpty(t, c.Component, c.Title)
		require.NotEmpty(t, c.Text, c.Title)
		require.Contains(t, c.File, ".go:", c.Title) // TestCodeReferencesExist looks for the function
	}
}

// TestFailuresAreExplained: a failure in words gets the promise that it is about, a panic the component that it is from.
func TestFailuresAreExplained(t *testing.T) {
	t.Parallel()
	for message, component := range map[string]string{
		"the cluster is not at rest 2m0s after everything was healed: s2 has an empty peer 9 of region 7": inReplicas,
		"healing: region 7 stays in its joint configuration: no answer":                                   "membership changes",
	} {
		v := checker.Violation{Message: message}
		explainFailure(&v, nil)
		require.Equal(t, component, v.Component, message)
	}
	for file, component := range map[string]string{"system/store/merge_commit.go": "merge", "raft/ready.go": "raft", "system/store/ranges.go:set": "system/store"} {
		v := checker.Violation{}
		explainFailure(&v, []string{file, "system/store/turn.go"})
		require.Equal(t, component, v.Component, file)
	}
	v := checker.Violation{}
	explainFailure(&v, []string{"raft/group.go", "pd/replica.go"})
	require.Equal(t, inPD, v.Component, "its members have a Raft group too")
}
