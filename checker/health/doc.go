// Package health decides which nodes of a system were healthy at any time. It is the only such model:
// every check of progress or refusal, and every figure of outages or waits, queries it.
//
// A [Model] follows from a [Record] of faults and quorums, and from the [Tolerance] that the system
// declares. It never observes whether the system serves, so a bug cannot excuse itself.
//
// The model is conservative. An impairment disturbs its node, or all nodes if it names none. It
// disturbs less only by what it declares: that it is mild, that it has a bounded size, or that it only
// stops a node or cuts a link. A new fault therefore needs no change of this package or of a check.
//
// Every disturbance ends. It lasts for its impairment and for a recovery, whose length follows from the
// kind and the size of that impairment (effects.go).
//
// Checks differ only in the [Grade] that they demand. For example, the loss of 2% of all messages
// explains a slow response, but not a region without a leader.
package health
