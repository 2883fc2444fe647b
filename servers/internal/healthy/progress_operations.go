package healthy

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/violations"
	"ordeal/workloads"
	"ordeal/world"
)

// answerProperty is for the generated operations. They are in no history, and any prompt response counts
// as an answer, because most of them may be refused.
var answerProperty = checker.Property{
	Title:  "call not answered",
	Stalls: true,
	Text:   "In a healthy cluster, each kind of generated operation is answered through each node.",
}

const (
	// A node must leave timeoutsMax generated requests of one kind unanswered, among answerAttemptsMax of
	// which none succeeds.
	timeoutsMax       = 3
	answerAttemptsMax = 6
	// refusalsMax is the number of failures after which a kind counts as covered. One would not do, because
	// a request is often refused before it reaches most of its code.
	refusalsMax = 3

	// everyCallTurns bounds the operations that are generated in search of new kinds.
	everyCallTurns = 600
	// After stuckTurns operations without a new kind, the generator may be waiting for a Restore. After
	// exhaustedTurns, it probably has no other kinds.
	stuckTurns     = 20
	exhaustedTurns = 80
)

// checkEveryCall sends each kind of generated operation through each store.
func (q *quietChecks) checkEveryCall() error {
	if err := q.awaitHealthy("the faults"); err != nil {
		return err
	}
	type kindOnStore struct {
		name  string
		store *machines.Machine
	}
	attempts := map[kindOnStore]int{}
	idleTurns := 0
	var skipped error
	for _, turn := range q.turns(everyCallTurns) {
		op, err := q.next(turn.Turn, turn.store, true /* quiet */)
		skipped = cmp.Or(skipped, err)
		kind := kindOnStore{name: op.Name, store: turn.store}
		if err == nil && attempts[kind] < refusalsMax {
			idleTurns = 0
			attempts[kind]++
			succeeded, err := q.checkAnswer(turn, op)
			if err != nil {
				return err
			}
			if succeeded {
				attempts[kind] = refusalsMax
			}
			continue
		}
		idleTurns++
		if idleTurns == stuckTurns {
			if err := q.restore(); err != nil {
				return err
			}
		}
		if idleTurns == exhaustedTurns {
			break
		}
	}
	if len(attempts) == 0 && skipped != nil {
		return fmt.Errorf("no operation could be generated: %v", skipped) // not wrapped: no violation
	}
	if err := q.restore(); err != nil {
		return err
	}
	return q.awaitHealthy("an operation of each kind")
}

// checkAnswer performs an operation, and reports whether it has succeeded. If it gets no answer, others of
// the same kind follow, because a correct server may keep a particular request waiting.
func (q *quietChecks) checkAnswer(turn quietTurn, op servers.Operation) (succeeded bool, err error) {
	q.suite.findings.Count(answerProperty, 1)
	timeouts := 0
	for range answerAttemptsMax {
		op.Timeout = max(op.Timeout, q.suite.answerTimeout())
		began := time.Now()
		result := turn.runner.Perform(turn.Turn, q.callOf(turn.store, op))
		if violations.IsViolation(result) {
			return false, harness.ErrViolated // the runner has recorded it
		}
		if result != nil && !errors.Is(result, workloads.ErrNoEffect) {
			q.unknownOutcomeErr = fmt.Errorf("%w: %s", errUnknownOutcome, op.Name)
		}
		if q.suite.isUnanswered(began, result) {
			timeouts++
			// The operation may have harmed the cluster, which would explain the next timeout.
			if err := cmp.Or(q.restore(), q.awaitHealthy(op.String())); err != nil {
				return false, err
			}
		}
		switch {
		case timeouts == timeoutsMax:
			return false, unanswered(op.Name, turn.store, result)
		case timeouts == 0 || result == nil:
			return result == nil, nil
		}
		var found bool
		if op, found = q.nextNamed(turn, op.Name); !found {
			break // the generator no longer considers such an operation possible
		}
	}
	return false, nil
}

// nextNamed returns another operation of a kind for the store of a turn, unless the generator yields none.
func (q *quietChecks) nextNamed(turn quietTurn, name string) (op servers.Operation, found bool) {
	for i := 1; i <= everyCallTurns; i++ {
		op, err := q.next(turn.Turn, turn.store, true /* quiet */)
		if err == nil && op.Name == name {
			return op, true
		}
		if i%stuckTurns == 0 && q.restore() != nil {
			break
		}
	}
	return op, false
}

// unanswered returns the violation for a kind of call that a node keeps leaving without an answer. err is
// the error of the last attempt.
func unanswered(kind string, m *machines.Machine, err error) *checker.Violation {
	v := answerProperty.Violation("%s on %s keeps timing out with %q, although the cluster is healthy",
		kind, m.Name, err)
	v.Part = kind
	v.Concerns.Nodes = []world.NodeID{world.NodeID(m.ID)}
	return v
}
