//go:build !linux || !amd64

package process

import (
	"errors"
	"fmt"
	"os/exec"
	"time"
)

// wallClock is what other machines than Linux on amd64 do not have.
type wallClock struct{}

// startClocked starts the command. The error is errors.ErrUnsupported if it runs without a clock of its own.
func startClocked(c *exec.Cmd, _ int) (*wallClock, error) {
	if err := c.Start(); err != nil {
		return nil, err
	}
	return nil, fmt.Errorf("clocks that can be moved need Linux on amd64: %w", errors.ErrUnsupported)
}

func (*wallClock) set(time.Duration, ...int) error { return errors.ErrUnsupported }
func (*wallClock) awaitUntraced()                  {}
func (*wallClock) close() error                    { return nil }
