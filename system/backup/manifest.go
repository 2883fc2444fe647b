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
	"time"
)

const (
	// kind and version begin every manifest. The version rises when an older program could not read a backup any more.
	kind, version = "ordeal backup", 2
	manifestFile  = "manifest.json"
	// manifestBytesMax bounds the manifest: 4 MiB have room for some 10,000 files, of 256 MiB each.
	manifestBytesMax = 4 << 20
	// consistency is what the manifest says of what is in the files.
	consistency = "Each page of up to 4 MiB is what one region held at one moment between began and ended; writes may lie " +
		"between two pages."
)

// Manifest says what a backup consists of.
type Manifest struct {
	Kind        string `json:"kind"`
	Version     int    `json:"version"`
	Consistency string `json:"consistency"`
	// Cluster is the id of the cluster that the backup was made of. Version 1 has none.
	Cluster uint64 `json:"cluster_id,omitempty,string"`
	// From and To are the range, in base64; an empty To is the end of the key space.
	From  []byte    `json:"from"`
	To    []byte    `json:"to"`
	Began time.Time `json:"began"`
	Ended time.Time `json:"ended"`
	// Unfinished says that the backup was interrupted. Next is where it goes on.
	Unfinished bool   `json:"unfinished,omitempty"`
	Next       []byte `json:"next,omitempty"`
	Total
	Files []File `json:"files"`
	// Sum is the SHA-256 of the manifest without it.
	Sum string `json:"sum,omitempty"`
}

// Total is how much there is: pairs, and the bytes of their keys and values.
type Total struct {
	Pairs int64 `json:"pairs"`
	Bytes int64 `json:"bytes"`
}

func (t *Total) add(o Total) {
	t.Pairs += o.Pairs
	t.Bytes += o.Bytes
}

// File is one file of pairs.
type File struct {
	Name string `json:"name"`
	Total
	// Size is that of the file, in bytes, and SHA256 is its sum.
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
}

// fileName is the name of a backup's i-th file.
func fileName(i int) string { return fmt.Sprintf("%06d.jsonl.zst", i+1) }

// sum is the checksum that belongs into the manifest.
func (m Manifest) sum() string {
	m.Sum = ""
	text, err := json.Marshal(m)
	if err != nil {
		panic(fmt.Sprintf("backup: marshal a manifest: %v", err)) // it has nothing that can't be
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

// write replaces the manifest in dir, whole or not at all.
func (m Manifest) write(dir string) error {
	m.Sum = m.sum()
	text, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	f, err := os.Create(filepath.Join(dir, manifestFile+".new"))
	if err != nil {
		return err
	}
	_, err = f.Write(append(text, '\n'))
	return keep(f, filepath.Join(dir, manifestFile), err)
}

// keep gives a file that was written its name, so that neither name nor content is lost when the power fails. err is
// what went wrong before.
func keep(f *os.File, path string, err error) error {
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// ErrNone says that there is no backup in a folder.
var ErrNone = errors.New("there is no backup")

// Read returns the manifest in a folder, which may be unfinished.
func Read(dir string) (Manifest, error) {
	path := filepath.Join(dir, manifestFile)
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Manifest{}, fmt.Errorf("%w in %s: it has no %s", ErrNone, dir, manifestFile)
	}
	if err != nil {
		return Manifest{}, err
	}
	if info.Size() > manifestBytesMax {
		return Manifest{}, fmt.Errorf("%s is no manifest: it has %d bytes, and none has more than %d", path, info.Size(), manifestBytesMax)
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

// parse reads a manifest. Its errors go on after the name of the file.
func parse(text []byte) (m Manifest, err error) {
	var begin struct {
		Kind    string `json:"kind"`
		Version int    `json:"version"`
	}
	if err := json.Unmarshal(text, &begin); err != nil || begin.Kind != kind {
		return m, errors.New("is not the manifest of a backup, or is damaged: take another folder or copy")
	}
	if begin.Version < 1 || begin.Version > version {
		return m, fmt.Errorf("is of version %d, and this program knows version %d: take the program that wrote it, or a later one",
			begin.Version, version)
	}
	if err := json.Unmarshal(text, &m); err != nil || m.Sum != m.sum() {
		return m, errors.New("is damaged, as its checksum says: take another copy of the backup")
	}
	for i, f := range m.Files {
		if f.Name != fileName(i) {
			return m, fmt.Errorf("names file %q where %s belongs: take another copy of the backup", f.Name, fileName(i))
		}
	}
	return m, nil
}
