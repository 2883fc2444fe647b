// Package nemesis injects faults into a system. It also records what each fault has done, because a
// harness whose faults miss looks like one that tests a correct system.
//
// # Parts
//
// Each package imports only those above it:
//
//   - target describes a system: nodes that can crash, with optional capabilities. The same faults
//     thus serve the simulated store and real servers.
//   - fault defines what a fault is, and records its effects.
//   - catalog has the faults.
//   - nemesis, this package, parses plans, runs schedules, injects the faults of steps, and heals.
//   - generate turns a seed into a schedule.
//   - steps has procedures that choose faults while they run.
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
// A [Plan] is a schedule followed by steps, and a [Selection] bounds the faults of both.
//
// # A run
//
// A [Runner] executes a schedule, and [HealAll] then repairs the system for the final checks:
//
//	table := fault.NewTable(system, p.Now)
//	schedule := generate.Schedule(rng, nemesis.All(), time.Minute, stores, fault.OptionsFor(system))
//	records := nemesis.NewRunner(system, table).Run(p, schedule, time.Minute, nil)
//	_, err := nemesis.HealAll(p, system, table)
//
// A [Step] injects its faults through an [Injector], which uses the same table.
//
// docs/reference/faults.md lists all faults, and docs/design.md has the rejected designs.
package nemesis
