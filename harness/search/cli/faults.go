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
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/generate"
)

// listFamilies prints each fault family with its description and variants. -v describes each
// variant instead, with examples. -json prints each generate.Usage.
func (cmd *Command) listFamilies(ctx context.Context) (checker.Verdict, error) {
	s, err := cmd.probeFaults(ctx)
	if err != nil {
		return "", err
	}
	if cmd.JSON {
		encoder := json.NewEncoder(cmd.Stdout)
		for _, v := range s.Usages {
			if err := encoder.Encode(v); err != nil {
				return "", err
			}
		}
		return checker.OK, nil
	}
	if !cmd.Verbose {
		cmd.printFamilies(s)
		return checker.OK, nil
	}
	for _, v := range nemesis.All().Variants() {
		cmd.printVariant(v, s)
	}
	return checker.OK, nil
}

// probeFaults returns a summary with the available variants and, if the flags request them, the
// usages. These are known only once the system has started, so it starts in a minimal run.
func (cmd *Command) probeFaults(ctx context.Context) (*runs.Summary, error) {
	c := cmd.Config
	c.Workload = runs.DefaultWorkload
	c.Nemesis = runs.DefaultNemesis
	c.Out = ""
	c.Duration = time.Millisecond
	c.ListUsages = cmd.JSON || cmd.Verbose
	if cmd.Executor != nil {
		s, err := cmd.Run(ctx, c)
		if err != nil {
			return nil, err
		}
		if s.IsAborted() || s.Kind == known.KindNotStarted {
			return s, s.Err()
		}
		return s, nil
	}
	if cmd.System == nil {
		return new(runs.Summary), nil
	}

	run, err := harness.Prepare(harness.Config{Config: c, System: cmd.System})
	if err != nil {
		return nil, err
	}
	s := run.Summary()
	if s.Verdict != checker.OK {
		err = errors.New(s.Reasons[0])
	}
	return s, errors.Join(err, run.Close())
}

// familiesWidth is the width at which the variants of a family are wrapped.
const familiesWidth = 100

// printFamilies prints one row for each family, given the result of probeFaults.
func (cmd *Command) printFamilies(s *runs.Summary) {
	const row = "%-15s  %-26s  %s"
	fmt.Fprintf(cmd.Stdout, row+"\n", "FAMILY", "EFFECT", "VARIANTS")
	indent := len(fmt.Sprintf(row, "", "", ""))
	for _, f := range catalog.Families {
		var variants []string
		for _, v := range f.Variants {
			_, name, _ := strings.Cut(v.Name, "/")
			if s.Available != nil && !s.Available.Includes(v.Name) {
				name = "(" + cmp.Or(name, "unavailable") + ")"
			}
			variants = append(variants, name)
		}
		wrapped := search.Wrap(strings.Join(variants, " "), familiesWidth-indent, indent)
		fmt.Fprintln(cmd.Stdout, strings.TrimSpace(fmt.Sprintf(row, f.Name, f.About, wrapped)))
	}
	fmt.Fprintln(cmd.Stdout, "\nSelect families or single variants, as in -nemesis=kill,conf-change/joint.")
	fmt.Fprintln(cmd.Stdout, "Those in parentheses are unavailable here; -v gives the reasons, and examples.")
}

// printVariant prints the examples of a variant, or the reason why it has none.
func (cmd *Command) printVariant(v fault.Variant, s *runs.Summary) {
	usages := xslices.Filter(s.Usages, func(u generate.Usage) bool { return u.Variant == v.Name })
	if len(usages) > 0 && !s.Available.Includes(v.Name) {
		fmt.Fprintln(cmd.Stdout, usages[0].Unavailable)
		return
	}
	fmt.Fprintln(cmd.Stdout, v.Name+": "+v.About)
	for _, u := range usages {
		if u.Unavailable != "" {
			fmt.Fprintf(cmd.Stdout, "  # %s is %s\n", u.Name, u.Unavailable)
		} else {
			example, _, _ := strings.Cut(u.Examples[0], "\n")
			fmt.Fprintln(cmd.Stdout, "  "+example)
		}
	}
}
