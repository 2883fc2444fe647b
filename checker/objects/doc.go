// Package objects judges histories of lists, sets, counters, locks, semaphores, queues, stacks and banks, and of objects
// of one's own (Model).
// Each must be linearizable: some order of its operations, in which each acts between its call and its return, explains
// all answers.
//
// Each object is a sequential model for one search (search.go), which is exact, but gives up (UNKNOWN)
// if too many orders remain possible. Some rules need no search, and apply to histories of any size:
//
//   - Lists and sets whose elements are written once and never removed are decided in n log n,
//     because the reads leave only one order to try (chain.go).
//   - Queues and bags whose values are unique are decided by the intervals in which each value was
//     certainly present (queue.go). So are stacks without pops of unknown outcome (stack.go).
//   - A read of a counter must lie between the acknowledged and the attempted sum (bounds.go).
//   - All reads of a bank must have the same total (bank.go).
//
// Streams (stream.go) and work queues (work_queue.go) promise less than that, and are judged by their own rules.
//
// Outcomes mean what they mean in package checker: an operation that failed never had an effect, one of unknown outcome
// may have one at any time since its call, or never.
package objects
