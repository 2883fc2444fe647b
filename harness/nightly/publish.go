package nightly

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"ordeal/checker"
	"ordeal/harness/results"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
)

// staleAfter is the age at which -merge treats a shard's results as stale. It is well below a day
// less DefaultLength, which is their age at the beginning of the next night.
const staleAfter = 12 * time.Hour

// replayCommand returns the command that repeats a run whose directory is relative to the root.
func (c *Command) replayCommand(dir string) string {
	return c.ReplayCommand(filepath.Join(c.Root, dir))
}

// page reads the saved states of all shards below the root. Unusable states are listed in the
// page's Problems, and its Nightly may be nil.
func (c *Command) page() *results.Page {
	return results.NewPage(os.DirFS(c.Root), c.Root, c.replayCommand)
}

// publish writes the page and the JUnit files. Each file is replaced atomically, so several shards
// may do this at the same time.
//
// p.Nightly must not be nil. A file that cannot be written does not prevent the others.
func (c *Command) publish(p *results.Page) error {
	p.Nightly.SetReplayCommands(c.replayCommand)
	junit := p.Nightly.JUnit()
	pageErr := runs.ReplaceFile(filepath.Join(c.Root, results.IndexFile), p.Write)
	junitErr := junit.Write(filepath.Join(c.Root, results.JUnitFile))
	coverageErr := p.Nightly.Tally.Coverage.Write(c.Root)
	var copyErr error
	if c.JUnit != "" {
		copyErr = junit.Write(c.JUnit)
	}
	return errors.Join(pageErr, junitErr, coverageErr, copyErr)
}

// Merge publishes and prints the result of all shards, and returns their verdict. It publishes nothing if
// a state is unusable. It needs no prepared system.
func (c *Command) Merge() (checker.Verdict, error) {
	if err := c.checkPublished(); err != nil {
		return "", err
	}
	junitErr := c.invalidateJUnit()
	verdict, err := c.mergeShards()
	return verdict, cmp.Or(junitErr, err)
}

// mergeShards is Merge without the protection of the files in the root.
func (c *Command) mergeShards() (checker.Verdict, error) {
	p := c.page()
	if len(p.Problems) > 0 {
		return "", runs.Usagef("cannot merge the shards in %s: %v; move that shard's directory elsewhere to "+
			"merge the others", c.Root, p.Problems[0])
	}
	if p.Nightly == nil {
		return "", runs.Usagef("no %s found under %s: -out must be the directory that holds the shards",
			results.StateFile, c.Root)
	}

	r := p.Nightly
	c.markOutdated(r.Shards)
	if err := c.publish(p); err != nil {
		return "", err
	}

	note := fmt.Sprintf("%s; %d of %d shards finished", describeNightlyRun(r.Latest()),
		len(r.Shards)-len(r.Incomplete()), len(r.Shards))
	for _, s := range r.Incomplete() {
		note += fmt.Sprintf("; shard %d: %s", s.Index, s.Status)
	}
	c.print(r, r.Verdict(), note)
	return r.Verdict(), nil
}

// markOutdated changes the status of the shards whose results belong to an earlier nightly run than the one
// that is being merged. A scheduler may start the shards of one nightly run many hours apart, so their age makes
// them stale only if all are old.
func (c *Command) markOutdated(shards []*results.Shard) {
	anyRecent := false
	for _, s := range shards {
		if c.ID != "" && s.Status != results.Missing && s.Latest().ID != c.ID {
			s.Status = results.Missing
		}
		if s.Status != results.Missing && time.Since(s.Updated) <= staleAfter {
			anyRecent = true
		}
	}
	for _, s := range shards {
		if s.Status == results.Finished && (!anyRecent || s.Latest().IDReused) {
			s.Status = results.Stale
		}
	}
}

// describeNightlyRun returns a line such as "nightly run 3: 500 runs".
func describeNightlyRun(n results.NightlyRun) string {
	return fmt.Sprintf("nightly run %d: %s", n.Number, phrase.Plural(n.Runs, "run"))
}

// print prints a report in the form of any other search. It changes the directories of the examples.
func (c *Command) print(r *results.Report, verdict checker.Verdict, notes ...string) {
	page := c.page()
	r.SetReplayCommands(func(dir string) string { return c.replayCommand(page.Smallest(dir)) })
	for _, f := range r.Findings {
		f.Example.Dir = filepath.Join(c.Root, f.Example.Dir)
	}
	c.States = r.States
	if r.Untested != "" {
		notes = append([]string{r.Untested}, notes...)
	}
	if len(r.NightlyRuns) > 1 {
		notes = append([]string{"totals include earlier nightly runs"}, notes...)
	}
	c.PrintResults(&r.Results, r.Elapsed(), verdict, filepath.Join(c.Root, results.IndexFile), notes...)
}
