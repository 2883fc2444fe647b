package search

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"ordeal/harness/cases"
	"ordeal/harness/runs"
)

// The values of cases.Question.Budget. A system in this process has invariants that notice a bug at
// once, whereas a server needs more runs until a client does.
const (
	answerBudget       = 4 * time.Second
	serverAnswerBudget = 20 * time.Second
)

// serverSearchBudget is cases.Question.SearchBudget for a simulated server. A whole answer should cost about two
// processor minutes, and three times the original search would often exceed that alone.
const serverSearchBudget = 20 * time.Second

// tester returns the tester of cases on the build under test.
func (vf verifier) tester() cases.Tester {
	t := cases.Tester{Runner: vf.Runner(), Status: vf.Console.Status}
	if vf.ReplayPath != "" || vf.isBase {
		t.Announce = func(text string) { vf.Console.Line("%s", paragraph(text)) }
	}
	return t
}

// ask tells whether the build under test still has the failure of a case. It writes Answer.Run to the
// directory out, unless that is "".
func (vf verifier) ask(ctx context.Context, c *cases.Case, out string) (cases.Answer, error) {
	return vf.answer(ctx, cases.Question{Case: c, Out: out})
}

// answer adapts the cases of a question to the build under test, and calls [cases.Tester.Ask]. A run that
// still has the failure gets a copy of the case.
func (vf verifier) answer(ctx context.Context, question cases.Question) (a cases.Answer, err error) {
	defer vf.Console.Done()
	c := question.Case
	if question.Case, err = vf.adapt(c); err != nil {
		return cannotTell("%v", err), nil
	}
	question.Changes = vf.changesSince(c)
	question.SetupCheck = vf.SetupCheck
	question.Progress = vf.progressFile(c)
	question.Budget = answerBudget
	if vf.SimulatesProcesses {
		question.Budget, question.SearchBudget = serverAnswerBudget, serverSearchBudget
	}
	if vf.ReplayPath != "" && vf.RepeatGiven {
		question.AttemptsMax = vf.Repetitions
	}
	if improve := question.Improve; improve != nil {
		question.Improve = func() (*cases.Case, error) {
			better, err := improve()
			if err != nil {
				return nil, err
			}
			c = better
			return vf.adapt(c)
		}
	}
	a, err = vf.tester().Ask(ctx, question)
	if err == nil && a.Outcome == cases.StillFails && question.Out != "" && c.Rate.Failures > 0 {
		err = c.Write(filepath.Join(question.Out, runs.CaseFile))
	}
	isOther := a.Outcome == cases.CannotTell && a.Run != nil && a.Run.HasNewFailure()
	if err == nil && isOther && strings.HasPrefix(filepath.Base(question.Out), CaseRunPrefix) {
		err = vf.renameAfterFailure(a.Run)
	}
	return a, err
}

// progressFile returns cases.Question.Progress for a case, or "" if the build is unknown.
func (vf verifier) progressFile(c *cases.Case) string {
	build := vf.identifyBuild()
	cache, err := os.UserCacheDir()
	if err != nil || !build.SameAs(build) {
		return ""
	}
	// A base that has moved meanwhile can only make a failure count as new.
	identity, _ := json.Marshal([]any{build, vf.isBase, vf.BaseRevision, c.Run()}) // as in a summary
	return filepath.Join(cache, "ordeal", "answers", fmt.Sprintf("%.16x.json", sha256.Sum256(identity)))
}

// nameSeparators matches what the name of a directory omits of the name of a failure.
var nameSeparators = regexp.MustCompile(`[^a-z0-9]+`)

// failureNameMax bounds the name of a failure in that of a directory, in bytes.
const failureNameMax = 60

// renameAfterFailure moves an attempt of a case that has met another failure out of the case's
// directory, whose name is that of an unrelated bug.
func (vf verifier) renameAfterFailure(s *runs.Summary) error {
	name := nameSeparators.ReplaceAllString(strings.ToLower(s.Cause().Name), "-")
	name = strings.Trim(name[:min(len(name), failureNameMax)], "-")
	dir := filepath.Join(vf.Out, fmt.Sprintf("%sfound-%s-%d%s", CaseRunPrefix, name, s.Seed, vf.Suffix))
	if err := runs.RemoveRun(dir); err != nil {
		return err
	}
	return vf.Runner().MoveRun(s, dir)
}

// adapt returns a copy of a case with timelineFor applied to all of its runs. The error is the reason why
// this searcher cannot perform one of them.
func (vf verifier) adapt(c *cases.Case) (*cases.Case, error) {
	timeline, unusable := vf.timelineFor(c)
	adapted := *c
	adapted.Timeline = timeline
	adapted.Recorded = slices.Clone(c.Recorded)
	for i, r := range c.Recorded {
		r.Config.Wall = c.Wall
		run, reason := vf.timelineFor(&cases.Case{Timeline: cases.Timeline{Config: r.Config}})
		adapted.Recorded[i].Config = run.Config
		unusable = cmp.Or(unusable, reason)
	}
	if unusable != "" {
		return nil, errors.New(unusable)
	}
	return &adapted, nil
}

// changesSince compares the build under test and the user's flags with those of a case's original run.
func (vf verifier) changesSince(c *cases.Case) cases.Changes {
	changes := c.ChangesTo(vf.identifyBuild().Terms)
	recorded := c.Options
	if len(c.Recorded) > 0 {
		recorded = c.Recorded[0].Config.Options
	}
	valueIn := func(options map[string]string, name string) string {
		if value, ok := options[name]; ok {
			return value
		}
		return vf.Defaults[name]
	}
	for _, name := range vf.given {
		before, now := valueIn(recorded, name), valueIn(vf.Options, name)
		// Another path may lead to the same executable, so only its hash counts.
		if slices.Contains(vf.BuildOptions, name) || before == now || completes(name, now, before) {
			continue
		}
		changes.Names = append(changes.Names, "-"+name)
		if slices.Contains(vf.TestOptions, name) {
			changes.Weakened = append(changes.Weakened, "-"+name+" differs from the recorded value")
		} else {
			changes.SameSystem = false
		}
	}
	timeline, _ := vf.timelineFor(c) // adapt has reported why it is unusable
	if advice := describeWithheld(timeline.Options); advice != "" {
		changes.Weakened = append(changes.Weakened, advice)
	}
	return changes
}

// cannotTell returns an answer with the outcome CannotTell.
func cannotTell(format string, args ...any) cases.Answer {
	return cases.Answer{Outcome: cases.CannotTell, Reason: fmt.Sprintf(format, args...)}
}

// caseOptions returns the options of a run without those that select a build.
func (vf verifier) caseOptions(options map[string]string) map[string]string {
	options = maps.Clone(options)
	maps.DeleteFunc(options, func(name, _ string) bool { return slices.Contains(vf.BuildOptions, name) })
	return options
}

// timelineFor returns the timeline of a case on the build under test, with the options that the user has
// overridden. If this searcher cannot perform it, timelineFor returns the reason instead.
func (vf verifier) timelineFor(c *cases.Case) (_ cases.Timeline, unusable string) {
	t := c.Timeline
	t.Config = vf.withUnrecorded(t.Config)
	t.Known = vf.Known
	t.Options = map[string]string{}
	maps.Copy(t.Options, c.Options)
	if c.Wall != vf.Wall {
		kind := "simulated"
		if c.Wall {
			kind = "real"
		}
		return t, "the case needs " + kind + " time; run it with `ordeal replay`"
	}
	for name := range c.Options {
		if _, isKnown := vf.Defaults[name]; !isKnown {
			return t, "the case uses the unknown option -" + name
		}
	}

	for _, name := range slices.Sorted(maps.Keys(vf.Defaults)) {
		want, inCase := c.Options[name]
		have, inSearcher := vf.Options[name]
		isPerRun := vf.Executor != nil && slices.Contains(vf.RunOptions, name)
		switch {
		case slices.Contains(slices.Concat(vf.BuildOptions, vf.given), name) || completes(name, have, want):
			t.Options[name] = have
			if !inSearcher {
				delete(t.Options, name)
			}
		case inCase == inSearcher && want == have:
		case !isPerRun:
			want = runs.PublicOption(name, cmp.Or(want, vf.Defaults[name]))
			return t, fmt.Sprintf("the case needs -%s=%s; run it with `ordeal replay`", name, want)
		case !inCase:
			t.Options[name] = vf.Defaults[name]
		}
	}
	return t, ""
}
