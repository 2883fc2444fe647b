package main

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/internal/testutil"
)

// root is the module's folder, where the README is.
const root = "../.."

// sample is a command of a text, with what it prints there.
type sample struct {
	command string
	want    []string
}

// samplesOf reads the blocks of a text that are called console. A line with "$ " is a command, the others are what it
// prints; of those "..." stands for any number of lines, and "…" for any part of one.
func samplesOf(text string) (samples []sample) {
	for _, block := range regexp.MustCompile("(?ms)^```console\n(.*?)^```$").FindAllStringSubmatch(text, -1) {
		for line := range strings.Lines(block[1]) {
			line = strings.TrimSuffix(line, "\n")
			if command, ok := strings.CutPrefix(line, "$ "); ok {
				samples = append(samples, sample{command: command})
				continue
			}
			last := &samples[len(samples)-1]
			last.want = append(last.want, line)
		}
	}
	return samples
}

// masks take away what is another in each version of the code, or on each machine: hashes, numbers, and how wide columns
// are because of them.
var masks = []struct {
	what *regexp.Regexp
	by   string
}{
	{regexp.MustCompile(`\b[0-9a-f]{16}\b`), "HASH"},
	{regexp.MustCompile(`\d+(\.\d+)?`), "0"},
	{regexp.MustCompile(`  +`), " "},
	{regexp.MustCompile(`──+`), "─"},
}

func mask(text string) string {
	for _, m := range masks {
		text = m.what.ReplaceAllString(text, m.by)
	}
	return text
}

// isPrinted says whether a command has printed what a sample shows.
func isPrinted(want []string, printed string) bool {
	var pattern strings.Builder
	for _, line := range want {
		if line == "..." {
			pattern.WriteString(`(?:.*\n)*`)
			continue
		}
		pattern.WriteString(strings.ReplaceAll(regexp.QuoteMeta(mask(line)), "…", ".*") + `\n`)
	}
	if printed != "" {
		printed = strings.TrimRight(printed, "\n") + "\n"
	}
	return regexp.MustCompile(`^` + pattern.String() + `$`).MatchString(mask(printed))
}

func TestIsPrinted(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		want, printed string
		ok            bool
	}{
		{"a 12  b", "a 7 b\n", true},
		{"a 12 b", "a 7 c\n", false},
		{"a …", "a 7 c\n", true},
		{"a …", "a 7 c\nd\n", false},
		{"...\nd", "a 7 c\nd\n", true},
		{"...\nd", "d\n", true},
		{"a\n...", "a\n", true},
		{"a\n...", "b\na\n", false},
		{"a", "", false},
		{"hash 7fdacb40495260e7", "hash 0453608efc731dd6\n", true},
	} {
		require.Equal(t, c.ok, isPrinted(strings.Split(c.want, "\n"), c.printed), "%q, %q", c.want, c.printed)
	}
}

// ownNames are those by which texts call the command: from a checkout, in its folder, and anywhere.
var ownNames = []string{"go run ./cmd/ordeal ", "./ordeal ", "ordeal "}

// ownArgs are the arguments of a command line of ordeal; there are none if it is one of another program.
func ownArgs(line string) []string {
	line, _, _ = strings.Cut(line, " #")
	for _, name := range ownNames {
		if args, ok := strings.CutPrefix(strings.TrimSpace(line), name); ok {
			return strings.Fields(args)
		}
	}
	return nil
}

// page runs the samples of one text, all in one folder and in their order, as a reader would.
type page struct {
	dir string
	// example is the program that `go run .` means, since a `cd` to its folder.
	example string
}

// print returns what a command prints.
func (p *page) print(t *testing.T, s sample) string {
	if name, ok := strings.CutPrefix(s.command, "cat "); ok { // the reader has this file
		require.NoError(t, os.WriteFile(filepath.Join(p.dir, name), []byte(strings.Join(s.want, "\n")+"\n"), 0o644))
		return strings.Join(s.want, "\n")
	}
	if folder, ok := strings.CutPrefix(s.command, "cd "); ok {
		p.example = filepath.Join(p.dir, "example")
		build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-w", "-o", p.example, ".")
		build.Dir = filepath.Join(root, folder)
		out, err := build.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return ""
	}
	if s.command == "go run ." {
		cmd := exec.Command(p.example)
		cmd.Dir = p.dir
		out, _ := cmd.Output() // the exit code is that of the verdict, which it prints
		return strings.ReplaceAll(string(out), p.example, "go run .")
	}
	args := ownArgs(s.command)
	require.NotEmpty(t, args, "samples are commands of ordeal, cat FILE, or cd FOLDER and go run .")
	if args[0] == "run" && !strings.Contains(s.command, "-seeds=") {
		args = append(args, "-seeds=1", "-shrink=0") // whichever of several fails first would be chance
	}
	_, out, _ := ordeal(t, p.dir, args...)
	return strings.ReplaceAll(out, binary, "ordeal")
}

// texts are the README and all pages of docs.
func texts(t *testing.T) map[string]string {
	paths, err := filepath.Glob(filepath.Join(root, "docs", "*.md"))
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	found := map[string]string{}
	for _, path := range append(paths, filepath.Join(root, "README.md")) {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		found[filepath.Base(path)] = string(text)
	}
	return found
}

// TestSamples: what the texts show as printed is printed.
func TestSamples(t *testing.T) {
	t.Parallel()
	for name, text := range texts(t) {
		samples := samplesOf(text)
		if len(samples) == 0 {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := &page{dir: t.TempDir()}
			for _, s := range samples {
				want := slices.Clone(s.want)
				for i := range want {
					want[i] = strings.ReplaceAll(want[i], "go run ./cmd/ordeal", "ordeal")
				}
				if printed := p.print(t, s); !isPrinted(want, printed) {
					t.Errorf("$ %s\nprints something else than the page says:\n%s", s.command, printed)
				}
			}
		})
	}
}

// commandsOf are all command lines of ordeal in a text, in blocks and within sentences, but for those with a placeholder.
func commandsOf(text string) (commands []string) {
	for _, found := range regexp.MustCompile("(?m)^(?:\\$ )?((?:go run \\./cmd/|\\./)?ordeal .*)$|`((?:\\./)?ordeal [^`]+)`").FindAllStringSubmatch(text, -1) {
		line := strings.TrimSpace(found[1] + found[2])
		if !regexp.MustCompile(`\b[A-Z]{2,}|[….$|*]{2,}|…`).MatchString(strings.SplitN(line, " #", 2)[0]) {
			commands = append(commands, line)
		}
	}
	return commands
}

// valuesTaken looks at the values of a run's flags, which -h does not.
func valuesTaken(args []string) error {
	d := storeDriver()
	fs := d.FlagSet
	d.Prepare = nil // it would build a worker for -bug
	for _, arg := range args {
		name, value, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		if fs.Lookup(name) == nil {
			continue // one of the command itself
		}
		if err := fs.Set(name, cmp.Or(value, "true")); err != nil {
			return err
		}
	}
	return d.Open(context.Background())
}

// TestCommandsAreTaken: each command of the texts exists, with all its flags.
func TestCommandsAreTaken(t *testing.T) {
	t.Parallel()
	var all []string
	for _, text := range texts(t) {
		all = append(all, commandsOf(text)...)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	require.Greater(t, len(all), 20)
	require.Error(t, valuesTaken([]string{"-nemesis=fly"}))
	for _, line := range all {
		if line == "ordeal test" { // a mention, without a system
			line += " etcd"
		}
		code, _, stderr := ordeal(t, t.TempDir(), append(ownArgs(line), "-h")...)
		require.Equal(t, harness.ExitOK, code, "%s: %s", line, stderr)
		if ownArgs(line)[0] == "run" {
			require.NoError(t, valuesTaken(ownArgs(line)[1:]), line)
		}
	}
}

// TestReadmeCommands runs what the README begins with, with less to do.
func TestReadmeCommands(t *testing.T) {
	t.Parallel()
	text := texts(t)["README.md"]
	short := []string{"-seeds=1", "-duration=1s", "-out=" + t.TempDir()}

	const job = "go run ./cmd/ordeal run -nemesis=all -seeds=20 "
	require.Contains(t, text, "\n"+job)
	code, out, stderr := ordeal(t, t.TempDir(), append(ownArgs(job), short...)...)
	require.Equal(t, harness.ExitOK, code, "%s%s", out, stderr)

	const tests = "go test ./workloads -nemesis=all "
	require.Contains(t, text, "\n"+tests)
	if testutil.Long { // .ci/run runs this command too
		cmd := exec.Command("go", append(strings.Fields(tests)[1:], append(short, "-workload=register", "-vet=off")...)...)
		cmd.Dir = root
		printed, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", printed)
	}

	code, out, stderr = ordeal(t, t.TempDir(), "explain", "split")
	require.Equal(t, harness.ExitOK, code, stderr)
	require.Contains(t, out, "split-applied")
	require.Contains(t, text, "\n./ordeal explain split ")
}
