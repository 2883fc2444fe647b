package world

import (
	"math"
	"time"
)

// SlowPart is a kind of work of a node that can be slow without being faulty.
type SlowPart uint8

// The parts that can be slow.
const (
	// SlowPackets are the packets that a node sends to other nodes, but not to clients.
	SlowPackets SlowPart = iota + 1
	// SlowSyncs are the syncs of a node's disk.
	SlowSyncs
	// SlowGoroutines are the random pauses of the goroutines of a simulated server.
	SlowGoroutines
)

// tailSteps is the number of different results of TailDelay.
const tailSteps = 256

// TailDelay turns a random number into a delay with a Pareto distribution, from a 16th of limit to limit.
// The mean is an eighth of limit, and one delay in 64 is at least half of it.
func TailDelay(limit time.Duration, random uint64) time.Duration {
	return time.Duration(float64(limit) / math.Sqrt(float64(1+random%tailSteps)))
}
