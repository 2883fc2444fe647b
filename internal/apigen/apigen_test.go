package apigen

import (
	"math/rand/v2"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/wire"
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
			g := New(rand.New(rand.NewPCG(seed, 0)))
			all := kind.Call.New()
			for range 20 {
				m := kind.Call.New().Interface()
				g.Fill(m)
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
	g := New(rand.New(rand.NewPCG(1, 0)),
		Pool{Fields: regexp.MustCompile(`start_key$`), Always: true, Draw: func() any { return []byte("first") }},
		Pool{Fields: regexp.MustCompile(`key|limit`), Always: true, Draw: func() any { return uint64(7) }})
	for range 20 {
		m := &kvrpcpb.ScanRequest{}
		g.Fill(m)
		require.Equal(t, "first", string(m.GetStartKey()))
		require.EqualValues(t, 7, m.GetLimit())
		require.True(t, m.GetKeyOnly())
	}
}

// TestMutate checks that a mutation changes at most one field, and that nested fields change too.
func TestMutate(t *testing.T) {
	t.Parallel()
	g := New(rand.New(rand.NewPCG(1, 0)))
	nestedChanges := 0
	for range 50 {
		m := &kvrpcpb.GetRequest{Version: 9, Context: &kvrpcpb.Context{RegionId: 9, Term: 9}}
		g.Mutate(m)
		require.True(t, m.GetVersion() == 9 || m.GetContext().GetRegionId() == 9)
		if m.GetContext().GetTerm() == 9 && m.GetContext().GetRegionId() != 9 {
			nestedChanges++
		}
	}
	require.Positive(t, nestedChanges)
}
