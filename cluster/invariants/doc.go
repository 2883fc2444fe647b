// Package invariants checks the safety and liveness properties of a multi-raft key-value store
// while a cluster runs. For example, a region has at most one leader per term, committed entries
// never change, epochs never regress, and the key space has no gaps.
//
// The cluster publishes events to an [Observer]: elections; appended, committed and applied
// entries; hard states; epochs; and merges. The Observer records a violation as soon as it occurs,
// whereas a client history may reveal it much later or never. CheckLogOrder links the two by
// comparing the log positions of responses with each other and with the stores' events.
//
// Package checker verifies histories only and does not depend on this package.
package invariants
