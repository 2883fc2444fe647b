package steps

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"ordeal/internal/testutil"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
)

// TestStepsPage checks that docs/reference/steps.md matches the kinds of steps.
func TestStepsPage(t *testing.T) {
	t.Parallel()
	quoted := func(names []string) string {
		return xslices.Join(names, ", ", func(name string) string { return "`" + name + "`" })
	}
	quiet := []Kind{HealedCalls, HealthyRequests, Overload, SplitLimits, RealSize, Disaster}
	var text strings.Builder
	for i, k := range slices.Concat(DuringSchedule, AfterSchedule, quiet) {
		step := nemesis.Step{Concurrent: i < len(DuringSchedule)}
		isQuiet := i >= len(DuringSchedule)+len(AfterSchedule)
		fmt.Fprintf(&text, "### %s\n\n%s\n", k.Name, testutil.Wrap(testutil.Sentence(k.About), ""))
		item := func(applies bool, format string, args ...any) {
			if applies {
				text.WriteString("-" + testutil.Wrap(fmt.Sprintf(format, args...), "  ")[1:])
			}
		}
		item(true, "Line: `%s %s`. Mean number per run: %v.", step.Word(), k.Name, k.PerRun)
		item(!step.Concurrent && !isQuiet, "It runs under load.")
		item(isQuiet, "It runs in the quiet phase.")
		item(len(k.requires) > 0, "It needs %s.",
			xslices.Join(k.requires, " and ", func(p precondition) string { return p.text }))
		item(len(k.Needs) == 1, "It needs the fault %s.", quoted(k.Needs))
		item(len(k.Needs) > 1, "It needs one of these faults: %s.", quoted(k.Needs))
		item(len(k.Uses) > 0, "It also uses %s, as far as they are allowed.", quoted(k.Uses))
		item(k.faults != nil, "Its faults follow its line, and come from the run's families.")
		item(k.Once, "A plan has at most one.")
		item(k.Selective, "`only(...)` selects its actions.")
		text.WriteString("\n")
	}
	for _, k := range PDAlone {
		fmt.Fprintf(&text, "### %s\n\n%s\n", k.Name, testutil.Wrap(testutil.Sentence(k.About), ""))
		fmt.Fprintf(&text, "- Line: `then %s`. Mean number per run: %v.\n", k.Name, k.PerRun)
		text.WriteString("- It needs [the workload `pd`](workloads.md#pd), and `only(...)` selects its actions.\n")
		fmt.Fprintf(&text, "- Its faults are %s.\n\n", quoted(k.Uses))
	}
	testutil.CheckSection(t, "../../../../docs/reference/steps.md", "steps", text.String(), *rewrite)
}

var rewrite = flag.Bool("rewrite", false, "regenerate the list in docs/reference/steps.md")
