package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"ordeal/cluster/journal"
	"ordeal/cluster/simtest"
	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/world/nodelog"
)

// lesson is something to watch in a small simulated run: what its nodes log is shown with an explanation of each step,
// and the source file in which it is made.
type lesson struct {
	Name, About string
	// regions and schedule make the run. The part that is shown begins with the first line of the event from, once the
	// schedule has begun, and ends with the last line of the event to that comes within takes.
	regions  int
	schedule string
	from, to string
	takes    time.Duration
}

var lessons = []lesson{
	{
		Name: "split", About: "one region becomes two",
		regions: 1, schedule: "+0.300s split region(0)\n",
		from: journal.AskedSplit, to: journal.Reported, takes: 100 * time.Millisecond,
	},
	{
		Name: "merge", About: "a region becomes part of its neighbour",
		regions: 2, schedule: "+0.300s merge region(0) left\n",
		from: journal.MergeProposed, to: journal.Reported, takes: 100 * time.Millisecond,
	},
	{
		Name: "election", About: "a leader's machine dies, and another replica takes over",
		regions: 1, schedule: "+0.300s for 2.000s kill store(1)\n",
		from: journal.Campaigned, to: journal.Elected, takes: time.Second,
	},
	{
		Name: "replace", About: "a machine stays away, and the placement driver replaces its replica",
		regions: 1, schedule: "+0.300s for 5.000s kill store(1)\n",
		from: journal.OperatorStarted, to: journal.OperatorEnded, takes: 4 * time.Second,
	},
}

// aboutWidth is how many characters a line of an explanation has.
const aboutWidth = 100

// lessonNames are those of all lessons.
func lessonNames() []string {
	return xslices.Map(lessons, func(l lesson) string { return l.Name })
}

// chaosBegins is before the first fault of a lesson's schedule, and after the cluster has started, in virtual time. The
// first region has all its replicas by then.
const chaosBegins = 400 * time.Millisecond

// config is the run of a lesson: four stores, three replicas, one client, and nothing drawn.
func (l *lesson) config() simtest.Config {
	return simtest.Config{
		Workload: "register", Seed: 1, Duration: l.takes + 2*time.Second, Stores: 4, Replicas: 3, Regions: l.regions,
		Clients: 1, Defaults: simtest.KnobGroups(), Schedule: l.schedule,
	}
}

// showLesson makes the run of a lesson and tells it.
func showLesson(name string, w io.Writer) error {
	i := slices.IndexFunc(lessons, func(l lesson) bool { return l.Name == name })
	if i < 0 {
		return harness.Usagef("explain %s: there is no such lesson: want one of %s", name, strings.Join(lessonNames(), ", "))
	}
	l := &lessons[i]
	lines, err := simtest.RunLogged(l.config())
	if err != nil {
		return err
	}
	shown := l.part(lines)
	if len(shown) == 0 {
		return fmt.Errorf("explain %s: the run has no line %q: its lesson has to be written anew", l.Name, l.from)
	}
	fmt.Fprintf(w, "%s: %s.\n"+
		"Four simulated stores, s1 to s4, and the placement driver, pd. The time is that of their world.\n", l.Name, l.About)
	told := map[string]bool{}
	for _, line := range shown {
		if s, known := steps[line.Event]; known && !told[line.Event] {
			told[line.Event] = true
			fmt.Fprintf(w, "\n%s\n  %s: %s\n\n", harness.Wrap(s.about, aboutWidth, 0), s.file, s.function)
		}
		fmt.Fprintln(w, line)
	}
	return nil
}

// part are the lines that a lesson is about.
func (l *lesson) part(lines []nodelog.Line) []nodelog.Line {
	first := slices.IndexFunc(lines, func(x nodelog.Line) bool {
		return x.Event == l.from && time.Duration(x.At) > chaosBegins
	})
	if first < 0 {
		return nil
	}
	last := first
	for i, x := range lines[first:] {
		if x.Event == l.to && x.At.Sub(lines[first].At) <= l.takes {
			last = first + i
		}
	}
	return lines[first : last+1]
}
