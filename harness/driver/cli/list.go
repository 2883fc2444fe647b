package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
)

// listFamilies prints each fault family with its description and variants. -v describes each variant
// instead, with examples. -json prints each nemesis.Usage.
func (d *Command) listFamilies(ctx context.Context) (checker.Verdict, error) {
	s, err := d.probeFaults(ctx)
	if err != nil {
		return "", err
	}
	if d.JSON {
		encoder := json.NewEncoder(d.Stdout)
		for _, v := range s.Usages {
			if err := encoder.Encode(v); err != nil {
				return "", err
			}
		}
		return checker.OK, nil
	}
	if !d.Verbose {
		d.printFamilies(s)
		return checker.OK, nil
	}
	for _, v := range nemesis.All().Variants() {
		d.printVariant(v, s)
	}
	return checker.OK, nil
}

// probeFaults returns a summary with the available variants and, if the flags request them, the
// usages. These are known only once the system has started, so it starts in a minimal run.
func (d *Command) probeFaults(ctx context.Context) (*harness.Summary, error) {
	c := d.Config
	c.Workload = harness.DefaultWorkload
	c.Nemesis = harness.DefaultNemesis
	c.Out = ""
	c.Duration = time.Millisecond
	c.ListUsages = d.JSON || d.Verbose
	if d.Executor != nil {
		s, err := d.Run(ctx, c)
		if err != nil {
			return nil, err
		}
		if s.Kind == known.KindInternal || s.Kind == known.KindNotStarted {
			return s, s.Err()
		}
		return s, nil
	}
	if c.System == nil {
		return new(harness.Summary), nil
	}

	run, err := harness.Prepare(c)
	if err != nil {
		return nil, err
	}
	s := run.Summary()
	if s.Verdict != checker.OK {
		err = errors.New(s.Reasons[0])
	}
	return s, errors.Join(err, run.Close())
}

// printFamilies prints one line for each family, given the result of probeFaults.
func (d *Command) printFamilies(s *harness.Summary) {
	const row = "%-15s  %-26s  %s"
	fmt.Fprintf(d.Stdout, row+"\n", "FAMILY", "EFFECT", "VARIANTS")
	for _, f := range nemesis.Families() {
		var variants []string
		for _, v := range f.Variants {
			_, name, _ := strings.Cut(v.Name, "/")
			if s.Available != nil && !s.Available.Includes(v.Name) {
				name = "(" + cmp.Or(name, "unavailable") + ")"
			}
			variants = append(variants, name)
		}
		fmt.Fprintln(d.Stdout, strings.TrimSpace(fmt.Sprintf(row, f.Name, f.About, strings.Join(variants, " "))))
	}
	fmt.Fprintln(d.Stdout, "\nSelect families or single variants, as in -nemesis=kill,conf-change/joint.")
	fmt.Fprintln(d.Stdout, "Those in parentheses are unavailable here; -v gives the reasons, and examples.")
}

// printVariant prints the examples of a variant, or the reason why it has none.
func (d *Command) printVariant(v nemesis.Variant, s *harness.Summary) {
	usages := xslices.Filter(s.Usages, func(u nemesis.Usage) bool { return u.Variant == v.Name })
	if len(usages) > 0 && !s.Available.Includes(v.Name) {
		fmt.Fprintln(d.Stdout, usages[0].Unavailable)
		return
	}
	fmt.Fprintln(d.Stdout, v.Name+": "+v.About)
	for _, u := range usages {
		if u.Unavailable != "" {
			fmt.Fprintf(d.Stdout, "  # %s is %s\n", u.Name, u.Unavailable)
		} else {
			example, _, _ := strings.Cut(u.Examples[0], "\n")
			fmt.Fprintln(d.Stdout, "  "+example)
		}
	}
}
