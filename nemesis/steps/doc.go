// Package steps has the procedures that choose their faults while they run, for any system with
// regions or a leader. Such a situation cannot be scheduled, because each action depends on the state
// of the cluster.
//
// A step injects the faults of package catalog through a [nemesis.Injector], and takes its random
// numbers from the injector's [nemesis.Step]. An [Administrator] performs one numbered action, such as
// an [Operation] on a region. [RunCorruption] is the shortest example.
package steps
