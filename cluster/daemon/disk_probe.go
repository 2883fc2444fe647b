package daemon

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"
)

// An event loop keeps running on a hung disk, because it does not wait for syncs, and an idle node
// does not write at all. Each health check therefore writes and syncs a file.

// probeFile is the file in the data directory that health checks write.
const probeFile = "probe"

// diskProbe runs one write at a time, so a hung disk blocks only one goroutine. It is safe for
// concurrent use.
type diskProbe struct {
	// write writes to the disk and waits until the write is durable.
	write func() error
	// mu guards running.
	mu sync.Mutex
	// running is the write in progress, or nil.
	running *probeWrite
}

// probeWrite is one write of a diskProbe.
type probeWrite struct {
	// began is the time at which the write started.
	began time.Time
	// done is closed once err is set.
	done chan struct{}
	err  error
}

// start returns the write in progress, and starts one if there is none.
func (d *diskProbe) start() *probeWrite {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.running != nil {
		return d.running
	}
	w := &probeWrite{began: time.Now(), done: make(chan struct{})}
	d.running = w
	go func() {
		w.err = d.write()
		d.mu.Lock()
		d.running = nil
		d.mu.Unlock()
		close(w.done)
	}()
	return w
}

// wait returns an error if the write fails, or has not ended timeout after it began. A full disk is
// no failure: the node still serves reads and deletes, and a restart would not help.
func (w *probeWrite) wait(timeout time.Duration) error {
	select {
	case <-w.done:
	case <-time.After(time.Until(w.began.Add(timeout))):
	}
	select {
	case <-w.done:
	default:
		return fmt.Errorf("the disk has not completed a write for %v", time.Since(w.began).Round(time.Second))
	}
	if w.err != nil && !errors.Is(w.err, syscall.ENOSPC) {
		return fmt.Errorf("the disk has failed: %w", w.err)
	}
	return nil
}

// writeProbe overwrites the probe file in dir, and syncs it.
func writeProbe(dir string) error {
	f, err := os.OpenFile(filepath.Join(dir, probeFile), os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, writeErr := f.WriteString("Health checks write this file.\n")
	syncErr := f.Sync()
	return errors.Join(writeErr, syncErr, f.Close())
}
