package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"ordeal/cluster/journal"
	"ordeal/cluster/simtest"
	"ordeal/cluster/simtest/knobs"
	"ordeal/harness"
	"ordeal/harness/driver"
	"ordeal/internal/nodelog"
	"ordeal/internal/xslices"
)

// lesson is a topic of `ordeal explain`. It shows the node logs of a small simulated run, with an
// explanation and a source location for each step.
type lesson struct {
	// Name is the argument of `ordeal explain`.
	Name string
	// About describes the lesson in a clause.
	About string
	// regions is the initial number of regions.
	regions int
	// schedule holds the faults that cause the operation.
	schedule string
	// from names the event that starts the excerpt: its first occurrence after faultsStart.
	from string
	// to names the event that ends the excerpt: its last occurrence within duration.
	to string
	// duration bounds the virtual time that the excerpt spans.
	duration time.Duration
}

// lessons lists the topics. Their output is not stored: each one is run when it is requested, so
// that it follows the code.
var lessons = []lesson{
	{
		Name:     "split",
		About:    "a region splits in two",
		regions:  1,
		schedule: "+0.300s split region(0)\n",
		from:     journal.SplitRequested,
		to:       journal.Reported,
		duration: 100 * time.Millisecond,
	},
	{
		Name:     "merge",
		About:    "a region merges into its neighbor",
		regions:  2,
		schedule: "+0.300s merge region(0) left\n",
		from:     journal.MergeProposed,
		to:       journal.Reported,
		duration: 100 * time.Millisecond,
	},
	{
		Name:     "election",
		About:    "the leader's machine crashes, and another replica is elected",
		regions:  1,
		schedule: "+0.300s for 2.000s kill store(1)\n",
		from:     journal.Campaigned,
		to:       journal.Elected,
		duration: time.Second,
	},
	{
		Name:     "replace",
		About:    "a machine stays down, and the placement driver replaces its replica",
		regions:  1,
		schedule: "+0.300s for 5.000s kill store(1)\n",
		from:     journal.OperatorStarted,
		to:       journal.OperatorEnded,
		duration: 4 * time.Second,
	},
}

// explanationWidth is the column at which explanations are wrapped.
const explanationWidth = 100

// lessonNames lists the names of all lessons.
var lessonNames = xslices.Map(lessons, func(l lesson) string { return l.Name })

// faultsStart is a virtual time between cluster startup and the first fault of any lesson. By then
// the first region is fully replicated.
const faultsStart = 400 * time.Millisecond

// lessonMargin is how much longer a lesson's run is than its excerpt, which starts only some time
// after the fault.
const lessonMargin = 2 * time.Second

// config returns the lesson's run: four stores, three replicas, one client and no randomized knobs.
func (l *lesson) config() simtest.Config {
	return simtest.Config{
		Workload: "register",
		Seed:     1,
		Duration: l.duration + lessonMargin,
		Stores:   4,
		Replicas: 3,
		Regions:  l.regions,
		Clients:  1,
		Defaults: knobs.Groups(),
		Schedule: l.schedule,
	}
}

// showLesson runs the named lesson and writes the annotated log to w. Each event is explained only
// before its first line.
func showLesson(name string, w io.Writer) error {
	i := slices.Index(lessonNames, name)
	if i < 0 {
		return harness.Usagef("explain: unknown topic %q (valid: %s)", name, strings.Join(lessonNames, ", "))
	}
	l := &lessons[i]
	lines, err := simtest.RunLogged(l.config())
	if err != nil {
		return err
	}
	shown := l.excerpt(lines)
	if len(shown) == 0 {
		return fmt.Errorf("explain %s: the run logged no %q event; the walkthrough is out of date", l.Name, l.from)
	}

	fmt.Fprintf(w, "%s: %s.\n", l.Name, l.About)
	fmt.Fprintln(w, "The cluster has four simulated stores, s1 to s4, and the placement driver, pd. Times are virtual.")
	explained := map[string]bool{}
	for _, line := range shown {
		if s, known := steps[line.Event]; known && !explained[line.Event] {
			explained[line.Event] = true
			fmt.Fprintf(w, "\n%s\n  %s: %s\n\n", driver.Wrap(s.explanation, explanationWidth, 0), s.file, s.function)
		}
		fmt.Fprintln(w, line)
	}
	return nil
}

// excerpt returns the excerpt of lines that the lesson shows. It is empty if the run has not logged
// the event l.from.
func (l *lesson) excerpt(lines []nodelog.Line) []nodelog.Line {
	first := slices.IndexFunc(lines, func(line nodelog.Line) bool {
		return line.Event == l.from && time.Duration(line.At) > faultsStart
	})
	if first < 0 {
		return nil
	}
	last := first
	for i, line := range lines[first:] {
		if line.Event == l.to && line.At.Sub(lines[first].At) <= l.duration {
			last = first + i
		}
	}
	return lines[first : last+1]
}

// explainCommand is `ordeal explain`. It takes exactly one of lessonNames and needs no running
// cluster.
var explainCommand = command{
	name:    "explain",
	args:    "TOPIC",
	choices: lessonNames,
	details: "TOPIC is one of:\n" + strings.TrimRight(xslices.Join(lessons, "", func(l lesson) string {
		return driver.HelpRow(l.Name, l.About)
	}), "\n"),
	short: "Walk through a cluster operation in a small simulated run, step by step, with pointers to the source",
	examples: `  ordeal explain split
  ordeal explain merge`,
	flags: func(*flag.FlagSet) func(context.Context, []string) error {
		return func(_ context.Context, args []string) error {
			topic, err := oneArgument("explain", "one of "+strings.Join(lessonNames, ", "), args)
			if err != nil {
				return err
			}
			err = showLesson(topic, os.Stdout)
			return asFailure(err)
		}
	},
}
