package backup

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/kvrpcpb"
)

// writeTestBackup writes a backup with two files to a new directory and returns its path.
func writeTestBackup(t testing.TB, value string) string {
	dir := t.TempDir()
	m := Manifest{Kind: kind, Version: version, To: []byte("z")}
	for i := range 2 {
		w, err := newFileWriter(dir, i)
		require.NoError(t, err)
		for j := range 100 {
			require.NoError(t, w.write([]*kvrpcpb.KvPair{
				{Key: fmt.Appendf(nil, "%d%02d", i, j), Value: []byte(value)},
			}))
		}
		f, err := w.finish()
		require.NoError(t, err)
		m.Files = append(m.Files, f)
		m.add(f.Total)
	}
	require.NoError(t, m.write(dir))
	return dir
}

// TestCorruptBackupIsRejected checks that a corrupt backup is rejected before any write. The job has no client, so a
// write would panic.
func TestCorruptBackupIsRejected(t *testing.T) {
	t.Parallel()
	_, err := Verify(writeTestBackup(t, "x"))
	require.NoError(t, err)
	second := fileName(1)
	change := func(name string, f func([]byte) []byte) func(*testing.T, string) {
		return func(t *testing.T, dir string) {
			old, err := os.ReadFile(filepath.Join(dir, name))
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), f(old), 0o644))
		}
	}
	replace := func(old, by string) func([]byte) []byte {
		return func(text []byte) []byte { return bytes.Replace(text, []byte(old), []byte(by), 1) }
	}
	for name, c := range map[string]struct {
		corrupt func(t *testing.T, dir string)
		want    string
	}{
		"missing file": {
			corrupt: func(t *testing.T, dir string) { require.NoError(t, os.Remove(filepath.Join(dir, second))) },
			want:    "read backup file",
		},
		"truncated file": {corrupt: change(second, func(b []byte) []byte { return b[:len(b)-5] }), want: "is corrupt"},
		"empty file":     {corrupt: change(second, func([]byte) []byte { return nil }), want: "is corrupt"},
		"trailing data":  {corrupt: change(second, func(b []byte) []byte { return append(b, 0) }), want: "is corrupt"},
		"flipped bit": {
			corrupt: change(second, func(b []byte) []byte {
				b[len(b)/2] ^= 4
				return b
			}),
			want: "is corrupt",
		},
		"file from another backup": {
			corrupt: func(t *testing.T, dir string) {
				other, err := os.ReadFile(filepath.Join(writeTestBackup(t, "y"), second))
				require.NoError(t, err)
				require.NoError(t, os.WriteFile(filepath.Join(dir, second), other, 0o644))
			},
			want: "belongs to another backup",
		},
		"extra file": {
			corrupt: func(t *testing.T, dir string) {
				require.NoError(t, os.WriteFile(filepath.Join(dir, fileName(2)), nil, 0o644))
			},
			want: "unexpected file",
		},
		"missing manifest": {
			corrupt: func(t *testing.T, dir string) { require.NoError(t, os.Remove(filepath.Join(dir, manifestFile))) },
			want:    "no backup found",
		},
		"modified manifest": {
			corrupt: change(manifestFile, replace(`"to": "eg=="`, `"to": "eQ=="`)),
			want:    "checksum mismatch",
		},
		"truncated manifest": {
			corrupt: change(manifestFile, func(b []byte) []byte { return b[:len(b)/2] }),
			want:    "is corrupt",
		},
		"manifest of another kind": {
			corrupt: change(manifestFile, replace(kind, "other")),
			want:    "is not a backup manifest",
		},
		"newer version": {
			corrupt: change(manifestFile, replace(`"version": 4`, `"version": 5`)),
			want:    "unsupported version 5",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := writeTestBackup(t, "x")
			c.corrupt(t, dir)
			_, err := (&Job{Dir: dir}).Restore(t.Context(), true)
			require.ErrorContains(t, err, c.want)
		})
	}
}

// TestStoredBackup reads a backup of format version 4, as the first build with that format wrote it.
// TestStoredData in cmd/ordeal restores the earlier ones.
func TestStoredBackup(t *testing.T) {
	t.Parallel()
	const dir = "testdata/v4"
	m, err := Verify(dir)
	require.NoError(t, err)
	got := map[string]string{}
	require.NoError(t, m.Files[0].read(dir, func(p pair) error {
		got[string(p.Key)] = string(p.Value)
		return nil
	}))
	require.Equal(t, map[string]string{"a": "1", "empty": "", "long": strings.Repeat("x", 300)}, got)
}

// FuzzPairs checks that any input yields either an error or pairs that a store accepts, and that
// the pairs survive a round trip.
func FuzzPairs(f *testing.F) {
	f.Add([]byte(`{"key":"YQ==","value":"MQ=="}`+"\n"), true)
	f.Add([]byte(`{"key":"YQ==","value":null} {}`), true)
	f.Add([]byte("\x00\x00\x00\x01\x00\x00\x00\x02a12"), false)
	f.Add([]byte("\xff\xff\xff\xff\x00\x00\x00\x02a"), false)
	f.Fuzz(func(t *testing.T, text []byte, hasLines bool) {
		var pairs []*kvrpcpb.KvPair
		got, err := readPairs(bytes.NewReader(text), hasLines, func(p pair) error {
			pairs = append(pairs, &kvrpcpb.KvPair{Key: bytes.Clone(p.Key), Value: bytes.Clone(p.Value)})
			return nil
		})
		if err != nil || len(pairs) == 0 {
			return
		}
		dir := t.TempDir()
		w, err := newFileWriter(dir, 0)
		require.NoError(t, err)
		require.NoError(t, w.write(pairs))
		file, err := w.finish()
		require.NoError(t, err)
		require.Equal(t, got, file.Total)
		require.NoError(t, file.read(dir, func(p pair) error {
			require.Equal(t, string(pairs[0].GetKey()), string(p.Key))
			require.Equal(t, string(pairs[0].GetValue()), string(p.Value))
			pairs = pairs[1:]
			return nil
		}))
	})
}

// FuzzFile checks that an arbitrary data file and manifest never cause a panic.
func FuzzFile(f *testing.F) {
	dir := writeTestBackup(f, "x")
	packed, err := os.ReadFile(filepath.Join(dir, fileName(0)))
	require.NoError(f, err)
	manifest, err := os.ReadFile(filepath.Join(dir, manifestFile))
	require.NoError(f, err)
	f.Add(packed, manifest)
	f.Fuzz(func(t *testing.T, packed, manifest []byte) {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, fileName(0)), packed, 0o644))
		if (File{Name: fileName(0)}).read(dir, func(pair) error { return nil }) == nil && len(packed) > 0 {
			t.Fatal("accepted a file without a checksum")
		}
		if m, err := parse(manifest); err == nil {
			for _, f := range m.Files {
				require.Equal(t, f.Name, filepath.Base(f.Name), "file outside the backup directory")
			}
		}
	})
}
