// Package sim is a deterministic simulation of world.World: a whole cluster runs on one goroutine,
// with a virtual clock and one seed.
//
// # Design
//
// All future events are kept in one priority queue, ordered by (time, sequence). The event loop
// pops the earliest event, advances the clock to it, steps one actor or resumes one proc, and
// converts the resulting effects into later events. Only the loop advances the clock, so idle time
// is free. Nothing runs concurrently with the loop, so the queue determines the order of
// everything. All random choices (latency, loss, fsync duration, the commits lost in a crash, clock
// skew) come from streams derived from Config.Seed. Each link, disk and node has its own stream, so
// an extra message on one link does not affect the others.
//
// The same binary, seed and inputs therefore produce the same events. TraceHash hashes them, and
// Config.OnEvent receives them.
//
// # Held messages
//
// Like a real link, a simulated one briefly holds the messages that have a world.Slack, and then sends
// them in one packet. A crash of the sender loses them.
//
// # Time for bytes
//
// With Config.Bandwidth, messages queue on their link as on a TCP connection, and the links of a
// node share its bandwidth. With DiskConfig.Bandwidth, an fsync takes longer the more bytes were
// written since the previous one.
//
// # Time for computing
//
// Code takes no time to run, unless SetPreemption makes it lose the processor when it reads a clock,
// or SetWorkCost makes the turns of a node take time in proportion to their work. Such a node can be
// overloaded.
//
// # Data loss in a crash
//
// Commits reach a disk immediately and become durable when a subsequent fsync completes. A crash
// keeps a random prefix of the commits that are not yet durable and loses the rest, as a real disk
// may. It never loses a durable commit.
//
// # Usage
//
// A World must be used from one goroutine. Procs, crash handlers and callbacks of After run inside
// the event loop and may call every method except Run, RunWhile and Close. Actors (inside Step and
// Boot) and Config.OnEvent may only read the time.
package sim
