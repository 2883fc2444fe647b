package wal

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestTornSegmentStartStaysLost checks that a record which has survived a power loss without its
// segment's header does not follow the records of the next incarnation.
func TestTornSegmentStartStaysLost(t *testing.T) {
	t.Parallel()
	dir := newMemDir()
	var recovered []byte
	reopen := func() *Log {
		recovered = nil
		l, err := Open(dir, smallOptions, func(r Record) error {
			recovered = append(recovered, r.Body[0])
			return nil
		})
		require.NoError(t, err)
		return l
	}
	body := func(b byte) []byte { return bytes.Repeat([]byte{b}, sectorBytes) }

	l := reopen()
	l.Append(body('x'))
	require.NoError(t, l.Close())
	l = reopen()
	l.Append(body('a'))
	l.Append(body('b'))
	require.NoError(t, l.Close())
	// The power failed during the sync, and only the first sector had not been written.
	clear(dir.files[slotName(2)].data[:sectorBytes])
	delete(dir.files, MarkName)

	l = reopen()
	require.Equal(t, "x", string(recovered))
	l.Append(body('c'))
	require.NoError(t, l.Close())
	require.NoError(t, reopen().Close())
	require.Equal(t, "xc", string(recovered))
}

func TestRefusedLogKeepsItsFiles(t *testing.T) {
	t.Parallel()
	dir := newMemDir()
	ignore := func(Record) error { return nil }
	for range 2 {
		l, err := Open(dir, smallOptions, ignore)
		require.NoError(t, err)
		l.Append(bytes.Repeat([]byte{'x'}, sectorBytes))
		require.NoError(t, l.Close())
	}
	clear(dir.files[slotName(2)].data[:sectorBytes])
	delete(dir.files, MarkName)

	opts := smallOptions
	opts.AppliedSeq = 2
	_, err := Open(dir, opts, ignore)
	require.ErrorContains(t, err, "last record is 1, but the tables contain record 2")
	require.Contains(t, dir.files, slotName(2))
}
