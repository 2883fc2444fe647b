package stress

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
	"ordeal/internal/phrase"
	"ordeal/simproc"
	"ordeal/simproc/toolchain"
)

// Program is the name of the command in summaries and cases.
const Program = "ordeal stress"

const (
	// Unless flags select the runs, each test gets up to defaultSeeds seeds, and at least one, within defaultSearch.
	defaultSeeds  = 100
	defaultSearch = time.Minute
	// buildNoticeDelay is how long a build may take before it is announced.
	buildNoticeDelay = 3 * time.Second
)

// searchFlags lists the flags of a search.
var searchFlags = []cli.FlagGroup{
	{Title: "Tests", Names: []string{"run", "skip", "race", "tags", "timeout", "stall", "short", "env"}},
	{Title: "Runs", Names: []string{"seed", "seeds", "for", "until-fail"}},
	{Title: "Output", Names: []string{"out", "keep", "v", "json", "junit"}},
}

// testOptions lists the flags that change only how hard the tests are run.
var testOptions = []string{"race", "tags", "timeout", "stall", "short", "env"}

// usages describes the common flags that mean something else for Go tests.
var usages = map[string]string{
	"seeds": "`number` of consecutive seeds to run for each test; the default is 1 with -seed, and otherwise " +
		"up to 100 within a minute",
	"until-fail": "run seeds until a test fails (at most -seeds, if set)",
	"v":          "print a line for each run",
}

// Command is `ordeal stress`, and the replay of its runs.
type Command struct {
	*cli.Command
	// Packages holds the patterns of a search, as for `go test`. None selects the package in Dir.
	Packages []string
	// Dir is the directory in which the go command runs, or "" for the current one. A replay with "" falls
	// back to the recorded directory of its package, unless the current module has that package.
	Dir string

	options   options
	run, skip pattern
	// testFlags is runs.GoTest.Flags.
	testFlags []string
	// isBuildChecked spares checkBuild, which links each package once more.
	isBuildChecked bool
	executor       *executor
}

// NewCommand returns the command, with flags that have not been parsed.
func NewCommand() *Command {
	c := &Command{executor: &executor{programs: map[string]program{}, ownsPrograms: true, turnMax: spinMax}}
	flags := flag.NewFlagSet("", flag.ContinueOnError)
	c.options.define(flags)
	c.Command = cli.New(Program, flags, harness.Config{Nemesis: search.NoFaults})
	flags.Var(&c.run, "run", "run only the tests and subtests that match this `regexp`, as in go test")
	flags.Var(&c.skip, "skip", "omit the tests and subtests that match this `regexp`, as in go test")
	for name, usage := range usages {
		flags.Lookup(name).Usage = usage
	}
	c.SetDefault("keep", 0)
	c.SetDefault("cases", "")
	c.SetDefault("shrink", time.Duration(0)) // the first replay on another build makes the case
	c.Validate = c.validate
	c.Prepare = c.prepare
	return c
}

// SearchFlags returns the flags that a search accepts.
func (c *Command) SearchFlags() cli.FlagList {
	short := []string{"run", "skip", "race", "tags", "timeout", "stall", "seed", "seeds", "for", "until-fail", "json", "junit"}
	return cli.FlagList{FlagSet: c.FlagSet, Groups: searchFlags, Short: short}
}

// validate rejects the flags of other searches, and applies the defaults of the runs.
func (c *Command) validate() error {
	if c.ReplayPath != "" {
		return nil
	}
	isSet := func(name string) bool { return cli.IsSet(c.FlagSet, name) }
	if !slices.ContainsFunc([]string{"seed", "seeds", "for", "until-fail"}, isSet) {
		c.Seeds, c.For = defaultSeeds, defaultSearch
	}
	if c.Out == "" {
		return runs.Usagef("-out must name a directory, in which failed runs keep their logs")
	}
	if i := slices.IndexFunc(c.Packages, func(p string) bool { return strings.HasSuffix(p, "_test.go") }); i >= 0 {
		return runs.Usagef("%s is a file; name its package, and select tests with -run", c.Packages[i])
	}
	return cli.RejectFlags(c.FlagSet, true, "to Go tests", cli.FlagsExcept(c.FlagSet, c.SearchFlags().Names()...)...)
}

// prepare builds the tests, and then configures the searcher.
func (c *Command) prepare(ctx context.Context) (err error) {
	if err := simproc.Supported(); err != nil {
		return runs.Usagef("%w", err)
	}
	e := c.executor
	e.status = c.Console.Status
	if c.ReplayPath != "" {
		e.shrinkLeft = shrinkBudget
		err = c.prepareReplay(ctx)
	} else {
		e.shrinkLeft = shrinkPerSeed * time.Duration(min(c.Seeds, math.MaxInt32))
		err = c.prepareSearch(ctx)
	}
	if goErr, ok := errors.AsType[*toolchain.GoError](err); ok && goErr.Output != "" {
		c.Console.Line("%s", strings.TrimSpace(goErr.Output))
		err = cli.Exit(cli.ExitUsage)
	}
	if err != nil {
		return errors.Join(runs.Usagef("%w", err), e.Close())
	}
	c.configureSearcher()
	return nil
}

// configureSearcher connects the searcher to the tests that have been built. The flags set its other fields.
func (c *Command) configureSearcher() {
	e := c.executor
	tests := &suite{
		searcher: c.Searcher,
		executor: e,
		options:  &c.options,
		tests:    labelTests(e.selected),
		skipped:  map[string]skipRecord{},
		empty:    map[string]bool{},
		unsound:  map[string][]string{},
	}
	c.Executor = e
	c.Suite = tests
	c.TestOptions = testOptions
	c.KeptPerFinding = keptPerFinding
	if c.ReplayPath != "" {
		c.Build = e.programs[c.GoTest.Package].build()
		c.OpenBuild = c.openBuild
		return
	}
	c.Workload = strings.Join(slices.Sorted(maps.Keys(tests.tests)), ",")
	c.TestsEachWorkload = true
	c.Adjust = func(run *runs.Config) { run.GoTest = tests.testFor(run.Workload) }
	c.BuildOf = func(run runs.Config) runs.Build { return e.programs[run.GoTest.Package].build() }
}

// prepareSearch lists and builds the selected tests.
func (c *Command) prepareSearch(ctx context.Context) error {
	if err := c.adoptGoFlags(ctx); err != nil {
		return err
	}
	packages, err := c.options.listPackages(ctx, c.Dir, c.Packages...)
	if err != nil {
		return err
	}
	overlay, err := toolchain.NewChanges(ctx, toolchain.Options{Dir: c.Dir}, true /* simulated */)
	if err != nil {
		return err
	}
	if err := c.checkBuild(ctx); err != nil {
		return err
	}
	var tests []runs.GoTest
	var allNames []string
	for _, p := range packages {
		names, err := p.testNames(overlay)
		allNames = append(allNames, names...)
		selected := selectTests(p, names, &c.run, &c.skip)
		if len(selected) > 0 {
			err = c.compile(ctx, c.Dir, p)
		}
		if err != nil {
			return err
		}
		tests = append(tests, selected...)
	}
	if len(tests) == 0 {
		return c.noTestsError(allNames)
	}
	for i := range tests {
		tests[i].Flags = c.testFlags
	}
	c.executor.selected = tests
	return createIgnored(c.Out)
}

// adoptGoFlags takes the flags of `go test` from GOFLAGS unless the user has given them, so that the runs record them.
func (c *Command) adoptGoFlags(ctx context.Context) error {
	settings, err := toolchain.ReadGoFlags(ctx, toolchain.Options{Dir: c.Dir})
	for _, setting := range settings {
		name, value, _ := strings.Cut(strings.TrimPrefix(setting[1:], "test."), "=")
		switch name {
		case "cpu", "parallel", "shuffle", "failfast":
			c.testFlags = append(c.testFlags, "-test."+name+"="+value)
		case "race", "tags", "short", "timeout", "run", "skip":
			if cli.IsSet(c.FlagSet, name) {
				continue
			}
			if err := c.FlagSet.Lookup(name).Value.Set(value); err != nil {
				return fmt.Errorf("%s in GOFLAGS: %w", setting, err)
			}
			if slices.Contains(testOptions, name) {
				c.Options[name] = value
			}
		}
	}
	return err
}

// noTestsError returns the error for a search that selects none of the named tests.
func (c *Command) noTestsError(names []string) error {
	where := cmp.Or(strings.Join(c.Packages, " "), "this directory")
	switch {
	case len(names) == 0:
		return fmt.Errorf("no tests in %s; name packages as for go test, such as ./... for all", where)
	case c.skip.text != "":
		return fmt.Errorf("no test in %s matches -run=%q but not -skip=%q", where, c.run.text, c.skip.text)
	}
	nearest := phrase.Nearest(c.run.text, names)
	return fmt.Errorf("no test in %s matches -run=%q; did you mean %s?", where, c.run.text, nearest)
}

// createIgnored creates a directory that Git ignores, unless the directory exists.
func createIgnored(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("%w; choose another -out", err)
	}
	return os.WriteFile(filepath.Join(dir, ".gitignore"), []byte("*\n"), 0o644)
}

// checkBuild returns the error with which `go test` would refuse to run the packages. That command also compiles the
// ones without selected tests, and applies a part of `go vet`.
func (c *Command) checkBuild(ctx context.Context) error {
	if c.isBuildChecked {
		return nil
	}
	notice := time.AfterFunc(buildNoticeDelay, func() { c.Console.Line("building the packages as go test would") })
	defer notice.Stop()
	args := []string{"test", "-c", "-json=false", "-o=" + os.DevNull}
	_, err := toolchain.Go(ctx, c.Dir, slices.Concat(args, c.options.goFlags(), c.Packages)...)
	return err
}

// compile adds the program of a package to the executor. dir is the directory of the go command.
func (c *Command) compile(ctx context.Context, dir string, p testPackage) error {
	notice := time.AfterFunc(buildNoticeDelay, func() {
		c.Console.Line("building the tests of %s; the first build for simulated time may take minutes", p.ImportPath)
	})
	defer notice.Stop()
	built, err := c.options.compile(ctx, dir, p)
	if goErr, ok := errors.AsType[*toolchain.GoError](err); ok && !strings.Contains(goErr.Output, "\nFAIL\t") {
		goErr.Output += "FAIL\t" + p.ImportPath + " [build failed]\n"
	}
	if err == nil {
		c.executor.programs[p.ImportPath] = built
	}
	return err
}

// prepareReplay builds the current source of the recorded test.
func (c *Command) prepareReplay(ctx context.Context) error {
	recorded, recordedCase, err := search.ReadRecorded(c.ReplayPath)
	if err != nil {
		return err
	}
	runDir := c.ReplayPath
	if recordedCase != nil {
		runDir = filepath.Dir(runDir)
	}
	if c.executor.withheld, err = runs.ReadWithheld(runDir); err != nil {
		return err
	}
	test := c.GoTest
	if test == nil {
		return fmt.Errorf("%s is corrupt: it names no test", c.ReplayPath)
	}
	p, dir, err := c.findPackage(ctx, test)
	if err != nil {
		return err
	}
	if p.Dir != test.Dir {
		c.Console.Line("using the source in %s, instead of %s", p.Dir, test.Dir)
	}
	overlay, err := toolchain.NewChanges(ctx, toolchain.Options{Dir: dir}, true /* simulated */)
	if err != nil {
		return err
	}
	if names, err := p.testNames(overlay); err == nil && !isTogether(*test) && !slices.Contains(names, test.Name) {
		return fmt.Errorf("%s no longer has the test %s", p.Dir, test.Name)
	}
	if err := c.compile(ctx, dir, p); err != nil {
		return err
	}
	c.executor.isReplay = recorded.Verdict == checker.FAIL
	c.executor.spinsFail = recorded.Kind == kindSpin
	return nil
}

// openBuild implements search.Searcher.OpenBuild for the recorded test.
func (c *Command) openBuild(b runs.Build, paths map[string]string) (runs.Executor, error) {
	test := c.GoTest
	old := c.executor.programs[test.Package]
	old.file = paths[b.Files[0].Path]
	if _, err := os.Stat(test.Dir); err == nil {
		old.dir, old.roots.Checkout = test.Dir, toolchain.CheckoutRoot(test.Dir)
	}
	return &executor{
		programs:  map[string]program{test.Package: old},
		isReplay:  true,
		spinsFail: c.executor.spinsFail,
		withheld:  c.executor.withheld,
		turnMax:   spinMax,
	}, nil
}

// findPackage returns the package of a recorded test, and the directory in which the go command has found it.
func (c *Command) findPackage(ctx context.Context, test *runs.GoTest) (_ testPackage, dir string, err error) {
	dirs := []string{c.Dir}
	if c.Dir == "" {
		dirs = append(dirs, test.Dir)
	}
	for _, dir := range dirs {
		var found []testPackage
		found, err = c.options.listPackages(ctx, dir, test.Package)
		if err == nil && len(found) == 1 && (found[0].Module.Main || found[0].Dir == test.Dir) {
			return found[0], dir, nil
		}
	}
	last := dirs[len(dirs)-1]
	if _, statErr := os.Stat(last); statErr == nil && err != nil {
		return testPackage{}, "", err
	}
	return testPackage{}, "", fmt.Errorf(
		"the package %s is not in %s; replay the run from within your copy of its module", test.Package, last)
}
