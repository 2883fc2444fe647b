package runner

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"

	"ordeal/cluster/internal/guards"
	"ordeal/harness"
	"ordeal/harness/driver"
)

// coveredPackages are the patterns of the packages whose statement coverage -cover measures.
const coveredPackages = "./system/...,./raft/...,./pd/...,./internal/engine/..."

// modulePrefix starts the file names in a cover profile.
var modulePrefix = strings.TrimSuffix(reflect.TypeFor[harness.Block]().PkgPath(), "harness")

// MeasureCoverage makes the pool use an instrumented worker, which fills in Summary.Coverage. It
// must be called before the first Run. Go writes its counters when a process exits, so each run
// gets a new process.
func (p *Pool) MeasureCoverage(ctx context.Context, console *driver.Console) (err error) {
	p.jobsPerWorker = 1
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
func (t *tree) readCoverage(dir string) (harness.Coverage, error) {
	file := filepath.Join(dir, harness.CoverageProfile)
	packages := strings.ReplaceAll(coveredPackages, "./", modulePrefix)
	cmd := exec.Command(t.goCommand, "tool", "covdata", "textfmt", "-pkg="+packages, "-i="+dir, "-o="+file)
	if out, err := cmd.CombinedOutput(); err != nil {
		return harness.Coverage{}, fmt.Errorf("read coverage (%s): %w\n%s", cmd, err, out)
	}
	profile, err := os.ReadFile(file)
	if err != nil {
		return harness.Coverage{}, err
	}
	return t.parseProfile(string(profile))
}

// parseProfile parses the cover profile of one run, and adds the source lines from the tree.
// After a line with the mode, each line describes a block by its file, the line and column of its
// start and of its end, its number of statements, and whether it ran:
//
//	MODULE/raft/group.go:41.30,44.2 2 1
func (t *tree) parseProfile(profile string) (harness.Coverage, error) {
	c := harness.Coverage{Runs: 1}
	_, profile, _ = strings.Cut(profile, "\n") // the mode
	for line := range strings.Lines(profile) {
		var b harness.Block
		var block guards.Span
		b.File, line, _ = strings.Cut(line, ":")
		b.Range, _, _ = strings.Cut(line, " ")
		_, err := fmt.Sscanf(line, "%d.%d,%d.%d %d %d",
			&block.Start.Line, &block.Start.Column, &block.End.Line, &block.End.Column, &b.Statements, &b.Runs)
		if err != nil {
			return c, fmt.Errorf("invalid cover profile line %q: %w", line, err)
		}
		source, err := t.readSource(b.File)
		if err != nil {
			return c, err
		}
		if block.End.Line <= len(source.lines) {
			b.Source = strings.Join(source.lines[block.Start.Line-1:block.End.Line], "\n")
		}
		for _, g := range source.guards {
			if g.StartsIn(block) {
				b.Guard = g.Function + ": " + g.Text
			}
		}
		c.Blocks = append(c.Blocks, b)
	}
	return c, nil
}

// sourceFile is a file that a profile names.
type sourceFile struct {
	// lines is empty if the file cannot be read.
	lines []string
	// guards lists the guards of the file.
	guards []guards.Guard
}

// readSource returns a file that a profile names. Each file is read once, so that edits during a
// search do not affect its result.
func (t *tree) readSource(file string) (source sourceFile, err error) {
	if cached, ok := t.sources.Load(file); ok {
		return cached.(sourceFile), nil
	}
	name := strings.TrimPrefix(file, modulePrefix)
	text, _ := os.ReadFile(filepath.Join(t.root, name)) // the source is optional
	source.lines = strings.Split(string(text), "\n")
	if len(text) > 0 {
		source.guards, err = guards.Find(name, string(text))
		if err != nil {
			return source, fmt.Errorf("find the guards of %s: %w", name, err)
		}
	}
	cached, _ := t.sources.LoadOrStore(file, source)
	return cached.(sourceFile), nil
}
