package network

import "runtime"

// thread is a thread of its own for work that belongs on one. Processes have to be started from such: those that want to
// be killed with their parent are killed when the *thread* that started them ends.
type thread chan func()

func newThread() thread {
	t := make(thread)
	go func() {
		runtime.LockOSThread() // for ever: it ends with the last work
		for f := range t {
			f()
		}
	}()
	return t
}

func (t thread) do(f func() error) error {
	result := make(chan error)
	t <- func() { result <- f() }
	return <-result
}

func (t thread) end() { close(t) }
