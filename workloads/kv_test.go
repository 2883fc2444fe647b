package workloads_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/workloads"
	"ordeal/world"
)

// minimalKV is a client that implements only KV, and whose CompareAndSwap does not report the
// observed value.
type minimalKV struct {
	data map[string]string
	err  error // returned by writes, which take effect regardless
}

func (s *minimalKV) Get(_ context.Context, key string) (workloads.Value, error) {
	v, found := s.data[key]
	return workloads.Value{found, v}, nil
}

func (s *minimalKV) Put(_ context.Context, key, value string) error {
	s.data[key] = value
	return s.err
}

func (s *minimalKV) Delete(_ context.Context, key string) error {
	delete(s.data, key)
	return s.err
}

func (s *minimalKV) CompareAndSwap(ctx context.Context, key string, old workloads.Value, value string) (workloads.Swap, error) {
	if now, _ := s.Get(ctx, key); now != old {
		return workloads.Swap{}, nil
	}
	return workloads.Swap{Swapped: true}, s.Put(ctx, key, value)
}

func newCtx(kv workloads.KV) *workloads.Ctx {
	return &workloads.Ctx{Proc: &tickingProc{}, Client: kv, Rec: checker.NewRecorder(0), Keys: workloads.NewKeySet(), Clients: 1}
}

func TestOutcomes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		err  error
		want checker.Outcome
	}{
		{nil, checker.Ok},
		{errors.New("timed out"), checker.Unknown},
		{world.ErrReset, checker.Unknown},
		{workloads.NoEffect(world.ErrRefused), checker.Failed},
	} {
		ctx := newCtx(&minimalKV{data: map[string]string{}, err: c.err})
		ops := play(ctx, workloads.Call{Kind: "put", Key: "a", Value: "1"}, workloads.Call{Kind: "delete", Key: "a"})
		require.Len(t, ops, 2)
		for _, op := range ops {
			require.Equal(t, c.want, op.Outcome, "%v", op)
		}
	}
}

// TestFailedSwapWithoutValue checks that a failed swap without an observed value is not recorded as
// observing an absent key.
func TestFailedSwapWithoutValue(t *testing.T) {
	t.Parallel()
	ctx := newCtx(&minimalKV{data: map[string]string{"a": "1"}})
	ops := play(ctx, swapCall("2", "3"), swapCall("1", "3"))
	require.Equal(t, checker.Ok, ops[0].Outcome)
	require.True(t, ops[0].ReadUnknown)
	require.Equal(t, checker.Ok, ops[1].Outcome)
	require.True(t, ops[1].Swapped)
}

func TestNoEffect(t *testing.T) {
	t.Parallel()
	cause := errors.New("not the leader")
	err := workloads.NoEffect(cause)
	require.EqualError(t, err, "not the leader")
	require.ErrorIs(t, err, workloads.ErrNoEffect)
	require.ErrorIs(t, err, cause)
	require.NoError(t, workloads.NoEffect(nil))
}

// TestMinimalClient checks that the four methods of KV suffice for every workload that does not
// report a missing feature.
func TestMinimalClient(t *testing.T) {
	t.Parallel()
	lacking := map[string]bool{
		"scan":       true,
		"batch":      true,
		"txn":        true,
		"queue":      true,
		"stream":     true,
		"watch":      true,
		"lock":       true,
		"revisions":  true,
		"pipeline":   true,
		"concurrent": true,
		"election":   true,
	}
	for _, w := range allWorkloads(t) {
		kv := &minimalKV{data: map[string]string{}}
		why := w.MissingFeature(kv)
		require.Equal(t, lacking[w.Name], why != "", "%s: %s", w.Name, why)
		if why != "" {
			continue
		}
		ctx, steps := newCtx(kv), 0
		ctx.Rand = rand.New(rand.NewPCG(1, 1))
		ctx.Model = w.Model
		ctx.Stop = func() bool { steps++; return steps > 500 }
		w.Client(ctx)
		asPrefix := checker.Options{AllowUnobserved: true} // there are no final reads
		require.Equal(t, checker.OK, checkHistoryWith(t, w, checker.Merge(ctx.Rec), asPrefix).Verdict, w.Name)
		require.Greater(t, ctx.Rec.Len(), 400)
	}
}

// tickingProc is a proc whose clock advances when it sleeps, and by 1 ns on each call to Now.
type tickingProc struct {
	noProc
	now world.Time
}

func (p *tickingProc) Now() world.Time {
	p.now++
	return p.now
}

func (p *tickingProc) Sleep(d time.Duration) { p.now = p.now.Add(d) }

// getPutKV is a client whose system has only Get and Put.
type getPutKV struct {
	*minimalKV
	// declares is set if Supports tells the truth.
	declares bool
	// refused counts the calls of the other methods.
	refused int
}

func (c *getPutKV) Supports(method string) bool {
	return !c.declares || method == "Get" || method == "Put"
}

func (c *getPutKV) Delete(context.Context, string) error {
	c.refused++
	return workloads.NoEffect(errors.ErrUnsupported)
}

func (c *getPutKV) CompareAndSwap(ctx context.Context, key string, _ workloads.Value, _ string) (workloads.Swap, error) {
	return workloads.Swap{}, c.Delete(ctx, key)
}

// TestMissingCallsAreNotIssued allows one attempt at each kind of call that a client lacks without
// declaring so: a delete, and a swap of an absent and of a present key.
func TestMissingCallsAreNotIssued(t *testing.T) {
	t.Parallel()
	for declares, refusedMax := range map[bool]int{true: 0, false: 3} {
		for _, name := range workloads.Supported(&getPutKV{declares: declares}) {
			w, err := workloads.ByName(name)
			require.NoError(t, err)
			kv := &getPutKV{minimalKV: &minimalKV{data: map[string]string{}}, declares: declares}
			ctx, steps := newCtx(kv), 0
			ctx.Rand = rand.New(rand.NewPCG(1, 1))
			ctx.Model = w.Model
			ctx.Stop = func() bool { steps++; return steps > 500 }
			w.Client(ctx)
			require.LessOrEqual(t, kv.refused, refusedMax, name)
		}
	}
	supported := workloads.Supported(&getPutKV{declares: true})
	require.Subset(t, supported, []string{"register", "churn"})
	for _, w := range allWorkloads(t) {
		needsMore := w.Model != "" || !slices.Contains(workloads.Select("all"), w.Name)
		require.Equal(t, !needsMore, slices.Contains(supported, w.Name), w.Name)
	}
}

func TestCallThatHasSucceededIsNotGivenUp(t *testing.T) {
	t.Parallel()
	kv := &getPutKV{minimalKV: &minimalKV{data: map[string]string{}}}
	ctx, deletion := newCtx(kv.minimalKV), workloads.Call{Kind: "delete", Key: "a"}
	play(ctx, deletion)
	ctx.Client = kv
	play(ctx, deletion, deletion)
	require.Equal(t, 2, kv.refused)
}

// play makes the calls as the client of c, and returns their operations.
func play(c *workloads.Ctx, calls ...workloads.Call) []checker.Op {
	script := &workloads.Script{Version: workloads.ScriptVersion}
	for _, call := range calls {
		script.Lines = append(script.Lines, workloads.Line{Phase: workloads.SetupPhase, Call: call})
	}
	c.Transcript = workloads.NewTranscript("" /* workload */, script)
	c.Transcript.Phase = workloads.SetupPhase
	workloads.Play(c, nil /* until */, func() {})
	return checker.Merge(c.Rec).Ops
}

// swapCall returns a compare-and-swap of the key "a".
func swapCall(old, value string) workloads.Call {
	return workloads.Call{Kind: "compare-and-swap", Key: "a", Expect: &old, Value: value}
}

// allWorkloads returns every workload.
func allWorkloads(t *testing.T) (all []workloads.Workload) {
	for _, name := range workloads.Names() {
		w, err := workloads.ByName(name)
		require.NoError(t, err)
		all = append(all, w)
	}
	return all
}

// noProc is a proc that implements only Now.
type noProc struct{ world.Proc }

func (noProc) Now() world.Time { return 0 }
