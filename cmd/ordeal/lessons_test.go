package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestLessons(t *testing.T) {
	t.Parallel()
	// The events that each lesson must show, in order.
	want := map[string][]string{
		"transfer-leader":   {"transfer-leader", "campaigns", "elected", "heartbeat"},
		"conf-change":       {"change-proposed", "peer-removed", "snapshot-applied", "change-proposed", "operator-ended"},
		"region-heartbeats": {"heartbeat", "operator-started", "command", "elected", "heartbeat", "operator-ended"},
		"balance-region":    {"balance-region", "command", "snapshot-applied", "command", "operator-ended"},
		"split":             {"split-asked", "split-proposed", "split-applied", "elected", "region-reported"},
		"merge":             {"merge-proposed", "merge-frozen", "merge-commit-proposed", "merge-applied", "region-reported"},
		"election":          {"campaigns", "elected"},
		"replace":           {"operator-started", "change-proposed", "snapshot-applied", "operator-ended"},
	}
	require.Len(t, want, len(lessons))
	for _, name := range lessonNames {
		var text strings.Builder
		require.NoError(t, showLesson(name, &text))
		rest := text.String()
		for _, event := range want[name] {
			_, after, found := strings.Cut(rest, " "+event+" ")
			require.True(t, found, "%s lacks %s after the steps before it:\n%s", name, event, text.String())
			rest = after
		}
		require.Less(t, strings.Count(text.String(), "\n"), 100, "lesson is too long:\n%s", text.String())
		t.Log("\n" + text.String())
	}
	require.ErrorContains(t, showLesson("magic", &strings.Builder{}), "(valid: transfer-leader, conf-change, split, ")
}

// TestLessonSourceLocations checks that the functions that lessons refer to exist in the named
// files.
func TestLessonSourceLocations(t *testing.T) {
	t.Parallel()
	for _, l := range append([]lesson{{steps: steps}}, lessons...) {
		for event, s := range l.steps {
			source, err := os.ReadFile(filepath.Join("..", "..", filepath.FromSlash(s.file)))
			require.NoError(t, err, event)
			declared := regexp.MustCompile(`(?m)^func (\([^)]*\) )?` + s.function + `\(`).Match(source)
			assert.True(t, declared, "%s: %s has no function %s", event, s.file, s.function)
		}
		if l.page != "" {
			assert.FileExists(t, filepath.Join("..", "..", filepath.FromSlash(l.page)))
		}
	}
}
