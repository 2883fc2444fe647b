package harness

import (
	"fmt"

	"ordeal/checker"
	"ordeal/checker/txn"
	"ordeal/workloads"
)

// Isolated is implemented by a System whose transactions guarantee less than strict
// serializability.
type Isolated interface {
	// Isolation returns the level that is checked unless Config.Consistency names another.
	Isolation() txn.Level
}

// resolveConsistency normalizes c.Reads and returns the isolation level to check for transactions.
func (c *Config) resolveConsistency(load workloads.Workload) (level txn.Level, err error) {
	c.Reads, err = checker.ParseReads(string(c.Reads))
	if err != nil {
		return level, fmt.Errorf("reads: %w", err)
	}
	if c.Reads == checker.EventualReads {
		return level, fmt.Errorf("reads %q: only supported by `ordeal check`, for recorded histories", c.Reads)
	}
	if c.Reads != "" && load.Model != "" {
		return level, fmt.Errorf("reads %q: applies only to registers, and workload %s has none", c.Reads, load.Name)
	}

	// The user's choice overrides the level that the system declares.
	if c.Consistency != "" {
		level, err = txn.ParseLevel(c.Consistency)
		if err != nil {
			return level, fmt.Errorf("consistency %q: %w", c.Consistency, err)
		}
	} else if s, ok := c.System.(Isolated); ok {
		level = s.Isolation()
	}
	return level, nil
}
