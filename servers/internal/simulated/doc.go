// Package simulated lets the harness control processes in simulated time.
//
// Such a run involves two programs. The host is the process that the user started. For each run, it
// creates a simproc.World and starts the guest in it: the harness, built for simulated time. The
// guest, which is also called the harness process, performs an ordinary run, so its clients, faults
// and timers share the nodes' simulated time.
//
// Only the guest's backends and its network differ from those in real time. Instead of starting,
// killing and partitioning local processes, they send JSON datagrams through a [Conn] to
// simproc.HostAddr, where a [Host] serves them. Package simrun starts both sides.
package simulated
