package sandbox

import (
	"context"
	"errors"
	"fmt"
	"syscall"
)

// RunNested re-executes this program with the same arguments as the worker of a new sandbox within s,
// and returns its exit code. env is added to its environment. However that worker ends, none of its
// processes, network interfaces or temporary directories remain. It is killed when ctx ends.
func (s *Sandbox) RunNested(ctx context.Context, env ...string) (code int, err error) {
	l, err := newList()
	if err != nil {
		return 0, err
	}
	defer l.file.Close()
	supervisor, toSupervisor, err := startSupervisor(l, env)
	if err != nil {
		return 0, errors.Join(err, l.remove())
	}
	defer toSupervisor.Close()
	stop := context.AfterFunc(ctx, func() { toSupervisor.Close() })
	defer stop()

	if err := supervisor.Wait(); supervisor.ProcessState == nil {
		return 0, fmt.Errorf("wait for nested sandbox: %w", err)
	}
	_ = l.remove() // the list remains after an error, so the next sandbox tries again
	return exitCode(supervisor.ProcessState.Sys().(syscall.WaitStatus)), nil
}
