package command

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/cases"
	"ordeal/harness/runs"
)

func TestWhatAnEditOfTheFileChanges(t *testing.T) {
	t.Parallel()
	const file = "start: db --token=secret\nknown: [a]\nviews: {members: {get: /m}}\noperations: {gc: {get: /gc}}\n"
	termsOf := func(text string) *runs.Terms {
		terms := (&command{invocation: Invocation{FileText: text}}).describeTerms()
		terms.Incomplete = false // there is no executable
		return terms
	}
	recorded := cases.Case{Terms: termsOf(file)}
	require.NotContains(t, fmt.Sprint(recorded.Terms), "secret")
	for _, c := range []struct{ old, replacement, want string }{
		{"\n", " # a comment\n", "{[] [] true}"},
		{"db", "db --sync", "{[start] [] false}"},
		{"[a]", "[a, b]", "{[known] [] true}"},
		{"/m", "/m, except: term", "{[views.members] [views.members no longer declares the same check] true}"},
		{"gc: {get: /gc}", "", "{[operations operations.gc] [operations.gc was removed or lowered] false}"},
	} {
		edited := termsOf(strings.Replace(file, c.old, c.replacement, 1))
		require.Equal(t, c.want, fmt.Sprint(recorded.ChangesTo(edited)))
	}
}

func TestScriptCountsOnlyIfItsContentDiffers(t *testing.T) {
	t.Parallel()
	project := map[string]string{
		"run.sh":        "#!/bin/sh\nexec python3 $DIR/server.py",
		"server.py":     "import lib.store",
		"lib/store.py":  "sync = False",
		"db.conf":       "size = 1",
		"out/runs.html": "",
	}
	termsWith := func(edited string) *runs.Terms {
		dir := t.TempDir()
		for name, text := range project {
			if name == edited {
				text += " # edited"
			}
			require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
		}
		file := Invocation{File: filepath.Join(dir, "ordeal.yaml"), FileText: "start: $SRC/run.sh ${SRC}/db.conf $SRC/out"}
		return (&command{invocation: file}).describeTerms()
	}
	recorded := cases.Case{Terms: termsWith("")}
	for _, name := range []string{"run.sh", "server.py", "lib/store.py", "db.conf"} {
		want := cases.Changes{Names: []string{"file " + filepath.Base(name)}}
		require.Equal(t, want, recorded.ChangesTo(termsWith(name)))
	}
	require.True(t, recorded.ChangesTo(termsWith("out/runs.html")).SameSystem)
}
