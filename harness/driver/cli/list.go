package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/nemesis"
)

// listFamilies prints each fault family with its description, or with the reason why the system
// does not support it. -v adds the variants of the other families, each with an example. -json
// prints each nemesis.Variant instead.
func (d *Command) listFamilies(ctx context.Context) (checker.Verdict, error) {
	s, err := d.probeFaults(ctx)
	if err != nil {
		return "", err
	}
	if d.JSON {
		encoder := json.NewEncoder(d.Stdout)
		for _, v := range s.Variants {
			if err := encoder.Encode(v); err != nil {
				return "", err
			}
		}
		return checker.OK, nil
	}
	for _, f := range nemesis.Families() {
		d.printFamily(f, s)
	}
	return checker.OK, nil
}

// probeFaults returns a summary with the unavailable families and, if the flags request them, the
// variants. These are known only once the system has started, so it starts in a minimal run.
func (d *Command) probeFaults(ctx context.Context) (*harness.Summary, error) {
	c := d.Config
	c.Workload = harness.DefaultWorkload
	c.Nemesis = harness.DefaultNemesis
	c.Out = ""
	c.Duration = time.Millisecond
	c.ListVariants = d.JSON || d.Verbose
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

// printFamily prints the lines of one family, given the result of probeFaults.
func (d *Command) printFamily(f nemesis.Family, s *harness.Summary) {
	for _, reason := range s.Unavailable {
		// Each reason starts with the name of its family.
		if strings.HasPrefix(reason, f.Name+" ") {
			fmt.Fprintln(d.Stdout, reason)
			return
		}
	}
	fmt.Fprintln(d.Stdout, f.Name+": "+f.About)
	for _, v := range s.Variants {
		switch {
		case v.Family != f.Name:
		case v.Unavailable != "":
			fmt.Fprintf(d.Stdout, "  # %s is %s\n", v.Name, v.Unavailable)
		default:
			example, _, _ := strings.Cut(v.Examples[0], "\n")
			fmt.Fprintln(d.Stdout, "  "+example)
		}
	}
}
