package heap

import (
	stdheap "container/heap"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// reference implements the interface of container/heap.
type reference []Item[int, int]

func (r reference) Len() int      { return len(r) }
func (r reference) Swap(i, j int) { r[i], r[j] = r[j], r[i] }
func (r *reference) Push(x any)   { *r = append(*r, x.(Item[int, int])) }

func (r reference) Less(i, j int) bool {
	if r[i].Key != r[j].Key {
		return r[i].Key < r[j].Key
	}
	return r[i].Seq < r[j].Seq
}

func (r *reference) Pop() any {
	last := (*r)[len(*r)-1]
	*r = (*r)[:len(*r)-1]
	return last.Value
}

// TestPopsLikeContainerHeap also compares the order of equal items, on which the checkers' output
// depends.
func TestPopsLikeContainerHeap(t *testing.T) {
	t.Parallel()
	for seed := range 50 {
		rng := rand.New(rand.NewPCG(uint64(seed), 0))
		item := func() Item[int, int] { return Item[int, int]{rng.IntN(6), rng.Uint64N(2), rng.Int()} }
		var got Heap[int, int]
		for range seed {
			got = append(got, item())
		}
		want := append(reference{}, got...)
		got.Init()
		stdheap.Init(&want)
		for step := 0; step < 200 || len(want) > 0; step++ {
			if step < 200 && (len(want) == 0 || rng.IntN(5) < 3) {
				next := item()
				got.Push(next.Key, next.Seq, next.Value)
				stdheap.Push(&want, next)
			} else {
				require.Equal(t, stdheap.Pop(&want), got.Pop(), "seed %d, step %d", seed, step)
			}
		}
		require.Empty(t, got)
	}
}

func TestPopReleasesValues(t *testing.T) {
	t.Parallel()
	var h Heap[int, *int]
	h.Push(1, 0, new(int))
	h.Push(2, 0, new(int))
	h.Pop()
	h.Pop()
	require.Equal(t, make(Heap[int, *int], 2), h[:2])
}
