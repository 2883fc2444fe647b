package apigen

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/wire"
)

// TestEveryFieldIsSetInSomeRuns checks that each field of each call is set under some seeds, and
// left unset under others.
func TestEveryFieldIsSetInSomeRuns(t *testing.T) {
	t.Parallel()
	const runs = 60
	for _, kind := range wire.Kinds[1:] {
		setIn := map[protoreflect.FieldDescriptor]int{}
		fields := kind.Call.Descriptor().Fields()
		for seed := range uint64(runs) {
			g := New(Swarm(seed))
			r := rand.New(rand.NewPCG(seed, 0))
			all := kind.Call.New()
			for range 20 {
				m := kind.Call.New().Interface()
				g.Fill(r, m)
				_, err := proto.Marshal(m)
				require.NoError(t, err)
				proto.Merge(all.Interface(), m)
			}
			all.Range(func(f protoreflect.FieldDescriptor, _ protoreflect.Value) bool {
				setIn[f]++
				return true
			})
		}
		for i := range fields.Len() {
			n := setIn[fields.Get(i)]
			require.True(t, 0 < n && n < runs, "%s is set in %d runs", fields.Get(i).FullName(), n)
		}
	}
}

func TestPools(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(1, 0))
	g := New(1,
		Always(`start_key`, func() any { return []byte("first") }),
		Always(`\w*key\w*|limit`, func() any { return uint64(7) }))
	for range 20 {
		m := &kvrpcpb.ScanRequest{}
		g.Fill(r, m)
		require.Equal(t, "first", string(m.GetStartKey()))
		require.EqualValues(t, 7, m.GetLimit())
		require.True(t, m.GetKeyOnly())
	}
}

// TestMutate checks that a mutation changes at most one field, and that nested fields change too.
func TestMutate(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(1, 0))
	g := New(1)
	nestedChanges := 0
	for range 50 {
		m := &kvrpcpb.GetRequest{Version: 9, Context: &kvrpcpb.Context{RegionId: 9, Term: 9}}
		g.Mutate(r, m)
		require.True(t, m.GetVersion() == 9 || m.GetContext().GetRegionId() == 9)
		if m.GetContext().GetTerm() == 9 && m.GetContext().GetRegionId() != 9 {
			nestedChanges++
		}
	}
	require.Positive(t, nestedChanges)
}

// TestMessageIsIndependentOfEarlierOnes checks the property on which shrinking relies.
func TestMessageIsIndependentOfEarlierOnes(t *testing.T) {
	t.Parallel()
	used := New(1)
	for seed := range uint64(20) {
		got := &kvrpcpb.PrewriteRequest{}
		used.Fill(rand.New(rand.NewPCG(seed, 0)), got)
		want := &kvrpcpb.PrewriteRequest{}
		New(1).Fill(rand.New(rand.NewPCG(seed, 0)), want)
		require.True(t, proto.Equal(want, got), "seed %d", seed)
	}
}

func TestObjects(t *testing.T) {
	t.Parallel()
	const objects = 200
	r := rand.New(rand.NewPCG(1, 0))
	draw := func() any { return r.Int() }
	fields := []Field{
		{Name: "occasional", Draw: draw},
		{Name: "common", Presence: Common, Draw: draw},
		{Name: "required", Presence: Required, Draw: draw},
		{Name: "inapplicable", Presence: Required, Draw: func() any { return nil }},
	}
	counts := map[string]int{}
	changes := 0
	for range objects {
		o := FillObject(r, fields)
		for name := range o {
			counts[name]++
		}
		mutated := MutateObject(r, o, fields)
		require.Contains(t, mutated, "required")
		if mutated["required"] != o["required"] {
			changes++
		}
	}
	require.IsIncreasing(t, []int{counts["inapplicable"], counts["occasional"], counts["common"], counts["required"]})
	require.Zero(t, counts["inapplicable"])
	require.Equal(t, objects, counts["required"])
	require.Positive(t, changes)
}

func TestText(t *testing.T) {
	t.Parallel()
	m := &kvrpcpb.PrewriteRequest{
		Context:      &kvrpcpb.Context{RegionId: 9},
		Mutations:    []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_Del, Key: []byte("a\x00")}, {Op: 99}},
		PrimaryLock:  bytes.Repeat([]byte("p"), 1000),
		StartVersion: 7,
		Secondaries:  make([][]byte, textElementsMax+2),
	}
	want := `mutations:{op:Del key:"a\x00"} mutations:{op:99} primary_lock:"` + strings.Repeat("p", textBytesMax/2) +
		`"...(1000 bytes) start_version:7 ` + strings.Repeat(`secondaries:"" `, textElementsMax) + "(2 more)"
	require.Equal(t, want, Text{Message: m, Omit: []protoreflect.Name{"context"}}.String())
	require.Equal(t, "no fields", Text{}.String())
}
