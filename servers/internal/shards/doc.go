// Package shards follows, changes and checks the shards of a system whose adapter implements
// servers.Shards.
//
// A [Tracker] derives one list from those of all stores (tracker.go). Faults change the shards in
// that list (changes.go and moves.go), and checks examine it after the faults (checks.go and
// leaders.go). The healed system must then perform each kind of change (demands.go).
package shards
