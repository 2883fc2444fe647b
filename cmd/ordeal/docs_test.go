package main

import (
	"cmp"
	"context"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
)

// root is the module's root directory.
const root = "../.."

// commandPrefixes are the ways in which documents invoke the command.
var commandPrefixes = []string{"go run ./cmd/ordeal ", "./ordeal ", "ordeal "}

// ordealArgs returns the arguments of an ordeal command line, or nil if the line runs another program.
func ordealArgs(line string) []string {
	line, _, _ = strings.Cut(line, " #")
	for _, name := range commandPrefixes {
		if args, ok := strings.CutPrefix(strings.TrimSpace(line), name); ok {
			return strings.Fields(args)
		}
	}
	return nil
}

// documents returns the README and all pages below docs, by their paths from the root.
func documents(t *testing.T) map[string]string {
	tree := os.DirFS(root)
	found := map[string]string{}
	read := func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".md" {
			return err
		}
		text, err := fs.ReadFile(tree, name)
		found[name] = string(text)
		return err
	}
	require.NoError(t, fs.WalkDir(tree, "README.md", read))
	require.NoError(t, fs.WalkDir(tree, "docs", read))
	return found
}

// commandsOf returns the ordeal command lines in a document's code blocks and inline code, except
// those with placeholders.
func commandsOf(text string) (commands []string) {
	for _, found := range regexp.MustCompile("(?m)^(?:\\$ )?((?:go run \\./cmd/|\\./)?ordeal .*)$|`((?:\\./)?ordeal [^`]+)`").FindAllStringSubmatch(text, -1) {
		line := strings.TrimSpace(found[1] + found[2])
		if !regexp.MustCompile(`\b[A-Z]{2,}|[….$|*]{2,}|…`).MatchString(strings.SplitN(line, " #", 2)[0]) {
			commands = append(commands, line)
		}
	}
	return commands
}

// validateRunFlags validates the flag values of `ordeal run`, which -h does not do.
func validateRunFlags(args []string) error {
	d := storeCLI()
	flags := d.FlagSet
	d.Prepare = nil // it would build a worker for -bug
	for _, arg := range args {
		name, value, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		if flags.Lookup(name) == nil {
			continue // a flag of the command, not of the searcher
		}
		if err := flags.Set(name, cmp.Or(value, "true")); err != nil {
			return err
		}
	}
	return d.Open(context.Background())
}

// TestDocumentedCommandsExist checks that every command and flag in the documents exists.
func TestDocumentedCommandsExist(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	var all []string
	for _, text := range documents(t) {
		all = append(all, commandsOf(text)...)
	}
	// -schedule reads its file even with -h, and -seeds=0 needs a case. TestSamples runs these commands,
	// and creates those files.
	for _, steps := range sessions(t) {
		for _, s := range steps {
			if strings.Contains(s.command, " -schedule=") || strings.Contains(s.command, " -seeds=0") {
				all = slices.DeleteFunc(all, func(line string) bool { return line == s.command })
			}
		}
	}
	slices.Sort(all)
	all = slices.Compact(all)
	require.Greater(t, len(all), 20)
	require.Error(t, validateRunFlags([]string{"-nemesis=fly"}))
	for _, line := range all {
		// The example's ordeal.yaml stands for the reader's. With -h, no command writes a file.
		dir := root + "/" + exampleServer
		if strings.Contains(line, " ./system/") {
			dir = root // the command names a directory of the checkout
		}
		code, _, stderr := ordeal(t, dir, append(ordealArgs(line), "-h")...)
		require.Equal(t, cli.ExitOK, code, "%s: %s", line, stderr)
		if ordealArgs(line)[0] == "run" {
			require.NoError(t, validateRunFlags(ordealArgs(line)[1:]), line)
		}
	}
}

// TestReadmeCommands runs shortened versions of the README's first commands.
func TestReadmeCommands(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	text := documents(t)["README.md"]
	short := []string{"-seeds=1", "-duration=1s", "-out=" + t.TempDir()}

	const job = "go run ./cmd/ordeal run -nemesis=all "
	require.Contains(t, text, "\n"+job)
	code, out, stderr := ordeal(t, t.TempDir(), append(ordealArgs(job), short...)...)
	require.Equal(t, cli.ExitOK, code, "%s%s", out, stderr)
	const outputLinesMax = 12
	require.LessOrEqual(t, strings.Count(out, "\n"), outputLinesMax, out)
	_, shown, _ := strings.Cut(text, "```text\n")
	shown, _, _ = strings.Cut(shown, "```")
	for _, label := range []string{"faults under load", "changes under load", "histories checked", "also checked"} {
		require.Contains(t, out, "\n"+label+": ")
		require.Contains(t, shown, "\n"+label+": ")
	}

	// If a change of the runs breaks this, choose another seed, and run tools/picture.sh.
	picture := regexp.MustCompile(`(?m)^go run ./cmd/ordeal run -bug=.*`).FindString(text)
	code, out, stderr = ordeal(t, root, append(ordealArgs(picture), "-shrink=0", "-out="+t.TempDir())...)
	require.Equal(t, cli.ExitFail, code, "%s%s", out, stderr)
	require.Contains(t, out, "Incomplete scan")

	const tests = "go test ./workloads -nemesis=all "
	require.Contains(t, text, "\n"+tests)
	if testutil.Long { // .ci/run runs this command too
		cmd := exec.Command("go", append(strings.Fields(tests)[1:], append(short, "-workload=register", "-vet=off")...)...)
		cmd.Dir = root
		printed, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", printed)
	}

	code, out, stderr = ordeal(t, t.TempDir(), "explain", "split")
	require.Equal(t, cli.ExitOK, code, stderr)
	require.Contains(t, out, "split-applied")
	require.Contains(t, text, "\nordeal explain split ")
}
