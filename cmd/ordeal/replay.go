package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/cluster/simtest/runner"
	"ordeal/harness"
	"ordeal/harness/process"
)

// replayFolder is where a replay writes, below the folder of the run.
const replayFolder = "replay"

func replayCommand() command {
	return command{
		name: "replay", args: "DIR",
		short: "Repeat a recorded run and compare the traces; the new one goes to DIR/replay",
		examples: `  ordeal replay out/register-7
  ordeal replay -shrink=5m out/register-7

The schedule is read from DIR/schedule.txt and may be edited; then the traces differ.`,
		flags: func(fs *flag.FlagSet) func(context.Context, []string) error {
			trace := fs.String("trace", "", "`file` that gets a line for every event of the run")
			asJSON := fs.Bool("json", false, "print one object in JSON, and no tables")
			small := fs.Duration("shrink", 0, "`time` to look for the smallest run that fails in the same way; it goes to DIR/small, with "+
				"a Go test")
			return func(ctx context.Context, args []string) error {
				dir, err := oneArgument("replay", "the folder of a run", args)
				if err != nil {
					return err
				}
				if args, err := process.ReplayCommand(dir); err != nil || args != nil {
					unused := harness.RejectFlags(fs, true, "to a run of simulated processes", harness.FlagsExcept(fs)...)
					if err := cmp.Or(failed(err), unused); err != nil {
						return err
					}
					return replaySimulated(args)
				}
				if *small != 0 {
					if *small < 0 || *asJSON || *trace != "" {
						return simtest.Usagef("-shrink=%v: want a time above 0, and no other flag", *small)
					}
					return shrink(ctx, dir, *small)
				}
				return replay(ctx, dir, *trace, *asJSON)
			}
		},
	}
}

// replaySimulated repeats a trial of a real system in simulated time: this program becomes the one that made it.
func replaySimulated(args []string) error {
	self, err := os.Executable()
	if err != nil {
		return failed(err)
	}
	return failed(syscall.Exec(self, append([]string{os.Args[0]}, args...), os.Environ()))
}

func replay(ctx context.Context, dir, trace string, asJSON bool) error {
	cfg, recorded, err := simtest.ReadConfig(dir)
	if err != nil {
		return err
	}
	cfg.Out, cfg.Trace = filepath.Join(dir, replayFolder), trace
	if err := runner.CheckFolder(cfg.Out); err != nil {
		return err
	}
	if cfg.Schedule == "" {
		fmt.Fprintf(os.Stderr, "%s has no faults: they are drawn from the seed again\n",
			filepath.Join(dir, harness.ScheduleFile))
	}
	results, err := makeAll(ctx, []simtest.Config{cfg})
	if err != nil {
		return failed(err)
	}
	again := results[0].Summary
	if asJSON {
		line := replayJSON{Recorded: recorded, Replayed: again, Agree: again != nil && agree(recorded, again)}
		if err := newEncoder(os.Stdout).Encode(&line); err != nil {
			return failed(fmt.Errorf("print a replay: %w", err))
		}
	} else {
		runner.PrintResults(os.Stdout, results, runner.Width(os.Stdout))
	}
	if again == nil {
		return judged(runner.Verdict(results))
	}
	if !asJSON {
		compare(os.Stdout, dir, recorded, again)
	}
	if !agree(recorded, again) {
		return verdictError(checker.UNKNOWN)
	}
	return judged(again.Verdict)
}

// replayJSON is what -json prints.
type replayJSON struct {
	Recorded *simtest.Summary `json:"recorded"`
	// Replayed is null if the run was not made.
	Replayed *simtest.Summary `json:"replayed"`
	Agree    bool             `json:"agree"`
}

// agree compares the trace hashes. A run that died has none.
func agree(recorded, again *simtest.Summary) bool {
	return recorded.TraceHash == "" || recorded.TraceHash == again.TraceHash
}

// compare prints both trace hashes and whether they agree.
func compare(w io.Writer, dir string, recorded, again *simtest.Summary) {
	show := func(s *simtest.Summary) string {
		if s.TraceHash == "" {
			return "none, the run did not end"
		}
		return s.TraceHash
	}
	fmt.Fprintf(w, "\nrecorded trace hash: %s (%s)\nreplayed trace hash: %s (%s)\n",
		show(recorded), recorded.Verdict, show(again), again.Verdict)
	switch {
	case recorded.TraceHash == "":
		fmt.Fprintln(w, "there is no recorded trace to compare with")
	case agree(recorded, again):
		fmt.Fprintln(w, "they agree: this is the same run, event by event")
	default:
		fmt.Fprintln(w, "THEY DIFFER: this is not the run that was recorded. "+
			"The code, the failpoints or the schedule have changed since; if not, the simulation is not "+
			"deterministic, which is a bug of its own")
		harness.PrintDifference(w, dir, again.RunDir)
	}
}
