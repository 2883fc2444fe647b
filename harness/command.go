package harness

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strings"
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
