package backup

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	// kind identifies a file as a manifest.
	kind = "ordeal backup"
	// version increases whenever older programs can no longer read a backup.
	version = 4
	// timestampVersion is the first version in which a transactional backup has a timestamp.
	timestampVersion = 3
	// manifestFile is the name of the manifest in a backup's directory.
	manifestFile = "manifest.json"
	// manifestBytesMax is the maximum size of a manifest. 4 MiB describe about 10,000 files of 256
	// MiB each.
	manifestBytesMax = 4 << 20
	// txnConsistency describes the backup of a transactional cluster in its manifest.
	txnConsistency = "All pairs are from one snapshot, at the timestamp."
	// rawConsistency describes the backup of a raw cluster. Earlier builds read its pages at different
	// times, and wrote another text.
	rawConsistency = "All pairs are from one instant, shortly after began."
)

// Manifest describes the contents of a backup.
type Manifest struct {
	// Kind is always "ordeal backup".
	Kind string `json:"kind"`
	// Version is the version of the format. Read accepts all versions from 1 to the current one.
	Version int `json:"version"`
	// Consistency explains the backup's guarantees to a human reader.
	Consistency string `json:"consistency"`
	// Cluster is the ID of the source cluster. It is 0 in version 1.
	Cluster uint64 `json:"cluster_id,omitempty,string"`
	// Timestamp is the timestamp at which all pairs were read. It is 0 for a raw cluster, and
	// before version 3.
	Timestamp uint64 `json:"timestamp,omitempty,string"`
	// From is the inclusive start of the key range.
	From []byte `json:"from"`
	// To is the exclusive end of the key range. It is empty if there is no upper bound.
	To []byte `json:"to"`
	// Began is the time at which the backup was first started, in UTC.
	Began time.Time `json:"began"`
	// Ended is the time at which it was completed, or zero while it is unfinished.
	Ended time.Time `json:"ended"`
	// Unfinished is set while the backup is incomplete.
	Unfinished bool `json:"unfinished,omitempty"`
	// Next is the key at which an unfinished backup resumes.
	Next []byte `json:"next,omitempty"`
	// Total is the sum over Files.
	Total
	// Files lists the complete data files, in key order.
	Files []File `json:"files"`
	// Sum is the SHA-256 of the manifest without this field.
	Sum string `json:"sum,omitempty"`
}

// IsCut reports whether the backup is from a raw cluster, and shows it as of one instant.
func (m Manifest) IsCut() bool { return m.Consistency == rawConsistency }

// MayBreakTransactions reports whether the backup may hold a part of a transaction. Older programs
// resumed at a new timestamp, and recorded neither that nor the cluster's API. They never resumed
// within a file.
func (m Manifest) MayBreakTransactions() bool {
	return m.Version < timestampVersion && len(m.Files) > 1
}

// Total counts key-value pairs and the bytes of their keys and values.
type Total struct {
	Pairs int64 `json:"pairs"`
	// Bytes is the size before encoding and compression.
	Bytes int64 `json:"bytes"`
}

func (t *Total) add(o Total) {
	t.Pairs += o.Pairs
	t.Bytes += o.Bytes
}

// File describes one data file.
type File struct {
	// Name is relative to the backup's directory. It follows from the file's position; see
	// fileName.
	Name string `json:"name"`
	Total
	// Size is the size of the compressed file in bytes.
	Size int64 `json:"size"`
	// SHA256 is the checksum of the compressed file, in hexadecimal.
	SHA256 string `json:"sha256"`
}

// fileName returns the name of a backup's i-th data file.
func fileName(i int) string { return fmt.Sprintf("%06d%s", i+1, dataSuffix) }

// dataSuffix ends the name of a data file, and linesSuffix that of one before version 4. A backup that an older
// program has begun may have both.
const (
	dataSuffix  = ".pairs.zst"
	linesSuffix = ".jsonl.zst"
)

// createPrivate is like os.Create, but only the user can read the file.
func createPrivate(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
}

// sum returns the checksum of the manifest.
func (m Manifest) sum() string {
	m.Sum = ""
	text, _ := json.Marshal(m) // all fields can be marshaled
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

// write atomically replaces the manifest in dir.
func (m Manifest) write(dir string) error {
	m.Sum = m.sum()
	f, err := createPrivate(filepath.Join(dir, manifestFile+tempSuffix))
	if err != nil {
		return err
	}
	enc := json.NewEncoder(f)
	enc.SetIndent("", "  ")
	err = enc.Encode(m)
	return commitFile(f, filepath.Join(dir, manifestFile), err)
}

// commitFile syncs and closes f and renames it to path, so that both name and contents survive a
// power loss. If err, an earlier write error, is not nil, commitFile skips the rename and returns
// err.
func commitFile(f *os.File, path string, err error) error {
	syncErr := f.Sync()
	closeErr := f.Close()
	if err := errors.Join(err, syncErr, closeErr); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}

	// The rename is durable only once the directory is synced.
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	syncErr = dir.Sync()
	return errors.Join(syncErr, dir.Close())
}

// ErrNotFound indicates that a directory contains no backup.
var ErrNotFound = errors.New("no backup found")

// Read returns the manifest in dir, which may describe an unfinished backup. It returns ErrNotFound
// if there is no manifest. It verifies the manifest's own checksum, but does not open the data
// files; see [Verify].
func Read(dir string) (Manifest, error) {
	path := filepath.Join(dir, manifestFile)
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Manifest{}, fmt.Errorf("%w in %s: missing %s", ErrNotFound, dir, manifestFile)
	}
	if err != nil {
		return Manifest{}, err
	}
	if info.Size() > manifestBytesMax {
		return Manifest{}, fmt.Errorf("%s is not a backup manifest: its size of %d bytes exceeds the maximum of %d",
			path, info.Size(), manifestBytesMax)
	}

	text, err := os.ReadFile(path)
	if err != nil {
		return Manifest{}, err
	}
	m, err := parse(text)
	if err != nil {
		return m, fmt.Errorf("%s %w", path, err)
	}
	return m, nil
}

// parse decodes and validates a manifest. Its error messages are meant to follow the file name.
func parse(text []byte) (m Manifest, err error) {
	// Check the version first, so that a newer format is not reported as corruption.
	var header struct {
		Kind    string `json:"kind"`
		Version int    `json:"version"`
	}
	if err := json.Unmarshal(text, &header); err != nil || header.Kind != kind {
		return m, errors.New("is not a backup manifest or is corrupt; use another directory or copy")
	}
	if header.Version < 1 || header.Version > version {
		return m, fmt.Errorf("has unsupported version %d (latest supported: %d); "+
			"use the program that wrote it or a newer one", header.Version, version)
	}

	if err := json.Unmarshal(text, &m); err != nil || m.Sum != m.sum() {
		return m, errors.New("is corrupt: checksum mismatch; use another copy of the backup")
	}

	// Accept only the expected names, so that a manifest cannot refer to files outside its
	// directory.
	for i, f := range m.Files {
		if strings.Replace(f.Name, linesSuffix, dataSuffix, 1) != fileName(i) {
			return m, fmt.Errorf("lists file %q instead of %s; use another copy of the backup", f.Name, fileName(i))
		}
	}
	return m, nil
}
