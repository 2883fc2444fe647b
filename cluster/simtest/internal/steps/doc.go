// Package steps disturbs a simulated cluster of the store in ways that a schedule of faults cannot.
// Each kind of step has a row in steps.go, which names the function that performs it. A [Set]
// offers the steps of one run to the harness, whose plan decides which of them happen.
//
// # How to read a row
//
// A plan names a kind of [DuringSchedule] with "during NAME", and any other with "then NAME". The
// kinds of [AfterSchedule] run under load in a random order, and may occur several times. The other
// kinds of steps.go follow in the quiet phase, in the order of their declarations. [PDAlone] has the
// steps of the workload pd. [harness.StepKind] describes the fields, such as the faults that a step
// needs.
//
// Two kinds are more frequent than their PerRun: every run with transactions has generated-calls,
// and every run whose -nemesis names disaster has one. Otherwise, no real-size run has a disaster.
// The step real-size is generated only with -size=real, or if -nemesis allows one of its families.
package steps
