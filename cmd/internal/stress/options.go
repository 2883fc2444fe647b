package stress

import (
	"errors"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"time"

	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/simproc/toolchain"
)

// defaultTimeout is that of `go test`.
const defaultTimeout = 10 * time.Minute

// defaultStall is about as long as a thread waits for a processor on a busy machine. A limit of 1 ms
// misses half of a sample of real flaky tests, and one of 256 ms fails tests even after their
// published fixes. Consecutive stalls last at most three times as long, so a test that allows 100 ms
// for instant work still passes.
const defaultStall = 32 * time.Millisecond

// stallMax bounds the value of -stall.
const stallMax = time.Minute

// options holds the flags that are recorded with each run.
type options struct {
	race, short bool
	tags        string
	// timeout is positive.
	timeout time.Duration
	// stall is simproc.Policy.StallMax.
	stall time.Duration
	// env holds variables of the form NAME=value.
	env []string
}

// define defines the flags.
func (o *options) define(fs *flag.FlagSet) {
	fs.BoolVar(&o.race, "race", false, "enable the race detector")
	fs.BoolVar(&o.short, "short", false, "make testing.Short report true, as in go test")
	fs.StringVar(&o.tags, "tags", "", "comma-separated build `tags`")
	cli.DefineFlag(fs, "timeout", defaultTimeout,
		"simulated `duration` after which a test fails; 0 means 24h", o.setTimeout)
	cli.DefineFlag(fs, "stall", defaultStall,
		"longest `duration` by which a goroutine is delayed, as on a busy machine; 0 simulates an idle one", o.setStall)
	cli.DefineFlag(fs, "env", "",
		"space-separated `variables` for the tests, each as NAME=value, besides the inherited ones", o.setEnv)
}

// optionsOf returns the options of a run.
func optionsOf(c runs.Config) (o options, err error) {
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	o.define(fs)
	for name, value := range c.Options {
		if err := fs.Set(name, value); err != nil {
			return o, runs.Usagef("-%s=%s: %w", name, value, err)
		}
	}
	return o, nil
}

// setTimeout parses the value of -timeout.
func (o *options) setTimeout(text string) (err error) {
	o.timeout, err = time.ParseDuration(text)
	if err != nil || o.timeout < 0 || o.timeout > runs.DurationMax {
		return fmt.Errorf("want a duration from 0 to %v, such as 30s or 2m", runs.DurationMax)
	}
	if o.timeout == 0 {
		o.timeout = runs.DurationMax
	}
	return nil
}

// setStall parses the value of -stall.
func (o *options) setStall(text string) (err error) {
	o.stall, err = time.ParseDuration(text)
	if err != nil || o.stall < 0 || o.stall > stallMax {
		return fmt.Errorf("want a duration from 0 to %v, such as 5ms or 250ms", stallMax)
	}
	return nil
}

// setEnv parses a value of -env.
func (o *options) setEnv(text string) error {
	if len(o.env) > 0 {
		return errors.New("give this flag once, as in -env='A=1 B=2'")
	}
	o.env = strings.Fields(text)
	for _, variable := range o.env {
		if strings.Index(variable, "=") <= 0 {
			return fmt.Errorf("invalid variable %q: want NAME=value", variable)
		}
	}
	return nil
}

// buildTags returns the elements of -tags.
func (o options) buildTags() []string { return toolchain.SplitTags(o.tags) }

// goFlags returns the flags with which the go command selects the files of the tests.
func (o options) goFlags() []string {
	return []string{"-tags=" + strings.Join(o.buildTags(), ","), fmt.Sprint("-race=", o.race)}
}

// alarmDelay is the time by which the test's own timeout follows that of its run. The run must end first, since
// only it can tell how long each goroutine has waited.
const alarmDelay = time.Second

// args returns the arguments of the process that runs a test.
func (o options) args(test *runs.GoTest) []string {
	alarm := o.timeout + alarmDelay
	if isTogether(*test) {
		alarm = runs.DurationMax
	}
	return append([]string{
		"-test.v",
		"-test.paniconexit0",
		"-test.run=" + test.Run,
		"-test.skip=" + test.Skip,
		"-test.short=" + strconv.FormatBool(o.short),
		"-test.timeout=" + alarm.String(),
	}, test.Flags...)
}
