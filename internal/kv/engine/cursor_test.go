package engine

import (
	"cmp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// ReverseReadRange is like ReadRange, but uses a reverse cursor.
func (e *Engine) ReverseReadRange(start, end []byte, fn func(key, value []byte) bool) (err error) {
	c := e.NewCursor(CursorOptions{Start: start, End: end, Reverse: true})
	defer func() { err = cmp.Or(err, c.Close()) }()
	for c.Next() {
		if value, err := c.Value(); err != nil || !fn(c.Key(), value) {
			return err
		}
	}
	return nil
}

// usefulKeys returns up to limit keys of a sparse cursor, and its steps. A pair is of use until the time in
// the first byte of its value.
func usefulKeys(t require.TestingT, e *Engine, opts CursorOptions, limit int) (keys []string, steps int) {
	opts.Sparse = true
	c := e.NewCursor(opts)
	for c.Next() && len(keys) < limit {
		value, err := c.Value()
		require.NoError(t, err)
		if until := uint64(value[0]); until <= opts.AsOf {
			c.UselessSince(until)
			continue
		}
		c.Keep()
		keys = append(keys, string(c.Key()))
	}
	require.NoError(t, c.Close())
	return keys, c.Steps()
}

func TestSparseCursorsOmitOnlyUselessPairs(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		disk := NewSimDisk()
		e, err := disk.Open()
		require.NoError(t, err)
		defer disk.Crash(0, false)
		e.gaps.countMax = rapid.IntRange(1, 8).Draw(t, "gaps")
		b := e.NewBatch()
		key := func(t *rapid.T) []byte { return DataKey(rapid.SliceOfN(rapid.ByteMax(3), 0, 2).Draw(t, "key")) }
		t.Repeat(map[string]func(*rapid.T){
			"put": func(t *rapid.T) {
				for range 3 {
					b.Put(key(t), []byte{rapid.ByteMax(4).Draw(t, "until")})
				}
			},
			"delete":       func(t *rapid.T) { b.Delete(key(t)) },
			"delete range": func(t *rapid.T) { b.DeleteRange(key(t), key(t)) },
			"flush":        func(t *rapid.T) { require.NoError(t, e.backend.MakeDurable(ExcisionActivity)) },
			"": func(t *rapid.T) {
				e.Commit(b)
				opts := CursorOptions{Start: key(t), End: key(t), Reverse: rapid.Bool().Draw(t, "reverse")}
				if rapid.Bool().Draw(t, "all") {
					opts.Start, opts.End = DataRange(nil, nil)
				}
				opts.AsOf = rapid.Uint64Max(4).Draw(t, "time")
				var want []string
				e.Scan(opts.Start, opts.End, func(key, value []byte) bool {
					if uint64(value[0]) > opts.AsOf {
						want = append(want, string(key))
					}
					return true
				})
				if opts.Reverse {
					slices.Reverse(want)
				}
				limit := rapid.IntRange(1, 20).Draw(t, "limit")
				got, _ := usefulKeys(t, e, opts, limit)
				require.Equal(t, want[:min(len(want), limit)], got)
				require.LessOrEqual(t, len(e.gaps.sorted), e.gaps.countMax)
			},
		})
	})
}

func TestDeletedKeysArePassedOnce(t *testing.T) {
	t.Parallel()
	const keys = 200
	disk := NewSimDisk()
	e, err := disk.Open()
	require.NoError(t, err)
	defer disk.Crash(0, false)
	b := e.NewBatch()
	for i := range keys {
		b.Delete(DataKey([]byte{byte(i)}))
	}
	b.Put(DataKey([]byte{keys / 2}), []byte{1})
	e.Commit(b)

	for _, reverse := range []bool{false, true} {
		e.gaps.clear()
		opts := CursorOptions{Start: DataKey(nil), Reverse: reverse}
		_, first := usefulKeys(t, e, opts, keys)
		require.GreaterOrEqual(t, first, keys)
		found, second := usefulKeys(t, e, opts, keys)
		require.Len(t, found, 1)
		require.Less(t, second, keys/10)
	}
}
