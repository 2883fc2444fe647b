package report

import (
	"fmt"
	"slices"
	"strings"

	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// namedStepsMax bounds the faults and changes that summarize names.
const namedStepsMax = 3

// summarize returns a few sentences that name the nodes of a failure, and the steps that have led to it. It
// returns "" if those nodes are unknown.
func summarize(d *Data, steps []reportStep) string {
	subject := describeFailedNodes(d, steps)
	if subject == "" || d.Source != "" {
		return ""
	}
	events := xslices.Filter(steps, func(s reportStep) bool { return s.Kind == stepFault || s.Kind == stepChange })
	named := xslices.Filter(events, func(s reportStep) bool { return s.isPrecursor || s.isNeeded })
	if proven := xslices.Filter(named, func(s reportStep) bool { return s.isPrecursor && s.isNeeded }); len(proven) > 0 {
		named = proven
	}
	describe := func(s reportStep) string { return fmt.Sprintf("step %d (%s)", s.Number, s.Label) }
	sentences := []string{subject + "."}
	switch {
	case len(named) > 0:
		sentences[0] = fmt.Sprintf("%s after %s.", subject, phrase.And(xslices.Map(tail(named, namedStepsMax), describe)))
	case len(events) == 0:
		sentences = append(sentences, "No injected fault or change touched these steps.")
	case slices.Equal(d.Precursors(), []Precursor{AfterNothing}):
		sentences = append(sentences, "No fault or change had reached it since the previous write.")
	}
	for _, s := range steps {
		for _, a := range head(xslices.Filter(d.attemptsOf(s.client, s.timeRange), Attempt.IsHidden), 1) {
			sentences = append(sentences, fmt.Sprintf("In step %d, %s %s an attempt that it did not acknowledge.",
				s.Number, d.nodeName(a.Node), a.Did))
		}
		isDuring := func(c reportStep) bool { return c.Kind == stepChange && c.from < s.from && s.from < c.to }
		if change := xslices.Find(named, isDuring); change.Number != 0 && len(s.ops) > 0 && !s.Wrong && s.node != 0 {
			sentences = append(sentences, fmt.Sprintf("%s accepted step %d during step %d.",
				d.nodeName(s.node), s.Number, change.Number))
		}
	}
	return strings.Join(head(sentences, namedStepsMax), " ")
}

// describeFailedNodes returns a clause that names the nodes of the wrong response, the failure or the
// counterexample, or "" if they are unknown.
func describeFailedNodes(d *Data, steps []reportStep) string {
	failed := xslices.Filter(steps, func(s reportStep) bool { return s.Wrong || s.Kind == stepFailure })
	format := "%s gave the wrong response"
	if len(failed) == 0 {
		failed, format = xslices.Filter(steps, func(s reportStep) bool { return len(s.ops) > 0 }), "%s served these requests"
	} else if !failed[0].Wrong {
		format = "The failure showed on %s"
	}
	var nodes []world.NodeID
	for _, s := range failed {
		nodes = append(nodes, s.nodes...)
	}
	if len(nodes) == 0 {
		return ""
	}
	return fmt.Sprintf(format, phrase.And(xslices.Map(xslices.SortedSet(nodes), d.nodeName)))
}
