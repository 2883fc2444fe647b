package driver

import (
	"context"
	"slices"
	"strings"
	"time"

	"ordeal/harness"
)

// OmitUnsupported removes the workloads whose calls the client lacks from -workload=all. It performs
// a minimal run, because the client may exist only while the system runs. A driver with a Prepare or
// an Executor must call it itself, unless it knows the workloads by other means.
func (d *Driver) OmitUnsupported(ctx context.Context) error {
	if d.Workload != "all" || d.ReplayPath != "" || d.Nemesis == ListValue {
		return nil
	}
	s, err := d.Run(ctx, harness.Config{
		System:       d.System,
		Wall:         d.Wall,
		Workload:     harness.DefaultWorkload,
		Nemesis:      "none",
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
