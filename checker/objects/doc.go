// Package objects checks histories of lists, sets, counters, locks, semaphores, queues, stacks,
// banks and user-defined objects (see [Model]) for linearizability: there must be an order of the
// operations, each taking effect between its call and its return, that yields all responses.
//
// Each object has a sequential model for a common search (model.go), which is exact but reports
// INCONCLUSIVE if too many orders remain possible. Some rules need no search and apply to histories
// of any size:
//
//   - Lists and sets whose elements are written once and never removed are decided in O(n log n)
//     time, because the reads leave only one order to try (chain.go).
//   - Queues and bags with unique values are decided from the intervals in which each value was
//     certainly present (queue.go). So are stacks without pops of unknown outcome (stack.go).
//   - A read of a counter must lie between the acknowledged and the attempted sum (collection.go).
//   - All reads of a bank must have the same total (bank.go).
//
// Streams (stream.go), work queues (work_queue.go) and watches (watch.go) have their own rules.
//
// A loss shows only in a later read, so every collection must be read or drained at the end. Otherwise the
// verdict is at best INCONCLUSIVE (unread.go).
//
// Outcomes have the same meaning as in package checker: a failed operation had no effect, and one
// of unknown outcome may take effect at any time after its call, or never.
package objects
