package engine

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCorruptLog(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	desc, err := d.CorruptLog(7)
	require.NoError(t, err)
	require.Empty(t, desc, "the disk has no log yet")
	writeNumbered(open(t, d), 0, 10, 30)
	_, err = d.CorruptLog(7)
	require.EqualError(t, err, "corrupt disk: simulated disk is open")
	require.Zero(t, d.Crash(10, false))
	for n := range uint64(500) {
		before := map[string][]byte{}
		for _, r := range logRecords(t, d) {
			before[r.File] = bytes.Join(d.fs.names[r.File].data, nil)
		}
		desc, err := d.CorruptLog(n * 7919)
		require.NoError(t, err)
		require.NotEmpty(t, desc)
		_, err = d.Open()
		var damaged *LogDamagedError
		require.ErrorAs(t, err, &damaged, desc)
		for name, content := range before {
			d.fs.names[name].data.writeAt(content, 0) // undo the corruption
		}
	}
	requireNumbered(t, open(t, d), 10)
	require.NoError(t, d.Close())
}

// TestMissingLog checks that Open fails if a log file is missing, regardless of the contents of the
// tables.
func TestMissingLog(t *testing.T) {
	t.Parallel()
	for _, size := range []int{10, 3000} { // without and with tables
		d := NewSimDisk()
		writeNumbered(open(t, d), 0, 300, size)
		require.NoError(t, d.Close())
		refused := 0
		for _, r := range logRecords(t, d) {
			lost := d.fs.names[r.File]
			if lost == nil {
				continue
			}
			delete(d.fs.names, r.File)
			_, err := d.Open()
			require.ErrorContains(t, err, "acknowledged writes were lost")
			refused++
			d.fs.names[r.File] = lost
		}
		require.Positive(t, refused)
		requireNumbered(t, open(t, d), 300)
		require.NoError(t, d.Close())
	}
}
