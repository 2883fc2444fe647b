package simtest

import (
	"fmt"
	"io"
	"math"
	"reflect"
	"strings"
	"time"
	"unicode"

	"ordeal/harness"
	"ordeal/nemesis"
)

// Explain prints what a run would do, without running it: the fault families that its seed draws and how
// often they strike, all knobs, and the schedule as text.
func Explain(h harness.Config, w io.Writer) error {
	cfg, err := Decode(h)
	if err != nil {
		return err
	}
	cfg.Bug = "" // it changes nothing that is printed, and may not be compiled in
	r := newRun(cfg)
	r.Knobs = h.Knobs
	defer r.Close()
	if err := r.Prepare(); err != nil {
		return err
	}
	fmt.Fprintf(w, "%s seed %d: %d stores, %d replicas, %d regions, %d clients, %v under faults\n", cfg.Workload,
		cfg.Seed,
		cfg.Stores, cfg.Replicas, cfg.Regions, cfg.Clients, cfg.Duration)
	r.explainFaults(w)
	fmt.Fprintln(w, "\nknobs:")
	eachKnob("", reflect.ValueOf(r.knobs), func(name, value string) { fmt.Fprintf(w, "  %-28s %s\n", name, value) })
	fmt.Fprintf(w, "\nschedule, %d faults:\n", len(r.Schedule))
	for _, e := range r.Schedule {
		fmt.Fprintf(w, "  %v\n", e)
	}
	return nil
}

// explainFaults prints the fault families of the run, and those that are left out.
func (r *run) explainFaults(w io.Writer) {
	if len(r.Plan.Shares) == 0 {
		fmt.Fprintln(w, "\nno faults are drawn")
		return
	}
	fmt.Fprintf(w, "\nfaults, one in %v on average:\n", r.Plan.Gap)
	in := map[string]bool{}
	for _, s := range r.Plan.Shares {
		in[s.Family] = true
		fmt.Fprintf(w, "  %-20s %3.0f %%  one in %v\n", s.Family, 100*s.Of, mean(r.Plan.Gap, s.Of))
	}
	for _, e := range r.Schedule {
		in[nemesis.FamilyOf(e.Fault)] = true // some come beside those that have a share
	}
	var out []string
	for _, name := range r.cfg.Nemesis {
		if !in[name] {
			out = append(out, name)
		}
	}
	if len(out) > 0 {
		fmt.Fprintf(w, "not in this run: %s\n", strings.Join(out, ", "))
	}
	for _, why := range r.Unavailable {
		fmt.Fprintf(w, "  %s\n", why)
	}
}

// mean is the mean time between two faults of a family with this share, to the millisecond.
func mean(gap time.Duration, share float64) time.Duration {
	return time.Duration(math.Round(gap.Seconds()/share*1000)) * time.Millisecond
}

// eachKnob calls f for every leaf field of a struct, with its path as the name.
func eachKnob(prefix string, v reflect.Value, f func(name, value string)) {
	for i := range v.NumField() {
		name := prefix + dashed(v.Type().Field(i).Name)
		switch field := v.Field(i); {
		case field.Kind() == reflect.Struct:
			eachKnob(name+".", field, f)
		default:
			f(name, knobText(field))
		}
	}
}

// knobText formats a value for people.
func knobText(v reflect.Value) string {
	switch {
	case v.Type() == reflect.TypeFor[time.Duration]():
		return time.Duration(v.Int()).String()
	case v.Kind() == reflect.Float64:
		return fmt.Sprintf("%.4g", v.Float())
	case v.Kind() == reflect.Slice:
		var parts []string
		for i := range v.Len() {
			parts = append(parts, knobText(v.Index(i)))
		}
		return "[" + strings.Join(parts, " ") + "]"
	}
	return fmt.Sprint(v)
}

// dashed turns a Go name into lower-case words with hyphens: logBytes becomes log-bytes.
func dashed(name string) string {
	var b strings.Builder
	for i, c := range name {
		if unicode.IsUpper(c) && i > 0 && !unicode.IsUpper(rune(name[i-1])) {
			b.WriteByte('-')
		}
		b.WriteRune(unicode.ToLower(c))
	}
	return b.String()
}
