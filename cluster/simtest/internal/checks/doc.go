// Package checks verifies the guarantees of a simulated cluster that no invariant can see, such as
// that it serves, settles and hibernates after the faults. It also has the background
// clients that such checks need. A check observes the cluster, or uses it as a client would, and
// injects no fault. A [Suite] holds the checks of one run.
package checks
