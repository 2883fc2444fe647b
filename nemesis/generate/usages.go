package generate

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
)

// Usage is a form of a fault with one choice of its words. Its faults differ only in their nodes,
// numbers, times and names.
type Usage struct {
	// Variant is the name of the form's variant.
	Variant string `json:"variant"`
	// Name has placeholders for the other fields, as in "crash-on new-leader STORES process".
	Name string `json:"name"`
	// Unavailable is the reason why the system does not support the usage, or "".
	Unavailable string `json:"unavailable,omitempty"`
	// Examples holds the texts of up to examplesMax schedules, and is empty only if the usage
	// is unavailable. Each starts with a fault of the usage at time 0. A second fault may bring
	// about the event that the first waits for.
	Examples []string `json:"examples,omitempty"`
}

const (
	// examplesMax bounds Usage.Examples.
	examplesMax = 8
	// exampleSamples is the number of faults of each variant among which examples are chosen.
	exampleSamples = 2000
	// exampleElections is the length of the run for which examples are generated, in election times.
	exampleElections = 12
)

// Usages returns the usages of all variants and of conditions, for a cluster with the given number of
// stores. rng determines the examples.
func Usages(rng *rand.Rand, stores int, opts fault.Options) (all []Usage) {
	election := target.ElectionOf(opts.Target)
	g := newGenerator(rng, nemesis.All(), exampleElections*election, stores, opts)
	for _, variant := range append(slices.Clip(catalog.Variants), catalog.Conditions) {
		unavailable := variant.Unavailable(stores, opts)
		var generated map[string][]string
		if unavailable != "" {
			unavailable = variant.Name + " " + unavailable
		} else if variant.IsGenerated() {
			generated = g.examplesByUsage(variant)
		}
		if unavailable != "" && !slices.ContainsFunc(variant.Forms, func(m fault.Form) bool { return !m.Written }) {
			all = append(all, Usage{Variant: variant.Name, Name: variant.Name, Unavailable: unavailable})
		}
		for i := range variant.Forms {
			m := &variant.Forms[i]
			if m.Written {
				continue
			}
			for _, f := range m.PlainFaults(election/2, catalog.Split{}) {
				v := Usage{Variant: variant.Name, Name: m.Usage(f), Unavailable: unavailable}
				if v.Unavailable == "" && stores < m.StoresMin {
					v.Unavailable = fmt.Sprintf("not available here: it needs %d stores", m.StoresMin)
				}
				if v.Unavailable == "" {
					v.Examples, v.Unavailable = g.examplesOf(f, generated[v.Name])
				}
				all = append(all, v)
			}
		}
	}
	return all
}

// examplesByUsage generates faults of an available variant, and returns them by Usage.Name.
func (g *generator) examplesByUsage(variant fault.Variant) map[string][]string {
	examples := map[string][]string{}
	for range exampleSamples {
		f := variant.Generate(g.Dice)
		if !g.allows(f) {
			continue
		}
		named := f
		if catalog.IsInterruption(f) {
			named = fault.UnwrapWhen(f)
		}
		name := fault.FormOf(named).Usage(named)
		if len(examples[name]) == examplesMax {
			continue
		}
		if text := g.example(f); text != "" && !slices.Contains(examples[name], text) {
			examples[name] = append(examples[name], text)
		}
	}
	return examples
}

// examplesOf returns the generated examples of a usage. If there are none, it returns the plain
// fault, which only a written schedule can then contain, or the reason why that is unavailable.
func (g *generator) examplesOf(plain fault.Fault, generated []string) (examples []string, unavailable string) {
	if len(generated) > 0 {
		return generated, ""
	}
	if reason := g.Options.UnsupportedReason(plain); reason != "" {
		return nil, reason
	}
	crash, ok := plain.(catalog.CrashAt)
	if !ok || crash.Point == "" {
		return []string{g.example(plain)}, ""
	}

	// Schedules for real servers select failpoints by a mask, but a user may also name one.
	canCrash := func(name string) bool { return !strings.HasPrefix(name, target.ErrorPrefix) }
	points := xslices.Filter(target.FailpointsOf(g.Options.Target), canCrash)
	if crash.Act.Kind == target.ActError {
		points = g.Options.ErrorPoints
	}
	if len(points) == 0 {
		return nil, "not available here: this system has no such failpoint"
	}
	for _, crash.Point = range points[:min(len(points), examplesMax)] {
		examples = append(examples, g.example(crash))
	}
	return examples, ""
}

// example returns the text of a schedule with f and its cause, or "" if f does not fit in the run.
func (g *generator) example(f fault.Fault) string {
	g.timedEntries = nil // examples do not overlap each other
	usual := func(low, high, remaining time.Duration) time.Duration {
		return min(max(low, min(high, 2*g.Election())), remaining)
	}
	e, ok := g.entryOf(f, 0, usual)
	if !ok {
		return ""
	}
	return g.withCause(e).String()
}
