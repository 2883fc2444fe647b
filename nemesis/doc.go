// Package nemesis injects faults into a system: it partitions the network, kills nodes, damages
// disks, transfers leaders, changes members, and splits and merges regions. It also records what
// each fault has done, because a harness whose faults miss looks like one that tests a correct
// system.
//
// # Faults are values
//
// A [Schedule] lists faults with their times. It is also a text, which can be stored, edited and
// shrunk:
//
//	+1.000s for 0.800s partition isolate(leader(3))
//	+1.200s transfer-leader region(3) to(1)
//	+1.400s split region(3)
//	+2.000s for 0.500s when merging within 1.000s: kill its-leader
//	+2.001s merge region(3) left
//
// These faults are a [Partition], a [TransferLeader], a [Split], a [Kill] that waits for a state
// ([When]), and a [Merge]. Nobody knows the leaders and regions in advance, so a fault selects them
// by an index or a [Selector], which it resolves when it is injected. All random choices appear in
// the text as numbers. Executing a schedule needs no randomness, so removing one line leaves the
// others as they were.
//
// Each fault belongs to a [Variant], such as split/batch, and each variant to a [Family], such as
// split. The code of a family is in the files of its name. For example, split.go declares the
// syntax of a split, generates one, and forces it.
//
// # A run
//
// [Generate] turns a seed into a schedule, [Run] executes it, and [HealAll] then repairs the system
// for the final checks:
//
//	table := nemesis.NewTable(system, p.Now)
//	system = target.With(system, table)
//	schedule := nemesis.Generate(rng, nemesis.All(), time.Minute, stores, nemesis.OptionsFor(system))
//	records := nemesis.Run(p, system, schedule, time.Minute, nil)
//	_, err := nemesis.HealAll(p, system)
//
// The system is a [target.Target]: a set of nodes that can crash, with optional capabilities such
// as [target.Splits]. The same faults thus serve the simulated store and real servers. A generated
// schedule has only faults that the target supports and that the user's [Selection] permits.
//
// Independent faults rarely line up in the way that a bug needs, and a handwritten scenario finds
// only the bug for which it was written. The generator therefore divides a run into episodes, each
// of which follows a general pattern, such as one fault many times, or an operation and its
// interruption.
//
// # A fault undoes what it did, and nothing else
//
// Faults overlap, so the end of one must not restart a node that another keeps down. Each fault
// enters its effects, with the functions that undo them, in the run's [Table]. A node, link or disk
// recovers when the last fault that affects it ends. The table dates each effect, and keeps the
// [Evidence] that the fault has mattered, such as the number of dropped messages. Verdicts and
// reports rely on that record.
//
// # Steps
//
// Some situations cannot be scheduled, because each action depends on the state of the cluster. A
// [Step], such as [RunInterruptions], is a procedure that chooses its faults while it runs. It injects them
// through an [Injector], which uses the same table. A [Plan] is a schedule followed by steps.
//
// docs/reference/faults.md lists all faults, and docs/design.md has the rejected designs.
package nemesis
