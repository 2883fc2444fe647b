package engine

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// probeBytes is the size of the read of a probe.
const probeBytes = 4096

// readTimer is a file system that measures the reads of Pebble's files on a real disk. A node times its
// syncs itself, but cannot distinguish a slow read from other work of its turn.
type readTimer struct {
	vfs.FS
	// dir is Pebble's directory.
	dir string
	// now reads the clock.
	now func() time.Time
	// longest is the duration of the longest read since the last call of TakeLongestRead.
	longest atomic.Int64

	// probing is held during a probe, and guards unprobed.
	probing sync.Mutex
	// unprobed holds the names of the files that the next probes read.
	unprobed []string
}

// TakeLongestRead implements Meter.
func (t *readTimer) TakeLongestRead() time.Duration { return time.Duration(t.longest.Swap(0)) }

// ProbeRead implements Meter.
func (t *readTimer) ProbeRead() {
	if t.probing.TryLock() {
		go func() {
			defer t.probing.Unlock()
			t.probe()
		}()
	}
}

// probe reads a random block of the next file. It ignores errors: a compaction may have removed the
// file, and any other error is reported by the read that needs the data.
func (t *readTimer) probe() {
	if len(t.unprobed) == 0 {
		names, _ := t.List(t.dir)
		t.unprobed = slices.DeleteFunc(names, func(name string) bool {
			return !strings.HasSuffix(name, tableSuffix) && !strings.HasSuffix(name, blobSuffix)
		})
	}
	if len(t.unprobed) == 0 {
		return
	}
	f, err := t.Open(t.PathJoin(t.dir, t.unprobed[0]))
	t.unprobed = t.unprobed[1:]
	if err != nil {
		t.unprobed = nil // the list is outdated
		return
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() > 0 {
		size := min(probeBytes, info.Size())
		_, _ = f.ReadAt(make([]byte, size), rand.Int64N(info.Size()-size+1))
	}
}

// record records the duration of a read.
func (t *readTimer) record(d time.Duration) {
	for {
		longest := t.longest.Load()
		if int64(d) <= longest || t.longest.CompareAndSwap(longest, int64(d)) {
			return
		}
	}
}

// Unwrap implements vfs.FS.
func (t *readTimer) Unwrap() vfs.FS { return t.FS }

// Open implements vfs.FS.
func (t *readTimer) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := t.FS.Open(path, opts...)
	if err != nil {
		return nil, err
	}
	return &timedFile{File: f, timer: t}, nil
}

// timedFile is an open file of a readTimer.
type timedFile struct {
	vfs.File
	timer *readTimer
}

// ReadAt implements vfs.File.
func (f *timedFile) ReadAt(p []byte, off int64) (int, error) {
	began := f.timer.now()
	n, err := f.File.ReadAt(p, off)
	f.timer.record(f.timer.now().Sub(began))
	return n, err
}

// newReadTimer returns a readTimer for Pebble's directory dir in fs.
func newReadTimer(fs vfs.FS, dir string) *readTimer {
	return &readTimer{FS: fs, dir: dir, now: time.Now}
}
