package calls

import (
	"errors"
	"fmt"
	"math/rand/v2"

	"ordeal/checker"
	"ordeal/internal/phrase"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

// Turn is the opportunity to make one call.
type Turn struct {
	// Step is the step to which the turn belongs. It specifies the fault variants that are allowed.
	Step nemesis.Step
	// Number identifies the turn within its step, counting from 1.
	Number int
	// Rand is the source of the turn's choices. It belongs to the turn until the call has ended.
	Rand *rand.Rand
}

// Sticky returns random numbers that consecutive turns share, and that change after span turns on
// average. span must be positive, and different spans yield independent numbers.
//
// It is for choices that make calls build on each other, such as their key. If the generator kept such
// a choice in a variable, omitting the turn that has made it would change the calls of the next ones.
func (t Turn) Sticky(span int) *rand.Rand {
	for first := t.Number; ; first-- {
		source := rand.NewPCG(t.Step.Seed^uint64(span)<<stickyShift, uint64(first))
		if source.Uint64()%uint64(span) == 0 || first <= 1 {
			return rand.New(source)
		}
	}
}

// stickyShift moves a span above the 32 bits of a generated seed, to separate the random numbers of
// Sticky from those of Turn.Rand.
const stickyShift = 32

// Generator returns the call of a turn without performing it. It may read the system's state. After an
// error the turn is skipped, and a *checker.Violation also fails the run.
type Generator func(Turn) (Call, error)

// ErrNoCall is the error of a Generator that has nothing to do in a turn.
var ErrNoCall = errors.New("no call is possible in this turn")

// Call is a request whose parameters have been chosen.
type Call struct {
	// Variant is the fault variant of a call that acts as a fault, such as "transfer-leader/store", or "".
	Variant string
	// ReadOnly is set if the call changes nothing, whatever its outcome.
	ReadOnly bool
	// Describe returns the text of the call's action, which begins with a verb. Most calls are
	// described only after a run has failed, so Describe must not read state that later calls change.
	Describe func() phrase.Text
	// Objects lists what the call concerns, in addition to the objects that its text mentions.
	Objects world.Objects
	// Do sends the request and checks the response, which it returns if it is worth recording. An error
	// that wraps workloads.ErrNoEffect is a rejection, and a *checker.Violation fails the run. Other
	// errors leave the outcome unknown.
	Do func() (response fmt.Stringer, err error)
}

// resultMax is the number of characters at which the description of an outcome is cut.
const resultMax = 500

// Outcome describes the results of Call.Do. response may be nil.
func Outcome(response fmt.Stringer, err error) string {
	var text string
	switch _, violated := errors.AsType[*checker.Violation](err); {
	case violated:
		text = err.Error()
	case errors.Is(err, workloads.ErrNoEffect):
		text = "rejected: " + err.Error()
	case err != nil:
		text = "unknown outcome: " + err.Error()
	case response != nil:
		text = "ok: " + response.String()
	default:
		text = "ok"
	}
	return fmt.Sprintf("%.*s", resultMax, text)
}

// record holds a call and its results.
type record struct {
	Call
	// number is that of the call's turn.
	number int
	// began is the time at which the call was sent.
	began world.Time
	// ended is the time at which it returned, provided that hasEnded is set.
	ended    world.Time
	hasEnded bool
	// response and err are the results of Call.Do.
	response fmt.Stringer
	err      error
}

// outcome returns whether a call that has ended has changed the system. A call that has failed the run
// matters in any case, so it counts as executed.
func (r *record) outcome() checker.Outcome {
	switch _, violated := errors.AsType[*checker.Violation](r.err); {
	case violated:
		return checker.Ok
	case r.ReadOnly || errors.Is(r.err, workloads.ErrNoEffect):
		return checker.Failed
	case r.err != nil:
		return checker.Unknown
	}
	return checker.Ok
}

// action returns the call as the run records it.
func (r *record) action() world.FaultRecord {
	text := r.Describe()
	f := world.FaultRecord{
		Variant:     r.Variant,
		Action:      r.number,
		Description: text.String(),
		AtS:         r.began.Seconds(),
		HealS:       max(r.began, r.ended).Seconds(),
		Unknown:     !r.hasEnded,
	}
	if r.hasEnded {
		f.Evidence = Outcome(r.response, r.err)
		f.TookEffect = r.outcome() == checker.Ok
		f.Unknown = r.outcome() == checker.Unknown
	}
	return f.Concerning(text.Objects().Union(r.Objects))
}
