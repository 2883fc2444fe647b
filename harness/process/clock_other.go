//go:build !linux || !amd64

package process

import (
	"errors"
	"fmt"
	"os/exec"
	"time"
)

// wallClock is a stub. It is only implemented for Linux on amd64.
type wallClock struct{}

// startClocked starts the command without an adjustable clock and returns an error that wraps
// errors.ErrUnsupported.
func startClocked(c *exec.Cmd, _ int) (*wallClock, error) {
	if err := c.Start(); err != nil {
		return nil, err
	}
	return nil, fmt.Errorf("clock faults require Linux on amd64: %w", errors.ErrUnsupported)
}

func (*wallClock) set(time.Duration, ...int) error { return errors.ErrUnsupported }
func (*wallClock) awaitUntraced()                  {}
func (*wallClock) close() error                    { return nil }
