package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"
)

// compare runs all pairs and prints the medians of each scenario when it finishes. A failed
// scenario does not stop the others. The errors of all failed pairs are joined in the result.
// Without -dir, the data is in a temporary directory that compare removes.
func compare(o options, chosen []scenario) (err error) {
	if o.dir == "" {
		o.dir, err = os.MkdirTemp("", "ordeal-bench-")
		if err != nil {
			return err
		}
		defer func() {
			removeErr := os.RemoveAll(o.dir)
			err = errors.Join(err, removeErr)
		}()
	}
	lines := json.NewEncoder(io.Discard)
	if o.jsonPath != "" {
		f, err := os.Create(o.jsonPath)
		if err != nil {
			return err
		}
		defer f.Close()
		lines = json.NewEncoder(f)
	}

	for _, sc := range chosen {
		sides := defaultSides(sc)
		switch {
		case o.sides != "":
			sides = strings.Split(o.sides, ",")
		case o.before != "":
			// Compare this build of our store with the earlier one.
			sides = []string{sides[0], sideBefore}
		}
		fmt.Printf("%s: %s\n", sc.Name, sc.description())
		var runs []*result
		for pair := 1; pair <= o.pairs; pair++ {
			got, pairErr := runPairWithRetries(o, sc, sides, pair)
			if pairErr != nil {
				fmt.Printf("  pair %d has no result: %v\n", pair, pairErr)
				err = errors.Join(err, pairErr)
			}
			for _, r := range got {
				if err := lines.Encode(r); err != nil {
					return err
				}
			}
			runs = append(runs, got...)
		}
		if len(runs) > 0 {
			printMedians(runs, sides)
		}
	}
	return err
}

// runPairWithRetries runs a pair, and retries it if other programs used the machine or a side
// failed. After o.retries retries it returns the last error, or keeps the disturbed pair and says
// so.
func runPairWithRetries(o options, sc scenario, sides []string, pair int) ([]*result, error) {
	for try := 0; ; try++ {
		got, err := runPair(o, sc, sides, pair)
		foreign := 0.0
		for _, r := range got {
			foreign = max(foreign, r.Foreign)
		}
		switch {
		case err != nil && try == o.retries:
			return nil, err
		case err != nil:
			fmt.Printf("  retrying pair %d: %v\n", pair, err)
			continue
		case foreign <= o.otherCoresMax:
			return got, nil
		case try == o.retries:
			fmt.Printf("  keeping pair %d, although other programs used up to %.2f cores\n", pair, foreign)
			return got, nil
		}
		fmt.Printf("  discarding pair %d: other programs used up to %.2f cores\n", pair, foreign)
	}
}

// runPair runs each side once, in order. Alternating between the sides exposes both to the same
// changes in the machine's speed.
func runPair(o options, sc scenario, sides []string, pair int) (got []*result, err error) {
	for _, s := range sides {
		r, err := runSide(o, sc, s)
		if err != nil {
			return nil, err
		}
		r.Pair = pair
		fmt.Printf("  pair %d %s\n", pair, r.line())
		got = append(got, r)
	}
	return got, nil
}

// sideBefore names an earlier build of this store.
const sideBefore = "before"

// diskSettle is the pause before a run, which lets the disk finish deleting the other side's files.
const diskSettle = 3 * time.Second

// runSide runs one side in a child process, with an empty data directory on an idle disk. A new
// process keeps the heap and the goroutines of one side from affecting the next. After a failure,
// the directory is left in place.
func runSide(o options, sc scenario, name string) (*result, error) {
	dir := filepath.Join(o.dir, name)
	if err := os.RemoveAll(dir); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	side := name
	if name == sideBefore {
		// The earlier build does not know that it is "before", and runs its own store.
		program = o.before
		side = defaultSides(sc)[0]
	}

	syscall.Sync()
	time.Sleep(diskSettle)
	cmd := exec.Command(program, "-child="+sc.Name, "-side="+side, "-dir="+dir, "-warm="+o.warmUp.String(),
		"-window="+o.window.String(), "-profile="+o.profile)
	cmd.Env = append(os.Environ(), fmt.Sprintf("GOMAXPROCS=%d", o.procs), fmt.Sprintf("GOGC=%d", o.gogc),
		profileDirEnv+"="+o.profile)
	var stdout, stderr bytes.Buffer
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("%s of %s: %w\n%s", name, sc.Name, err, stderr.String())
	}

	// Dragonboat logs to the standard output; the result is the last line.
	lines := strings.Split(strings.TrimSpace(stdout.String()), "\n")
	last := lines[len(lines)-1]
	r := &result{}
	if err := json.Unmarshal([]byte(last), r); err != nil {
		return nil, fmt.Errorf("%s of %s: no result in %q: %w", name, sc.Name, last, err)
	}
	r.Side = name
	if err := os.RemoveAll(dir); err != nil {
		return nil, err
	}
	return r, nil
}

// line formats the result for the progress output.
func (r *result) line() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%-10s", r.Side)
	for _, f := range r.Figures {
		fmt.Fprintf(&b, "  %s %s", f.Name, format(f.Value))
	}
	fmt.Fprintf(&b, "  (others %.2f cores, started in %.1f s)", r.Foreign, r.StartS)
	if r.Note != "" {
		b.WriteString("  " + r.Note)
	}
	return b.String()
}

// printMedians prints the medians of both sides and their ratio. The ratio is that of the first
// side to the second, and is printed only if there are two. runs must not be empty; its first
// result determines which figures are printed.
func printMedians(runs []*result, sides []string) {
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprint(table, "median\t")
	for _, s := range sides {
		fmt.Fprintf(table, "%s\t", s)
	}
	if len(sides) == 2 {
		fmt.Fprint(table, "ratio\t")
	}
	fmt.Fprintln(table)

	for _, f := range runs[0].Figures {
		fmt.Fprintf(table, "%s\t", f.Name)
		medians := make([]float64, len(sides))
		for i, s := range sides {
			medians[i] = medianOfFigure(runs, s, f.Name)
			fmt.Fprintf(table, "%s\t", format(medians[i]))
		}
		if len(medians) == 2 {
			fmt.Fprintf(table, "%.3f\t", medians[0]/medians[1])
		}
		fmt.Fprintln(table)
	}
	table.Flush()
	fmt.Println()
}

// medianOfFigure returns the median of the named figure in the runs of one side, or NaN if that
// side does not report it. Servers have figures that libraries lack.
func medianOfFigure(runs []*result, side, name string) float64 {
	var all []float64
	for _, r := range runs {
		i := slices.IndexFunc(r.Figures, func(f metric) bool { return f.Name == name })
		if r.Side == side && i >= 0 {
			all = append(all, r.Figures[i].Value)
		}
	}
	if len(all) == 0 {
		return math.NaN()
	}
	return median(all)
}

// median returns the median of v, which must not be empty. It sorts v.
func median(v []float64) float64 {
	slices.Sort(v)
	// For an odd length, both indexes are that of the middle element.
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}

// format formats v with at least three significant digits.
func format(v float64) string {
	switch {
	case v >= 100:
		return fmt.Sprintf("%.0f", v)
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.3f", v)
}
