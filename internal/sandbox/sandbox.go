package sandbox

import (
	"os"
	"runtime"
	"time"
)

const (
	// Grace is the time that the worker has to shut down and write its report after the first
	// Ctrl-C. A second Ctrl-C kills it immediately.
	Grace = 5 * time.Second
	// exitPollInterval is the interval for polling for processes that have yet to exit or stop.
	exitPollInterval = time.Millisecond
)

// Sandbox is the worker's handle to the sandbox in which it runs.
type Sandbox struct {
	// Features lists the kernel features that are available.
	Features Features

	// list holds the paths to remove when the sandbox exits.
	list *cleanupList
}

// Features has a field for each kernel feature. A field is "" if the feature is available, and
// otherwise holds a short reason.
type Features struct {
	// Namespaces covers private network, mount and usually PID namespaces, with full capabilities.
	Namespaces string
	// Seccomp covers interception of a child's system calls by seccomp notification.
	Seccomp string
	// Ptrace covers tracing a child.
	Ptrace string
}

// MkdirTemp creates a directory for scratch data in parent, or in the system's temporary directory
// if parent is "". The directory and its contents are removed when the sandbox exits.
func (s *Sandbox) MkdirTemp(parent string) (string, error) { return s.list.mkdirTemp(parent) }

// RemoveOnExit registers an absolute path for removal when the sandbox exits. Call it before
// creating the path.
func (s *Sandbox) RemoveOnExit(path string) error { return s.list.add(path) }

// CancelRemoval records that path was deleted, so that it is not removed again after others have
// reused it.
func (s *Sandbox) CancelRemoval(path string) error { return s.list.forget(path) }

// sharedNetworkVariable is set in the processes of a sandbox that has the network of the front process.
const sharedNetworkVariable = "ORDEAL_SHARED_NETWORK"

// ShareNetwork makes Enter keep the network of this process, so that other programs can connect to the
// worker. The worker must then not change the network, whatever Features.Namespaces reports.
func ShareNetwork() {
	_ = os.Setenv(sharedNetworkVariable, "1") // the name and the value are valid
}

// relaysVariable is set in the processes of a sandbox for which RelayCtrlC was called.
const relaysVariable = "ORDEAL_RELAYS_CTRL_C"

// RelayCtrlC makes Enter pass each Ctrl-C to the worker as SIGINT, without ever killing it for that. Other
// signals then reach the worker as SIGTERM.
func RelayCtrlC() {
	_ = os.Setenv(relaysVariable, "1") // the name and the value are valid
}

// relaysCtrlC reports whether RelayCtrlC was called.
func relaysCtrlC() bool { return os.Getenv(relaysVariable) != "" }

// sharesNetwork reports whether ShareNetwork was called.
func sharesNetwork() bool { return os.Getenv(sharedNetworkVariable) != "" }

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
