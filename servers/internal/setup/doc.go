// Package setup tests a user's client and commands before the first run. A wrong client makes a
// correct server look broken, or hides the bugs of an incorrect one.
//
// Once the nodes have started, a [Check] has four parts:
//
//  1. Each call of the client must return the right result without faults (calls.go and
//     probes.go).
//  2. A node must report that it is the leader (leader.go).
//  3. The user's operations must work, and the user's views must be stable (declared.go and
//     views.go).
//  4. While the nodes are paused or killed, calls must respect their deadlines, and must not claim
//     that a write had no effect if it had one. Afterward, the client must reconnect (faults.go).
//
// The check judges only the setup. It records its faults, and the calls that the client evidently makes
// correctly (history.go), so that the ordinary checkers report the violations of the server. It leaves an
// outage to the runs.
//
// If the check fails, package command determines whether Ordeal itself is the cause.
//
// A mistake in a client shows on every key, through every node and at any time, so a call that has
// once had the right result proves the client right. A server that drops every write is thus
// reported as a wrong setup, which is the far more common cause of that symptom.
package setup
