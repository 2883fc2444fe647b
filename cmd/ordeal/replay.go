package main

import (
	"cmp"
	"context"
	"flag"
	"strings"

	"ordeal/cluster/simtest/runner"
	"ordeal/harness"
)

func replayCommand() command {
	return command{
		name: "replay", args: "DIR", ownSignals: true,
		short: "Repeat a recorded run of any system and compare the traces; the new run goes to DIR/replay",
		examples: `  ordeal replay out/register-7
  ordeal replay -shrink=5m out/register-7

DIR/schedule.txt may be edited; the traces then differ. A failure in real time is attempted up to 5 times.`,
		flags: func(fs *flag.FlagSet) func(context.Context, []string) error {
			fs.Duration("shrink", 0, "`time` to search for a smaller run that fails in the same way; it goes to DIR/small")
			fs.Bool("v", false, "print the logs of the nodes")
			fs.Bool("json", false, "print both summaries as one JSON object, and nothing else")
			fs.Int("again", 0, "`number` of attempts; real time only")
			fs.String("bin", "", "`path` of a server to use instead of the recorded one; runs of ordeal test only")
			fs.String("trace", "", "`file` for a line per event of the simulation; runs of ordeal run only")
			return func(_ context.Context, args []string) error {
				dir, err := oneArgument("replay", "the directory of a run", args)
				if err != nil {
					return err
				}
				s, err := harness.ReadSummary(dir)
				if err != nil {
					return err
				}
				args = []string{"-replay=" + dir}
				fs.Visit(func(f *flag.Flag) { args = append(args, "-"+f.Name+"="+f.Value.String()) })
				system, isTest := strings.CutPrefix(s.Program, testPrefix)
				if err := cmp.Or(harness.RejectFlags(fs, isTest, "to a run of ordeal test", "trace"),
					harness.RejectFlags(fs, !isTest, "to a run of our simulated store", "bin")); err != nil {
					return err
				} else if isTest {
					return harness.Exit(testMain(append([]string{system}, args...)))
				} else if s.Program == runner.Program {
					return harness.Exit(runMain(args))
				}
				return harness.Usagef("%s is a run of another program; repeat it with: %s", dir, s.Replay)
			}
		},
	}
}
