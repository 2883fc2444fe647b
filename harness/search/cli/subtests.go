package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/workloads"
)

// RunSubtests performs the search of an open Command within a Go test, and prints its results. Each
// run is a subtest such as "register/seed=7", in which check is called. The error is the one that has
// ended the search, or nil.
//
// The flags -run and -skip of `go test` select among the runs, and -run adds the seeds and workloads
// that it names. The test fails if they select nothing, or if the search must stop before -timeout.
func (cmd *Command) RunSubtests(ctx context.Context, t *testing.T, check RunCheck) error {
	return cmd.runSubtests(ctx, t, check, "" /* implied */)
}

// runSubtests implements RunSubtests. The names of the subtests omit the workload implied.
func (cmd *Command) runSubtests(ctx context.Context, t *testing.T, check RunCheck, implied string) error {
	ctx, stop := context.WithCancel(BeforeTimeout(ctx, t))
	defer stop()
	cmd.Interrupted = ctx.Done()
	if testFlag("failfast") == "true" {
		cmd.SeedsGiven = !cmd.IsOpenEnded() // UntilFail must not add seeds
		cmd.UntilFail = true
	}
	s := &subtests{cmd: cmd, parent: t, check: check, implied: implied, stop: stop, unfinished: map[string]*testing.T{}}
	example := s.name(cmd.Workloads()[0], cmd.Seed)
	s.applyFilter(newTestFilter(t.Name(), testFlag("run"), testFlag("skip")))

	hooks := search.Hooks{AroundRun: s.run, OnRun: s.checkRun}
	hooks.AroundCase = func(name string, perform func()) { s.runCase(ctx, name, perform) }
	verdict, err := cmd.SearchAndReport(ctx, hooks)
	switch {
	case err != nil || verdict == checker.OK:
	case errors.Is(context.Cause(ctx), search.ErrOutOfTime) && s.describeLeftOut() != "":
		t.Errorf("the search has stopped before -timeout=%s; raise that, or lift it with -timeout=0\n%s",
			testFlag("timeout"), s.describeLeftOut())
	case !s.hasBegun && !t.Failed() && ctx.Err() == nil:
		t.Errorf("-run and -skip select no run; the subtests have names such as %s/%s", t.Name(), example)
	case !t.Failed():
		t.Errorf("the search is %s", verdict)
	}
	return err
}

// testFlag returns the value of a flag of package testing.
func testFlag(name string) string { return flag.Lookup("test." + name).Value.String() }

// subtests provides the hooks of RunSubtests.
type subtests struct {
	cmd    *Command
	parent *testing.T
	check  RunCheck
	// implied is the workload that the names omit, or "".
	implied string
	// stop ends the search.
	stop func()
	// hasBegun is set once a run or a case has begun.
	hasBegun bool
	// unfinished holds the subtests of the runs that have begun, by name. It has nil for a run with a result.
	unfinished map[string]*testing.T
	// runningCase is the subtest of the case in progress, or nil.
	runningCase *testing.T
}

// name returns the name of a run's subtest, which depends on no flag.
func (s *subtests) name(workload string, seed uint64) string {
	return strings.TrimPrefix(fmt.Sprintf("%s/%s%d", workload, seedPrefix, seed), s.implied+"/")
}

// applyFilter makes the search perform exactly the runs whose subtests the filter selects.
func (s *subtests) applyFilter(filter testFilter) {
	cmd := s.cmd
	if filter.selectsAll() {
		return
	}
	valid := cmd.OwnWorkloads
	if valid == nil {
		valid = workloads.Names()
	}
	selected := cmd.Workloads()
	for _, name := range filter.names() {
		isMissing := slices.Contains(valid, name) && !slices.Contains(selected, name)
		if isMissing && !IsSet(cmd.FlagSet, "workload") {
			selected = append(selected, name)
		}
		seed, isSeed := parseSeed(name)
		isPlanned := seed >= cmd.Seed && seed-cmd.Seed < uint64(cmd.Seeds)
		if isSeed && !isPlanned && !slices.Contains(cmd.NamedSeeds, seed) {
			cmd.NamedSeeds = append(cmd.NamedSeeds, seed)
		}
	}
	cmd.Seeds += len(cmd.NamedSeeds)
	cmd.Selects = func(workload string, seed uint64) bool { return filter.selects(s.name(workload, seed)) }

	// An open-ended search would otherwise examine all seeds of the other workloads.
	selected = slices.DeleteFunc(selected, func(name string) bool { return name != s.implied && !filter.selects(name) })
	if len(selected) == 0 {
		cmd.Seeds = 0
	} else {
		cmd.Workload = strings.Join(selected, ",")
	}
}

// run performs a run in a subtest.
func (s *subtests) run(c runs.Config, perform func()) {
	name := s.name(c.Workload, c.Seed)
	hasRun := false
	s.parent.Run(name, func(t *testing.T) {
		hasRun, s.hasBegun, s.unfinished[name] = true, true, t
		perform()
		s.cmd.Stdout = s.parent.Output()
		if s.unfinished[name] == t {
			t.Skip("the search has ended before this run")
		}
	})
	if !hasRun { // -failfast has seen a failure
		s.stop()
	}
}

// runCase runs a case in a subtest, unless the flags of `go test` exclude that subtest.
func (s *subtests) runCase(ctx context.Context, name string, perform func()) {
	s.parent.Run("case="+name, func(t *testing.T) {
		s.hasBegun, s.runningCase = true, t
		perform()
		s.cmd.Stdout, s.runningCase = s.parent.Output(), nil
		if ctx.Err() != nil {
			t.Skip("the search has ended before this case")
		}
	})
}

// checkRun checks and describes a run in its subtest, which also gets what the search prints about the
// run. A run without a subtest, such as one without faults that precedes the search, uses the parent test.
func (s *subtests) checkRun(sum *runs.Summary, finding string) {
	t := s.runningCase
	if name := s.name(sum.Workload, sum.Seed); t == nil {
		t = cmp.Or(s.unfinished[name], s.parent)
		s.unfinished[name] = nil
	}
	s.check(t, sum, finding)
	s.cmd.Stdout = t.Output()
	if finding != "" || sum.Verdict == checker.OK { // the directory of a known failure may be removed
		s.cmd.PrintRun(sum)
	}
}

// leftOutMax bounds the runs that describeLeftOut names.
const leftOutMax = 30

// describeLeftOut names the selected runs that have no result. It returns "" if there are none, as when
// the time has ended during shrinking.
func (s *subtests) describeLeftOut() string {
	if s.cmd.IsOpenEnded() {
		return "left out: the rest of -for or -until-fail"
	}
	var names []string
	for c := range s.cmd.Configs {
		name := s.name(c.Workload, c.Seed)
		if t, hasBegun := s.unfinished[name]; hasBegun && t == nil {
			continue
		}
		if len(names) == leftOutMax {
			names = append(names, "and later seeds")
			break
		}
		names = append(names, name)
	}
	if len(names) == 0 {
		return ""
	}
	return search.Wrap("left out: "+strings.Join(names, ", "), search.LineWidth, 2 /* indent */)
}
