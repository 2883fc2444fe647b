package process

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"ordeal/internal/xslices"
	"ordeal/workloads"
)

// checkOperations performs operations one at a time, and compares the views after each.
func (q *quietChecks) checkOperations() error {
	before, err := q.stableViews("the faults")
	for _, turn := range q.turns(quietOperations) {
		if err != nil {
			return err
		}
		m := q.storeOf(turn)
		op, nextErr := q.generate(turn)
		if nextErr != nil {
			continue
		}
		event := fmt.Sprintf("%v on %s", op, m.Name)
		err = q.attempt(turn, op, "all nodes were healthy")
		if errors.Is(err, workloads.ErrNoEffect) {
			event += fmt.Sprintf(", which was rejected with %q", err)
			err = q.expectUnchanged(rejectionProperty, event, func(after viewSet) string {
				return after.changeSince(before, Volatile)
			})
		} else if err == nil {
			before, err = q.stableViews(event)
		}
	}
	if err != nil {
		return err
	}
	return q.restore()
}

// checkDegraded performs operations while one store is down, which must then catch up.
func (q *quietChecks) checkDegraded() error {
	down := q.randomStore()
	q.noteFault("kills " + down.Name + " with SIGKILL")
	if err := down.kill(); err != nil {
		return err
	}
	time.Sleep(electionMax(q.sys.cfg.Adapter))
	for _, turn := range q.turns(degradedOperations) {
		if q.storeOf(turn) == down {
			continue
		}
		op, err := q.generate(turn)
		if err != nil {
			continue
		}
		err = q.attempt(turn, op, "only "+down.Name+" was down")
		if errors.Is(err, errUnknownOutcome) {
			break // the generator cannot tell anymore which operations are valid
		}
		if err != nil && !errors.Is(err, workloads.ErrNoEffect) {
			return err
		}
	}
	q.noteFault("restarts " + down.Name)
	if err := down.start(); err != nil {
		return err
	}
	if err := q.restore(); err != nil {
		return err
	}
	event := "operations while " + down.Name + " was down"
	if err := q.startAll(event); err != nil {
		return err
	}
	_, err := q.views(agreementProperty, event)
	return err
}

// turns returns the quiet turns of the script or, without a script, n random ones.
func (q *quietChecks) turns(n int) (all []workloads.Line) {
	if q.script != nil {
		return xslices.Filter(q.script.Lines, func(l workloads.Line) bool { return l.Phase == workloads.QuietPhase })
	}
	for range n {
		all = append(all, workloads.Line{
			Phase:  workloads.QuietPhase,
			Client: q.rand.IntN(q.sys.cfg.Nodes),
			Call:   workloads.Call{Seed: q.rand.Uint64()},
		})
	}
	return all
}

// storeOf returns the store that receives the operation of a turn.
func (q *quietChecks) storeOf(turn workloads.Line) *machine {
	return q.sys.stores()[turn.Client%q.sys.cfg.Nodes]
}

// generate returns the operation of a turn.
func (q *quietChecks) generate(turn workloads.Line) (Operation, error) {
	r := rand.New(rand.NewPCG(turn.Seed, operationsStream))
	return q.next(Turn{Node: q.storeOf(turn).Node, Rand: r, Quiet: true})
}

// attempt performs an operation, and repeats it until it succeeds if it is valid. It returns nil, a
// rejection, a *Violation or errUnknownOutcome. health describes the cluster.
func (q *quietChecks) attempt(turn workloads.Line, op Operation, health string) error {
	m := q.storeOf(turn)
	// A slow operation must not fail because Ordeal has canceled it.
	op.Timeout = max(op.Timeout, commandTimeout, electionMax(q.sys.cfg.Adapter))
	deadline := time.Now().Add(q.validLimit())
	if op.Valid {
		q.sys.findings.count(validityProperty, 1)
	}
	uncertain := false // set once any attempt may have taken effect, or may yet do so
	for {
		err := q.perform(turn, m, op)
		turn.Phase = workloads.FinalPhase // a script must not list the retries as turns
		rejected := errors.Is(err, workloads.ErrNoEffect)
		_, violated := errors.AsType[*Violation](err) // perform has recorded it
		definite := err == nil || rejected
		uncertain = uncertain || !definite
		switch {
		case uncertain && (definite || violated || !op.Valid):
			// The earlier attempt may be the reason for a rejection.
			return fmt.Errorf("%w: %s", errUnknownOutcome, op.Name)
		case err == nil || !op.Valid:
			return err
		case time.Now().After(deadline):
			message := fmt.Sprintf("%s on %s failed for %v with %q, although %s; the request was %v",
				op.Name, m.Name, q.validLimit(), err, health, op)
			return &Violation{Property: validityProperty, Message: message}
		}
		time.Sleep(q.retryInterval())
	}
}
