package simtest

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
)

// Explain writes the plan of a run to w without executing it: the episodes that the seed selects,
// all knobs, the phases, and the fault schedule.
// It returns a usage error if h is invalid. The output looks like this:
//
//	register seed 1: 9 stores, 3 replicas, 4 regions, 8 clients, 10s under faults
//
//	episodes, with their patterns and the families of their independent faults:
//	    0.000s  chain  split, partition
//
//	knobs:
//	  log-entries  128
//
//	phases after healing:
//	  time-to-hibernate
//
//	schedule, 51 faults:
//	  +0.411s merge region(0) left
func Explain(h harness.Config, w io.Writer) error {
	cfg, err := Decode(h)
	if err != nil {
		return err
	}
	cfg.Bug = "" // it does not affect the output, and may not be compiled in
	r := newRun(cfg)
	// Config does not hold the flags that override the generated traffic.
	r.Knobs = h.Knobs
	defer r.Close()
	// Prepare generates the knobs and the schedule, but does not run the simulation.
	if err := r.Prepare(); err != nil {
		return err
	}
	fmt.Fprintf(w, "%s seed %d: %d stores, %d replicas, %d regions, %d clients, %v under faults\n",
		cfg.Workload, cfg.Seed,
		cfg.Stores, cfg.Replicas, cfg.Regions, cfg.Clients, cfg.Duration)
	r.explainFaults(w)
	fmt.Fprintln(w, "\nsettings:")
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for name, value := range r.knobs.All() {
		fmt.Fprintf(table, "  %s\t%+v\n", name, value)
	}
	table.Flush()
	r.explainPhases(w)
	fmt.Fprintf(w, "\nschedule, %d faults:\n", len(r.Schedule))
	for _, e := range r.Schedule {
		fmt.Fprintf(w, "  %v\n", e)
	}
	return nil
}

// explainPhases prints the selected phases, each with its own faults if it has a schedule.
func (r *run) explainPhases(w io.Writer) {
	fmt.Fprintln(w, "\nphases after healing:")
	for _, p := range r.phases() {
		if !p.selected {
			continue
		}
		fmt.Fprintf(w, "  %s\n", p.name)
		if p.faults == nil {
			continue
		}
		for _, e := range p.faults() {
			fmt.Fprintf(w, "    %v\n", e)
		}
	}
}

// explainFaults prints the episodes of the run, and the requested families that it omits.
func (r *run) explainFaults(w io.Writer) {
	if len(r.Plan.Episodes) == 0 {
		fmt.Fprintln(w, "\nno random faults")
		return
	}
	fmt.Fprintln(w, "\nepisodes, with their patterns and the families of their independent faults:")
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, e := range r.Plan.Episodes {
		line := fmt.Sprintf("  %7.3fs\t%s\t%s", e.From.Seconds(), e.Pattern, strings.Join(e.Families, ", "))
		fmt.Fprintln(table, strings.TrimRight(line, "\t"))
	}
	table.Flush()
	in := map[string]bool{}
	for _, e := range r.Schedule {
		in[nemesis.FamilyOf(e.Fault)] = true
	}
	out := xslices.Filter(r.cfg.Nemesis, func(name string) bool { return !in[name] })
	if len(out) > 0 {
		fmt.Fprintf(w, "not in this run: %s\n", strings.Join(out, ", "))
	}
	for _, why := range r.Unavailable {
		fmt.Fprintf(w, "  %s\n", why)
	}
}
