// Package sim runs a complete cluster, PD and stores, in a simulated world, and makes it a target
// for package nemesis. It reads each node's state directly from the actor, without messages, so
// inspecting the cluster does not affect the run.
//
// The package shares its name with world/sim. Other packages import it as clustersim, and it
// imports world/sim as worldsim.
package sim
