package sandbox

import "runtime"

// Thread runs functions on a dedicated OS thread. Processes must be started from such a thread,
// because Pdeathsig fires when the parent thread exits, not the parent process.
type Thread chan func()

// NewThread starts a thread.
func NewThread() Thread {
	t := make(Thread)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread exits with the goroutine
		for f := range t {
			f()
		}
	}()
	return t
}

// Do runs f on the thread and returns its result.
func (t Thread) Do(f func() error) error {
	result := make(chan error)
	t <- func() { result <- f() }
	return <-result
}

// Stop makes the thread exit.
func (t Thread) Stop() { close(t) }

// OnNewThread runs f on a thread that exits afterward, so f may change the thread irreversibly.
func OnNewThread(f func() error) error {
	t := NewThread()
	defer t.Stop()
	return t.Do(f)
}
