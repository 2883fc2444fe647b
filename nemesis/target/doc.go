// Package target describes a system to the nemesis.
//
// A system becomes a [Target] by implementing four methods, which list its nodes, report whether one is
// up, and crash and restart them. Optional capabilities, such as [Links], enable further faults. They are
// separate interfaces only where systems differ, and plain facts are fields of [Traits].
//
// A capability changes one node, link or disk, and knows nothing of faults. Either it sets a state, or it
// starts an effect and returns the function that ends it. None heals everything at once: package nemesis
// decides when a subject recovers.
//
// Functions such as [StoresOf] and [RegionsOf] query any target, and change nothing.
//
// One large interface with stubs would reveal a missing operation only when its fault is injected.
// With small ones, the fault is not generated, and Ordeal can print the reason.
package target
