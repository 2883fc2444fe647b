package healthy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/process"
	"ordeal/harness/process/internal/fake"
	"ordeal/harness/process/internal/machines"
	"ordeal/workloads"
	"ordeal/world"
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

// writingSystem has clients whose puts have a given result on each node.
type writingSystem struct {
	*fake.Counter
	put func(ctx context.Context, node int) error
}

func (s writingSystem) Dial(_ context.Context, n *process.Node) (process.Client, error) {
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
		// noPuts is set if the system has never accepted a write.
		noPuts bool
		want   string
	}{
		{name: "all succeed"},
		{name: "followers refuse", results: [3]error{refused, nil, refused}},
		{name: "all refuse", results: [3]error{refused, refused, refused}, want: known.KindNoRecovery},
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
			s := startInMemory(t, writingSystem{Counter: new(fake.Counter), put: put})
			acknowledged := onlyPuts
			if c.noPuts {
				acknowledged = nil
			}
			err := s.checkProgress(acknowledged)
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
type hangingCounters struct{ *fake.Counter }

func (hangingCounters) Dial(context.Context, *process.Node) (process.Client, error) {
	return hangingIncrementer{}, nil
}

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
		s := startInMemory(t, hangingCounters{new(fake.Counter)})
		v, ok := errors.AsType[*checker.Violation](s.checkProgress(onlyPuts))
		require.True(t, ok)
		require.Equal(t, answerProperty.Title, v.Check)
		require.Equal(t, "Increment", v.Part)
	})
}

// onlyPuts is a result of acknowledgedWrites.
var onlyPuts = map[checker.OpKind]bool{checker.Put: true}

func TestOnlyAcknowledgedWritesDemandFurtherOnes(t *testing.T) {
	t.Parallel()
	require.Empty(t, acknowledgedWrites(nil))
	h := &checker.History{Ops: []checker.Op{
		{Kind: checker.Delete, Outcome: checker.Failed},
		{Kind: checker.Get, Outcome: checker.Ok},
		{Kind: checker.Put, Outcome: checker.Ok},
	}}
	require.Equal(t, onlyPuts, acknowledgedWrites(h))
}

// selectiveClient supports the listed methods, of which only those in accepted succeed.
type selectiveClient struct {
	writingClient
	methods, accepted string
}

func (c selectiveClient) Supports(method string) bool {
	return slices.Contains(strings.Fields(c.methods), method)
}

func (c selectiveClient) result(method string) error {
	if !strings.Contains(c.accepted, method) {
		return errors.New(method + " is refused")
	}
	return nil
}

func (c selectiveClient) Put(context.Context, string, string) error { return c.result("Put") }
func (c selectiveClient) Delete(context.Context, string) error      { return c.result("Delete") }
func (c selectiveClient) Increment(context.Context, string) error   { return c.result("Increment") }

func TestAcknowledgedKindsOfWritesMustSucceedAgain(t *testing.T) {
	t.Parallel()
	const all = "Put Delete Increment"
	for _, c := range []struct {
		acknowledged      checker.OpKind
		methods, accepted string
		want              string
	}{
		{checker.Put, all, "Put", "<nil>"},
		{checker.Put, "Increment", "", "<nil>"},
		{checker.Delete, all, "Put", "Delete fails through all nodes"},
		{checker.Increment, all, "Put", "Increment fails through all nodes"},
		{checker.Increment, all, "Increment", "<nil>"},
		{checker.Append, all, "Increment", "<nil>"},
		{checker.Append, all, "Delete", "every write fails through all nodes .*: Put is refused"},
		{checker.Append, "Delete", "", "<nil>"},
	} {
		synctest.Test(t, func(t *testing.T) {
			client := selectiveClient{methods: c.methods, accepted: c.accepted}
			s := startInMemory(t, oneClientSystem{new(fake.Counter), client})
			err := s.checkProgress(map[checker.OpKind]bool{c.acknowledged: true})
			require.Regexp(t, c.want, fmt.Sprint(err), c)
		})
	}
}

// oneClientSystem uses the same client for all nodes.
type oneClientSystem struct {
	*fake.Counter
	client process.Client
}

func (s oneClientSystem) Dial(context.Context, *process.Node) (process.Client, error) {
	return s.client, nil
}

// swappingClient is a client whose puts succeed, and whose other calls return an error after a delay.
type swappingClient struct {
	workloads.NoKV
	// methods lists the supported methods.
	methods string
	delay   time.Duration
	err     error
	// onlyCreates is set if a swap can only expect an absent key.
	onlyCreates bool
}

func (c swappingClient) Supports(method string) bool             { return strings.Contains(c.methods, method) }
func (c swappingClient) SwapsFrom(old workloads.Value) bool      { return !old.Found || !c.onlyCreates }
func (swappingClient) Close()                                    {}
func (swappingClient) Put(context.Context, string, string) error { return nil }

func (c swappingClient) Delete(context.Context, string) error {
	time.Sleep(c.delay)
	return c.err
}

func (c swappingClient) CompareAndSwap(
	ctx context.Context, key string, _ workloads.Value, _ string,
) (workloads.Swap, error) {
	return workloads.Swap{}, c.Delete(ctx, key)
}

func TestWhichCallsNeedAnAnswer(t *testing.T) {
	t.Parallel()
	busy := errors.New("busy")
	for name, c := range map[string]struct {
		client swappingClient
		// unanswered is the method that is accused, or "".
		unanswered string
	}{
		"late success": {client: swappingClient{methods: "Put Delete", delay: machines.CommandTimeout}},
		"prompt error": {client: swappingClient{methods: "Put Delete", err: busy}},
		"unsupported":  {client: swappingClient{methods: "Put", delay: machines.CommandTimeout, err: busy}},
		"only creates": {
			client: swappingClient{methods: "Put CompareAndSwap", delay: machines.CommandTimeout, err: busy, onlyCreates: true},
		},
		"late error": {swappingClient{methods: "Put Delete", delay: machines.CommandTimeout, err: busy}, "Delete"},
		"late swap":  {swappingClient{methods: "Put CompareAndSwap", delay: machines.CommandTimeout, err: busy}, "CompareAndSwap"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := startInMemory(t, oneClientSystem{new(fake.Counter), c.client})
			err := s.checkProgress(onlyPuts)
			require.Positive(t, countsOf(s.findings)[answerProperty.Title])
			if c.unanswered == "" {
				require.NoError(t, err, name)
				return
			}
			v, _ := errors.AsType[*checker.Violation](err)
			require.Equal(t, c.unanswered, v.Part)
			require.Equal(t, []world.NodeID{1}, v.Concerns.Nodes)
		})
	}
}

func TestPutsBeginAtTheStoreThatHasWorked(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		results [3]error
		// nodes lists the nodes that get the first puts.
		nodes  []int
		counts uint64
		want   string
	}{
		"leader":      {results: [3]error{errRefused, errRefused, nil}, nodes: []int{1, 2, 3, 3}, counts: 2, want: "<nil>"},
		"unsupported": {results: [3]error{errRefused, errors.ErrUnsupported, nil}, nodes: []int{1, 2}, want: "<nil>"},
		"none":        {[3]error{errors.New("first"), errRefused, errRefused}, []int{1, 2, 3, 1}, 1, `"a" fails .*: first$`},
	} {
		synctest.Test(t, func(t *testing.T) {
			var nodes []int
			put := func(_ context.Context, node int) error {
				nodes = append(nodes, node)
				return c.results[node-1]
			}
			s := startInMemory(t, writingSystem{Counter: new(fake.Counter), put: put})
			require.Regexp(t, c.want, fmt.Sprint(s.checkWritesEverywhere([]string{"a", "b"})), name)
			require.Equal(t, c.nodes, nodes[:min(len(nodes), 4)], name)
			require.Equal(t, c.counts, countsOf(s.findings)[successProperty.Title], name)
		})
	}
}

func TestKeysOfProgress(t *testing.T) {
	t.Parallel()
	h := &checker.History{Ops: []checker.Op{
		{Kind: checker.Put, Key: "b", Outcome: checker.Failed},
		{Kind: checker.Get, Key: "c"},
		{Kind: checker.Put, Key: "a", Outcome: checker.Ok},
		{Kind: checker.Put, Key: "a", Outcome: checker.Ok},
	}}
	require.Equal(t, []string{"a", "b"}, writtenKeys(h))
	require.Equal(t, []string{"a", "c", "e"}, spread([]string{"a", "b", "c", "d", "e"}, 3))
	require.Equal(t, []string{"a", "b"}, spread([]string{"a", "b"}, 3))
}
