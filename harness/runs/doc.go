// Package runs defines a run as data, for the packages that search, shrink, replay and report runs
// without playing them. Package harness plays a run against a system.
//
//	Config ──> Runner ──> Executor ──> Summary and directory
//
// # Input and output
//
// A [Config] determines a simulated run completely, apart from the system itself. A [Summary] is the
// outcome: the verdict, the failures, the record of the faults, and the Config that repeats the run.
// Both are stored as JSON, and [DecodeSummary] also reads the files of earlier builds.
//
// # The directory
//
// A run writes its files to [Files.Out], and directory.go lists them. Users post these files, so they
// have no secrets, except for [PrivateFile]. [ReadSummary] reads a run for a replay, and [UpdateReport]
// adds later findings to its report, such as the result of shrinking.
//
// # The Runner
//
// A [Runner] passes each Config to an [Executor], and does all that is common to executors:
//
//   - It maintains the directory, and keeps an earlier failure there (earlier_failure.go).
//   - It confirms the excuses of known failures with control runs (control_runs.go).
//   - It turns an error of Ordeal itself into an INCONCLUSIVE run (errors.go).
//   - It performs runs in parallel ([Runner.Each]).
//
// A misbehaving system changes the verdict, and is never an error. An invalid Config is a usage error;
// see [IsUsage].
package runs
