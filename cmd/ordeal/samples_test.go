package main

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
)

// The tests in this file follow the manual as a reader would. Three kinds of code blocks are steps:
//
//   - A console block has commands, which start with "$ ", and the output that they must print.
//     "$ cat FILE" instead creates the file with the lines that follow.
//   - A diff block that starts with "@@ FILE @@" changes that file.
//   - A yaml block that starts with "# Append to FILE" extends that file.
//
// With -v, the tests log the whole output of each command, from which a sample can be updated.

const (
	// tutorial is the page whose reader works in a clone of the repository.
	tutorial = "docs/start/find-a-bug.md"
	// chapters is the directory of the tutorial for servers, and names the session of chapterPages.
	chapters = "docs/your-server"
	// exampleServer is the directory of the server that the chapters test.
	exampleServer = "examples/raftd"
)

// chapterPages lists the pages that continue each other, in the order in which a reader follows them.
var chapterPages = []string{
	chapters + "/first-test.md", chapters + "/more-faults.md", chapters + "/shards.md", "docs/guides/ci.md",
}

// slowPages lists the pages whose commands compile a program, or perform runs of full length.
var slowPages = []string{
	"docs/guides/failures.md", "docs/guides/searches.md", "docs/start/install.md", "docs/reference/api.md",
}

// longPages lists the pages whose commands search for minutes.
var longPages = []string{tutorial, chapters, "docs/guides/known-failures.md", "docs/guides/check-a-fix.md"}

// sample is one step of a page: a command to run, or an edit of a file.
type sample struct {
	// command is a line for the shell, or "" for an edit.
	command string
	// want is the output that the page shows for the command.
	want []string

	// file is the path of the file to edit.
	file string
	// old is the text to replace. If it is "", text is appended.
	old string
	// text is the new text.
	text string
}

var (
	codeBlock    = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")
	diffHeader   = regexp.MustCompile(`^@@ (\S+) @@\n`)
	appendHeader = regexp.MustCompile(`^# Append to (\S+)\n`)
)

// stepsOf returns the steps of a page in order.
func stepsOf(page string) (steps []sample) {
	for _, block := range codeBlock.FindAllStringSubmatch(page, -1) {
		language, text := block[1], block[2]
		if language == "console" {
			steps = append(steps, commandSteps(text)...)
		} else if header := diffHeader.FindStringSubmatch(text); header != nil {
			steps = append(steps, diffStep(header[1], strings.TrimPrefix(text, header[0])))
		} else if header := appendHeader.FindStringSubmatch(text); header != nil {
			steps = append(steps, sample{file: header[1], text: strings.TrimPrefix(text, header[0])})
		}
	}
	return steps
}

// commandSteps parses a console block, which must start with a command.
func commandSteps(block string) (steps []sample) {
	for line := range strings.Lines(block) {
		line = strings.TrimSuffix(line, "\n")
		if command, ok := strings.CutPrefix(line, "$ "); ok {
			steps = append(steps, sample{command: command})
			continue
		}
		last := &steps[len(steps)-1]
		last.want = append(last.want, line)
	}
	return steps
}

// diffStep parses the lines of a diff, each of which starts with "+", "-" or a space.
func diffStep(file, diff string) sample {
	s := sample{file: file}
	for line := range strings.Lines(diff) {
		if line[0] != '+' {
			s.old += line[1:]
		}
		if line[0] != '-' {
			s.text += line[1:]
		}
	}
	return s
}

// sessions returns the steps of each page that has any. The steps of all chapters form one session.
func sessions(t *testing.T) map[string][]sample {
	pages := documents(t)
	found := map[string][]sample{}
	for _, name := range chapterPages {
		require.NotEmpty(t, pages[name], "missing chapter %s", name)
		found[chapters] = append(found[chapters], stepsOf(pages[name])...)
		delete(pages, name)
	}
	for name, page := range pages {
		if steps := stepsOf(page); steps != nil {
			found[name] = steps
		}
	}
	return found
}

// reader performs the steps of one session.
type reader struct {
	// home is the directory for which "~" stands.
	home string
	// dir is the working directory.
	dir string
	// example is the binary that `go run .` refers to after a `cd` to a directory in examples.
	example string
	// shownRun is the directory of the failed run that the page names, or "".
	shownRun string
	// actualRun is the directory of the run that has failed instead. Which seed fails first depends
	// on the build.
	actualRun string
}

// newReader returns a reader in a new directory that has only the binary and the examples.
func newReader(t *testing.T) *reader {
	dir := t.TempDir()
	examples, err := filepath.Abs(filepath.Join(root, "examples"))
	require.NoError(t, err)
	require.NoError(t, os.Symlink(examples, filepath.Join(dir, "examples")))
	require.NoError(t, os.Symlink(binary, filepath.Join(dir, "ordeal")))
	return &reader{home: dir, dir: dir}
}

// perform performs a step, and fails the test if the result differs from the page.
func (r *reader) perform(t *testing.T, s sample) {
	command := strings.ReplaceAll(s.command, "~/", r.home+"/")
	program, argument, _ := strings.Cut(command, " ")
	switch {
	case command == "":
		r.edit(t, s)
	case program == "cat":
		text := strings.Join(s.want, "\n") + "\n"
		require.NoError(t, os.WriteFile(filepath.Join(r.dir, argument), []byte(text), 0o644))
	case program == "cd" && strings.HasPrefix(argument, "examples/"):
		// Stay outside the repository, which the example's output must not change.
		r.example = filepath.Join(r.dir, "example")
		build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-w", "-o", r.example, ".")
		build.Dir = filepath.Join(root, argument)
		out, err := build.CombinedOutput()
		require.NoError(t, err, "%s", out)
	case program == "cd":
		r.dir = argument
	case command == "go run .":
		r.run(t, r.example, s.want)
	default:
		r.run(t, strings.Replace(command, "go run ./cmd/ordeal", "ordeal", 1), s.want)
	}
}

// edit changes a file. The text to replace must occur exactly once.
func (r *reader) edit(t *testing.T, s sample) {
	file := filepath.Join(r.dir, s.file)
	content, err := os.ReadFile(file)
	require.NoError(t, err)
	text := string(content) + s.text
	if s.old != "" {
		require.Equal(t, 1, strings.Count(string(content), s.old), "occurrences in %s of:\n%s", s.file, s.old)
		text = strings.Replace(string(content), s.old, s.text, 1)
	}
	require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
}

// progressLine matches the lines that a search prints only if it is slow, as on a busy machine.
var progressLine = regexp.MustCompile(`(?m)^(\[[# ]+\] |run \d+, \d+ s: |replaying |replay \d+ of |shrinking, |measuring the code|repeating the ).*\n`)

// replayedRun matches a replay command. Its group is the directory of the run.
var replayedRun = regexp.MustCompile(`ordeal replay (out/[\w+-]+)`)

// run runs a command in the shell, and compares all that it prints with want. A command whose
// output the page shows may have any exit code, because that code reflects the verdict.
func (r *reader) run(t *testing.T, command string, want []string) {
	if r.shownRun != "" {
		command = strings.ReplaceAll(command, r.shownRun, r.actualRun)
	}
	cmd := exec.Command("sh", "-c", command)
	cmd.Dir = r.dir
	cmd.Env = append(cmd.Environ(), // it sets PWD, so printed paths keep the symbolic links of r.dir
		"PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"),
		"GITHUB_ACTIONS=", // it would add annotations to the output
		"GIT_AUTHOR_NAME=Reader", "GIT_AUTHOR_EMAIL=reader@example.com",
		"GIT_COMMITTER_NAME=Reader", "GIT_COMMITTER_EMAIL=reader@example.com")
	out, err := cmd.CombinedOutput()
	printed := strings.NewReplacer(binary, "ordeal", r.dir+"/", "").Replace(string(out))
	printed = progressLine.ReplaceAllString(printed, "")
	t.Logf("$ %s\n%s", command, printed)
	if want == nil {
		require.NoError(t, err)
		return
	}

	shown := strings.ReplaceAll(strings.Join(want, "\n"), "go run ./cmd/ordeal", "ordeal")
	if !matchesOutput(strings.Split(shown, "\n"), printed) {
		t.Errorf("the output of the last command differs from the page, which shows:\n%s", shown)
	}
	shownRun := replayedRun.FindStringSubmatch(shown)
	actualRun := replayedRun.FindStringSubmatch(printed)
	if r.shownRun == "" && shownRun != nil && actualRun != nil {
		r.shownRun = shownRun[1]
		r.actualRun = actualRun[1]
	}
}

// TestSamples checks that the commands in the documents print the output shown there.
func TestSamples(t *testing.T) {
	t.Parallel()
	for name, steps := range sessions(t) {
		t.Run(path.Base(path.Dir(name))+"-"+path.Base(name), func(t *testing.T) {
			t.Parallel()
			if slices.Contains(slowPages, name) {
				testutil.OnlySlow(t)
			}
			if slices.Contains(longPages, name) {
				testutil.OnlyLong(t)
			}
			if name == chapters {
				testutil.OnlyLinux(t)
			}
			r := newReader(t)
			if name == tutorial {
				r.dir = testutil.CopyRepository(t, root)
			}
			for _, s := range steps {
				r.perform(t, s)
			}
		})
	}
}

// TestChaptersBuildTheExample performs the edits of the chapters, but no test runs. The result must
// be the example's ordeal.yaml.
func TestChaptersBuildTheExample(t *testing.T) {
	t.Parallel()
	r := newReader(t)
	for _, s := range sessions(t)[chapters] {
		if ordealArgs(s.command) == nil && !strings.HasPrefix(s.command, "git ") {
			r.perform(t, s)
		}
	}
	built, err := os.ReadFile(filepath.Join(r.dir, "ordeal.yaml"))
	require.NoError(t, err)
	example, err := os.ReadFile(filepath.Join(root, exampleServer, "ordeal.yaml"))
	require.NoError(t, err)
	_, withoutComment, _ := strings.Cut(string(example), "\n")
	require.Equal(t, withoutComment, string(built))
}

// TestTutorialFixUndoesItsPatch detects an outdated patch or fix, without the tutorial's builds.
func TestTutorialFixUndoesItsPatch(t *testing.T) {
	t.Parallel()
	steps := sessions(t)[tutorial]
	patch := steps[0]
	fix := steps[slices.IndexFunc(steps, func(s sample) bool { return s.file != "" })]
	original, err := os.ReadFile(filepath.Join(root, fix.file))
	require.NoError(t, err)

	r := newReader(t)
	file := filepath.Join(r.dir, fix.file)
	require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
	require.NoError(t, os.WriteFile(file, original, 0o644))
	r.perform(t, patch)
	r.perform(t, fix)

	fixed, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, string(original), string(fixed))
}
