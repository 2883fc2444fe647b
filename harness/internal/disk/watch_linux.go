//go:build amd64 || arm64

package disk

import (
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// watch handles the calls of one process and its descendants. Its fields are guarded by the disk's
// mutex.
type watch struct {
	d    *Disk
	l    listener
	open table
	// over is closed when all of the processes have exited, and done is closed when all their
	// handlers have finished.
	over, ended chan struct{}
	busy        sync.WaitGroup
}

func (d *Disk) watch(l listener, data span) {
	w := &watch{d: d, l: l, over: make(chan struct{}), ended: make(chan struct{})}
	w.open = table{data: data, next: data.from, held: map[uint32]held{}}
	l.wakeFast()
	d.mu.Lock()
	d.watches[w] = struct{}{}
	d.mu.Unlock()
	go func() {
		var c call
		for l.next(&c) {
			c.modernize()
			w.handle(c)
		}
		close(w.over)
		w.busy.Wait()
		unix.Close(int(l))
		d.mu.Lock()
		w.open.clear()
		delete(d.watches, w)
		d.mu.Unlock()
		close(w.ended)
	}()
}

// verdict specifies how a call is handled.
type verdict struct {
	kind  kind
	errno unix.Errno
	// sync identifies the files that must be made durable first.
	sync inode
}

type kind int

const (
	// proceeds lets the kernel execute the call.
	proceeds kind = iota
	// isDone means that the call was executed on behalf of the kernel, or failed.
	isDone
	// responded means that the response is sent elsewhere.
	responded
	// hangs means that the call never returns because the power is cut.
	hangs
	// syncs completes the call after a simulated sync. actionSyncThenContinue lets the kernel
	// execute the call after the sync.
	syncs
	syncsFirst
)

func (w *watch) handle(c call) {
	begin := time.Now()
	d := w.d
	d.mu.Lock()
	d.counts.Calls++
	v := w.decide(&c)
	if v.kind == syncs || v.kind == syncsFirst {
		if d.fault.Slow > 0 || d.fault.Stalls {
			d.touched++
			w.busy.Go(func() { w.syncLate(c, v) })
			v.kind = responded
		} else {
			v = w.sync(v)
		}
	}
	d.counts.Busy += time.Since(begin)
	d.mu.Unlock()
	w.send(&c, v)
}

func (w *watch) send(c *call, v verdict) {
	switch v.kind {
	case proceeds:
		w.l.proceed(c)
	case isDone:
		w.l.done(c, v.errno)
	}
}

// syncLate delays a sync as the fault specifies. d.mu must not be held.
func (w *watch) syncLate(c call, v verdict) {
	d, begin := w.d, time.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.held++; d.held == 1 {
		d.heldSince = begin
	}
	defer func() { d.held-- }()
	for !d.off {
		rest := d.fault.Slow - time.Since(begin)
		if !d.fault.Stalls && rest <= 0 {
			w.send(&c, w.sync(v))
			return
		}
		var enough <-chan time.Time
		if !d.fault.Stalls {
			enough = time.After(rest)
		}
		changed := d.changed
		d.mu.Unlock()
		select {
		case <-enough:
		case <-changed:
		case <-w.over:
			d.mu.Lock()
			return
		}
		d.mu.Lock()
	}
}

// sync performs a simulated sync, or fails it if the fault requires that.
func (w *watch) sync(v verdict) verdict {
	d := w.d
	if d.fault.Fails {
		d.fault.Fails = false
		d.touched++
		d.undo.failed(v.sync)
		return verdict{kind: isDone, errno: unix.EIO}
	}
	d.undo.synced(v.sync)
	if v.kind == syncsFirst {
		return verdict{}
	}
	return verdict{kind: isDone}
}
