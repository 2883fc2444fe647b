package xslices

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMap(t *testing.T) {
	t.Parallel()
	require.Equal(t, []string{"2", "1"}, Map([]int{2, 1}, strconv.Itoa))
	require.Nil(t, Map([]int{}, strconv.Itoa))
}

func TestFilter(t *testing.T) {
	t.Parallel()
	odd := func(n int) bool { return n%2 == 1 }
	s := []int{2, 3, 1}
	require.Equal(t, []int{3, 1}, Filter(s, odd))
	require.Equal(t, []int{2, 3, 1}, s, "the input must not change")
	require.Nil(t, Filter([]int{2}, odd))
}

func TestFind(t *testing.T) {
	t.Parallel()
	s := []*int{new(1), new(2), new(2)}
	require.Same(t, s[1], Find(s, func(n *int) bool { return *n == 2 }))
	require.Nil(t, Find(s, func(n *int) bool { return *n == 3 }))
}

func TestSum(t *testing.T) {
	t.Parallel()
	length := func(s string) int { return len(s) }
	require.Equal(t, 3, Sum([]string{"ab", "", "c"}, length))
	require.Zero(t, Sum(nil, length))
}

func TestSelect(t *testing.T) {
	t.Parallel()
	odd := func(n int) bool { return n%2 == 1 }
	require.Equal(t, []string{"3", "1"}, Select([]int{2, 3, 1}, odd, strconv.Itoa))
	require.Nil(t, Select([]int{2}, odd, strconv.Itoa))
}

func TestJoin(t *testing.T) {
	t.Parallel()
	require.Equal(t, "2, 1", Join([]int{2, 1}, ", ", strconv.Itoa))
	require.Empty(t, Join(nil, ", ", strconv.Itoa))
}
