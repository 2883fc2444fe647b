package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"ordeal/cluster/journal"
	"ordeal/cluster/simtest"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
	"ordeal/internal/nodelog"
	"ordeal/internal/phrase"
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
	// from names the event that starts the excerpt: its first occurrence after the first fault.
	from string
	// lead is how long before that fault the event may occur.
	lead time.Duration
	// delay bounds the time from the fault to the excerpt, if that may exceed lessonMargin.
	delay time.Duration
	// fromText, unless it is "", must also occur in the text of that event. The excerpt is then
	// restricted to the event's region.
	fromText string
	// to names the event that ends the excerpt: its last occurrence within duration.
	to string
	// toFirst ends the excerpt with the first occurrence instead.
	toFirst bool
	// duration bounds the virtual time that the excerpt spans.
	duration time.Duration
	// omit lists the events that the excerpt leaves out.
	omit []string
	// steps replaces the general explanations of some events.
	steps map[string]lessonStep
	// page is the page of the manual about the operation, or "".
	page string
}

// heartbeatEvents are too frequent for most lessons.
var heartbeatEvents = []string{journal.Heartbeat, journal.Command}

// lessons lists the topics. Their output is not stored: each one is run when it is requested, so
// that it follows the code.
var lessons = []lesson{
	{
		Name:     "transfer-leader",
		About:    "a leader hands its region to a follower",
		regions:  1,
		schedule: "+0.300s transfer-leader region(0) to(0)\n",
		from:     journal.TransferStarted,
		to:       journal.Heartbeat,
		toFirst:  true,
		duration: 100 * time.Millisecond,
		steps:    transferSteps,
		page:     "docs/store/transfer-leader.md",
	},
	{
		Name:     "conf-change",
		About:    "a replica is removed and replaced, one membership change at a time",
		regions:  1,
		schedule: "+0.300s conf-change remove region(0) from(1)\n",
		from:     journal.ChangeProposed,
		to:       journal.OperatorEnded,
		toFirst:  true,
		duration: 2 * time.Second,
		omit:     []string{journal.Heartbeat, journal.Command, journal.Reported},
		steps:    confChangeSteps,
		page:     "docs/store/conf-change.md",
	},
	{
		Name:     "split",
		About:    "a region splits in two",
		regions:  1,
		schedule: "+0.300s split region(0)\n",
		from:     journal.SplitRequested,
		to:       journal.Reported,
		duration: 100 * time.Millisecond,
		omit:     heartbeatEvents,
		page:     "docs/store/split.md",
	},
	{
		Name:     "region-heartbeats",
		About:    "a leader reports its region, and receives a command in response",
		regions:  1,
		schedule: "+1.500s for 1.000s evict-leader leader(0)\n",
		from:     journal.Heartbeat,
		lead:     time.Second,
		to:       journal.OperatorEnded,
		toFirst:  true,
		duration: 2 * time.Second,
		steps:    heartbeatSteps,
		page:     "docs/store/region-heartbeats.md",
	},
	{
		Name:     "balance-region",
		About:    "an empty store joins, and the placement driver moves a replica to it",
		regions:  4,
		schedule: "during join\n",
		from:     journal.OperatorStarted,
		fromText: "balance-region",
		to:       journal.OperatorEnded,
		toFirst:  true,
		duration: 3 * time.Second,
		omit:     []string{journal.Heartbeat, journal.Reported},
		steps:    balanceSteps,
		page:     "docs/store/balance-region.md",
	},
	{
		Name:     "merge",
		About:    "a region merges into its neighbor",
		regions:  2,
		schedule: "+0.300s merge region(0) left\n",
		from:     journal.MergeProposed,
		to:       journal.Reported,
		duration: 100 * time.Millisecond,
		omit:     heartbeatEvents,
	},
	{
		Name:     "election",
		About:    "the leader's machine crashes, and another replica is elected",
		regions:  1,
		schedule: "+0.300s for 2.000s kill leader(0)\n",
		from:     journal.Campaigned,
		to:       journal.Elected,
		duration: time.Second,
		omit:     heartbeatEvents,
	},
	{
		Name:     "replace",
		About:    "a machine stays down, and the placement driver replaces its replica",
		regions:  1,
		schedule: "+0.300s for 30.000s kill store(1)\n",
		delay:    24 * time.Second, // the seed chooses when PD considers a store down
		from:     journal.OperatorStarted,
		to:       journal.OperatorEnded,
		duration: 6 * time.Second,
		omit:     heartbeatEvents,
	},
}

// explanationWidth is the column at which explanations are wrapped.
const explanationWidth = 100

// lessonNames lists the names of all lessons.
var lessonNames = xslices.Map(lessons, func(l lesson) string { return l.Name })

// lessonMargin is how much longer a lesson's run is than its excerpt, which starts only some time
// after the fault.
const lessonMargin = 2 * time.Second

// config returns the lesson's run: four stores, three replicas, one client and no randomized knobs.
func (l *lesson) config() simtest.Config {
	return simtest.Config{
		Workload: "register",
		Seed:     1,
		Duration: l.delay + l.duration + lessonMargin,
		Stores:   4,
		Replicas: 3,
		Regions:  l.regions,
		Clients:  1,
		Defaults: simtest.SettingGroups(),
		Schedule: l.schedule,
	}
}

// showLesson runs the named lesson and writes the annotated log to w. Each event is explained only
// before its first line.
func showLesson(name string, w io.Writer) error {
	i := slices.Index(lessonNames, name)
	if i < 0 {
		return runs.Usagef("explain: unknown topic %q %s", name, phrase.Suggest(name, lessonNames))
	}
	l := &lessons[i]
	lines, firstFault, err := simtest.RunLogged(l.config())
	if err != nil {
		return err
	}
	shown := l.excerpt(xslices.Filter(lines, func(line nodelog.Line) bool { return firstFault.Sub(line.At) <= l.lead }))
	if len(shown) == 0 {
		return fmt.Errorf("explain %s: the run logged no %q event; the walkthrough is out of date", l.Name, l.from)
	}

	fmt.Fprintf(w, "%s: %s.\n", l.Name, l.About)
	fmt.Fprintln(w, "The cluster has four simulated stores, s1 to s4, and the placement driver, pd. Times are virtual.")
	fmt.Fprintln(w, "A peer is one replica of a region. s2:1003 is the peer with ID 1003, on store s2.")
	explained := map[string]bool{}
	for _, line := range shown {
		if s, known := l.stepOf(line.Event); known && !explained[line.Event] {
			explained[line.Event] = true
			fmt.Fprintf(w, "\n%s\n  %s:%s\n\n", search.Wrap(s.explanation, explanationWidth, 0), s.file, s.function)
		}
		fmt.Fprintln(w, line)
	}
	if l.page != "" {
		fmt.Fprintf(w, "\nThe manual has a diagram, and describes what can go wrong: %s\n", l.page)
	}
	return nil
}

// stepOf returns the explanation of an event in this lesson, if there is one.
func (l *lesson) stepOf(event string) (s lessonStep, known bool) {
	if s, known = l.steps[event]; known {
		return s, true
	}
	s, known = steps[event]
	return s, known
}

// excerpt returns the excerpt of lines that the lesson shows. It is empty if the run has not logged
// the event l.from.
func (l *lesson) excerpt(lines []nodelog.Line) []nodelog.Line {
	first := slices.IndexFunc(lines, func(line nodelog.Line) bool {
		return line.Event == l.from && strings.Contains(line.Text, l.fromText)
	})
	if first < 0 {
		return nil
	}
	start := lines[first]
	shown := xslices.Filter(lines[first:], func(line nodelog.Line) bool {
		otherRegion := l.fromText != "" && line.Region != start.Region
		return !otherRegion && !slices.Contains(l.omit, line.Event) && line.At.Sub(start.At) <= l.duration
	})
	last := 0
	for i, line := range shown {
		if line.Event == l.to && (last == 0 || !l.toFirst) {
			last = i
		}
	}
	return shown[:last+1]
}

// listLessons returns a row for each lesson.
func listLessons() string {
	return xslices.Join(lessons, "", func(l lesson) string { return cli.HelpRow(l.Name, l.About) })
}

// explainCommand is `ordeal explain`. It takes one of lessonNames, or else lists them. It needs no
// running cluster.
var explainCommand = subcommand{
	name:    "explain",
	args:    "[TOPIC]",
	choices: lessonNames,
	details: "Without TOPIC, the topics are listed. TOPIC is one of:\n" + strings.TrimRight(listLessons(), "\n"),
	short:   "Walk through a cluster operation in a small simulated run, step by step, with pointers to the source",
	examples: `  ordeal explain split
  ordeal explain transfer-leader`,
	flags: noFlags(func(_ context.Context, args []string) error {
		if len(args) == 0 {
			fmt.Printf("Run `ordeal explain TOPIC` with one of these topics:\n%s", listLessons())
			return nil
		}
		topic, err := oneArgument("explain", "one of "+strings.Join(lessonNames, ", "), args)
		if err != nil {
			return err
		}
		err = showLesson(topic, os.Stdout)
		return asFailure(err)
	}),
}
