package harness

import (
	"fmt"

	"github.com/cespare/xxhash/v2"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// The trace of simulated processes covers every byte that they send and each of their random draws,
// until they have been stopped. A server may expose values that the simulation does not fix, such
// as the addresses of C's heap or of mapped files. Its traces then differ although the run has the
// same course. What clients and faults observe therefore decides whether a replay has diverged.

// historyHash returns a hash of the operations of all workloads and of the faults, with their
// times. It omits the texts of errors and evidence, which no check of a history reads.
func (rec *record) historyHash() string {
	hash := xxhash.New()
	out := checker.NewWriter(hash)
	for _, t := range rec.traffic {
		if t.history == nil {
			continue // the run has ended before its history was checked
		}
		for _, recorded := range checker.Each(t.history) {
			op := *recorded
			op.Err = ""
			op.ErrKind = ""
			_ = out.Write(&op) // a hash accepts all writes
		}
	}
	_ = out.Flush() // as above
	for _, f := range xslices.Filter(rec.faults(), world.FaultRecord.HasSource) {
		fmt.Fprintln(hash, f.Fault, f.AtS, f.HealS, f.TookEffect)
	}
	return fmt.Sprintf("%016x", hash.Sum64())
}
