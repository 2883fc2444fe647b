package calls

import (
	"cmp"
	"errors"
	"fmt"
	"sync" //tidy:sync the callers of a real system are goroutines

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/workloads"
	"ordeal/world"
)

// recordsMax bounds the calls that a Runner remembers. It forgets the oldest first.
const recordsMax = 20_000

// Runner performs the generated calls of one step. It is safe for concurrent use.
type Runner struct {
	// step receives the actions.
	step *harness.StepRun
	// now reads the run's clock.
	now func() world.Time
	// violate fails the run.
	violate func(*checker.Violation)

	// mu guards the fields below, and the results in the records.
	mu sync.Mutex
	// records lists the latest calls that are not faults, in the order of their start.
	records []*record
	// held is the node whose callers skip their turns, or 0.
	held world.NodeID
}

// NewRunner returns the runner of a step. now reads the run's clock. The runner passes each violation
// to violate, from the proc or the goroutine that has found it.
func NewRunner(step *harness.StepRun, now func() world.Time, violate func(*checker.Violation)) *Runner {
	r := &Runner{step: step, now: now, violate: violate}
	step.RecordLater(r.actions)
	return r
}

// Turn returns the turn with a number, whether or not the step performs it.
func (r *Runner) Turn(number int) Turn {
	return Turn{Step: r.step.Step, Number: number, Rand: r.step.Rand(number)}
}

// Turns returns those of the turns from 1 to n that the step performs, for a step that takes them one
// after another.
func (r *Runner) Turns(n int) (turns []Turn) {
	for number := 1; number <= n; number++ {
		if r.step.Performs(number) {
			turns = append(turns, r.Turn(number))
		}
	}
	return turns
}

// Take generates the call of a turn and performs it. It returns the error of either step, and has
// reported it if it is a violation.
func (r *Runner) Take(turn Turn, generate Generator) error {
	call, err := generate(turn)
	if v, ok := errors.AsType[*checker.Violation](err); ok {
		r.violate(v)
	}
	if err != nil {
		return err
	}
	return r.Perform(turn, call)
}

// Perform performs a call of a turn, and returns the error of Call.Do. It reports a violation, to which
// it adds the call and its objects. A turn may have several calls, such as retries. A call whose variant
// the step does not allow is not sent, and counts as rejected.
func (r *Runner) Perform(turn Turn, call Call) error {
	if call.Variant != "" && !r.step.Allows(call.Variant) {
		return workloads.NoEffect(fmt.Errorf("the step does not allow the fault %s", call.Variant))
	}
	// The record precedes the request, which may crash the system and thereby end the run.
	rec := &record{Call: call, number: turn.Number, began: r.now()}
	rec.Do = nil // it may retain large states of a model
	end := r.begin(rec)
	response, err := call.Do()
	end(response, err)
	if v, ok := errors.AsType[*checker.Violation](err); ok {
		text := call.Describe()
		objects := text.Objects().Union(call.Objects)
		v.Concerns = v.Concerns.Union(objects)
		v.Call = &checker.Call{
			Client:   r.step.Name,
			Node:     cmp.Or(objects.Union(v.Concerns).Nodes...),
			Sent:     rec.began,
			Returned: r.now(),
			Text:     text.String(),
			Response: phrase.Clip(v.Sentence(), resultMax),
		}
		r.violate(v)
	}
	return err
}

// begin records a call that is about to be sent, and returns the function that records its results.
// A fault becomes an action at once, because every run counts its faults.
func (r *Runner) begin(rec *record) (end func(response fmt.Stringer, err error)) {
	if rec.Variant != "" {
		endAction := r.step.Record(rec.action())
		return func(response fmt.Stringer, err error) {
			rec.err = err
			endAction(rec.outcome(), Outcome(response, err))
		}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.records = append(r.records[max(0, len(r.records)+1-recordsMax):], rec)
	return func(response fmt.Stringer, err error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		rec.ended = r.now()
		rec.hasEnded = true
		rec.response = response
		rec.err = err
	}
}

// actions returns the calls that are not faults.
func (r *Runner) actions() []world.FaultRecord {
	r.mu.Lock()
	defer r.mu.Unlock()
	return xslices.Map(r.records, (*record).action)
}
