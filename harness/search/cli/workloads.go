package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/internal/phrase"
	"ordeal/workloads"
)

// allWorkloads is the value of -workload that selects every workload that the system supports.
const allWorkloads = "all"

// OmitUnsupported removes the workloads whose calls the client lacks from -workload=all. It
// performs a minimal run, because the client may exist only while the system runs. A searcher with
// a Prepare or an Executor must call it itself, unless it knows the workloads by other means.
func (cmd *Command) OmitUnsupported(ctx context.Context) error {
	if cmd.Workload != allWorkloads || cmd.ReplayPath != "" || cmd.Nemesis == ListValue {
		return nil
	}
	s, err := cmd.Run(ctx, runs.Config{
		Wall:         cmd.Wall,
		Workload:     runs.DefaultWorkload,
		Nemesis:      search.NoFaults,
		Seed:         cmd.Seed,
		Duration:     time.Millisecond,
		Clients:      1,
		Unhealed:     true,
		StartTimeout: cmd.StartTimeout,
	})
	if err != nil {
		return err
	}
	// If the system has not started, the list is empty, and the runs will report the reason.
	lacks := func(name string) bool { return s.Supported != nil && !slices.Contains(s.Supported, name) }
	if slices.ContainsFunc(cmd.Workloads(), lacks) {
		cmd.Workload = strings.Join(slices.DeleteFunc(cmd.Workloads(), lacks), ",")
	}
	return nil
}

// CheckWorkloads validates the selected workloads, and the flags that depend on them.
func (cmd *Command) CheckWorkloads() error {
	transactions := cmd.Workload == allWorkloads // includes txn if the system supports it
	for i, name := range cmd.Workloads() {
		load, err := workloads.ByName(name)
		if err != nil && cmd.OwnWorkloads != nil {
			err = fmt.Errorf("unknown workload %q %s", name, phrase.Suggest(name, cmd.OwnWorkloads))
		}
		if err != nil {
			return fmt.Errorf("-workload=%s: %w", cmd.Workload, err)
		}
		if slices.Contains(cmd.Workloads()[:i], name) {
			return fmt.Errorf("-workload=%s: %s is listed twice", cmd.Workload, name)
		}
		transactions = transactions || load.Transactions
	}
	return RejectFlags(cmd.FlagSet, cmd.choseIsolation && !transactions, "without -workload=txn", "consistency")
}
