package sandbox

import (
	"strings"
	"time"
)

const (
	// Grace is how long a trial may take to end and to write its report after the first Ctrl-C. The second one ends it
	// at once.
	Grace = 5 * time.Second
	// endPause is between two looks for processes that are left.
	endPause = time.Millisecond
)

// Sandbox is a trial's view of the place where it runs.
type Sandbox struct {
	// Allows is what the machine lets a trial do.
	Allows Allows

	list *list
}

// Allows has a field for each power. It is "" if the machine allows it, and otherwise says in a few words why not.
type Allows struct {
	// Namespaces: the cell has network, mount and mostly PID namespaces of its own, with all rights in them.
	Namespaces string
	// Seccomp: system calls of a child can be seen by seccomp notification.
	Seccomp string
	// Ptrace: a child can be traced.
	Ptrace string
}

// String is one line for people.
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

// Temporary makes a new folder in the folder parent, "" for the system's temporary one, for data that can be large and
// is of no use afterwards. It is removed when the trial ends, with all that is in it.
func (c *Sandbox) Temporary(parent string) (string, error) { return c.list.temporary(parent) }

// RemoveAtEnd has something removed when the trial ends that is about to be made at an absolute path.
func (c *Sandbox) RemoveAtEnd(path string) error { return c.list.add(path) }

// Removed says that it is gone already, and that others may use the path from now on.
func (c *Sandbox) Removed(path string) error { return c.list.forget(path) }
