package simtest

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis/fault"
	"ordeal/workloads"
)

// Explain writes the plan of a run to w without executing it: the episodes that the seed selects,
// all knobs, the checks, and the faults and steps in the form that -schedule accepts.
// It returns a usage error if h is invalid. The output looks like this:
//
//	register seed 1: 9 stores, 3 replicas, 4 regions, 8 clients, 10s under faults
//
//	episodes, with their patterns and the variants of their independent faults:
//	    0.000s  chain  split, partition
//
//	settings:
//	  log-entries  128
//
//	checks of the quiescent cluster:
//	  time-to-hibernate
//
//	plan, 51 faults and 7 steps:
//	  +0.411s merge region(0) left
//	  then contention seed(4711)
func Explain(h runs.Config, w io.Writer) error {
	cfg, err := state.Decode(h)
	if err != nil {
		return err
	}
	cfg.Bug = "" // it does not affect the output, and may not be compiled in
	dry := cfg.Encode()
	if cfg.Workload == workloads.PD {
		return explainPD(dry, w)
	}
	dry.Knobs = h.Knobs // Config does not hold the flags that override the generated traffic
	r := assembleRun(cfg)
	prepared, err := r.prepare(dry)
	if err != nil {
		return err
	}
	defer prepared.Close()
	fmt.Fprintf(w, "%s seed %d: %d stores, %d replicas, %d regions, %d clients, %v under faults\n",
		cfg.Workload, cfg.Seed,
		cfg.Stores, cfg.Replicas, cfg.Regions, cfg.Clients, cfg.Duration)
	r.explainFaults(w, prepared.Summary().Unavailable)
	fmt.Fprintln(w, "\nsettings:")
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for name, value := range r.Knobs.All() {
		fmt.Fprintf(table, "  %s\t%+v\n", name, value)
	}
	for _, name := range cfg.Pins.Names() {
		fmt.Fprintf(table, "  %s\t%s (pinned)\n", name, cfg.Pins[name])
	}
	table.Flush()
	r.explainChecks(w)
	plan := r.Plan
	fmt.Fprintf(w, "\nplan, %s and %s:\n",
		phrase.Plural(len(plan.Entries()), "fault"), phrase.Plural(len(plan.Steps), "step"))
	for line := range strings.Lines(plan.String()) {
		fmt.Fprint(w, "  ", line)
	}
	return nil
}

// explainChecks prints the named checks of the phase Quiet.
func (r *run) explainChecks(w io.Writer) {
	fmt.Fprintln(w, "\nchecks of the quiescent cluster:")
	for _, part := range r.quietParts() {
		if c, _ := part.(harness.Check); c.Name != "" {
			fmt.Fprintf(w, "  %s\n", c.Name)
		}
	}
}

// explainFaults prints the episodes of the run, and the requested families that it omits.
// unavailable holds the reasons why requested faults cannot occur in this run.
func (r *run) explainFaults(w io.Writer, unavailable []string) {
	if len(r.episodes) == 0 {
		fmt.Fprintln(w, "\nno random faults during the workload")
		return
	}
	fmt.Fprintln(w, "\nepisodes, with their patterns and the variants of their independent faults:")
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, e := range r.episodes {
		line := fmt.Sprintf("  %7.3fs\t%s\t%s", e.From.Seconds(), e.Pattern, strings.Join(e.Variants, ", "))
		fmt.Fprintln(table, strings.TrimRight(line, "\t"))
	}
	table.Flush()
	scheduled := map[string]bool{}
	for _, e := range r.Plan.Schedule {
		scheduled[r.Config.Nemesis.NameFor(fault.VariantOf(e.Fault))] = true
	}
	omitted := xslices.Filter(r.Config.Nemesis, func(name string) bool { return !scheduled[name] })
	if len(omitted) > 0 {
		fmt.Fprintf(w, "not in this schedule: %s\n", strings.Join(omitted, ", "))
	}
	for _, why := range unavailable {
		fmt.Fprintf(w, "  %s\n", why)
	}
}
