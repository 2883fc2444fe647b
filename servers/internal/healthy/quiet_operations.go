package healthy

import (
	"errors"
	"fmt"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/calls"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/workloads"
)

var rejectionProperty = checker.Property{
	Title: "rejected operation changed a view",
	Text:  "An operation that was rejected changes no view.",
}

// quietOperations is the number of operations between which the views are compared.
const quietOperations = 6

// errUnknownOutcome is the result of an operation that may take effect at any time.
var errUnknownOutcome = errors.New("an operation has an unknown outcome")

// checkOperations performs operations one at a time, and compares the views after each.
func (q *quietChecks) checkOperations() error {
	before, err := q.awaitStableViews("the faults")
	if err != nil {
		return err
	}
	var skipped []error
	turns := q.turns(quietOperations)
	for _, turn := range turns {
		op, err := q.next(turn.Turn, turn.store, true /* quiet */)
		if err != nil {
			skipped = append(skipped, err)
			continue
		}
		before, err = q.checkOperation(turn, op, before)
		if err != nil {
			return err
		}
	}
	if len(turns) > 0 && len(skipped) == len(turns) {
		return fmt.Errorf("no operation could be generated: %v", skipped[0]) // not wrapped: no violation
	}
	return q.restore()
}

// checkOperation performs one operation, and returns the views after it.
func (q *quietChecks) checkOperation(turn quietTurn, op servers.Operation, before viewSet) (viewSet, error) {
	event := fmt.Sprintf("%v on %s", op, turn.store.Name)
	err := q.attempt(turn, op, "all nodes were healthy")
	switch {
	case errors.Is(err, workloads.ErrNoEffect):
		event += fmt.Sprintf(", which was rejected with %q", err)
		err := q.expectUnchanged(rejectionProperty, event, func(after viewSet) *checker.Violation {
			return after.changeSince(before, servers.Volatile)
		})
		return before, q.unlessUnknown(err)
	case errors.Is(err, errUnknownOutcome):
		// The system is now in the same condition as after the faults.
		if err := q.restore(); err != nil {
			return nil, err
		}
	case err != nil:
		return nil, err
	}
	return q.awaitStableViews(event)
}

// unlessUnknown turns a violation into an ordinary error if an earlier operation with an unknown
// outcome can explain it by taking effect late. It returns any other err unchanged. The checks
// continue after such an operation, because whatever passes still counts.
func (q *quietChecks) unlessUnknown(err error) error {
	v, ok := errors.AsType[*checker.Violation](err)
	if !ok || q.unknownOutcomeErr == nil {
		return err
	}
	if v.Check == rejectionProperty.Title || v.Check == validityProperty.Title {
		return fmt.Errorf("%w, which may explain that %s", q.unknownOutcomeErr, v.Message)
	}
	return err
}

// quietTurn is a turn of a quiet step.
type quietTurn struct {
	calls.Turn
	// runner performs and records the operations of the step.
	runner *calls.Runner
	// store receives the operation.
	store *machines.Machine
}

// turns plans n turns for the current step, and returns those that shrinking has not omitted.
func (q *quietChecks) turns(n int) []quietTurn {
	runner := q.newRunner(q.step)
	return xslices.Map(runner.Turns(n), func(turn calls.Turn) quietTurn {
		return quietTurn{Turn: turn, runner: runner, store: xrand.Pick(turn.Rand, q.suite.cluster.Stores()...)}
	})
}

// attempt performs an operation, and repeats it until it succeeds if it is valid. It returns nil, a
// rejection, errUnknownOutcome, or an error that ends the check. health describes the cluster.
func (q *quietChecks) attempt(turn quietTurn, op servers.Operation, health string) error {
	m := turn.store
	// A slow operation must not fail because Ordeal has canceled it.
	op.Timeout = max(op.Timeout, machines.CommandTimeout, q.suite.params.Election)
	deadline := time.Now().Add(q.suite.ValidLimit())
	if op.Valid {
		q.suite.findings.Count(validityProperty, 1)
	}
	anyUnknown := false // set once any attempt may have taken effect, or may yet do so
	for {
		err := turn.runner.Perform(turn.Turn, q.callOf(m, op))
		rejected := errors.Is(err, workloads.ErrNoEffect)
		_, violated := errors.AsType[*checker.Violation](err) // the runner has recorded it
		lastKnown := err == nil || rejected
		anyUnknown = anyUnknown || !lastKnown
		switch {
		case violated:
			return harness.ErrViolated
		case anyUnknown && (lastKnown || !op.Valid):
			// No further attempt follows, and an earlier one may be the reason for a rejection.
			q.unknownOutcomeErr = fmt.Errorf("%w: %s", errUnknownOutcome, op.Name)
			return q.unknownOutcomeErr
		case err == nil || !op.Valid:
			return err
		case time.Now().After(deadline):
			message := fmt.Sprintf("%s on %s failed for %v with %q, although %s; the request was %v",
				op.Name, m.Name, q.suite.ValidLimit(), err, health, op)
			return q.unlessUnknown(validityProperty.Violation("%s", message))
		}
		time.Sleep(q.suite.retryInterval())
	}
}
