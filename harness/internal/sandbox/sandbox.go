package sandbox

import (
	"strings"
	"time"
)

const (
	// Grace is the time that the worker has to shut down and write its report after the first
	// Ctrl-C. A second Ctrl-C kills it immediately.
	Grace = 5 * time.Second
	// endPause is the interval for polling for remaining processes.
	endPause = time.Millisecond
)

// Sandbox is the worker's handle to the sandbox in which it runs.
type Sandbox struct {
	// Allows lists the kernel features that are available.
	Allows Allows

	list *list
}

// Allows has a field for each kernel feature. A field is "" if the feature is available, and
// otherwise holds a short reason.
type Allows struct {
	// Namespaces covers private network, mount and usually PID namespaces, with full capabilities.
	Namespaces string
	// Seccomp covers interception of a child's system calls by seccomp notification.
	Seccomp string
	// Ptrace covers tracing a child.
	Ptrace string
}

// String returns a one-line, human-readable summary.
func (a Allows) String() string {
	var words []string
	for _, row := range []struct{ name, refused string }{
		{"namespaces", a.Namespaces}, {"seccomp notification", a.Seccomp}, {"ptrace", a.Ptrace},
	} {
		if row.refused == "" {
			words = append(words, row.name)
		} else {
			words = append(words, "no "+row.name+": "+row.refused)
		}
	}
	return strings.Join(words, "; ")
}

// Temporary creates a directory for scratch data in parent, or in the system's temporary directory
// if parent is "". The directory and its contents are removed when the sandbox exits.
func (c *Sandbox) Temporary(parent string) (string, error) { return c.list.temporary(parent) }

// RemoveAtEnd registers an absolute path for removal when the sandbox exits. Call it before
// creating the path.
func (c *Sandbox) RemoveAtEnd(path string) error { return c.list.add(path) }

// Removed records that path was deleted, so that it is not removed again after others have reused
// it.
func (c *Sandbox) Removed(path string) error { return c.list.forget(path) }
