// Package invariants checks, while a cluster runs, what must hold at every moment in every store of a multi-raft
// key-value store: one leader a term and region, a log that never changes once it is committed, epochs that never go
// back, a key space without gaps.
//
// The cluster tells an Observer what happens: elections, entries that are appended, committed and applied, hard
// states, epochs, merges. The Observer records a violation when it happens; a history of what clients saw may show it
// much later or never. CheckLogOrder connects the two: it compares the log positions of answers with each other and with
// what the stores did.
//
// Package checker judges histories alone and does not know this package.
package invariants
