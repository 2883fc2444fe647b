// Package schedule decides where replicas and leaders are placed.
//
// Deciding and executing are separate. Checkers and schedulers are pure functions that take a
// snapshot of the cluster and return an [Operator] or nil. A checker inspects one region, and
// repairs it, splits it or merges it. A scheduler compares the stores, and evens out their data,
// their leaders or their load. [Schedulers] lists both kinds.
//
// The [Planner] calls them whenever a slot is free, most urgent work first.
//
// An Operator is a plan for one region: a few steps, each of which can detect its own completion.
// The [Controller] executes operators by comparing each region heartbeat with the region's operator
// and sending the next step in the response.
//
// Steps are not acknowledged. Commands may be lost, duplicated, delayed or reordered, so a step is
// done when the region has the desired state, whatever the cause. Each command carries the epoch
// for which it was created, and a leader at another epoch ignores it. An operator ends when its
// steps are done, when the region changes unexpectedly, when its next step has become unsafe, or
// when it has made no progress for too long. Nothing is rolled back: any remaining problem gets a
// new operator.
package schedule
