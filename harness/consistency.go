package harness

import (
	"fmt"

	"ordeal/checker"
	"ordeal/checker/txn"
	"ordeal/workloads"
)

// Isolated is implemented by a System whose transactions guarantee less than strict
// serializability.
type Isolated interface{ Isolation() txn.Level }

// resolveConsistency normalizes t.Reads and returns the isolation level to check for transactions.
func (t *Config) resolveConsistency(load workloads.Workload) (level txn.Level, err error) {
	if t.Reads, err = checker.ParseReads(string(t.Reads)); err != nil {
		return level, fmt.Errorf("reads: %w", err)
	}
	if t.Reads == checker.EventualReads {
		return level, fmt.Errorf("reads %q: only supported by `ordeal check`, for recorded histories", t.Reads)
	}
	if t.Reads != "" && load.Model != "" {
		return level, fmt.Errorf("reads %q: applies only to registers, and workload %s has none", t.Reads, t.Workload)
	}
	if t.Consistency != "" {
		if level, err = txn.ParseLevel(t.Consistency); err != nil {
			return level, fmt.Errorf("consistency %q: %w", t.Consistency, err)
		}
	} else if s, ok := t.System.(Isolated); ok {
		level = s.Isolation()
	}
	return level, nil
}
