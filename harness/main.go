package harness

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/nemesis"
	"ordeal/workloads"
)

// The exit codes of every command.
const (
	ExitOK = iota
	ExitFail
	ExitUsage
	ExitUnknown
)

// ExitCode is the exit code that tells a verdict.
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

// ErrorCode returns the exit code for an error of Run.
func ErrorCode(err error) int {
	if errors.Is(err, ErrInternal) {
		return ExitUnknown
	}
	return ExitUsage
}

// Main is the main function of a program that tries a system: it reads flags, makes a trial for each seed, prints what
// came of them and exits with 0 if all were OK, 1 for a violation, 2 for a mistake in the call, 3 if something could
// not be judged or was not really tried. The trial has the defaults of the flags, and the system. Flags of its own the
// program defines before.
func Main(t Trial) {
	os.Exit(Program{Name: ProgramName(), Flags: flag.CommandLine, Out: os.Stdout, Status: os.Stderr}.Run(t, os.Args[1:]))
}

// Program is Main for a program that does more than that.
type Program struct {
	// Name is what its user typed in front of the flags: a part of the line that makes a trial again.
	Name string
	// Flags may have others of its own.
	Flags *flag.FlagSet
	// Out gets what came of the trials, Status is for mistakes, and for what only those care for who wait.
	Out, Status io.Writer
	// Prepare, if not nil, is called once the flags are read. It may change the trial that they ask for. If it is not to
	// be made, go on is false, and the program ends with the code.
	Prepare func(t *Trial) (code int, goOn bool)
}

// Run reads the arguments, makes the trials and returns the exit code.
func (p Program) Run(t Trial, arguments []string) int {
	t = t.withDefaults()
	t.Again = ""
	o := newOptions(p.Flags, t, 1, DefaultShrink)
	o.program = p.Name
	err := o.read(arguments)
	if errors.Is(err, flag.ErrHelp) {
		p.Flags.SetOutput(p.Status)
		p.Flags.Usage()
		return ExitOK
	}
	if err == nil && p.Prepare != nil {
		o.Trial.Out = o.common.Out
		if code, goOn := p.Prepare(&o.Trial); !goOn {
			return code
		}
	}
	if err == nil && o.Nemesis == ListValue {
		if err = listFamilies(o.Trial, p.Out); err == nil {
			return ExitOK
		}
	}
	if err != nil {
		fmt.Fprintln(p.Status, err)
		return ExitUsage
	}
	return runSeeds(o, p.Out, p.Status)
}

// againWith returns the command that makes a trial again, with other flags in the place of those given.
func (o *options) againWith(t Trial) func(instead map[string]string) string {
	return func(instead map[string]string) string {
		instead["seed"], instead["seeds"], instead["until-fail"] = fmt.Sprint(t.Seed), "1", "false"
		instead["workload"], instead["for"] = t.Workload, "0s"
		if o.Wall {
			instead["again"] = fmt.Sprint(max(o.again, againUsual))
		}
		return o.program + " " + o.given(instead)
	}
}

// trials are those that were asked for: each workload with a seed, and then with the next.
func (o *options) trials(yield func(Trial) bool) {
	night, end := context.Background(), context.CancelFunc(func() {})
	if o.common.For > 0 {
		night, end = within(o.common.For)
	}
	defer end()
	names := workloads.Select(o.Workload)
	for i := range uint64(o.common.Seeds) {
		for j, name := range names {
			if night.Err() != nil {
				return
			}
			one := o.Trial
			one.Seed += i
			one.Workload = name
			one.Again = o.againWith(one)(map[string]string{})
			one.Out = o.folder(fmt.Sprintf("%s-%d", name, one.Seed))
			one.FailedOnly = i > 0 || j > 0 // one page to look at is enough where all is well
			if !yield(one) {
				return
			}
		}
	}
}

// runSeeds makes the trials and returns the exit code of the worst.
func runSeeds(o *options, w, status io.Writer) int {
	worst, made := checker.OK, 0
	var failed error
	eachTrial(context.Background(), o.trials, func(one Trial, r *Result, err error) bool {
		if failed = err; err != nil {
			return false
		}
		if made++; made == 1 {
			sayUnavailable(w, o.Nemesis, r.Unavailable)
		}
		fmt.Fprintln(w, r)
		if err := r.Err(); err != nil {
			fmt.Fprintln(w, err)
		}
		var verdict checker.Verdict
		if one, r, verdict, failed = o.repeat(one, r, w); failed != nil {
			return false
		}
		if o.mayShrink(r) {
			console := NewConsole(status)
			smaller := o.makeSmaller(one, r, o.againWith(one), func(text string) { console.Status("shrinking: " + text) })
			console.Done()
			fmt.Fprintln(w, smaller)
		}
		worst = checker.Worst(worst, verdict)
		return !o.common.UntilFail || worst != checker.FAIL
	})
	if failed != nil {
		fmt.Fprintln(status, failed)
		return ErrorCode(failed)
	}
	fmt.Fprintf(w, "verdict: %s\n", Coloured(w, worst))
	return ExitCode(worst)
}

// sayUnavailable says which of the faults that were asked for are left out.
func sayUnavailable(w io.Writer, nemesis string, why []string) {
	if nemesis == DefaultNemesis && len(why) > 0 {
		fmt.Fprintf(w, "%d families of faults are not available here; -nemesis=list says why\n", len(why))
		return
	}
	for _, text := range why {
		fmt.Fprintln(w, text)
	}
}

// listFamilies prints all families of faults: what they do, or why the system can't suffer them.
func listFamilies(t Trial, w io.Writer) error {
	t.Workload, t.Nemesis, t.Out = DefaultWorkload, DefaultNemesis, ""
	if t.Elsewhere != nil {
		return listElsewhere(t, w)
	}
	r, err := prepare(t)
	if err != nil {
		return err
	}
	if err := r.System.Start(r.room); err != nil {
		return errors.Join(err, r.end())
	}
	r.Target = targetOf(r.System, r.room)
	stores, opts := r.stores(), nemesis.OptionsFor(r.Target)
	for _, f := range nemesis.Families() {
		text := f.Unavailable(stores, opts)
		if text == "" {
			text = f.Name + ": " + f.About
		}
		fmt.Fprintln(w, text)
	}
	return r.end()
}

// listElsewhere is listFamilies for a system that is started elsewhere: a short trial knows which faults it lacks.
func listElsewhere(t Trial, w io.Writer) error {
	t.Duration = time.Millisecond
	r, err := Run(t)
	if err != nil {
		return err
	}
	for _, f := range nemesis.Families() {
		text := f.Name + ": " + f.About
		for _, why := range r.Unavailable {
			if strings.HasPrefix(why, f.Name+" ") {
				text = why
			}
		}
		fmt.Fprintln(w, text)
	}
	return nil
}

// String is one line about the trial.
func (r *Result) String() string {
	text := fmt.Sprintf("%s seed %d: %s, %d operations (%d unknown), %d of %d faults took effect, %.1f s in %.2f s",
		r.Workload, r.Seed, r.Verdict, r.Ops.All(), r.Ops.Unknown, r.TookEffect(), len(r.Faults), r.VirtualS, r.WallS)
	if r.TraceHash != "" {
		text += ", trace " + r.TraceHash
	}
	return text
}

// ProgramName is how this program was called: `go run` builds it into a folder that is gone afterwards.
func ProgramName() string {
	if strings.Contains(os.Args[0], "go-build") {
		return "go run ."
	}
	return os.Args[0]
}
