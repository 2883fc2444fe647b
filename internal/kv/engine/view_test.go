package engine

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestViewIsASnapshot(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	e := open(t, d)
	writeNumbered(e, 0, 10, 1000)
	before := e.View()
	want, pairs := e.Hash(nil, nil)
	require.Equal(t, 10, pairs)
	// Overwrites, deletes, flushes and compactions do not affect the view.
	writeNumbered(e, 0, 5000, 1000)
	b := e.NewBatch()
	b.DeleteRange([]byte("000003"), []byte("000007"))
	e.Commit(b)
	writeNumbered(e, 5000, 6000, 1000)
	got, pairs, err := before.Hash(nil, nil)
	require.NoError(t, err)
	require.Equal(t, want, got)
	require.Equal(t, 10, pairs)
	before.Close()
	before.Close()
	require.NoError(t, d.Close())
}

func TestViewAfterExcise(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	e := open(t, d)
	writeNumbered(e, 0, 10, 1000)
	v := e.View()
	require.NoError(t, e.Excise([]byte("000003"), []byte("000007")))
	_, pairs, err := v.Hash([]byte("000000"), []byte("000003"))
	require.NoError(t, err)
	require.Equal(t, 3, pairs)
	_, _, err = v.Hash([]byte("000000"), []byte("000004"))
	require.ErrorIs(t, err, ErrExcised, "a partial result would look complete")
	for _, start := range [][]byte{nil, []byte("000000")} {
		_, _, err = v.Hash(start, nil)
		require.ErrorIs(t, err, ErrExcised, "a range from %q without an end", start)
	}
	_, _, err = e.View().Hash([]byte("000000"), []byte("000004"))
	require.NoError(t, err)
	require.NoError(t, d.Close())
}

func TestViewsCloseWithTheDisk(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	e := open(t, d)
	writeNumbered(e, 0, 5, 10)
	left := e.View()
	require.Equal(t, uint64(2), d.Crash(3, true))
	left.Close() // the owner may not know of the crash yet
	e = open(t, d)
	e.View()
	require.NoError(t, d.Close())
	requireNumbered(t, open(t, d), 3)
	require.NoError(t, d.Close())

	dir := NewDirDisk(t.TempDir())
	e, err := dir.Open()
	require.NoError(t, err)
	e.View()
	require.NoError(t, dir.Close())
}

func TestViewsAreBounded(t *testing.T) {
	t.Parallel()
	d := NewSimDisk()
	e := open(t, d)
	for range MaxViews {
		e.View()
	}
	require.PanicsWithValue(t, fmt.Sprintf("engine: view leak: %d views are open", MaxViews), func() { e.View() })
	require.NoError(t, d.Close())
}

// TestViewsDoNotAffectDurability checks that open views do not affect when commits become durable.
func TestViewsDoNotAffectDurability(t *testing.T) {
	t.Parallel()
	durable := func(views bool) (marks []uint64) {
		d := NewSimDisk()
		e := open(t, d)
		for i := range 300 {
			if views && i%50 == 10 {
				e.View()
			}
			writeNumbered(e, i*10, i*10+10, 1000)
			marks = append(marks, d.Durable())
		}
		d.Crash(d.Position(), false)
		return marks
	}
	require.Equal(t, durable(false), durable(true))
}
