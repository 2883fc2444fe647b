package driver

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

	"ordeal/checker"
	"ordeal/harness"
)

// Exit codes, common to all commands.
const (
	// ExitOK means that every run passed, or that the command succeeded.
	ExitOK = iota
	// ExitFail means that a violation was found.
	ExitFail
	// ExitUsage means that the flags or the configuration are invalid.
	ExitUsage
	// ExitUnknown stands for INCONCLUSIVE and any other error.
	ExitUnknown
)

// ExitCodesHelp describes the exit codes.
const ExitCodesHelp = "Exit codes: 0 OK, 1 FAIL, 2 usage error, 3 INCONCLUSIVE or any other error\n"

// ExitCode returns the exit code for a verdict. Any verdict other than OK and FAIL yields
// ExitUnknown.
func ExitCode(v checker.Verdict) int {
	switch v {
	case checker.OK:
		return ExitOK
	case checker.FAIL:
		return ExitFail
	default:
		return ExitUnknown
	}
}

// Exit is an error that ends the program with this code and without a message.
type Exit int

// Error implements error. [Console.Report] never prints this text.
func (e Exit) Error() string { return fmt.Sprint("exit status ", int(e)) }

// Report prints err, unless it is nil or an Exit, and returns the exit code for it. That is the
// code of an Exit, ExitUsage for a usage error, and otherwise ExitUnknown.
func (c *Console) Report(err error) int {
	if err == nil {
		return ExitOK
	}
	var code Exit
	if errors.As(err, &code) {
		return int(code)
	}
	c.Line("ordeal: %v", err)
	if errors.Is(err, harness.ErrInternal) {
		c.Line("%s", Wrap(harness.InternalAdvice, lineWidth, 0))
	} else if harness.IsUsage(err) {
		return ExitUsage
	}
	return ExitUnknown
}

// Main is the main function of a program that tests a system. c specifies the system and the flag
// defaults. The program may define its own flags beforehand. Main does not return.
func Main(c harness.Config) {
	d := New(ProgramName(), flag.CommandLine, c)
	os.Exit(d.Main(os.Args[1:]))
}

// Main parses the arguments, performs the runs, prints the results and returns the exit code.
//
// args excludes the name of the program. It consists of flags, of "replay DIR" or "debug DIR" with flags,
// of "story DIR [OBJECT]", or of "help", which prints the full help.
func (d *Driver) Main(args []string) int {
	if slices.Equal(args, []string{"help"}) {
		d.commandLine().printHelp(d.FlagList(), true /* full */)
		return ExitOK
	}
	if len(args) > 0 && args[0] == storyCommand {
		return d.Console.Report(PrintStory(d.Stdout, d.Console, args[1:]))
	}
	list := d.commandLine().flagListFor(args)
	err := d.Parse(args)
	if errors.Is(err, flag.ErrHelp) {
		d.commandLine().printHelp(list, false /* full */)
		return ExitOK
	} else if err != nil {
		return d.Console.Report(err)
	}
	return d.Console.Report(d.Execute())
}

// printHelp prints the usage, the flags and the exit codes.
func (d commandLine) printHelp(list FlagList, full bool) {
	fmt.Fprint(d.Stdout, d.Usage, list.Help(full, d.Name+" help"), "\n", ExitCodesHelp)
}

// Execute does what the parsed flags request, and prints the results. Once the job has run, the
// error is an Exit with the code of its verdict. The first SIGINT or SIGTERM cancels the job's context,
// so that the job can still report its results.
func (d *Driver) Execute() (err error) {
	defer harness.RecoverInternal(&err)
	ctx := context.Background()
	if err := d.Open(ctx); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal kills the process
	d.interrupted = ctx.Done()

	// Listing and replaying take precedence over the program's own job.
	job := d.searchAndReport
	switch {
	case d.Nemesis == ListValue:
		job = d.printer().listFamilies
	case d.inspect.isRequested():
		job = d.replayer().replayObserved
	case d.recorded != nil:
		job = d.replayer().replay
	case d.Job != nil:
		job = d.Job
	}
	verdict, err := job(ctx)
	d.Console.done()
	closeErr := d.Close()
	if err := errors.Join(err, closeErr); err != nil {
		return err
	}
	return Exit(ExitCode(verdict))
}

// ProgramName returns the command that started this program. For `go run` it returns "go run .",
// because the temporary executable is deleted on exit.
func ProgramName() string {
	if strings.Contains(os.Args[0], "go-build") {
		return "go run ."
	}
	return os.Args[0]
}
