package harness

import (
	"fmt"

	"ordeal/checker"
)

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
		if op.Outcome == checker.Ok || op.ErrKind == checker.Unconfirmed {
			succeeded[op.Kind] = true
		} else {
			errs[op.Kind] = append(errs[op.Kind], op.Err)
		}
	}
	for _, kind := range essentialKinds {
		if !succeeded[kind] && len(errs[kind]) >= attemptsMin {
			return fmt.Errorf("every %s failed without any fault, most often with %.200q; check the client",
				kind, checker.MostFrequent(errs[kind]))
		}
	}
	return nil
}

// successes counts the operations of all workloads whose histories have been checked.
func (rec *record) successes() *checker.Successes {
	var all checker.Successes
	for _, t := range rec.traffic {
		if t.history != nil {
			all.AddHistory(t.history)
		}
	}
	return &all
}
