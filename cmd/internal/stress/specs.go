package stress

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ordeal/internal/xslices"
)

// Ginkgo and gocheck run all specs of a suite within one test, which then fails without a message. Only their output
// tells which specs have failed.

var (
	// failedSpecs match the report of a failed spec.
	failedSpecs = []*regexp.Regexp{
		// The summary of Ginkgo 1 and 2.
		regexp.MustCompile(`(?m)^\[(?i:FAIL|PANIC|TIME|ABORT)[A-Za-z!.]*] (?P<spec>.+)\n(?P<line>/.+:\d+)$`),
		// That of gocheck.
		regexp.MustCompile(`(?m)^(?:FAIL|PANIC): (?P<line>\S+\.go:\d+): (?P<spec>\S+)$`),
	}
	// specMessage captures a message that Ginkgo 2 prints before its summary, and the position of that failure.
	specMessage = regexp.MustCompile(`(?m)^\[(?:FAILED|PANICKED|TIMEDOUT)] (.*(?:\n[^[].*)*?)\nIn \[.+] at: (\S+:\d+)`)
)

// specFailures returns the failures of the specs that some lines of output report. suite is the failure of their test.
func specFailures(suite failure, lines []string) (all []failure) {
	lines = slices.DeleteFunc(xslices.Map(lines, strings.TrimSpace), func(line string) bool { return line == "" })
	lines = lines[slices.Index(lines, "=== RUN   "+suite.test)+1:]
	output, _, _ := strings.Cut("\n"+strings.Join(lines, "\n"), "\n--- FAIL: "+suite.test+" ")
	messages := specMessage.FindAllStringSubmatch(output, -1)
	output = output[max(0, strings.LastIndex(output, "\nSummarizing ")):] // what precedes it may look alike
	for _, pattern := range failedSpecs {
		for _, match := range pattern.FindAllStringSubmatch(output, failuresMax) {
			line := match[pattern.SubexpIndex("line")]
			f := suite
			f.spec, f.specLine = match[pattern.SubexpIndex("spec")], filepath.Base(line)
			f.message = "the spec has failed; see the log"
			if i := slices.IndexFunc(messages, func(message []string) bool { return message[2] == line }); i >= 0 {
				f.message = messages[i][1]
				messages = slices.Delete(messages, i, i+1) // the entries of a table share their line
			}
			all = append(all, f)
		}
	}
	return all
}
