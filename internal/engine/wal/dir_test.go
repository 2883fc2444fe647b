package wal

import (
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
)

// sector is the unit of atomic disk writes, in bytes.
const sector = 512

// memDir is an in-memory directory that simulates power loss: any subset of the unsynced sectors
// may survive.
type memDir struct {
	mu    sync.Mutex
	files map[string]*memFile
	syncs int
	// fail is returned by writes and syncs, and failSync by syncs only. As on Linux, data that a
	// sync failed to write remains readable but is not retried by the next sync.
	fail, failSync error
	// atSync, if set, is called before each file sync.
	atSync func()
}

type memFile struct {
	in *memDir
	// data is the content visible to reads, and synced is the content that survives a power loss.
	data, safe []byte
	// dirty is the set of sectors that the next sync writes.
	dirty map[int]bool
	open  int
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
		f = &memFile{in: d, dirty: map[int]bool{}}
		d.files[name] = f
	}
	f.open++
	return f, nil
}

func (d *memDir) Remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.files, name)
	return nil
}

func (d *memDir) Sync() error { return nil }

// lose simulates power loss: each sector written since the last sync survives with probability 1/2.
func (d *memDir) lose(r *rand.Rand) {
	for _, name := range slices.Sorted(maps.Keys(d.files)) {
		f := d.files[name]
		f.safe = append(f.safe, make([]byte, max(0, len(f.data)-len(f.safe)))...)
		for at := 0; at < len(f.data); at += sector {
			if r.IntN(2) == 0 && f.dirty[at/sector] {
				copy(f.safe[at:], f.data[at:min(at+sector, len(f.data))])
			}
		}
		clear(f.dirty)
		f.data, f.open = slices.Clone(f.safe), 0
	}
}

// left returns the number of open file handles.
func (d *memDir) left() (n int) {
	for _, f := range d.files {
		n += f.open
	}
	return n
}

func (d *memDir) clone() *memDir {
	c := newMemDir()
	for name, f := range d.files {
		c.files[name] = &memFile{in: c, data: slices.Clone(f.data), safe: slices.Clone(f.safe), dirty: maps.Clone(f.dirty)}
	}
	return c
}

func (f *memFile) ReadAt(b []byte, off int64) (int, error) {
	f.in.mu.Lock()
	defer f.in.mu.Unlock()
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
	f.in.mu.Lock()
	defer f.in.mu.Unlock()
	if f.in.fail != nil {
		return 0, f.in.fail
	}
	f.data = append(f.data, make([]byte, max(0, int(off)+len(b)-len(f.data)))...)
	for at := int(off) / sector; at*sector < int(off)+len(b); at++ {
		f.dirty[at] = true
	}
	return copy(f.data[off:], b), nil
}

func (f *memFile) Sync() error {
	f.in.mu.Lock()
	defer f.in.mu.Unlock()
	f.in.syncs++
	if f.in.atSync != nil {
		f.in.atSync()
	}
	err := errors.Join(f.in.fail, f.in.failSync)
	if err == nil {
		f.safe = append(f.safe, make([]byte, max(0, len(f.data)-len(f.safe)))...)
		for at := range f.dirty {
			copy(f.safe[at*sector:], f.data[at*sector:min(at*sector+sector, len(f.data))])
		}
	}
	clear(f.dirty)
	return err
}

func (f *memFile) Size() (int64, error) {
	f.in.mu.Lock()
	defer f.in.mu.Unlock()
	return int64(len(f.data)), nil
}

func (f *memFile) Close() error {
	f.open--
	return nil
}
