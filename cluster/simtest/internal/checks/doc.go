// Package checks verifies the guarantees of a simulated cluster that no invariant can see, such as that it
// serves, settles and stays within its costs after the faults. A check only observes the cluster, or uses
// it as a client would. A [Suite] holds those of one run.
package checks
