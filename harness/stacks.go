package harness

import (
	"regexp"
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

// stackFrame is one call in the text of a stack trace.
type stackFrame struct {
	// pkg is the import path of the package.
	pkg string
	// function is the name of the function or method, without its receiver. A closure has the name
	// of the function that contains it.
	function string
	// Frame has the full name of the function, and the position.
	report.Frame
}

// forReport returns the frame as a report shows it.
func (f stackFrame) forReport() report.Frame { return f.Frame }

// panicFrames returns the frames below the last panic on a stack, innermost first. The frames above
// it belong to deferred calls, such as the one that recovers.
func panicFrames(stack string) (frames []stackFrame) {
	start := max(0, strings.LastIndex(stack, "\npanic("))
	return parseFrames(stack[start:])
}

// parseFrames returns the frames in the text of a stack.
func parseFrames(stack string) (frames []stackFrame) {
	for _, m := range framePattern.FindAllStringSubmatch(stack, -1) {
		call, _, _ := strings.Cut(m[0], "\n")
		frame := report.Frame{Function: call[:strings.LastIndex(call, "(")], File: m[3]}
		frame.Line, _ = strconv.Atoi(m[4]) // the pattern accepts only digits
		frames = append(frames, stackFrame{pkg: m[1], function: m[2], Frame: frame})
	}
	return frames
}
