// Package known distinguishes new failures from those that are already understood, so that a search
// can get past the latter.
//
// Four types describe a failure:
//
//   - A check reports a checker.Violation.
//   - Its [Circumstances] add the faults, settings and logs that can have caused it.
//   - A [Failure] groups the violations of one run that have the same cause and symptom.
//   - A search.Finding groups the runs of a search by their [Failures.Cause].
//
// A [Rule] matches the circumstances of a known failure. It is either written, as an item of the key
// known in ordeal.yaml or for [ParseRule], or it is the code of a [Documenter], which cites the system's
// documentation. The [Triage] of a run applies all rules to each violation.
//
// A rule of either kind that blames a fault yields an [Excuse], which the harness tests by repeating the
// run without that fault.
//
// A run with known failures is still a FAIL. Each violation is classified by itself, and a single new one
// makes the run new, even if it may be the consequence of a known one.
//
// A wrong "new" costs the user a rule, whereas a wrong "known" costs a bug. For that reason, the
// requests of steps excuse nothing: steps send so many that one precedes any failure. A rule of a
// bundled system must also name a last version, or it would hide a fixed bug that returns.
package known
