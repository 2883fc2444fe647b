package main

import (
	"fmt"
	"io"
	"os"
	"slices"
	"text/tabwriter"
	"time"
)

// progressInterval is the time between two progress messages of a long step.
const progressInterval = 10 * time.Second

// started is the time at which the program started.
var started = time.Now()

// progress prints a line to standard error.
func progress(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "%5.0f s  %s\n", time.Since(started).Seconds(), fmt.Sprintf(format, args...))
}

// costRatioMax is the highest acceptable ratio of a cost to that of the baseline. It is generous,
// because each side runs only once.
const costRatioMax = 1.5

// metric names a figure, and may limit it. A limit of 0 means none.
type metric struct {
	name            string
	atLeast, atMost float64
	// relative applies the limits to the figure's ratio to that of the baseline.
	relative bool
}

// result holds the outcome of a scenario for one build.
type result struct {
	// metrics holds the metrics that were recorded, in order.
	metrics []metric
	figures map[metric]float64
	// err is nil if the scenario has finished and all its checks have passed.
	err error
}

func (r *result) record(m metric, figure float64) {
	if r.figures == nil {
		r.figures = map[metric]float64{}
	}
	r.metrics = append(r.metrics, m)
	r.figures[m] = figure
}

// note records a figure without limits.
func (r *result) note(name string, figure float64) { r.record(metric{name: name}, figure) }

// format returns a figure as text, or a dash if it was not measured.
func (r *result) format(m metric) string {
	figure, ok := r.figures[m]
	switch {
	case !ok:
		return "-"
	case figure >= 100:
		return fmt.Sprintf("%.0f", figure)
	case figure > 0 && figure < 1:
		return fmt.Sprintf("%.3f", figure)
	}
	return fmt.Sprintf("%.2f", figure)
}

// report prints the results of a scenario side by side. It reports whether the build has finished
// within all limits. baseline is empty if there is none.
func report(out io.Writer, name string, build, baseline *result) (ok bool) {
	ok = build.err == nil
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "%s\tbuild\tbaseline\tratio\tlimit\n", name)
	metrics := slices.Clone(build.metrics)
	for _, m := range baseline.metrics {
		if !slices.Contains(metrics, m) {
			metrics = append(metrics, m)
		}
	}
	for _, m := range metrics {
		figure, measured := build.figures[m]
		ratio := "-"
		if base := baseline.figures[m]; measured && base > 0 {
			ratio = fmt.Sprintf("%.2fx", figure/base)
			if m.relative {
				figure /= base
			}
		} else if m.relative {
			measured = false
		}
		verdict, met := m.check(figure, measured)
		if met && build.err != nil {
			verdict, _ = m.check(figure, false /* measured */) // an unfinished run may still miss the limit
		}
		ok = ok && met
		fmt.Fprintf(table, "  %s\t%s\t%s\t%s\t%s\n", m.name, build.format(m), baseline.format(m), ratio, verdict)
	}
	table.Flush()
	if build.err != nil {
		fmt.Fprintf(out, "  build: FAIL: %v\n", build.err)
	}
	if baseline.err != nil {
		fmt.Fprintf(out, "  baseline: %v\n", baseline.err)
	}
	fmt.Fprintln(out)
	return ok
}

// check describes the limit of m and whether figure meets it. It returns false only if a measured
// figure misses the limit.
func (m metric) check(figure float64, measured bool) (verdict string, met bool) {
	switch {
	case m.atMost > 0:
		verdict, met = fmt.Sprint("≤ ", m.atMost), figure <= m.atMost
	case m.atLeast > 0:
		verdict, met = fmt.Sprint("≥ ", m.atLeast), figure >= m.atLeast
	default:
		return "", true
	}
	if m.relative {
		verdict += "x"
	}
	switch {
	case !measured:
		return verdict + " not checked", true
	case met:
		return verdict + " ok", true
	}
	return verdict + " MISSED", false
}
