package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/harness"
	"ordeal/harness/driver"
	"ordeal/workloads"
)

// allWorkloads is the value of -workload that selects every workload that the system supports.
const allWorkloads = "all"

// OmitUnsupported removes the workloads whose calls the client lacks from -workload=all. It performs
// a minimal run, because the client may exist only while the system runs. A driver with a Prepare or
// an Executor must call it itself, unless it knows the workloads by other means.
func (d *Command) OmitUnsupported(ctx context.Context) error {
	if d.Workload != allWorkloads || d.ReplayPath != "" || d.Nemesis == ListValue {
		return nil
	}
	s, err := d.Run(ctx, harness.Config{
		System:       d.System,
		Wall:         d.Wall,
		Workload:     harness.DefaultWorkload,
		Nemesis:      driver.NoFaults,
		Seed:         d.Seed,
		Duration:     time.Millisecond,
		Clients:      1,
		Unhealed:     true,
		StartTimeout: d.StartTimeout,
	})
	if err != nil {
		return err
	}
	// If the system has not started, the list is empty, and the runs will report the reason.
	lacks := func(name string) bool { return s.Supported != nil && !slices.Contains(s.Supported, name) }
	if slices.ContainsFunc(d.Workloads(), lacks) {
		d.Workload = strings.Join(slices.DeleteFunc(d.Workloads(), lacks), ",")
	}
	return nil
}

// CheckWorkloads validates the selected workloads, and the flags that depend on them.
func (d *Command) CheckWorkloads() error {
	fs := d.FlagSet
	// An isolation level needs a workload with transactions, and -readers one on keys and values.
	transactions := d.Workload == allWorkloads // includes txn if the system supports it
	keyValue := false
	for i, name := range d.Workloads() {
		load, err := workloads.ByName(name)
		if err != nil {
			return fmt.Errorf("-workload=%s: %w", d.Workload, err)
		}
		if slices.Contains(d.Workloads()[:i], name) {
			return fmt.Errorf("-workload=%s: %s is listed twice", d.Workload, name)
		}
		if _, err := d.ConfigFor(name, d.Seed).Loads(); err != nil {
			return fmt.Errorf("-with=%s: %w", strings.Join(d.Companions, ","), err)
		}
		transactions = transactions || load.Transactions
		keyValue = keyValue || load.IsKeyValue()
	}

	return cmp.Or(
		RejectFlags(fs, d.choseIsolation && !transactions, "without -workload=txn", "consistency"),
		RejectFlags(fs, !keyValue, "to -workload="+d.Workload, "readers"))
}
