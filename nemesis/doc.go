// Package nemesis injects faults into a system. It generates a schedule of faults from a seed,
// executes it, and collects evidence that each fault took effect.
//
// # Targets
//
// Package nemesis/target describes a system by its nodes and its optional capabilities. A fault
// that needs a capability which the target lacks is skipped, and the reason is recorded.
//
//	schedule := nemesis.Generate(rng, nemesis.All(), 30*time.Second, stores, nemesis.OptionsFor(system))
//	records := nemesis.Run(p, system, schedule, 30*time.Second, nil)
//	_, err := nemesis.HealAll(p, system)
//
// # Families and variants
//
// Each fault belongs to a [Variant], such as conf-change/joint, and each variant to a [Family]. A
// [Selection] of them is an upper bound on what a generated plan injects.
//
// # Faults are values
//
// A [Fault] has a text form that parses back to the same value, so a schedule can be stored,
// edited, shrunk and replayed. The action is separate from the nodes it affects: a [Selector] such
// as leader(3) is resolved when the fault is injected. All random choices are made when the
// schedule is generated, and appear in its text as literal numbers. Executing a schedule uses no
// randomness.
//
// # Faults own their effects
//
// A fault undoes what it did, and nothing else. One [Table] per run holds the effects of all faults, and is
// their record.
//
// # Plans
//
// A [Plan] combines a schedule with steps, such as a disaster, which the system under test defines.
// Package harness chooses and runs them. A step injects its faults through an [Injector]. The steps that
// need only regions and nodes, such as [RunContention], are in this package, so that every sharded system
// has them.
//
// # Files
//
// The files of faults are named after their families, such as pause.go, and families.go lists them.
// The other files are named after their role: generate*.go turns a seed into a schedule,
// schedule*.go and plan.go print and parse schedules and plans, runner.go executes schedules,
// injector.go and step*.go perform steps, queries.go inspects the system under test, effects.go and
// outages.go change it, and aftereffects.go records the changes that outlast their faults.
//
// docs/reference/faults.md describes the schedule syntax and all faults.
package nemesis
