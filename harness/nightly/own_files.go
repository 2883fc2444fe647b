package nightly

import (
	"bytes"
	"os"
	"path/filepath"

	"ordeal/harness/results"
	"ordeal/harness/runs"
	"ordeal/harness/search"
)

// publishedFiles lists the files that publish writes to the root, each with a text that every build has
// put into it.
var publishedFiles = []struct{ name, mark string }{
	{results.IndexFile, "Ordeal</title>"},
	{results.JUnitFile, `name="ordeal`},
	{runs.CoveragePage, "Ordeal</title>"},
}

// checkPublished returns a usage error if publishing would replace a file that Ordeal has not written.
func (c *Command) checkPublished() error {
	for _, file := range publishedFiles {
		path := filepath.Join(c.Root, file.name)
		if text, _ := os.ReadFile(path); len(text) > 0 && !bytes.Contains(text, []byte(file.mark)) {
			return runs.Usagef("refusing to replace %s, which Ordeal has not written: "+
				"move it or choose another -out", path)
		}
	}
	return nil
}

// invalidateJUnit replaces the JUnit file of all shards, if there is one, with an error. CI would otherwise
// take the result of an earlier nightly run for the current one.
func (c *Command) invalidateJUnit() error {
	path := filepath.Join(c.Root, results.JUnitFile)
	if _, err := os.Stat(path); err != nil {
		return nil
	}
	junit := search.JUnit{Name: "ordeal nightly"}
	junit.AddError("shards", "all", "the command has not merged the shards; see its output")
	return junit.Write(path)
}
