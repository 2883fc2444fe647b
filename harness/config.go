package harness

import (
	"errors"
	"fmt"
	"time"

	"ordeal/harness/runs"
	"ordeal/nemesis/target"
)

// Config describes one run of a system. Only System is required. A literal may name the fields of
// [runs.Config] directly.
type Config struct {
	runs.Config
	// System is restarted from scratch by each run.
	System System `json:"-"`
}

// WithSchedule is like [runs.Config.WithSchedule], but keeps the system.
func (c Config) WithSchedule(text string) Config {
	c.Config = c.Config.WithSchedule(text)
	return c
}

// checkSystem returns an error if the system cannot run in this process.
func (c Config) checkSystem() error {
	if c.System == nil {
		return errors.New("invalid config: missing System")
	}
	if c.Prevention != "" {
		return fmt.Errorf("invalid config: the flag %s requires an Executor", c.Prevention)
	}
	if _, ownNodes := c.System.(target.Target); c.Wall && !ownNodes {
		return errors.New("invalid config: Wall requires a System that implements target.Target")
	}
	return checkCapabilities(c.System)
}

// recoveryLimit returns the time after healing within which every key must be readable.
func (c Config) recoveryLimit() time.Duration { return max(RecoveryTimeout, c.StartTimeout) }
