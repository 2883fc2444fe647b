package revision

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/world"
)

// anyVersion is the version of an operation whose response has none.
const anyVersion = -1

// content is the optional value of a register.
type content struct {
	present bool
	text    string
}

// versionedOp is an operation on a register with versions.
type versionedOp struct {
	kind          checker.OpKind
	version       int64
	value, expect content
	call, ret     world.Time
	certain       bool
}

func (v *versionedOp) op(i int) Op {
	o := Op{Op: checker.Op{ID: i + 1, Client: i, Kind: v.kind, Invoke: v.call, Return: v.ret, Outcome: checker.Unknown}}
	if v.certain {
		o.Outcome = checker.Ok
		o.Swapped = v.kind == checker.CAS
	}
	if v.version != anyVersion {
		o.Revision = v.version
		o.HasRevision = true
	}
	o.Value = v.value.text
	if v.kind == checker.Get {
		o.Value = ""
		o.Found = v.value.present
		o.Read = v.value.text
	}
	if v.expect.present {
		o.Expect = &v.expect.text
	}
	return o
}

// versionsMax exceeds every version in randomVersions.
const versionsMax = 8

// versionedState is a state of a register that counts its changes.
type versionedState struct {
	version int64
	value   content
}

// versionModel is the reference: a write without a version may have created any higher one.
var versionModel = porcupine.NondeterministicModel{
	Init: func() []any {
		var all []any
		for v := range int64(versionsMax) {
			all = append(all, versionedState{version: v - 1})
		}
		return all
	},
	Step: func(state, input, _ any) (next []any) {
		s := state.(versionedState)
		o := input.(*versionedOp)
		if o.kind == checker.Get {
			if o.value == s.value && (o.version == anyVersion || o.version == s.version) {
				return []any{s}
			}
			return nil
		}
		if o.kind == checker.CAS && o.expect != s.value {
			if o.certain {
				return nil
			}
			return []any{s}
		}
		for v := s.version + 1; v <= 2*versionsMax; v++ {
			if o.version == anyVersion || o.version == v {
				next = append(next, versionedState{version: v, value: o.value})
			}
		}
		return next
	},
	Equal: func(a, b any) bool { return a == b },
}

// randomVersions returns a random history of a versioned register, with occasional wrong responses.
func randomVersions(r *rand.Rand) (ops []versionedOp) {
	state := versionedState{}
	for i := range 2 + r.IntN(6) {
		at := world.Time(10 * (i + 1))
		o := versionedOp{
			version: anyVersion,
			call:    at - world.Time(r.IntN(25)),
			ret:     at + world.Time(r.IntN(25)),
			certain: r.IntN(6) > 0,
		}
		value := content{present: true, text: string(rune('a' + r.IntN(3)))}
		switch r.IntN(4) {
		case 0, 1:
			o.kind = checker.Get
			o.value = state.value
			o.certain = true
		case 2:
			o.kind = checker.Put
			o.value = value
			state = versionedState{version: state.version + 1, value: value}
		default:
			o.kind = checker.CAS
			o.expect = state.value
			o.value = value
			state = versionedState{version: state.version + 1, value: value}
		}
		if o.certain && r.IntN(8) > 0 {
			o.version = state.version
		}
		if !o.certain {
			o.ret = checker.Never
		}
		if r.IntN(12) == 0 && o.version > 0 {
			o.version--
		}
		if r.IntN(12) == 0 {
			o.value = value
		}
		ops = append(ops, o)
	}
	return ops
}

// TestVersionsAgreeWithPorcupine compares Check with a search by porcupine.
func TestVersionsAgreeWithPorcupine(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(4, 4))
	model := versionModel.ToModel()
	illegal := 0
	for range 4_000 {
		history := randomVersions(r)
		var reference []porcupine.Operation
		var ops []Op
		for i := range history {
			v := &history[i]
			reference = append(reference,
				porcupine.Operation{ClientId: i, Input: v, Call: int64(v.call), Return: int64(v.ret)})
			ops = append(ops, v.op(i))
		}
		want := porcupine.CheckOperations(model, reference)
		got := Check(ops, Key, checker.Options{})
		require.Equal(t, want, got.Verdict == checker.OK, "%v %+v", got.Reasons, history)
		requireTrueCounterexamples(t, ops, Key, got)
		if !want {
			illegal++
		}
	}
	require.Greater(t, illegal, 400)
}

// simulatedStore generates the history of a correct store.
type simulatedStore struct {
	r *rand.Rand
	// past has the entries of both keys at each revision.
	past      [][2]entry
	compacted int64
}

type entry struct {
	value             string
	modified, version int64
}

// execute executes a random operation. A write of unknown outcome may have no effect.
func (s *simulatedStore) execute(o *Op) {
	r := s.r
	k := s.r.IntN(2)
	now := int64(len(s.past) - 1)
	state := s.past[now]
	o.Key = string(rune('a' + k))
	o.Kind = []checker.OpKind{
		checker.Get, checker.Scan, checker.Put, checker.Put, checker.Put, checker.Delete,
		checker.Compact,
	}[r.IntN(7)]
	switch o.Kind {
	case checker.Compact:
		o.AsOf = 1 + r.Int64N(now)
		s.compacted = max(s.compacted, o.AsOf)
	case checker.Get, checker.Scan:
		o.Limit = r.IntN(2)
		if r.IntN(2) == 0 {
			o.AsOf = 1 + r.Int64N(now)
			state = s.past[o.AsOf]
			o.Compacted = o.AsOf < s.compacted
		}
		for i, e := range state {
			if e.version == 0 || o.Compacted {
				continue
			}
			if o.Kind == checker.Get && i == k {
				o.Found = true
				o.Read = e.value
				o.Seen = []Condition{{Modified: e.modified, Version: e.version}}
			} else if o.Kind == checker.Scan && (o.Limit == 0 || len(o.Pairs) == 0) {
				o.Pairs = append(o.Pairs, checker.KV{Key: string(rune('a' + i)), Value: e.value})
				o.Seen = append(o.Seen, Condition{Modified: e.modified, Version: e.version})
			}
		}
	default:
		old := s.past[max(1, now-r.Int64N(3))][k]
		holds := true
		switch r.IntN(4) {
		case 0:
			o.If = &Condition{Modified: old.modified}
			holds = old.modified == state[k].modified
		case 1:
			o.If = &Condition{Version: old.version}
			holds = old.version == state[k].version
		}
		if r.IntN(4) == 0 {
			o.Outcome, holds = checker.Unknown, holds && r.IntN(2) == 0
		} else if !holds {
			o.Kind = checker.Compare
		}
		next := entry{}
		if o.Kind == checker.Put {
			o.Value = string(rune('x' + r.IntN(3)))
			next = entry{value: o.Value, modified: now + 1, version: state[k].version + 1}
		}
		if holds && next != state[k] {
			state[k] = next
			s.past = append(s.past, state)
		}
	}
	o.Revision, o.HasRevision = int64(len(s.past)-1), r.IntN(8) > 0
}

// TestStore checks that histories of a correct store pass, and that most fail once a response is
// falsified in one of several ways.
func TestStore(t *testing.T) {
	t.Parallel()
	falsify := map[string]func(o *Op) bool{
		"past value": func(o *Op) bool {
			o.Read += "?"
			return o.AsOf != 0 && o.Found
		},
		"past scan": func(o *Op) bool {
			had := len(o.Pairs) > 0
			o.Pairs = nil
			return o.AsOf != 0 && had
		},
		"revision": func(o *Op) bool {
			o.Revision -= 3
			return o.HasRevision && o.AsOf == 0 && o.Outcome == checker.Ok
		},
		"condition": func(o *Op) bool {
			o.Swapped = true
			return o.Kind == checker.Compare && o.HasRevision
		},
		"compaction": func(o *Op) bool {
			o.Compacted = !o.Compacted
			return o.AsOf != 0 && o.Kind != checker.Compact
		},
	}
	tried := map[string]int{}
	found := map[string]int{}
	for seed := range uint64(3000) {
		s := simulatedStore{r: rand.New(rand.NewPCG(seed, 5)), past: make([][2]entry, 2)}
		ops := make([]Op, 14)
		for i := range ops {
			at := world.Time(10*i + 50)
			ops[i].Op = checker.Op{
				ID:      i + 1,
				Client:  i,
				Outcome: checker.Ok,
				Invoke:  at - world.Time(s.r.IntN(25)),
				Return:  at + world.Time(s.r.IntN(25)),
			}
			s.execute(&ops[i])
		}
		r := Check(ops, Store, checker.Options{})
		require.Equal(t, checker.OK, r.Verdict, "seed %d: %v", seed, r.Reasons)
		i := s.r.IntN(len(ops))
		for name, change := range falsify {
			if wrong := slices.Clone(ops); change(&wrong[i]) {
				tried[name]++
				if r := Check(wrong, Store, checker.Options{}); r.Verdict == checker.FAIL {
					requireTrueCounterexamples(t, wrong, Store, r)
					found[name]++
				}
			}
		}
	}
	t.Log(found, "of", tried)
	for name := range falsify {
		require.Greater(t, found[name], tried[name]/2, name)
	}
}

// TestManyUnknownWrites checks a history that is too wide for the search: hundreds of writes of
// unknown outcome repeat a few values, and half of them took effect.
func TestManyUnknownWrites(t *testing.T) {
	t.Parallel()
	var ops []Op
	for i := range 600 {
		at := world.Time(10 * i)
		v := versionedOp{
			kind:    checker.Put,
			version: anyVersion,
			value: content{
				present: true,
				text:    string(rune('a' + i/3%3)),
			},
			call: at,
			ret:  checker.Never,
		}
		if i%3 == 2 {
			v.kind = checker.Get
			v.version = int64(i/3 + 1)
			v.ret = at + 5
			v.certain = true
		}
		ops = append(ops, v.op(i))
	}
	require.Equal(t, checker.OK, Check(ops, Key, checker.Options{}).Verdict)
}

// TestAnomalies follows a put at revision 5 with one more operation.
func TestAnomalies(t *testing.T) {
	t.Parallel()
	first := checker.Op{ID: 1, Kind: checker.Put, Key: "x", Revision: 5, Invoke: 1, Return: 2, Outcome: checker.Ok}
	next := func(kind checker.OpKind, revision int64) checker.Op {
		return checker.Op{ID: 2, Kind: kind, Key: "y", Revision: revision, Invoke: 3, Return: 4, Outcome: checker.Ok}
	}
	for _, c := range []struct {
		anomaly string
		next    Op
	}{
		{next: Op{Op: next(checker.Put, 6), HasRevision: true}},
		{anomaly: "revision reused", next: Op{Op: next(checker.Put, 5), HasRevision: true}},
		{anomaly: "inconsistent revisions", next: Op{Op: next(checker.Get, 5), HasRevision: true, AsOf: 6}},
		{anomaly: "revision wrongly refused", next: Op{Op: next(checker.Get, 0), AsOf: 5, Compacted: true}},
	} {
		result := Check([]Op{{Op: first, HasRevision: true}, c.next}, Store, checker.Options{})
		if c.anomaly == "" {
			require.Empty(t, result.Violations)
			continue
		}
		require.Equal(t, checker.FAIL, result.Verdict, c.anomaly)
		require.Equal(t, c.anomaly, result.Violations[0].Anomaly)
	}
}
