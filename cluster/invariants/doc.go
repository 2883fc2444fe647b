// Package invariants checks the safety and liveness properties of a multi-raft key-value store
// while a cluster runs. For example, a region has at most one leader per term, committed entries
// never change, epochs never regress, and the key space has no gaps.
//
// The cluster publishes events to an [Observer]: elections; appended, committed and applied
// entries; hard states; epochs; and merges. The Observer records a violation as soon as it occurs,
// whereas a client history may reveal it much later or never. CheckLogOrder links the two by
// comparing the log positions of responses with each other and with the stores' events.
//
// Each invariant is declared with newCheck, and registers a watch function that
// subscribes to the events that it needs. Subscribers run synchronously, inside the step of the node
// that publishes the event. They see the shared state of peers.go as it was before the event. Liveness
// invariants have no event to wait for, and subscribe to the polls of poll.go instead.
//
// The simulator also publishes each write to a disk, and each message that leaves a node. disks.go
// derives the durable state from the former, and messages.go compares the latter with that state.
//
// An invariant remembers a bounded history. It skips what it no longer remembers, so a bound can
// hide a violation but must not cause a false one.
//
// Package checker verifies histories only and does not depend on this package.
package invariants
