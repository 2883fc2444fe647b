// Package shards follows, changes and checks the shards of a system whose adapter implements
// servers.Shards.
//
// A [Tracker] derives one list from those of all stores (tracker.go). Faults change the shards in
// that list (changes.go and moves.go), and checks examine it after the faults (checks.go and
// leaders.go). The healed system must then perform each kind of change (demands.go).
//
// Overlapping or abandoned changes are errors of an operator, from which a system need not recover.
// No list shows whether a new replica has its data yet, so faults that remove replicas and faults
// that destroy data exclude each other. Slow balancing is no bug, so shards that keep changing fail
// a run only if one of them keeps returning to the same replicas.
package shards
