package runner

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"ordeal/cluster/simtest"
	"ordeal/harness"
	"ordeal/nemesis"
)

// maker makes the runs of a night.
type maker interface {
	Run(ctx context.Context, cfg simtest.Config, progress func(simtest.Progress)) (*simtest.Summary, error)
	Close()
}

// systemTrials makes trials of a real system in simulated time, each by `ordeal test`.
type systemTrials struct {
	// program is this one, and system what it tries, as `ordeal test` takes it.
	program, system string
	// built says that a trial has built all programs, and others need not look whether they are up to date.
	built atomic.Bool
}

// stopMax is how long a trial may take to end when the night does.
const stopMax = 10 * time.Second

// Run makes a trial. Its files go to cfg.Out, if that is set.
func (s *systemTrials) Run(ctx context.Context, cfg simtest.Config, _ func(simtest.Progress)) (*simtest.Summary, error) {
	out, err := os.MkdirTemp("", "ordeal-night")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(out)
	args := []string{"test", s.system, "-simulated", "-shrink=0", "-out=" + out, "-workload=" + cfg.Workload,
		fmt.Sprint("-seed=", cfg.Seed), fmt.Sprint("-duration=", cfg.Duration), fmt.Sprint("-clients=", cfg.Clients)}
	if len(cfg.Nemesis) < len(nemesis.Families()) {
		args = append(args, "-nemesis="+strings.Join(cfg.Nemesis, ","))
	}
	cmd := exec.CommandContext(ctx, s.program, args...)
	cmd.Env = os.Environ()
	if s.built.Load() {
		cmd.Env = append(cmd.Env, harness.BuiltVariable+"=1")
	}
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(os.Interrupt) }, stopMax
	printed, failed := cmd.CombinedOutput()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	folder := filepath.Join(out, cfg.Name())
	sum := simtest.Summary{Flags: cfg.Flags()}
	if err := harness.ReadSummary(folder, &sum.Summary); err != nil {
		return nil, fmt.Errorf("ordeal %s left no result: %w\n%s", strings.Join(args, " "), errors.Join(failed, err), printed)
	}
	s.built.Store(true)
	if sum.RunDir = cfg.Out; cfg.Out == "" {
		return &sum, nil
	}
	return &sum, errors.Join(os.RemoveAll(cfg.Out), os.CopyFS(cfg.Out, os.DirFS(folder)))
}

// Close has nothing to do: each trial ends its own processes.
func (*systemTrials) Close() {}
