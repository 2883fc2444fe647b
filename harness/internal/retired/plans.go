package retired

import (
	"regexp"
	"strings"
)

var (
	// stepFamilies matches the option of a step that selects its faults.
	stepFamilies = regexp.MustCompile(`\bnemesis\([^)]*\)`)
	// deletedLines matches a fault that no longer exists, or all branches, which came last in a plan.
	deletedLines = regexp.MustCompile(`(?m)^[ \t]*(\+.* snapshot-crash .*|branch (?s:.*))`)
	// mockSteps matches the steps that now test PD without a cluster, in their earlier form.
	mockSteps = regexp.MustCompile(`(?m)^([ \t]*during (?:pd-mock-stores|pd-mock-members|pd-registry))(\s|$)`)
	// lineStart matches the first character of a line.
	lineStart = regexp.MustCompile(`(?m)^.`)
)

// Plan returns the text of a stored plan with the current names of its faults and steps. The
// faults and branches that no longer exist become comments.
func Plan(text string) string {
	text = stepFamilies.ReplaceAllStringFunc(text, func(option string) string {
		list := strings.TrimSuffix(strings.TrimPrefix(option, "nemesis("), ")")
		return "nemesis(" + Selection(list) + ")"
	})
	text = strings.ReplaceAll(text, "pd-leader-transfer to(", "transfer-leader pd to(")
	text = mockSteps.ReplaceAllString(text, "${1}-in-cluster$2")
	return deletedLines.ReplaceAllStringFunc(text, func(lines string) string {
		return lineStart.ReplaceAllString(lines, "# $0")
	})
}
