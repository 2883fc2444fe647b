package healthy

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/servers"
	"ordeal/servers/internal/fake"
	"ordeal/workloads"
)

func TestEveryCallIsAnswered(t *testing.T) {
	t.Parallel()
	for quirk, want := range map[string][]string{
		"none":                     nil,
		"answers late once":        nil,
		"leaves a call unanswered": {answerProperty.Title},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := &fake.Counter{Quirk: quirk}
			s := startInMemory(t, c)
			err := checkQuiet(s, (*quietChecks).checkEveryCall)
			require.Equal(t, want, violatedKinds(s), quirk)
			require.Equal(t, want != nil, errors.Is(err, harness.ErrViolated), err)
			require.Equal(t, quirk != "none", c.Hung.Load())
		})
	}
}

// scriptedGenerator is a Counter whose quiet operations follow a script. These are never concurrent.
type scriptedGenerator struct {
	*fake.Counter
	// kind returns the name of the next operation, or "" if there is none.
	kind func(g *scriptedGenerator) string
	// result returns the result of an operation. context.DeadlineExceeded stands for no answer.
	result func(g *scriptedGenerator, name string) error
	// restoreErr is the result of Restore after the first quiet turn.
	restoreErr func(g *scriptedGenerator) error

	// turns, calls and restores count the quiet calls of Next, of Operation.Do and of Restore.
	turns, calls, restores int
	// performed counts the operations by name.
	performed map[string]int
}

func (g *scriptedGenerator) NewGenerator([]*servers.Node, *rand.Rand) servers.Generator { return g }

func (g *scriptedGenerator) Restore(context.Context, *servers.Node) error {
	if g.turns == 0 {
		return nil
	}
	g.restores++
	if g.restoreErr == nil {
		return nil
	}
	return g.restoreErr(g)
}

func (g *scriptedGenerator) Next(ctx context.Context, turn servers.Turn) (servers.Operation, error) {
	if !turn.Quiet {
		return g.Counter.Next(ctx, turn)
	}
	g.turns++
	name := g.kind(g)
	if name == "" {
		return servers.Operation{Name: "a"}, errors.New("nothing to do")
	}
	return servers.Operation{Name: name, Do: func(ctx context.Context) error {
		g.calls++
		g.performed[name]++
		err := g.result(g, name)
		if err == context.DeadlineExceeded {
			<-ctx.Done()
		}
		return err
	}}, nil
}

// errRefused is the result of an operation without an effect.
var errRefused = workloads.NoEffect(errors.New("refused"))

// refuseByName is a result under which only the operation "refused" fails.
func refuseByName(_ *scriptedGenerator, name string) error {
	if name == "refused" {
		return errRefused
	}
	return nil
}

// cycle returns a script that repeats the given kinds.
func cycle(kinds ...string) func(*scriptedGenerator) string {
	return func(g *scriptedGenerator) string { return kinds[(g.turns-1)%len(kinds)] }
}

// check performs a quiet check of a new system with the generator.
func (g *scriptedGenerator) check(t *testing.T, check func(*quietChecks) error) (q *quietChecks, err error) {
	g.Counter = new(fake.Counter)
	g.performed = map[string]int{}
	synctest.Test(t, func(t *testing.T) {
		q = &quietChecks{operations: startInMemory(t, g).operations}
		err = q.run(new(harness.StepRun), func() error { return check(q) })
	})
	return q, err
}

func TestEachKindIsSentThroughEachStore(t *testing.T) {
	t.Parallel()
	g := &scriptedGenerator{kind: cycle("accepted", "refused", ""), result: refuseByName}
	q, err := g.check(t, (*quietChecks).checkEveryCall)
	require.NoError(t, err)
	require.Equal(t, map[string]int{"accepted": 3, "refused": 3 * refusalsMax}, g.performed)
	require.EqualValues(t, g.calls, countsOf(q.suite.findings)[answerProperty.Title])
	require.Less(t, g.turns, everyCallTurns/2, "the generator is exhausted")
	require.Less(t, g.restores, 5)
	require.NoError(t, q.unknownOutcomeErr)
}

func TestSearchForKindsContinuesWhileItFindsAny(t *testing.T) {
	t.Parallel()
	g := &scriptedGenerator{result: refuseByName}
	g.kind = func(g *scriptedGenerator) string { return fmt.Sprint("kind ", g.turns/(exhaustedTurns/2)) }
	_, err := g.check(t, (*quietChecks).checkEveryCall)
	require.NoError(t, err)
	require.Equal(t, everyCallTurns, g.turns)

	g = &scriptedGenerator{result: refuseByName}
	g.kind = func(g *scriptedGenerator) string { return fmt.Sprint("restored: ", g.restores > 0) }
	_, err = g.check(t, (*quietChecks).checkEveryCall)
	require.NoError(t, err)
	require.Equal(t, 3, g.performed["restored: true"])
}

func TestGeneratorWithoutOperationsChecksNothing(t *testing.T) {
	t.Parallel()
	q, err := (&scriptedGenerator{kind: cycle("")}).check(t, (*quietChecks).checkEveryCall)
	require.EqualError(t, err, "no operation could be generated: nothing to do")
	require.Empty(t, violatedKinds(q.suite))
}

func TestShrunkStepNeedsNoOperation(t *testing.T) {
	t.Parallel()
	_, err := (&scriptedGenerator{kind: cycle("")}).check(t, func(q *quietChecks) error {
		q.step.Only = []int{}
		return q.checkEveryCall()
	})
	require.NoError(t, err)
}

func TestAnswersToOneKind(t *testing.T) {
	t.Parallel()
	late := context.DeadlineExceeded
	wrong := &checker.Violation{Check: "wrong response"}
	onlyOnce := func(g *scriptedGenerator) string { return map[int]string{1: "a"}[g.turns] }
	afterRestores := func(g *scriptedGenerator) string {
		if g.restores > 1 {
			return "a"
		}
		return onlyOnce(g)
	}
	failLater := func(g *scriptedGenerator) error {
		if g.restores > 1 {
			return errors.New("busy")
		}
		return nil
	}
	for name, c := range map[string]struct {
		generator scriptedGenerator
		// results lists the results of the calls, all of which must be made.
		results            []error
		succeeded, unknown bool
		err                error
		// turns, if not 0, is the number of operations that are generated.
		turns int
	}{
		"success":                {results: []error{nil}, succeeded: true},
		"refusal":                {results: []error{errRefused}},
		"prompt error":           {results: []error{errors.New("reset")}, unknown: true},
		"wrong response":         {results: []error{wrong}, err: harness.ErrViolated},
		"success after timeouts": {results: []error{late, late, nil}, succeeded: true, unknown: true},
		"timeouts among refusals": {
			results: []error{late, errRefused, late, errRefused, late}, unknown: true, err: harness.ErrViolated,
		},
		"mostly refusals": {
			results: []error{late, late, errRefused, errRefused, errRefused, errRefused}, unknown: true,
		},
		"no second operation": {
			generator: scriptedGenerator{kind: onlyOnce}, results: []error{late}, unknown: true, turns: 1 + everyCallTurns,
		},
		"second operation after a restore": {
			generator: scriptedGenerator{kind: afterRestores}, results: []error{late, nil},
			succeeded: true, unknown: true, turns: 2 + stuckTurns,
		},
		"restore fails": {
			generator: scriptedGenerator{kind: onlyOnce, restoreErr: failLater}, results: []error{late},
			unknown: true, turns: 1 + stuckTurns,
		},
	} {
		g := &c.generator
		if g.kind == nil {
			g.kind = cycle("a")
		}
		g.result = func(g *scriptedGenerator, _ string) error { return c.results[g.calls-1] }
		var succeeded bool
		q, err := g.check(t, func(q *quietChecks) error {
			turn := q.turns(1)[0]
			op, err := q.next(turn.Turn, turn.store, true /* quiet */)
			require.NoError(t, err)
			succeeded, err = q.checkAnswer(turn, op)
			return err
		})
		require.Equal(t, c.err, err, name)
		require.Equal(t, c.succeeded, succeeded, name)
		require.Equal(t, c.unknown, q.unknownOutcomeErr != nil, name)
		require.Len(t, c.results, g.calls, name)
		if c.turns > 0 {
			require.Equal(t, c.turns, g.turns, name)
		}
	}
}
