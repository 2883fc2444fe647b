package process

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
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
			c := &counterSystem{quirk: quirk}
			s := startInMemory(t, c)
			err := checkQuiet(s, (*quietChecks).checkEveryCall)
			require.Equal(t, want, violatedKinds(s), quirk)
			require.Equal(t, want != nil, errors.Is(err, harness.ErrViolated), err)
			require.Equal(t, quirk != "none", c.hung.Load())
		})
	}
}

// writingSystem has clients whose puts have a given result on each node.
type writingSystem struct {
	*counterSystem
	put func(ctx context.Context, node int) error
}

func (s writingSystem) Dial(_ context.Context, n *Node) (Client, error) {
	return writingClient{system: s, node: n.ID}, nil
}

type writingClient struct {
	workloads.NoKV
	system writingSystem
	node   int
}

func (writingClient) Supports(method string) bool { return method == "Put" }
func (writingClient) Close()                      {}

func (c writingClient) Put(ctx context.Context, _, _ string) error { return c.system.put(ctx, c.node) }

func TestWritesMakeProgress(t *testing.T) {
	t.Parallel()
	refused := errors.New("read-only")
	for _, c := range []struct {
		name string
		// results is indexed by the node's ID-1. context.DeadlineExceeded stands for no answer.
		results [3]error
		// noPuts is set if the system has accepted other writes, but never a put.
		noPuts bool
		want   string
	}{
		{name: "all succeed"},
		{name: "followers refuse", results: [3]error{refused, nil, refused}},
		{name: "all refuse", results: [3]error{refused, refused, refused}, want: harness.KindNoRecovery},
		{name: "all have always refused", results: [3]error{refused, refused, refused}, noPuts: true},
		{name: "one hangs", results: [3]error{nil, context.DeadlineExceeded, nil}, want: answerProperty.Title},
	} {
		synctest.Test(t, func(t *testing.T) {
			put := func(ctx context.Context, node int) error {
				if c.results[node-1] == context.DeadlineExceeded {
					<-ctx.Done()
				}
				return c.results[node-1]
			}
			s := startInMemory(t, writingSystem{counterSystem: new(counterSystem), put: put})
			s.lastAck.Store(1)
			err := s.checkProgress(!c.noPuts)
			if c.want == "" {
				require.NoError(t, err, c.name)
				return
			}
			v, ok := errors.AsType[*checker.Violation](err)
			require.True(t, ok, c.name)
			require.Equal(t, c.want, v.Check)
		})
	}
}

// hangingCounters has clients whose puts succeed, but whose increments get no answer.
type hangingCounters struct{ *counterSystem }

func (hangingCounters) Dial(context.Context, *Node) (Client, error) { return hangingIncrementer{}, nil }

type hangingIncrementer struct{ writingClient }

func (hangingIncrementer) Supports(method string) bool {
	return method == "Put" || method == "Increment"
}

func (hangingIncrementer) Put(context.Context, string, string) error { return nil }

func (hangingIncrementer) Increment(ctx context.Context, _ string) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestOptionalCallsMustBeAnswered(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, hangingCounters{new(counterSystem)})
		v, ok := errors.AsType[*checker.Violation](s.checkProgress(true /* acceptedPuts */))
		require.True(t, ok)
		require.Equal(t, answerProperty.Title, v.Check)
		require.Equal(t, "Increment", v.Part)
	})
}
