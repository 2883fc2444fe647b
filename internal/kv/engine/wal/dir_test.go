package wal

import (
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
)

// sectorBytes is the unit of atomic disk writes, in bytes.
const sectorBytes = 512

// memDir is an in-memory directory that simulates power loss: any subset of the unsynced sectors
// may survive.
type memDir struct {
	mu    sync.Mutex
	files map[string]*memFile
	syncs int
	// failErr is returned by writes and syncs.
	failErr error
	// failSync is returned by syncs only. As on Linux, data that a sync failed to write remains
	// readable but is not retried by the next sync.
	failSync error
	// onSync, if set, is called before each file sync.
	onSync func()
}

// memFile is a file in a memDir.
type memFile struct {
	dir *memDir
	// data is the content visible to reads.
	data []byte
	// synced is the content that survives a power loss.
	synced []byte
	// dirty is the set of sectors that the next sync writes.
	dirty   map[int]bool
	handles int
}

func newMemDir() *memDir { return &memDir{files: map[string]*memFile{}} }

func (d *memDir) List() ([]string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Sorted(maps.Keys(d.files)), nil
}

func (d *memDir) Open(name string) (File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.files[name]
	if f == nil {
		f = &memFile{dir: d, dirty: map[int]bool{}}
		d.files[name] = f
	}
	f.handles++
	return f, nil
}

func (d *memDir) Remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.files, name)
	return nil
}

func (d *memDir) Sync() error { return nil }

// simulatePowerLoss simulates power loss: each sector written since the last sync survives with
// probability 1/2.
func (d *memDir) simulatePowerLoss(r *rand.Rand) {
	for _, name := range slices.Sorted(maps.Keys(d.files)) {
		f := d.files[name]
		f.synced = append(f.synced, make([]byte, max(0, len(f.data)-len(f.synced)))...)
		for at := 0; at < len(f.data); at += sectorBytes {
			if r.IntN(2) == 0 && f.dirty[at/sectorBytes] {
				copy(f.synced[at:], f.data[at:min(at+sectorBytes, len(f.data))])
			}
		}
		clear(f.dirty)
		f.data, f.handles = slices.Clone(f.synced), 0
	}
}

// openHandles returns the number of open file handles.
func (d *memDir) openHandles() (n int) {
	for _, f := range d.files {
		n += f.handles
	}
	return n
}

func (d *memDir) clone() *memDir {
	c := newMemDir()
	for name, f := range d.files {
		c.files[name] = &memFile{
			dir:    c,
			data:   slices.Clone(f.data),
			synced: slices.Clone(f.synced),
			dirty:  maps.Clone(f.dirty),
		}
	}
	return c
}

func (f *memFile) ReadAt(b []byte, off int64) (int, error) {
	f.dir.mu.Lock()
	defer f.dir.mu.Unlock()
	if off >= int64(len(f.data)) {
		return 0, io.EOF
	}
	n := copy(b, f.data[off:])
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

func (f *memFile) WriteAt(b []byte, off int64) (int, error) {
	f.dir.mu.Lock()
	defer f.dir.mu.Unlock()
	if f.dir.failErr != nil {
		return 0, f.dir.failErr
	}
	f.data = append(f.data, make([]byte, max(0, int(off)+len(b)-len(f.data)))...)
	for at := int(off) / sectorBytes; at*sectorBytes < int(off)+len(b); at++ {
		f.dirty[at] = true
	}
	return copy(f.data[off:], b), nil
}

func (f *memFile) Sync() error {
	f.dir.mu.Lock()
	defer f.dir.mu.Unlock()
	f.dir.syncs++
	if f.dir.onSync != nil {
		f.dir.onSync()
	}
	err := errors.Join(f.dir.failErr, f.dir.failSync)
	if err == nil {
		f.synced = append(f.synced, make([]byte, max(0, len(f.data)-len(f.synced)))...)
		for at := range f.dirty {
			copy(f.synced[at*sectorBytes:], f.data[at*sectorBytes:min(at*sectorBytes+sectorBytes, len(f.data))])
		}
	}
	clear(f.dirty)
	return err
}

func (f *memFile) Size() (int64, error) {
	f.dir.mu.Lock()
	defer f.dir.mu.Unlock()
	return int64(len(f.data)), nil
}

func (f *memFile) Close() error {
	f.handles--
	return nil
}
