package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	urfave "github.com/urfave/cli/v3"

	"ordeal/checker"
	"ordeal/cluster/simtest/bugs"
	"ordeal/cluster/simtest/runner"
	"ordeal/cmd/internal/ctl"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
	"ordeal/internal/delve"
)

// printed executes a command line in this process, and returns the help or the completions that it
// prints.
func printed(t *testing.T, args ...string) string {
	t.Helper()
	var out strings.Builder
	require.NoError(t, execute(rootCommand(&out), args), "%q", args)
	return out.String()
}

// listedFlags returns the names of the flags that a help describes.
func listedFlags(help string) (names []string) {
	for _, match := range regexp.MustCompile(`(?m)^  -(\S+)`).FindAllStringSubmatch(help, -1) {
		names = append(names, match[1])
	}
	return names
}

// fullHelp returns the output of `ordeal help` for the words of a command.
func fullHelp(t *testing.T, command string) string {
	t.Helper()
	return printed(t, strings.Fields("help "+command)...)
}

// visibleCommands returns all commands that the help lists, each before its subcommands.
func visibleCommands(t *testing.T) (all []*urfave.Command) {
	root := rootCommand(new(strings.Builder))
	require.NoError(t, execute(root, nil)) // adds the command completion
	for _, cmd := range append(root.VisibleCommands(), root.Command("help")) {
		all = append(append(all, cmd), cmd.VisibleCommands()...)
	}
	return all
}

// testedSystems returns the arguments that name the bundled systems.
func testedSystems() []string { return pageOf(testCommand.build()).choices }

// sampleValues holds valid values for the flags whose default is empty or is no valid argument.
var sampleValues = map[string]string{
	"consistency": "stale",
	"print":       "main.go:1 key",
	"for":         "1m",
	"known":       "stale read",
	"labels":      "zone=a",
	"rebuild":     "1-1",
	"set":         "default",
	"shrink":      "1s",
	"without":     "disk",
}

// sampleFlag returns an argument that sets a flag to a valid value. Any file that it names is in dir.
func sampleFlag(f *flag.Flag, dir string) string {
	value := cmp.Or(sampleValues[f.Name], f.DefValue)
	switch {
	case isBoolFlag(f):
		value = "true"
	case slices.Contains([]string{"out", "junit", "trace", "schedule", "data"}, f.Name):
		value = filepath.Join(dir, f.Name)
	}
	return "-" + f.Name + "=" + value
}

// prerequisites returns the other flags that a flag of a search needs, as its description says.
func prerequisites(name, system string, listed []string) []string {
	switch {
	case name == "at" && listed == nil: // of a replay
		return []string{"-print=" + sampleValues["print"]}
	case name == "trace":
		return []string{"-workload=register", "-seeds=1"}
	case system == simulatedStore:
		return nil
	case name == "cover":
		return []string{"-simulated"}
	case slices.Contains([]string{"net", "without", "isolation"}, name) &&
		slices.Contains(listed, "simulated"):
		return []string{"-simulated=false"}
	}
	return nil
}

// accepted ends a search whose flags are valid, before it builds or starts anything.
const accepted = cli.Exit(42)

// validateSearch performs a search up to the point at which it would prepare the runs. It returns the
// error and the output.
func validateSearch(s searchCommand, args ...string) (messages string, err error) {
	var out strings.Builder
	configure := s.configure
	s.configure = func(d *cli.Command, system string) func() {
		release := configure(d, system)
		d.Console = search.NewConsole(&out)
		d.Prepare = func(context.Context) error { return accepted }
		return release
	}
	err = s.build().Run(context.Background(), append([]string{s.name}, args...))
	return out.String(), err
}

// TestListedFlagsOfSearchesAreAccepted passes each flag in the full help of run, test, nightly and
// hashes to that command, for each system.
func TestListedFlagsOfSearchesAreAccepted(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "schedule"), []byte("+1s for 1s kill all\n"), 0o644))
	check := func(s searchCommand, system string) {
		words := strings.Fields(s.name + " " + system)
		t.Run(strings.Join(words, " "), func(t *testing.T) {
			t.Parallel()
			cmd, _, err := s.load(words[1:], true /* forHelp */)
			require.NoError(t, err)
			listed := listedFlags(fullHelp(t, s.name+" "+system))
			require.Greater(t, len(listed), 10)
			for _, name := range listed {
				arg := sampleFlag(pageOf(cmd).list.FlagSet.Lookup(name), dir)
				if name == "set" && system == simulatedStore {
					arg = "-set=all"
				}
				args := slices.Concat(words[1:], prerequisites(name, system, listed), []string{arg})
				messages, err := validateSearch(s, args...)
				require.Equal(t, accepted, err, "%q: %s", args, messages)
			}
		})
	}
	for _, s := range []searchCommand{runCommand, nightlyCommand, hashesCommand} {
		check(s, simulatedStore)
	}
	for _, system := range append(testedSystems(), filepath.Join(root, "examples", "raftd")) {
		check(testCommand, system)
		check(nightlyCommand, system)
	}
}

// TestHelpOmitsInapplicableFlags checks flags that a command defines, or shares with other commands,
// but that it always rejects.
func TestHelpOmitsInapplicableFlags(t *testing.T) {
	t.Parallel()
	for command, names := range map[string][]string{
		"run":            {"repeat", "simulated"},
		"nightly":        {"repeat", "trace"},
		"hashes":         {"out", "keep", "json"},
		"test ordeal":    {"check", "read-mode"},
		"test redis":     {"check", "simulated", "cover"},
		"test zookeeper": {"set"},
		"ctl get":        {"bytes", "yes"},
		"ctl bench":      {"json", "timeout", "yes"},
		"ctl verify":     {"at", "timeout"},
	} {
		listed := listedFlags(fullHelp(t, command))
		for _, name := range names {
			require.NotContains(t, listed, name, command)
		}
	}
}

// TestListedFlagsOfCtlAreAccepted passes each flag in the help of a subcommand to it. The subcommand
// must get as far as looking for the cluster, or for the backup.
func TestListedFlagsOfCtlAreAccepted(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	subcommands := buildCtl().Commands
	require.Len(t, subcommands, 30)
	for i, sub := range subcommands {
		args := []string{sub.Name}
		for sub.Name != benchCommand && ctl.Subcommands[i].CheckArgs(args[1:]) != nil {
			args = append(args, "1")
		}
		for _, name := range listedFlags(fullHelp(t, "ctl "+sub.Name)) {
			line := slices.Concat([]string{"ctl"}, args, []string{sampleFlag(pageOf(sub).list.FlagSet.Lookup(name), dir)})
			err := execute(rootCommand(new(strings.Builder)), line)
			require.Regexp(t, "^no (local cluster|backup) found", err, "%q", line)
		}
	}
}

// TestListedFlagsOfReplayAreAccepted passes each flag in the help of replay to the searchers that the
// help names for it.
func TestListedFlagsOfReplayAreAccepted(t *testing.T) {
	t.Parallel()
	groups := replayFlags().Groups
	for program, names := range map[string][]string{
		runner.Program:           slices.Concat(groups[0].Names, groups[1].Names),
		runs.TestPrefix + "etcd": slices.Concat(groups[0].Names, groups[2].Names),
	} {
		dir := t.TempDir()
		config := runs.Config{}.WithDefaults()
		require.NoError(t, runs.WriteSummary(dir, &runs.Summary{Program: program, Verdict: checker.FAIL, Config: config}))
		for _, name := range names {
			d, system := storeReplayCLI(), simulatedStore
			if program != runner.Program {
				var err error
				system = "etcd"
				d, err = newTestCLI(system, "")
				require.NoError(t, err)
			}
			arg := sampleFlag(d.ReplayFlagList().FlagSet.Lookup(name), dir)
			if name == "set" && system == simulatedStore {
				arg = "-set=all"
			}
			if name == "at" {
				arg = "-at=0s" // the same flag of ctl takes an address
			}
			args := append([]string{"replay", dir, arg}, prerequisites(name, system, nil)...)
			if name == "trace" {
				args = args[:3] // a replay is always a single run
			}
			require.NoError(t, d.Parse(args), "%q", args)
			var missing error
			if name == "print" || name == "at" {
				_, missing = delve.Find()
			}
			if missing != nil {
				require.ErrorContains(t, d.CheckFlags(), missing.Error(), "%q", args) // it is checked last
				continue
			}
			require.NoError(t, d.CheckFlags(), "%q", args)
		}
	}
}

// TestListedFlagsAreParsed covers the remaining commands, whose flags depend on other input at most.
func TestListedFlagsAreParsed(t *testing.T) {
	t.Parallel()
	for _, cmd := range visibleCommands(t) {
		p := pageOf(cmd)
		if p.load != nil || strings.HasPrefix(p.name, "ctl ") {
			continue
		}
		for _, name := range listedFlags(fullHelp(t, p.name)) {
			arg := sampleFlag(p.list.FlagSet.Lookup(name), "dir")
			if name == "set" {
				arg = "-set=name=value"
			}
			printed(t, p.name, arg, "-h")
		}
	}
}

// TestShortHelp checks that each command has a short help with few flags and no long lines.
func TestShortHelp(t *testing.T) {
	t.Parallel()
	const flagsMax = 13
	for _, cmd := range visibleCommands(t) {
		name := pageOf(cmd).name
		help := printed(t, strings.Fields(name+" -h")...)
		require.Contains(t, help, "Usage:\n  ordeal "+name)
		require.Regexp(t, `\n\nExit codes: .*\n$`, help)
		command, _, _ := strings.Cut(name, " ")
		mayFail := slices.Contains(strings.Fields("run test stress nightly check replay debug ctl"), command)
		require.Equal(t, mayFail || name == "", strings.HasSuffix(help, cli.ExitCodesHelp), help)
		require.LessOrEqual(t, len(listedFlags(help)), flagsMax, name)
		require.Subset(t, listedFlags(fullHelp(t, name)), listedFlags(help), name)
		for line := range strings.Lines(fullHelp(t, name)) {
			require.LessOrEqual(t, len([]rune(strings.TrimSpace(line))), helpWidth, "%s: %s", name, line)
			require.NotRegexp(t, "(?i)knob|tunable", line, name)
		}
	}
	require.NotContains(t, printed(t, "ctl", "bench", "-h"), "regions")
}

// TestSearchesShareFlags verifies that run, test and nightly have the same names for the same ideas.
func TestSearchesShareFlags(t *testing.T) {
	t.Parallel()
	shared := []string{
		"workload", "nemesis", "seed", "seeds", "duration", "clients", "until-fail", "for", "known", "shrink", "out",
		"keep", "v", "json", "junit", "schedule", "rate", "consistency", "nodes",
		"set", "cover",
	}
	for _, command := range []string{"run", "test", "test etcd", "nightly", "nightly etcd"} {
		listed := slices.DeleteFunc(listedFlags(fullHelp(t, command)), func(name string) bool {
			return !slices.Contains(shared, name)
		})
		require.Equal(t, shared, listed, command)
	}
}

func TestListOfBugsIsComplete(t *testing.T) {
	t.Parallel()
	code, stdout, stderr := ordeal(t, t.TempDir(), "run", "-bug=list")
	require.Equal(t, cli.ExitOK, code, stderr)
	for _, b := range bugs.All() {
		require.Contains(t, stdout, b.Name)
	}
}

// TestDashPrefixedArguments checks the arguments that a parser could mistake for flags.
func TestDashPrefixedArguments(t *testing.T) {
	t.Parallel()
	parse := func(args ...string) (result string, err error) {
		c := subcommand{name: "ordeal", args: "ARGS", flags: func(fs *flag.FlagSet) action {
			json := fs.Bool("json", false, "")
			wait := fs.Duration("wait", 0, "")
			return func(_ context.Context, args []string) error {
				result = fmt.Sprintf("%q %v %v", args, *json, *wait)
				return nil
			}
		}}
		err = execute(c.build(), args)
		return result, err
	}
	for args, want := range map[string]string{
		"put,temperature,-5":    `["put" "temperature" "-5"] false 0s`,
		"put,-.5e3,-5=a,-json":  `["put" "-.5e3" "-5=a"] true 0s`,
		"-json,put,--,-json,--": `["put" "-json" "--"] true 0s`,
		"-wait,-5s,a":           `["a"] false -5s`,
		"cas,a,-,, -b,--json":   `["cas" "a" "-" "" " -b"] true 0s`,
		"put,help,h":            `["put" "help" "h"] false 0s`,
	} {
		got, err := parse(strings.Split(args, ",")...)
		require.NoError(t, err, args)
		require.Equal(t, want, got, args)
	}
	_, err := parse("-wait", "-5x")
	require.ErrorContains(t, err, "-wait=-5x: ")
	_, err = parse("put", "a", "-b")
	require.ErrorContains(t, err, "unknown flag -b")
}
