package wal

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// writeSizes is a File that only records the sizes of its writes.
type writeSizes struct {
	File
	sizes []int
}

func (f *writeSizes) WriteAt(p []byte, _ int64) (int, error) {
	f.sizes = append(f.sizes, len(p))
	return len(p), nil
}

func TestPreallocationGrowsWithTheSyncs(t *testing.T) {
	t.Parallel()
	for syncBytes, unit := range map[int]int{100: pageBytes, 5 * pageBytes: 2 * pageBytes, 1 << 20: len(zeros)} {
		file := &writeSizes{}
		s := &slot{File: file}
		require.NoError(t, s.preallocate(int64(2*unit+1), syncBytes))
		require.Equal(t, []int{unit, unit, 1}, file.sizes)
		require.EqualValues(t, 2*unit+1, s.fileSize)
	}
}
