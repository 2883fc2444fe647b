package runs

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"

	"ordeal/checker/report"
)

// Command returns a shell command that starts this program from any directory. For `go run`, whose
// executable is temporary, it is a go command.
func Command() string {
	program := os.Args[0]
	if info, ok := debug.ReadBuildInfo(); ok && strings.Contains(program, "go-build") {
		workDir, _ := os.Getwd() // the go command has just used it
		return "go -C " + ShellQuote(workDir) + " run " + info.Path
	}
	if strings.ContainsRune(program, os.PathSeparator) {
		program = Absolute(program)
	}
	return ShellQuote(program)
}

// Absolute returns the absolute form of a path, or the path itself if the working directory is
// unknown.
func Absolute(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		return absolute
	}
	return path
}

// plainWord matches text that a shell takes literally.
var plainWord = regexp.MustCompile(`^[\w/.+:@%,=-]+$`)

// ShellQuote quotes text for a POSIX shell, if necessary.
func ShellQuote(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// TestPrefix precedes the system in the name under which runs of `ordeal test` are recorded. The rest
// of such a name is one word, which may be any path.
const TestPrefix = "ordeal test "

// ShellProgram returns the name of a command, as in Summary.Program, as text for a shell.
func ShellProgram(name string) string {
	if system, ok := strings.CutPrefix(name, TestPrefix); ok {
		return TestPrefix + ShellQuote(system)
	}
	return name
}

// Reproduction returns the commands that repeat the run on another machine. It has none unless
// c.Program is set.
func (c Config) Reproduction() report.Reproduction {
	r := report.Reproduction{Summary: SummaryFile, Build: Revision(), RealTime: c.Wall}
	if c.Out != "" {
		r.Dir, _ = filepath.Abs(c.Out) // it fails only without a working directory
	}
	for _, name := range slices.Sorted(maps.Keys(c.Options)) {
		// A report lists the values of the settings anyway.
		if name != "set" || !strings.Contains(c.Options[name], "=") {
			r.Options = append(r.Options, name+"="+PublicOption(name, c.Options[name]))
		}
	}
	if c.Program == "" {
		return r
	}
	r.Replay = ShellProgram(c.Program) + " replay ."
	if strings.HasPrefix(c.Program, "ordeal ") {
		r.Replay = "ordeal replay ."
	}
	// The summary has the path of the system's file, which the reader must replace with their own.
	if system, ok := strings.CutPrefix(c.Program, TestPrefix); ok && filepath.IsAbs(system) {
		r.Replay += " " + ShellQuote(system)
	}
	if c.isSelectedByArgs() {
		r.Seed = ShellProgram(c.Program) + " " + strings.Join(c.Args(), " ")
	}
	return r
}
