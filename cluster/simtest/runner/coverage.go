package runner

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"

	"ordeal/harness/runs"
	"ordeal/harness/search"
)

// coveredPackages lists the packages whose statement coverage -cover measures.
var coveredPackages = strings.Join(storePackages, ",")

// modulePrefix starts the file names in a cover profile.
var modulePrefix = strings.TrimSuffix(reflect.TypeFor[runs.Block]().PkgPath(), "harness/runs")

// MeasureCoverage makes the pool use an instrumented worker, which fills in Summary.Coverage. It
// must be called before the first Run. Go writes its counters when a process exits, so each run
// gets a new process.
func (p *Pool) MeasureCoverage(ctx context.Context, console *search.Console) (err error) {
	p.workerLifetime = 0
	p.covered, err = findTree("-cover")
	if err != nil {
		return err
	}
	// A program writes counters only if its main package is instrumented too.
	packages := "-coverpkg=" + workerPackage + "," + coveredPackages
	p.path, err = p.covered.build(ctx, console, "coverage", "-cover", "-covermode=set", packages)
	return err
}

// readCoverage returns the coverage of the one run whose worker wrote its counters to dir.
func (t *tree) readCoverage(dir string) (runs.Coverage, error) {
	file := filepath.Join(dir, runs.CoverageProfile)
	packages := strings.ReplaceAll(coveredPackages, "./", modulePrefix)
	cmd := exec.Command(t.goCommand, "tool", "covdata", "textfmt", "-pkg="+packages, "-i="+dir, "-o="+file)
	if out, err := cmd.CombinedOutput(); err != nil {
		return runs.Coverage{}, fmt.Errorf("read coverage (%s): %w\n%s", cmd, err, out)
	}
	profile, err := os.ReadFile(file)
	if err != nil {
		return runs.Coverage{}, err
	}
	return t.parseProfile(string(profile))
}

// parseProfile parses the cover profile of one run, and adds the source lines from the tree.
// After a line with the mode, each line describes a block by its file, the line and column of its
// start and of its end, its number of statements, and whether it ran:
//
//	MODULE/raft/group.go:41.30,44.2 2 1
func (t *tree) parseProfile(profile string) (runs.Coverage, error) {
	c := runs.Coverage{Runs: 1}
	_, profile, _ = strings.Cut(profile, "\n") // the mode
	for line := range strings.Lines(profile) {
		var b runs.Block
		var firstLine, lastLine, column int
		b.File, line, _ = strings.Cut(line, ":")
		b.Range, _, _ = strings.Cut(line, " ")
		_, err := fmt.Sscanf(line, "%d.%d,%d.%d %d %d", &firstLine, &column, &lastLine, &column, &b.Statements, &b.Runs)
		if err != nil {
			return c, fmt.Errorf("invalid cover profile line %q: %w", line, err)
		}
		if source := t.sourceLines(b.File); lastLine <= len(source) {
			b.Source = strings.Join(source[firstLine-1:lastLine], "\n")
		}
		c.Blocks = append(c.Blocks, b)
	}
	return c, nil
}

// sourceLines returns the lines of a file that a profile names. Each file is read once, so that
// edits during a search do not affect its result.
func (t *tree) sourceLines(file string) []string {
	lines, ok := t.sources.Load(file)
	if !ok {
		path := filepath.Join(t.root, strings.TrimPrefix(file, modulePrefix))
		text, _ := os.ReadFile(path) // the page can do without the source
		lines, _ = t.sources.LoadOrStore(file, strings.Split(string(text), "\n"))
	}
	return lines.([]string)
}
