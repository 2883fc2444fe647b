package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"ordeal/harness"
	"ordeal/harness/cases"
)

// tester returns the tester of cases on the build under test.
func (d verifier) tester() cases.Tester {
	t := cases.Tester{Runner: d.Runner(), Status: d.Console.Status}
	if d.ReplayPath != "" {
		t.Announce = func(text string) { d.Console.Line("%s", paragraph(text)) }
	}
	return t
}

// ask tells whether the build under test still has the failure of a case. It writes Answer.Run to the
// directory out, unless that is "".
func (d verifier) ask(ctx context.Context, c *cases.Case, out string) (cases.Answer, error) {
	return d.answer(ctx, cases.Question{Case: c, Out: out})
}

// answer adapts the cases of a question to the build under test, and calls [cases.Tester.Ask]. A run that
// still has the failure gets a copy of the case.
func (d verifier) answer(ctx context.Context, question cases.Question) (a cases.Answer, err error) {
	defer d.Console.Done()
	c := question.Case
	if question.Case, err = d.adapt(c); err != nil {
		return cannotTell("%v", err), nil
	}
	question.Changes = d.changesSince(c)
	if d.ReplayPath != "" && d.RepeatGiven {
		question.AttemptsMax = d.Repetitions
	}
	if improve := question.Improve; improve != nil {
		question.Improve = func() (*cases.Case, error) {
			better, err := improve()
			if err != nil {
				return nil, err
			}
			c = better
			return d.adapt(c)
		}
	}
	a, err = d.tester().Ask(ctx, question)
	if err == nil && a.Outcome == cases.StillFails && question.Out != "" && c.Rate.Failures > 0 {
		err = c.Write(filepath.Join(question.Out, harness.CaseFile))
	}
	return a, err
}

// adapt returns a copy of a case with timelineFor applied to all of its runs. The error is the reason why
// this searcher cannot perform one of them.
func (d verifier) adapt(c *cases.Case) (*cases.Case, error) {
	timeline, unusable := d.timelineFor(c)
	adapted := *c
	adapted.Timeline = timeline
	adapted.Recorded = slices.Clone(c.Recorded)
	for i, r := range c.Recorded {
		r.Config.Wall = c.Wall
		run, reason := d.timelineFor(&cases.Case{Timeline: cases.Timeline{Config: r.Config}})
		adapted.Recorded[i].Config = run.Config
		unusable = cmp.Or(unusable, reason)
	}
	if unusable != "" {
		return nil, errors.New(unusable)
	}
	return &adapted, nil
}

// changesSince compares the build under test and the user's flags with those of a case's original run.
func (d verifier) changesSince(c *cases.Case) cases.Changes {
	changes := c.ChangesTo(d.identifyBuild().Terms)
	recorded := c.Options
	if len(c.Recorded) > 0 {
		recorded = c.Recorded[0].Config.Options
	}
	valueIn := func(options map[string]string, name string) string {
		if value, ok := options[name]; ok {
			return value
		}
		return d.Defaults[name]
	}
	for _, name := range d.given {
		before, now := valueIn(recorded, name), valueIn(d.Options, name)
		// Another path may lead to the same executable, so only its hash counts.
		if slices.Contains(d.BuildOptions, name) || before == now || completes(name, now, before) {
			continue
		}
		changes.Names = append(changes.Names, "-"+name)
		if slices.Contains(d.TestOptions, name) {
			changes.Weakened = append(changes.Weakened, "-"+name+" differs from the recorded value")
		} else {
			changes.SameSystem = false
		}
	}
	timeline, _ := d.timelineFor(c) // adapt has reported why it is unusable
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
func (d verifier) caseOptions(options map[string]string) map[string]string {
	options = maps.Clone(options)
	maps.DeleteFunc(options, func(name, _ string) bool { return slices.Contains(d.BuildOptions, name) })
	return options
}

// timelineFor returns the timeline of a case on the build under test, with the options that the user has
// overridden. If this searcher cannot perform it, timelineFor returns the reason instead.
func (d verifier) timelineFor(c *cases.Case) (_ cases.Timeline, unusable string) {
	t := c.Timeline
	t.Config = d.withUnrecorded(t.Config)
	t.Known = d.Known
	t.Options = map[string]string{}
	maps.Copy(t.Options, c.Options)
	if c.Wall != d.Wall {
		kind := "simulated"
		if c.Wall {
			kind = "real"
		}
		return t, "the case needs " + kind + " time; run it with `ordeal replay`"
	}
	for name := range c.Options {
		if _, isKnown := d.Defaults[name]; !isKnown {
			return t, "the case uses the unknown option -" + name
		}
	}

	for _, name := range slices.Sorted(maps.Keys(d.Defaults)) {
		want, inCase := c.Options[name]
		have, inSearcher := d.Options[name]
		isPerRun := d.Executor != nil && slices.Contains(d.RunOptions, name)
		switch {
		case slices.Contains(slices.Concat(d.BuildOptions, d.given), name) || completes(name, have, want):
			t.Options[name] = have
			if !inSearcher {
				delete(t.Options, name)
			}
		case inCase == inSearcher && want == have:
		case !isPerRun:
			want = harness.PublicOption(name, cmp.Or(want, d.Defaults[name]))
			return t, fmt.Sprintf("the case needs -%s=%s; run it with `ordeal replay`", name, want)
		case !inCase:
			t.Options[name] = d.Defaults[name]
		}
	}
	return t, ""
}
