package world

import (
	"errors"
	"math/rand/v2"
	"time"
)

// Errors returned by Proc.Call. Only ErrRefused guarantees that the request had no effect.
var (
	// ErrTimeout indicates that no reply arrived in time. The request may have been executed, or
	// may still be.
	ErrTimeout = errors.New("call timed out")
	// ErrRefused indicates that the request was never delivered, for example because the callee's
	// node was down.
	ErrRefused = errors.New("connection refused")
	// ErrReset indicates that the callee's node went down after receiving the request, which may
	// have been executed.
	ErrReset = errors.New("connection reset")
)

// Proc is the interface to the world for blocking code such as clients, workloads and nemeses. In
// the simulated world a proc is a coroutine that the event loop resumes, and in the real world it
// is a goroutine. A Proc must be used only by the function that received it.
type Proc interface {
	// Now returns the time on the world's clock, which all procs share. Histories are recorded in
	// this time.
	Now() Time
	// Sleep blocks for d.
	Sleep(d time.Duration)
	// Rand returns the proc's own seeded random source.
	Rand() *rand.Rand
	// Call sends a request and waits up to timeout for the reply. The caller must not modify the
	// reply.
	Call(to Addr, request []byte, timeout time.Duration) ([]byte, error)
}

// Forker is a Proc that can wait for several things at once.
type Forker interface {
	// Fork calls f with each number below n, each in a proc of its own, and blocks until all have returned.
	Fork(n int, f func(i int, p Proc))
}

// World runs nodes and procs. world/sim and world/real implement it.
type World interface {
	// AddNode boots a node and makes its address reachable.
	AddNode(n Node) error
	// Go runs f as a named proc on the given node. Procs are clients without a disk or an actor,
	// but their calls go through the network and are subject to partitions.
	Go(node NodeID, name string, f func(Proc))
	// Crash simulates a power failure of a node: its actors are discarded, and its disk keeps the
	// durable data.
	Crash(id NodeID) error
	// Restart boots a crashed node again.
	Restart(id NodeID) error
}
