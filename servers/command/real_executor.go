package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"time"

	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/sandbox"
	"ordeal/servers"
	"ordeal/servers/internal/assembly"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/setup"
	"ordeal/servers/internal/tuning"
	"ordeal/servers/internal/wait"
	"ordeal/workloads"
)

// A run in real time has many goroutines, including those of client libraries, and a panic in any
// of them ends its process. Each run therefore has a process of its own, in a nested sandbox that
// removes its nodes and its network. That process has the command line of the search, so that it
// selects the same adapter. The two exchange JSON files in a job directory.

// jobVariable holds the job directory in the process of a run in real time.
const jobVariable = "ORDEAL_JOB"

// Files in a job directory, in addition to runs.CrashFile.
const (
	// jobFile holds the realJob.
	jobFile = "job.json"
	// progressFile holds the latest runs.Progress.
	progressFile = "progress.json"
	// resultFile holds the realResult.
	resultFile = "result.json"
)

// progressPollInterval is the interval for reading progressFile.
const progressPollInterval = 200 * time.Millisecond

// realJob describes a run in real time.
type realJob struct {
	Config runs.Config
	// The JSON of a Config omits its fields with these names.
	Files   runs.Files
	Subject runs.Subject
	// ReportsProgress requests progressFile.
	ReportsProgress bool

	// The remaining fields are those of the command that the run, or the check of the setup, may
	// change.
	Settings servers.Settings
	Upgrade  *machines.Upgrade
	Net      string
	Without  layerNames
}

// realResult is the outcome of a realJob. It may have both a summary and an error.
type realResult struct {
	Summary *runs.Summary
	// Script is Summary.Script, which the JSON of a summary omits.
	Script *workloads.Script
	// Err is the text of the error, or "".
	Err string
	// Usage is set if Err is a usage error.
	Usage bool
}

// realExecutor performs runs in real time, one at a time.
type realExecutor struct {
	*command
	box *sandbox.Sandbox
}

// Run implements runs.Executor.
func (e realExecutor) Run(ctx context.Context, c runs.Config) (*runs.Summary, error) {
	dir, err := os.MkdirTemp("", "job-") // the sandbox removes TMPDIR
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	var upgrade *machines.Upgrade
	if e.Upgrade != nil {
		upgrade = new(*e.Upgrade)
		upgrade.Settings = tuning.PinnedFor(upgrade.Settings, c)
	}
	err = writeJobFile(dir, jobFile, realJob{
		Config:          c,
		Files:           c.Files,
		Subject:         c.Subject,
		ReportsProgress: c.OnProgress != nil,
		Settings:        tuning.PinnedFor(e.Settings, c),
		Upgrade:         upgrade,
		Net:             e.net,
		Without:         e.without,
	})
	if err != nil {
		return nil, err
	}

	stop := wait.Background(ctx, func(ctx context.Context) {
		for c.OnProgress != nil && wait.Sleep(ctx, progressPollInterval) {
			var p runs.Progress
			if err := readJobFile(dir, progressFile, &p); err == nil { // it is missing at first
				c.OnProgress(p)
			}
		}
	})
	defer stop()
	code, err := e.box.RunNested(ctx, jobVariable+"="+dir)
	if err != nil {
		return nil, err
	}
	return readResult(ctx, dir, code)
}

// readResult returns the outcome of a job whose process has exited with the given code.
func readResult(ctx context.Context, dir string, code int) (*runs.Summary, error) {
	var r realResult
	if err := readJobFile(dir, resultFile, &r); err != nil {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		stacks, _ := os.ReadFile(filepath.Join(dir, runs.CrashFile)) // a killed process leaves none
		return nil, fmt.Errorf("the process of the run died with exit code %d: %s",
			code, strings.TrimSpace(string(stacks)))
	}
	if r.Summary != nil {
		r.Summary.Script = r.Script
	}
	switch {
	case r.Usage:
		return nil, runs.Usagef("%s", r.Err)
	case r.Err != "":
		return r.Summary, errors.New(r.Err)
	}
	return r.Summary, nil
}

// performJob performs the run in a job directory. On success it returns a cli.Exit.
func (c *command) performJob(ctx context.Context, dir string, box *sandbox.Sandbox) error {
	crashes, err := os.Create(filepath.Join(dir, runs.CrashFile))
	if err != nil {
		return err
	}
	defer crashes.Close()
	if err := debug.SetCrashOutput(crashes, debug.CrashOptions{}); err != nil {
		return err
	}
	var job realJob
	if err := readJobFile(dir, jobFile, &job); err != nil {
		return err
	}

	c.Settings = job.Settings
	c.Upgrade = job.Upgrade
	c.Election = job.Config.Election
	c.net = job.Net
	c.without = job.Without
	c.selectFeatures(box.Features)
	system := assembly.New(c.Config)

	run := job.Config
	run.Wall = true
	run.Files = job.Files
	run.Subject = job.Subject
	if job.ReportsProgress {
		run.OnProgress = func(p runs.Progress) { _ = writeJobFile(dir, progressFile, p) } // only for display
	}

	stop := wait.Background(ctx, func(ctx context.Context) {
		isFirstCheck := setup.IsPlanned(run) && (run.Out == "" || filepath.Base(run.Out) == checkDir)
		if isFirstCheck && wait.Sleep(ctx, machines.SlowStart) {
			system.Startup.ExplainWait(c.status)
		}
	})
	sum, err := harness.Execute(harness.Config{Config: run, System: system})
	stop()
	if err := writeJobFile(dir, resultFile, newResult(sum, err)); err != nil {
		return err
	}
	return cli.Exit(cli.ExitOK)
}

// newResult returns the result of a job for the results of harness.Execute.
func newResult(sum *runs.Summary, err error) realResult {
	r := realResult{Summary: sum, Usage: runs.IsUsage(err) && !errors.Is(err, runs.ErrInternal)}
	if sum != nil {
		r.Script = sum.Script
	}
	if err != nil {
		r.Err = err.Error()
	}
	return r
}

// writeJobFile replaces a file of a job directory with the JSON of v.
func writeJobFile(dir, name string, v any) error {
	return runs.ReplaceFile(filepath.Join(dir, name), func(w io.Writer) error { return runs.WriteJSON(w, v) })
}

// readJobFile decodes a file of a job directory into v.
func readJobFile(dir, name string, v any) error {
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	return json.Unmarshal(text, v)
}
