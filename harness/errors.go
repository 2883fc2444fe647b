package harness

import (
	"fmt"
	"regexp"
	"strings"

	"ordeal/checker"
	"ordeal/workloads"
)

// digits matches the parts of an error that vary between occurrences, such as ports.
var digits = regexp.MustCompile(`\d+`)

// OutageWarning begins the warning for a run in which the system was mostly unavailable.
const OutageWarning = "most operations failed, so little was tested"

// describeErrors returns a warning if more than half of the operations did not succeed, and ""
// otherwise. Such a history can hardly show a violation. It ignores attempts to acquire a lock,
// most of which fail by design, writes that the protocol never confirms, withheld requests, and
// transactions whose clients were crashed on purpose.
func describeErrors(h *checker.History) string {
	total := 0
	var errs []string
	for _, op := range checker.Each(h) {
		if op.Kind == checker.Acquire || op.Err == workloads.ErrUnconfirmed.Error() {
			continue
		}
		if op.Err == workloads.ErrClientCrashed.Error() || strings.Contains(op.Err, workloads.ErrWithheld.Error()) {
			continue
		}
		total++
		if op.Outcome != checker.Ok {
			errs = append(errs, op.Err)
		}
	}
	if 2*len(errs) <= total {
		return ""
	}
	return fmt.Sprintf("%s: %d of %d, most often with %.200q", OutageWarning, len(errs), total, mostFrequent(errs))
}

// mostFrequent returns an example of the most frequent error, ignoring numbers.
func mostFrequent(errs []string) (example string) {
	counts := map[string]int{}
	highest := 0
	for _, text := range errs {
		pattern := digits.ReplaceAllString(text, "")
		counts[pattern]++
		if counts[pattern] > highest {
			highest = counts[pattern]
			example = text
		}
	}
	return example
}

// essentialKinds lists the operations without which their workloads test nothing. Others may be
// unsupported, or fail by design.
var essentialKinds = []checker.OpKind{checker.Put, checker.Enqueue, checker.Ack, checker.Send, checker.Append}

// attemptsMin is the number of failures from which an operation counts as never succeeding.
const attemptsMin = 10

// neverSucceeded returns an error if an essential kind of operation has always failed. In a run
// without faults, that indicates a mistake in the client.
func neverSucceeded(h *checker.History) error {
	succeeded := map[checker.OpKind]bool{}
	errs := map[checker.OpKind][]string{}
	for _, op := range checker.Each(h) {
		if op.Outcome == checker.Ok || op.Err == workloads.ErrUnconfirmed.Error() {
			succeeded[op.Kind] = true
		} else {
			errs[op.Kind] = append(errs[op.Kind], op.Err)
		}
	}
	for _, kind := range essentialKinds {
		if !succeeded[kind] && len(errs[kind]) >= attemptsMin {
			return fmt.Errorf("every %s failed without any fault, most often with %.200q; check the client",
				kind, mostFrequent(errs[kind]))
		}
	}
	return nil
}
