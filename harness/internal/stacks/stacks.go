// Package stacks parses the stack traces of Go programs. It also decides which frames belong to the
// code under test, and can thus be blamed for a panic.
package stacks

import (
	"path"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ordeal/checker/report"
)

// framePattern matches the two lines of a stack frame and captures its package, function, file and
// line.
var framePattern = regexp.MustCompile(`(?m)^([\w./%-]+?)\.` + // package
	`(?:\(\*[^/\n)]+\)\.|\w+\.)??` + // receiver
	`(\w+)(?:\[\.\.\.])?` + // function and type arguments
	`(?:[.-](?:func|range|deferwrap|gowrap|fm)[\d.]*)*` + // suffixes of closures and method values
	`\(.*\)\n\t(\S.*\.go):(\d+)`) // arguments, file and line

// Frame is one call in the text of a stack trace.
type Frame struct {
	// Package is the import path of the package.
	Package string
	// Name is the name of the function or method, without its receiver. A closure has the name
	// of the function that contains it.
	Name string
	// Frame has the full name of the function, and the position.
	report.Frame
}

// ForReport returns the frame as a report shows it.
func (f Frame) ForReport() report.Frame { return f.Frame }

// BelowPanic returns the frames below the last panic on a stack, innermost first. The frames above
// it belong to deferred calls, such as the one that recovers.
func BelowPanic(stack string) (frames []Frame) {
	start := max(0, strings.LastIndex(stack, "\npanic("))
	return Parse(stack[start:])
}

// Parse returns the frames in the text of a stack.
func Parse(stack string) (frames []Frame) {
	for _, m := range framePattern.FindAllStringSubmatch(stack, -1) {
		call, _, _ := strings.Cut(m[0], "\n")
		frame := report.Frame{Function: call[:strings.LastIndex(call, "(")], File: m[3]}
		frame.Line, _ = strconv.Atoi(m[4]) // the pattern accepts only digits
		frames = append(frames, Frame{Package: m[1], Name: m[2], Frame: frame})
	}
	return frames
}

// ModulePrefix precedes the directory in the import path of each of Ordeal's packages.
var ModulePrefix = strings.TrimSuffix(reflect.TypeFor[Frame]().PkgPath(), "harness/internal/stacks")

// unblamedPackages lists the packages that, with their subpackages, are never blamed for a panic:
// they only propagate it, or call the code that panics.
var unblamedPackages = []string{
	// The standard library is listed, because the path of a module need not have a dot either.
	"archive", "bufio", "bytes", "cmp", "compress", "container", "context", "crypto", "database/sql", "encoding",
	"errors", "expvar", "flag", "fmt", "hash", "html", "internal", "io", "iter", "log", "maps", "math", "mime", "net",
	"os", "panic", "path", "reflect", "regexp", "runtime", "slices", "sort", "strconv", "strings", "sync", "syscall",
	"testing", "text", "time", "unicode", "unique", "vendor", "weak", "golang.org/x",
	"go.uber.org/zap", "github.com/sirupsen/logrus", "github.com/rs/zerolog",
	ModulePrefix + "harness", ModulePrefix + "servers", ModulePrefix + "simproc",
	ModulePrefix + "cluster/simtest", ModulePrefix + "world",
}

// helperPattern matches the names of functions that panic on behalf of their callers.
var helperPattern = regexp.MustCompile(`(?i)^(d?panic|fatal|assert|must|verify|verifier)(f|ln|w)?$`)

// InPackages reports whether pkg is one of the parents or a subpackage of one.
func InPackages(pkg string, parents ...string) bool {
	return slices.ContainsFunc(parents, func(parent string) bool { return strings.HasPrefix(pkg+"/", parent+"/") })
}

// IsInModule reports whether the frame is in one of the given directories of Ordeal, or below one.
func (f Frame) IsInModule(dirs ...string) bool {
	dir, inModule := strings.CutPrefix(f.Package, ModulePrefix)
	return inModule && InPackages(dir, dirs...)
}

// CanBeBlamed reports whether a frame is in the tested code, and does not merely report the failure
// of its caller.
func (f Frame) CanBeBlamed() bool {
	isHelper := path.Base(f.File) == "logger.go" || helperPattern.MatchString(f.Name)
	return !isHelper && (!InPackages(f.Package, unblamedPackages...) || f.isInUsersTest())
}

// isInUsersTest reports whether a frame is in a test of another module, whose path may resemble a
// standard one.
func (f Frame) isInUsersTest() bool {
	return strings.HasSuffix(f.File, "_test.go") && !strings.HasPrefix(f.Package, ModulePrefix)
}
