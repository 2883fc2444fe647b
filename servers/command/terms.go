package command

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"ordeal/harness/runs"
	"ordeal/internal/secret"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/simrun"
)

// testOptions is the value of search.Searcher.TestOptions.
var testOptions = []string{simrun.TimeoutOption, simrun.WithoutOption, "net"}

// testKeys lists the keys of an ordeal.yaml that cannot change the behavior of the system, apart
// from those that declare checks.
var testKeys = []string{
	"name", "version", "known", "reached", "shared", "election", "failover", "start_timeout", "value_bytes",
	"tolerates", "rollback", "faults", "leader",
}

// declared is the value in Terms.Checks of a check that has no parameters.
const declared = "declared"

// describeTerms returns the terms of the command's runs, without the executables.
func (c *command) describeTerms() *runs.Terms {
	traits := servers.TraitsOf(c.Adapter)
	t := &runs.Terms{
		System: map[string]string{},
		Checks: map[string]string{},
		Other:  map[string]string{},
		Limits: map[string]time.Duration{"election": machines.ElectionMax(c.Adapter)},
		Stress: map[string]int{"value_bytes": cmp.Or(traits.ValueBytesMax, servers.DefaultValueBytesMax)},
	}
	if traits.ElectionMax > 0 {
		t.Checks["election"] = declared
	}
	if !traits.NoFailover {
		t.Checks["failover"] = declared
	}
	for name, pattern := range traits.Alarms {
		t.Checks["alarm "+name] = shortHash(pattern)
	}
	files := projectFiles{}
	addFileTerms(t, c.invocation.FileText, func(value string) { files.addNamedIn(value, filepath.Dir(c.invocation.File)) })
	if !isCompiled(c.Settings.Bin) {
		files.add(c.Settings.Bin)
		t.Incomplete = c.invocation.File == "" // a bundled system that is installed in a directory
	}
	delete(files, c.Settings.Bin) // it counts as the executable
	for _, path := range slices.Sorted(maps.Keys(files)) {
		t.System["file "+filepath.Base(path)] += files[path] // the directory differs between machines
	}
	return t
}

// addFileTerms adds the keys of an ordeal.yaml to t. Comments and the layout do not count. addFiles
// receives the values whose files belong to the system. Those of its build count only through the executable.
func addFileTerms(t *runs.Terms, text string, addFiles func(value string)) {
	var file map[string]any
	_ = yaml.Unmarshal([]byte(text), &file) // the adapter has been loaded from this text
	for key, value := range file {
		if key != "build" && !slices.Contains(testKeys, key) {
			addFiles(fmt.Sprint(value))
		}
		entries, _ := value.(map[string]any)
		switch {
		case key == "views":
			for name, view := range entries {
				t.Checks["views."+name] = shortHash(view)
			}
		case key == "operations":
			for name, operation := range entries {
				t.Checks["operations."+name] = shortHash(operation)
				t.Stress["operations."+name] = 1
			}
			t.System[key] = shortHash(value) // they also found the cluster, and change its members
		case key == "shards" || key == "ready":
			t.Checks[key] = shortHash(value)
		case slices.Contains(testKeys, key):
			t.Other[key] = shortHash(value)
		default:
			t.System[key] = shortHash(value)
		}
	}
}

// shortHash returns a hash of a value's text, in which maps are sorted. It has only 16 bits, which
// show a change, but cannot confirm a guess at a secret. They could still rule out most guesses at
// a weak password, so they do not cover credentials.
func shortHash(value any) string {
	return fmt.Sprintf("%04x", uint16(crc32.ChecksumIEEE([]byte(secret.WithoutCredentials(fmt.Sprint(value))))))
}

// isCompiled reports whether a path names a readable file that is no script.
func isCompiled(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	var start [2]byte
	_, err = io.ReadFull(f, start[:])
	return err == nil && string(start[:]) != "#!"
}
