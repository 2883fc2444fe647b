package formats

import (
	"math/rand/v2"
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/internal/frontier"
	"ordeal/world"
)

// versionsMax is more than any version in randomVersions.
const versionsMax = 8

// heldVersion is a state of a register that counts its changes.
type heldVersion struct {
	version int64
	value   content
}

// versionModel is written down in other words than vOp.act: who does not know his version may have made any that is
// higher.
var versionModel = porcupine.NondeterministicModel{
	Init: func() []any {
		var all []any
		for v := range int64(versionsMax) {
			all = append(all, heldVersion{version: v - 1})
		}
		return all
	},
	Step: func(state, input, _ any) (next []any) {
		s, o := state.(heldVersion), input.(*vOp)
		if o.kind == checker.Get {
			if o.value == s.value && (o.version == anyVersion || o.version == s.version) {
				return []any{s}
			}
			return nil
		}
		if o.kind == checker.CAS && o.expect != s.value {
			if o.sure {
				return nil
			}
			return []any{s}
		}
		for v := s.version + 1; v <= 2*versionsMax; v++ {
			if o.version == anyVersion || o.version == v {
				next = append(next, heldVersion{v, o.value})
			}
		}
		return next
	},
	Equal: func(a, b any) bool { return a == b },
}

// randomVersions is what some clients did to a register, and then a little of it wrong.
func randomVersions(r *rand.Rand) *vKey {
	k := &vKey{}
	state := heldVersion{}
	for i := range 2 + r.IntN(6) {
		at := world.Time(10 * (i + 1))
		o := vOp{op: i, version: anyVersion, call: at - world.Time(r.IntN(25)), ret: at + world.Time(r.IntN(25)), sure: r.IntN(6) > 0}
		value := content{true, string(rune('a' + r.IntN(3)))}
		switch r.IntN(4) {
		case 0, 1:
			o.kind, o.value, o.sure = checker.Get, state.value, true
		case 2:
			o.kind, o.value = checker.Put, value
			state = heldVersion{state.version + 1, value}
		default:
			o.kind, o.expect, o.value = checker.CAS, state.value, value
			state = heldVersion{state.version + 1, value}
		}
		if o.sure && r.IntN(8) > 0 {
			o.version = state.version
		}
		if !o.sure {
			o.ret = checker.Never
		}
		if r.IntN(12) == 0 && o.version > 0 {
			o.version--
		}
		if r.IntN(12) == 0 {
			o.value = value
		}
		k.ops = append(k.ops, o)
	}
	return k
}

// TestVersionsAgreeWithPorcupine: the order that versions leave, versions that fall, and the search say what porcupine
// says.
func TestVersionsAgreeWithPorcupine(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(4, 4))
	model := versionModel.ToModel()
	chains, falls, illegal := 0, 0, 0
	for range 4_000 {
		k := randomVersions(r)
		var ops []porcupine.Operation
		for i := range k.ops {
			ops = append(ops, porcupine.Operation{ClientId: i, Input: &k.ops[i], Call: int64(k.ops[i].call), Return: int64(k.ops[i].ret)})
		}
		want := porcupine.CheckOperations(model, ops)
		answer, _ := k.search(frontier.Usual)
		require.Equal(t, want, answer == frontier.Explained, "%+v", k.ops)
		if k.chain() {
			require.True(t, want, "%+v", k.ops)
			chains++
		}
		if len(k.falls()) > 0 {
			require.False(t, want, "%+v", k.ops)
			falls++
		}
		if !want {
			illegal++
		}
	}
	t.Logf("%d of 4000 are illegal, %d of them since versions fall; %d need no search", illegal, falls, chains)
	require.Greater(t, falls, illegal/10)
	require.Greater(t, chains, 1_000)
}
