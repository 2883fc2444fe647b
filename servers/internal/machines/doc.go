// Package machines runs the nodes of a system as processes, and injects faults into them.
//
// A [Cluster] has a [Machine] for each node (machine.go), which starts, kills and observes the
// node's process through a backend. target.go presents the machines to package nemesis, and most
// other files implement one kind of fault. Four parts of the cluster have a job of their own:
//
//   - [Startup] decides when the nodes are ready, and explains why they are not.
//   - [Supervisor] restarts the nodes that exit, and decides whether an exit fails the run.
//   - [Members] adds, removes and replaces members.
//   - Reporter describes the run and the circumstances of its failures.
package machines
