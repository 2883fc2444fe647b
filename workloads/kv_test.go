package workloads

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/world"
)

// minimalKV is a client that implements only KV, and whose CompareAndSwap does not report the
// observed value.
type minimalKV struct {
	data map[string]string
	err  error // returned by writes, which take effect regardless
}

func (s *minimalKV) Get(_ context.Context, key string) (Value, error) {
	v, found := s.data[key]
	return Value{found, v}, nil
}

func (s *minimalKV) Put(_ context.Context, key, value string) error {
	s.data[key] = value
	return s.err
}

func (s *minimalKV) Delete(_ context.Context, key string) error {
	delete(s.data, key)
	return s.err
}

func (s *minimalKV) CompareAndSwap(ctx context.Context, key string, old Value, value string) (Swap, error) {
	if now, _ := s.Get(ctx, key); now != old {
		return Swap{}, nil
	}
	return Swap{Swapped: true}, s.Put(ctx, key, value)
}

func newCtx(kv KV) *Ctx {
	return &Ctx{Proc: noProc{}, Client: kv, Rec: checker.NewRecorder(0), Keys: NewKeySet(), Clients: 1}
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
		{NoEffect(world.ErrRefused), checker.Failed},
	} {
		ctx := newCtx(&minimalKV{data: map[string]string{}, err: c.err})
		ctx.put("a", "1")
		ctx.delete("a")
		for _, op := range checker.Merge(ctx.Rec).Ops {
			require.Equal(t, c.want, op.Outcome, "%v", op)
		}
	}
}

// TestFailedSwapWithoutValue checks that a failed swap without an observed value is not recorded as
// observing an absent key.
func TestFailedSwapWithoutValue(t *testing.T) {
	t.Parallel()
	ctx := newCtx(&minimalKV{data: map[string]string{"a": "1"}})
	require.Equal(t, keyState{}, ctx.cas("a", present("2"), "3"))
	require.Equal(t, present("3"), ctx.cas("a", present("1"), "3"))
	ops := checker.Merge(ctx.Rec).Ops
	require.Equal(t, checker.Ok, ops[0].Outcome)
	require.True(t, ops[0].ReadUnknown)
	require.Equal(t, checker.Ok, ops[1].Outcome)
	require.True(t, ops[1].Swapped)
}

func TestNoEffect(t *testing.T) {
	t.Parallel()
	cause := errors.New("not the leader")
	err := NoEffect(cause)
	require.EqualError(t, err, "not the leader")
	require.ErrorIs(t, err, ErrNoEffect)
	require.ErrorIs(t, err, cause)
	require.NoError(t, NoEffect(nil))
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
	}
	for _, w := range allWorkloads() {
		kv := &minimalKV{data: map[string]string{}}
		why := w.MissingFeature(kv)
		require.Equal(t, lacking[w.Name], why != "", "%s: %s", w.Name, why)
		if why != "" {
			continue
		}
		ctx, steps := newCtx(kv), 0
		ctx.Proc = &tickingProc{}
		ctx.Rand = rand.New(rand.NewPCG(1, 1))
		ctx.Model = w.Model
		ctx.Stop = func() bool { steps++; return steps > 500 }
		w.Client(ctx)
		require.Equal(t, checker.OK, checkHistory(t, w, checker.Merge(ctx.Rec)).Verdict, w.Name)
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
	return NoEffect(errors.ErrUnsupported)
}

func (c *getPutKV) CompareAndSwap(ctx context.Context, key string, _ Value, _ string) (Swap, error) {
	return Swap{}, c.Delete(ctx, key)
}

// TestMissingCallsAreNotIssued allows one attempt at each kind of call that a client lacks without
// declaring so: a delete, and a swap of an absent and of a present key.
func TestMissingCallsAreNotIssued(t *testing.T) {
	t.Parallel()
	for declares, refusedMax := range map[bool]int{true: 0, false: 3} {
		for _, name := range Supported(&getPutKV{declares: declares}) {
			w, err := ByName(name)
			require.NoError(t, err)
			kv := &getPutKV{minimalKV: &minimalKV{data: map[string]string{}}, declares: declares}
			ctx, steps := newCtx(kv), 0
			ctx.Proc = &tickingProc{}
			ctx.Rand = rand.New(rand.NewPCG(1, 1))
			ctx.Model = w.Model
			ctx.Stop = func() bool { steps++; return steps > 500 }
			w.Client(ctx)
			require.LessOrEqual(t, kv.refused, refusedMax, name)
		}
	}
	require.Equal(t, []string{"register", "churn"}, Supported(&getPutKV{declares: true}))
}
