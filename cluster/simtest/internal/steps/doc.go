// Package steps disturbs a simulated cluster of the store in ways that a schedule of faults cannot.
// Each kind of step has a row in steps.go, which names the function that performs it. A [Set]
// offers the steps of one run to the harness, whose plan decides which of them happen.
package steps
