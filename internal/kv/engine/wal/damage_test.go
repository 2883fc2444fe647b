package wal

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// newClosedLog returns a closed log of several segments, written with one sync per ten records.
func newClosedLog(t testing.TB, records int) *memDir {
	dir := newMemDir()
	l, _ := open(t, dir)
	for range records / 10 {
		write(l, 10)
		require.NoError(t, l.Sync())
	}
	require.NoError(t, l.Close())
	return dir
}

func isDamaged(dir Dir) bool {
	err := Scan(dir, func(Record) error { return nil })
	var bad *DamagedError
	return errors.As(err, &bad)
}

// TestCorruptionIsDetected checks that recovery detects bit flips anywhere in records and headers.
func TestCorruptionIsDetected(t *testing.T) {
	t.Parallel()
	dir := newClosedLog(t, 60)
	var records []Record
	require.NoError(t, Scan(dir, func(r Record) error {
		records = append(records, r)
		return nil
	}))
	require.Len(t, records, 60)
	require.NotEqual(t, records[0].File, records[59].File)
	for i, r := range records {
		for at := r.From; at < r.To; at += 1 + (r.To-r.From)/50 {
			f := dir.files[r.File]
			f.data[at] ^= 1 << (at % 8)
			require.True(t, isDamaged(dir), "record %d, byte %d of [%d, %d)", i+1, at, r.From, r.To)
			f.data[at] ^= 1 << (at % 8)
		}
	}
	for name, f := range dir.files {
		for at := range 36 {
			if name == MarkName {
				continue
			}
			f.data[at] ^= 1 << (at % 8)
			require.True(t, isDamaged(dir), "header of %s, byte %d", name, at)
			f.data[at] ^= 1 << (at % 8)
		}
	}
	require.False(t, isDamaged(dir))
	require.Zero(t, dir.openHandles())
}

// TestCorruptionWithoutMark checks that, if a power failure loses the mark, corruption before the
// last sync or the last segment is still detected.
func TestCorruptionWithoutMark(t *testing.T) {
	t.Parallel()
	dir := newClosedLog(t, 60)
	delete(dir.files, MarkName)
	var records []Record
	require.NoError(t, Scan(dir, func(r Record) error {
		records = append(records, r)
		return nil
	}))
	for i, r := range records {
		f := dir.files[r.File]
		f.data[r.From+recordHeader/2] ^= 4
		require.Equal(t, i < 50 || r.File != records[59].File, isDamaged(dir), "record %d", i+1)
		f.data[r.From+recordHeader/2] ^= 4
	}
}

func TestMissingFile(t *testing.T) {
	t.Parallel()
	dir := newClosedLog(t, 100)
	require.Greater(t, len(dir.files), 4)
	for name := range dir.files {
		partial := dir.clone()
		delete(partial.files, name)
		require.Equal(t, name != MarkName, isDamaged(partial), "without %s", name)
	}
	for name := range dir.files {
		if name != MarkName {
			delete(dir.files, name)
		}
	}
	require.True(t, isDamaged(dir), "without any segment")
}

func TestMark(t *testing.T) {
	t.Parallel()
	a, b := mark{synced: 70, count: 8}, mark{synced: 90, count: 9}
	content := append(a.encode(), b.encode()...)
	require.Equal(t, b, decodeMark(content))
	content[markBytes+9] ^= 1
	require.Equal(t, a, decodeMark(content), "the later mark is torn")
	content[0] ^= 1
	require.Zero(t, decodeMark(content))
	require.Zero(t, decodeMark(make([]byte, markBytes*markCopies)))
}

// FuzzRecovery checks that recovery from arbitrary file contents yields consecutive records or an
// error. If only sectors of the last write are missing, it must recover all earlier records.
func FuzzRecovery(f *testing.F) {
	f.Add(uint64(1), uint16(0), uint16(0), []byte{})
	f.Add(uint64(2), uint16(1), uint16(70), []byte("turnlog1"))
	f.Add(uint64(3), uint16(2), uint16(4000), []byte{1, 2, 3, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0})
	f.Fuzz(func(t *testing.T, seed uint64, file, at uint16, content []byte) {
		r := rand.New(rand.NewPCG(seed, 1))
		dir := newMemDir()
		l, _ := open(t, dir)
		for range r.IntN(4) {
			write(l, r.IntN(20))
			require.NoError(t, l.Sync())
		}
		synced := l.Next() - 1
		write(l, r.IntN(20))
		l.mu.Lock()
		if len(l.tail) > 0 && l.tail[0].seg.slot != nil {
			_, _ = l.tail[0].seg.slot.WriteAt(l.tail[0].data, l.tail[0].off)
		}
		l.mu.Unlock()
		dir.simulatePowerLoss(r)
		l, _ = open(t, dir)
		require.GreaterOrEqual(t, l.Next()-1, synced)
		require.NoError(t, l.Close())

		if names, _ := dir.List(); len(names) > 0 && len(content) > 0 {
			g := dir.files[names[int(file)%len(names)]]
			g.data = slices.Concat(g.data[:min(int(at), len(g.data))], content,
				g.data[min(int(at)+len(content), len(g.data)):])
		}
		next := uint64(0)
		_ = Scan(dir, func(r Record) error {
			require.True(t, next == 0 || r.Seq == next)
			next = r.Seq + 1
			return nil
		})
	})
}

// TestScanCreatesNoFile checks that Scan treats a missing mark as empty instead of creating it.
func TestScanCreatesNoFile(t *testing.T) {
	t.Parallel()
	const records = 10
	dir := newMemDir()
	l, _ := open(t, dir)
	write(l, records)
	require.NoError(t, l.Close())
	require.NoError(t, dir.Remove(MarkName))
	before, err := dir.List()
	require.NoError(t, err)

	scanned := 0
	require.NoError(t, Scan(dir, func(Record) error {
		scanned++
		return nil
	}))
	require.Equal(t, records, scanned)

	after, err := dir.List()
	require.NoError(t, err)
	require.Equal(t, before, after)
	require.Zero(t, dir.openHandles())
}
