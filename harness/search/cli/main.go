// Package cli gives a program that tests a system the command line of Ordeal: its flags, its help
// and its exit codes. Package search does the work.
//
// [Main] is the main function of such a program, and [Test] does the same in a Go test:
//
//	func main() { cli.Main(harness.Config{System: mine}) }
//
// A program that needs more control defines its system's flags, passes them to [New], sets fields
// of the [Command], and calls [Command.Main]. The arguments then select a search, a replay, or the
// list of the faults that the system supports.
package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/internal/secret"
)

// A Command is a searcher with a command line. It defines the flags, turns their values into the
// searcher's fields, and performs the job that they select.
type Command struct {
	*search.Searcher
	// System is tested in this process, unless the searcher has an Executor. Prepare may replace it.
	System harness.System
	// FlagSet holds all flags: the system's, the common ones and the command's.
	FlagSet *flag.FlagSet
	// Usage is printed by -h before the flags.
	Usage string
	// ShortHelp names the flags that -h shows. The full help has all flags, apart from Unlisted.
	ShortHelp []string
	// Unlisted names flags that the help omits, because they never apply to this command or system.
	Unlisted []string

	// Validate, if not nil, checks the parsed flags. It must not build or start anything.
	Validate func() error
	// Prepare, if not nil, is called once the flags are valid. It may change any field, and may
	// return an Exit to end the program.
	Prepare func(context.Context) error
	// Job, if not nil, is called by Main in place of the search.
	Job func(context.Context) (checker.Verdict, error)
	// OwnWorkloads, if not nil, lists the workloads of the system, for the error of an unknown one.
	OwnWorkloads []string
	// ChoosesWorkload is set if Prepare replaces the default workload, and calls CheckWorkloads.
	ChoosesWorkload bool
	// DefaultSearch, if not 0, is how long to search for a failure unless flags select the runs.
	DefaultSearch time.Duration

	// options names the flags that belong to the system.
	options []string
	// choseIsolation is set if -consistency names an isolation level.
	choseIsolation bool
	// casesPath is the directory or the file of the cases that precede a search, or "".
	casesPath string
	// inspect holds the flags with which a replay observes more.
	inspect search.InspectFlags
	// replayer is nil unless CheckFlags has loaded the run in ReplayPath.
	replayer *search.Replayer
}

// Exit codes, common to all commands.
const (
	// ExitOK means that every run passed, or that the command succeeded.
	ExitOK = iota
	// ExitFail means that a violation was found.
	ExitFail
	// ExitUsage means that the flags or the configuration are invalid.
	ExitUsage
	// ExitInconclusive stands for INCONCLUSIVE and any other error.
	ExitInconclusive
)

// ExitCodesHelp describes the exit codes.
const ExitCodesHelp = "Exit codes: 0 OK, 1 FAIL, 2 usage error, 3 INCONCLUSIVE or any other error\n"

// ExitCode returns the exit code for a verdict. Any verdict other than OK and FAIL yields
// ExitInconclusive.
func ExitCode(v checker.Verdict) int {
	switch v {
	case checker.OK:
		return ExitOK
	case checker.FAIL:
		return ExitFail
	default:
		return ExitInconclusive
	}
}

// Exit is an error that ends the program with this code and without a message.
type Exit int

// Error implements error. [Report] never prints this text.
func (e Exit) Error() string { return fmt.Sprint("exit status ", int(e)) }

// Report prints err, unless it is nil or an Exit, and returns the exit code for it. That is the
// code of an Exit, ExitUsage for a usage error, and otherwise ExitInconclusive.
func Report(c *search.Console, err error) int {
	if err == nil {
		return ExitOK
	}
	var code Exit
	if errors.As(err, &code) {
		return int(code)
	}
	if err == context.Canceled { // an error that wraps it has a message of its own
		err = errors.New("interrupted")
	}
	c.Line("ordeal: %v", err)
	switch {
	case runs.IsDiskFull(err):
		c.Line("%s", search.Wrap(runs.DiskFullAdvice, search.LineWidth, 0))
	case errors.Is(err, runs.ErrInternal):
		c.Line("%s", search.Wrap(runs.InternalAdvice, search.LineWidth, 0))
	case runs.IsUsage(err):
		return ExitUsage
	}
	return ExitInconclusive
}

// Main is the main function of a program that tests a system. c specifies the system and the flag
// defaults. The program may define its own flags beforehand. Main does not return.
func Main(c harness.Config) {
	ResetJUnit(os.Args[1:])
	cmd := New(ProgramName(), flag.CommandLine, c)
	os.Exit(cmd.Main(os.Args[1:]))
}

// Main parses the arguments, performs the runs, prints the results and returns the exit code.
//
// args excludes the name of the program. It consists of flags, of "replay DIR" or "debug DIR" with
// flags, of "story DIR [OBJECT]", or of "help", which prints the full help.
func (cmd *Command) Main(args []string) int {
	if slices.Equal(args, []string{"help"}) {
		cmd.printHelp(cmd.FlagList(), true /* full */)
		return ExitOK
	}
	if len(args) > 0 && args[0] == storyCommand {
		return Report(cmd.Console, PrintStory(cmd.Stdout, cmd.Console, args[1:]))
	}
	list := cmd.flagListFor(args)
	err := cmd.Parse(args)
	if errors.Is(err, flag.ErrHelp) {
		cmd.printHelp(list, false /* full */)
		return ExitOK
	} else if err != nil {
		return Report(cmd.Console, err)
	}
	return Report(cmd.Console, cmd.Execute())
}

// printHelp prints the usage, the flags and the exit codes.
func (cmd *Command) printHelp(list FlagList, full bool) {
	fmt.Fprint(cmd.Stdout, cmd.Usage, list.Help(full, cmd.Name+" help"), "\n", ExitCodesHelp)
}

// Execute does what the parsed flags request, and prints the results. Once the job has run, the
// error is an Exit with the code of its verdict. The first SIGINT or SIGTERM cancels the job's
// context, so that the job can still report its results.
func (cmd *Command) Execute() (err error) {
	defer runs.RecoverInternal(&err)
	ctx := context.Background()
	if err := cmd.Open(ctx); err != nil {
		if !errors.As(err, new(Exit)) {
			writeJUnitError(cmd.JUnit, secret.Text(err.Error()))
		}
		return err
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal kills the process
	cmd.Interrupted = ctx.Done()

	verdict, err := cmd.perform(ctx)
	cmd.Console.Done()
	closeErr := cmd.Close()
	if err := errors.Join(err, closeErr); err != nil {
		return err
	}
	return Exit(ExitCode(verdict))
}

// perform performs the job that the flags select. Listing and replaying take precedence over the
// program's own job.
func (cmd *Command) perform(ctx context.Context) (checker.Verdict, error) {
	switch {
	case cmd.Nemesis == ListValue:
		return cmd.listFamilies(ctx)
	case cmd.replayer != nil:
		return cmd.replayer.Perform(ctx)
	case cmd.Job != nil:
		return cmd.Job(ctx)
	}
	return cmd.SearchAndReport(ctx, search.Hooks{})
}

// ProgramName returns the command that started this program. For `go run` it returns "go run .",
// because the temporary executable is deleted on exit.
func ProgramName() string {
	if strings.Contains(os.Args[0], "go-build") {
		return "go run ."
	}
	if strings.HasPrefix(os.Args[0], runs.TestPrefix) {
		return os.Args[0] // `ordeal test` has started this program under that name
	}
	return runs.ShellQuote(os.Args[0])
}
