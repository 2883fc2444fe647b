// Package harness runs one test against a distributed system, in the manner of Jepsen. Clients run
// a workload and record a history, faults are injected and healed, and checks decide the verdict.
// A directory receives the report, and all that is needed to repeat the run.
//
//	summary, err := harness.Run(harness.Config{System: mine, Nemesis: "partition,kill", Seed: 7})
//	if err != nil {
//		return err // the run could not be performed
//	}
//	return summary.Err() // nil if the verdict is OK
//
// A misbehaving system is never an error of [Run]. It makes the verdict FAIL. The third verdict,
// INCONCLUSIVE, means that the run has shown nothing, for example because no fault took effect.
//
// # Systems
//
// A [System] has two methods: one adds its nodes to a [Testbed], and one creates a client. The
// nodes are actors in a simulated world, where the seed determines the whole run, so every failure
// can be replayed. A system with nodes of its own, such as processes, implements target.Target
// instead, and may run in real time ([runs.Config.Wall]). Package servers does that for any server.
//
// Everything else is optional. If a system implements target.Leaders, faults can aim at its
// leaders. With target.Transfers, target.Members and target.Splits, they also force leader
// transfers, conf changes and splits through the system's own commands.
//
// # The path of a run
//
//	seed ──> plan ──> run ──> record ──> checks ──> violations ──> failures ──> summary
//
// The seed first becomes a plan, which is a text with a line for each fault and each step
// (plan.go). A run does nothing to the system that is not in its plan, so a user can edit the plan,
// and shrinking can remove its lines. The player then performs five phases. play.go shows their
// order, and is the file to read first.
//
//  1. Start. The system starts, and becomes ready.
//  2. Load. The clients send requests (clients.go), while package nemesis injects the faults of the
//     plan (faults.go). Each operation is recorded as ok, failed or unknown. When a region splits
//     or changes its leader, the clients turn to its keys (targeted_load.go), because most bugs of such
//     a change are visible only briefly. The steps follow, such as a merge that a crash interrupts.
//  3. Healed. All faults are undone. Final reads of every key reveal lost writes (final_reads.go).
//     The clients then repeat the requests that have failed (probes.go), until package availability
//     can decide whether the system has recovered.
//  4. Quiet. Without clients, the system's own checks can compare its replicas.
//  5. Stopped. Package checker decides whether the history is linearizable (history.go).
//
// The run writes all that happens to one record (record.go), and the checks report to one verdict
// (verdict.go). Package known ranks the violations, and classifies them as new or known failures.
// The results are a [runs.Summary], and the files of the run (results.go). [Prepare] connects these
// parts.
//
// # Steps and checks
//
// An [Extender] adds steps and checks of its own to the phases, in one [Extension]. A step disturbs
// the system, and is therefore a line of the plan ([StepKind]). A [Check] only observes the system,
// at a fixed point of every run, and a [Monitor] does so continuously. All of them reach the run
// through a [Handle].
//
// # Why a verdict can be trusted
//
// A check is declared before the faults begin, and is unfinished until it reports a result. An
// early return or a timeout therefore makes the run INCONCLUSIVE, and never OK (due.go). So does a
// run that was too weak to find anything (weak_runs.go).
//
// A check may pass over misbehavior only if the record shows a cause: an injected fault, or a
// measured stall of the machine (excuses.go). An error or a late response excuses nothing, because
// the tested code can produce it.
//
// A panic fails the run only if the system's code was running. A panic of the harness is no
// evidence against the system, and makes the run INCONCLUSIVE (panics.go).
//
// # Many runs
//
// Package runs defines a run as data: its configuration, its summary and its directory. A [runs.Runner]
// performs runs through a [runs.Executor], such as a pool of worker processes, or through [InProcess].
// Package search tries many seeds, and shrinks and replays their failures. Package cases turns a failure
// into a regression test. Both need only the data, and do not import this package. Package nightly
// continues a search for hours on many machines.
package harness
