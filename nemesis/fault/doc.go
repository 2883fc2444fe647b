// Package fault defines what a fault is, and has all that the author of one needs. The faults
// themselves are in package catalog.
//
// # A fault and its variant
//
// A [Fault] is a comparable struct whose exported fields hold all of its random choices. Nobody knows
// the leaders and regions in advance, so a field is an index or a [Selector], which the fault resolves
// when it is injected. Injection needs no randomness, so removing one fault from a plan leaves the
// others as they were.
//
// A [Variant] declares the syntax of its faults as a list of [Form], and generates them with [Dice].
// Each [Requirement] names a capability that the target must have; see [Requires]:
//
//	var followerPauses = fault.Variant{
//		Name:      "pause/followers",
//		About:     "all followers of a region are paused",
//		StoresMin: 2,
//		Lasts:     true,
//		Needs:     []fault.Requirement{needPauses, fault.NeedLeader},
//		Generate:  func(d *fault.Dice) fault.Fault { return pauseFollowers{Region: d.Region()} },
//		Forms: []fault.Form{{
//			Text:      "pause-followers region({Region})",
//			Prototype: pauseFollowers{},
//			About:     "pauses the stores of the region's followers",
//			Step:      "pauses the followers of {Region}",
//		}},
//	}
//
// # Injection
//
// A fault receives a [Scope], whose methods fall into three groups:
//
//   - [Scope.Select], [Scope.SelectRegion] and [Scope.ChooseNode] resolve the fields, and note their
//     choices for reports. Pass nodes that you choose otherwise to [Scope.NoteNodes], or the fault counts
//     as disturbing all. [Scope.Skipf] ends a fault that the state of the system rules out.
//   - [Scope.Crash], [Scope.Pause], [Scope.CutLinks], [Scope.DelayLink] and [Scope.ImpairDisk] impair the
//     system. For a new kind of effect, add a method to a capability in package target. Let it return
//     the function that ends the effect, and pass that to [Scope.ImpairNode].
//   - [Scope.Capability] returns an interface of package target, for commands such as a split.
//
// The fault returns [Evidence]. Effects add their own when they end, such as the number of dropped
// messages, so a fault with a duration usually returns [WithoutEffect], and any other [WithEffect].
//
// Set Variant.Traits to [TakesStore] if the fault takes a store down, which a pause does not, to
// [TakesLinks] if it cuts links, and to [TakesDisk] if it impairs a disk. Traits combine with |. Set
// Variant.Change if the fault requests a leader transfer, a conf change, a split or a merge. A fault that
// injects others implements [Composite].
//
// # A fault undoes what it did, and nothing else
//
// Faults overlap, so the end of one must not restart a node that another keeps down. The scope enters
// each effect, with the function that undoes it, in the run's [Table]. A node, link or disk recovers
// when the last fault that affects it ends. The table dates each effect, and the checks excuse only
// what it has recorded. Package nemesis owns the table, and the author of a fault never calls it.
package fault
