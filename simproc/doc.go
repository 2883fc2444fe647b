// Package simproc runs unmodified Go programs as processes whose time, network, disks, randomness
// and scheduling are determined by a seed. The same seed produces the same run, packet by packet.
// `ordeal test` uses it for servers, and `ordeal stress` for Go tests.
//
// A [World] holds the clock and the network, and each [Node] is a machine with an address and a
// disk. Without the handling of errors, a server loses power like this:
//
//	toolchain.Build(ctx, toolchain.Options{Package: "./mydb", Out: program})
//	w, _ := simproc.New(simproc.Config{Seed: 7, Dir: dir})
//	server := w.AddNode("server")
//	server.Start(simproc.Command{Path: program})
//	w.Run(2 * time.Second)
//	server.CutPower() // unsynced writes may be lost
//
// # Why processes
//
// A server has global variables, calls os.Exit, and depends on libraries that start goroutines. So
// instead of rewriting its source, package toolchain builds it with a modified Go runtime, and each
// node remains a process of its own. That runtime chooses the next goroutine by a [Policy], reads a
// simulated clock, and passes packets to the World instead of to the kernel. The documentation of
// package toolchain lists what it does not simulate.
//
// # Turns
//
// Processes execute in turns, which the World schedules. A turn covers the minimum latency of a
// packet, one millisecond of simulated time by default. A packet that is sent in a turn therefore
// arrives in a later one, so all runnable processes can execute a turn in parallel and still be
// deterministic. Time in which no process has work is skipped.
//
// # Sockets and signals
//
// TCP gives up with ETIMEDOUT as Linux does, if the peer has no power or the link is cut in either
// direction. The kernel of a paused or slow process still responds.
//
//   - An idle connection follows SO_KEEPALIVE, TCP_KEEPIDLE, TCP_KEEPINTVL and TCP_KEEPCNT. With the
//     defaults of package net, it ends 150 s after the last response.
//   - Unacknowledged data ends a connection after 925 s, and a request for a connection after 127 s or
//     as TCP_SYNCNT specifies.
//   - TCP_USER_TIMEOUT replaces the count of keepalives and the limit for data, and shortens that for a
//     request. It also ends a connection whose window stays full.
//
// An accepted socket inherits these options from its listener. The network differs from that of Linux in
// these ways:
//
//   - A lost segment arrives 0.2 s late, even if the link loses every packet. Neither losses nor delays
//     make a connection time out, and a cut that has ended no longer counts; but see Config.CutsReset.
//     If only one direction is cut, the peer's retransmissions do not postpone keepalives.
//   - If one end of a connection has timed out or restarted, the other end is reset as soon as the link
//     allows it. On Linux, it may be reset only by the response to its next probe or write.
//   - A server can accept a connection as soon as its request arrives, even if the response is cut off.
//   - Both ends notice the reset of a connection at once. In real time, the sender notices it only when
//     the fault has ended.
//   - A connection buffers 1 MiB in each direction, and a datagram socket 1,000 datagrams. Other socket
//     options have no effect, except for a linger time of 0. Only bound sockets occupy a port, and there is
//     no TIME_WAIT.
//   - Unix sockets work only within a process, and their datagrams behave like those of UDP. socketpair
//     and control messages are unsupported.
//
// Any signal for which a program has not called signal.Notify ends the program.
//
// # Faults and observation
//
// [World.SetLink] impairs the network. A node can be killed, paused or lose power, and its disk and
// its clock can be impaired. [Node.SetPauses] delays single goroutines, which exposes races. This
// package only provides the faults; package nemesis decides when they occur.
//
// A [Tap], [Node.Goroutines] and [Node.Hold], which attaches a debugger, do not change a run. A
// replay can use them and still have the recorded [World.TraceHash].
//
// # Linux is the specification
//
// An error that Linux never returns accuses a correct program, and a missing behavior hides bugs.
// TestSocketsMatchLinux, TestFaultsMatchRealTime and TestTCPTimers therefore compare simulated sockets
// with real ones, and package disktest compares the models of a power loss with the real file system.
// The tests of sockets let all packets arrive between two calls, so they do not compare calls that race
// with packets.
package simproc
