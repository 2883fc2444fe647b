package sim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"ordeal/internal/xrand"
)

// Config describes a world. For every field except Seed, the zero value selects the default.
type Config struct {
	// Seed determines all random choices.
	Seed uint64
	// Net is the initial network. The zero value selects DefaultNet.
	Net NetConfig
	// Bandwidth is the rate at which each node can send, and also receive, in bytes of payload per
	// second. The default is no limit. World.SetBandwidth changes it for one node.
	Bandwidth uint64
	// Disk describes the disks. The zero value selects DefaultDisk.
	Disk DiskConfig
	// TurnDelay models scheduling latency. It is the time from the first event in an empty inbox to
	// the turn that handles it, along with any events that arrive in between. The default is 50µs.
	TurnDelay time.Duration
	// ClockDrift is the largest fraction by which one node's clock and timers run faster than
	// another's, such as 0.1 for 10%. The default is 0 and the maximum is 1. Procs use the world's
	// clock.
	ClockDrift float64
	// KindOf, if set, returns the kind of a message. Each link then retains some messages of each
	// kind, so that old ones can be replayed.
	KindOf func(payload []byte) uint64
	// OnEvent, if set, is called for every event right after it enters the trace.
	OnEvent func(TraceEvent)
	// CheckPayloads makes the world panic if code modifies a payload that it does not own.
	CheckPayloads bool
}

// NetConfig describes every link between two different nodes. Messages from a node to itself are
// always delivered, in order and almost immediately.
//
// Like a TCP connection, a link preserves order: a slow message delays those sent after it, except
// for the few that Reorder lets overtake.
type NetConfig struct {
	// LatencyMin is the lower bound of the normal one-way latency. Like all durations, a
	// latency is often exactly at one of its bounds, and otherwise uniformly distributed.
	LatencyMin time.Duration
	// LatencyMax is its upper bound.
	LatencyMax time.Duration
	// Tail is the fraction of messages, from 0 to 1, whose latency lies between LatencyMax and
	// LatencyTail instead.
	Tail float64
	// LatencyTail is the longest latency of a message in the tail. It is ignored if Tail is 0.
	LatencyTail time.Duration
	// Loss is the probability that a message, request or reply is lost.
	Loss float64
	// Duplicate is the probability that a one-way message arrives twice. Requests and replies never
	// do.
	Duplicate float64
	// Reorder is the probability that a message, request or reply may overtake earlier ones.
	Reorder float64
}

// DiskConfig describes every disk.
type DiskConfig struct {
	// SyncMin is the lower bound of the normal duration of an fsync.
	SyncMin time.Duration
	// SyncMax is its upper bound.
	SyncMax time.Duration
	// Stall is the probability that an fsync takes up to StallMax longer.
	Stall float64
	// StallMax bounds the additional duration.
	StallMax time.Duration
	// Bandwidth is the rate at which an fsync writes, in bytes per second, or 0 for no limit. The
	// time adds to the normal duration. It applies only to a disk that is a world.WriteMeter.
	// Tasks read and write at the same rate.
	Bandwidth uint64
}

const defaultTurnDelay = 50 * time.Microsecond

// ReliableNet returns a data center network with occasional latency spikes, which delivers every message
// once and in order.
func ReliableNet() NetConfig {
	return NetConfig{
		LatencyMin:  200 * time.Microsecond,
		LatencyMax:  time.Millisecond,
		Tail:        0.01,
		LatencyTail: 20 * time.Millisecond,
	}
}

// DefaultNet returns ReliableNet with occasional losses, duplicates and reorderings. It is for tests
// without a plan, whose faults would otherwise provide those.
func DefaultNet() NetConfig {
	n := ReliableNet()
	n.Loss = 0.001
	n.Duplicate = 0.001
	n.Reorder = 0.01
	return n
}

// DefaultDisk returns a solid-state disk that rarely stalls.
func DefaultDisk() DiskConfig {
	return DiskConfig{
		SyncMin:  200 * time.Microsecond,
		SyncMax:  1500 * time.Microsecond,
		Stall:    0.001,
		StallMax: 50 * time.Millisecond,
	}
}

// mustBeValid panics if the configuration is invalid. Configurations come from code, not from user
// input.
func (c Config) mustBeValid() {
	c.Net.mustBeValid()
	mustBeProbability("Disk.Stall", c.Disk.Stall)
	mustBeRange("Disk.Sync", c.Disk.SyncMin, c.Disk.SyncMax)
	mustBeRange("Disk.Stall", 0, c.Disk.StallMax)
	mustBeRange("TurnDelay", 0, c.TurnDelay)
	mustBeProbability("ClockDrift", c.ClockDrift)
}

func (c NetConfig) mustBeValid() {
	mustBeProbability("Net.Tail", c.Tail)
	mustBeProbability("Net.Loss", c.Loss)
	mustBeProbability("Net.Duplicate", c.Duplicate)
	mustBeProbability("Net.Reorder", c.Reorder)
	mustBeRange("Net.Latency", c.LatencyMin, c.LatencyMax)
	if c.Tail > 0 {
		mustBeRange("Net.LatencyTail", c.LatencyMax, c.LatencyTail)
	}
}

// mustBeProbability panics unless p, the value of the named field, is in [0, 1].
func mustBeProbability(name string, p float64) {
	if !(p >= 0 && p <= 1) { // written so that NaN fails
		panic(fmt.Sprintf("sim: %s is %v, want a probability from 0 to 1", name, p))
	}
}

// mustBeRange panics unless 0 <= low <= high.
func mustBeRange(name string, low, high time.Duration) {
	if low < 0 || high < low {
		panic(fmt.Sprintf("sim: invalid %s range [%v, %v]", name, low, high))
	}
}

// latency samples the latency of one message.
func (c NetConfig) latency(rng *rand.Rand) time.Duration {
	if withProbability(rng, c.Tail) {
		return xrand.Between(rng, c.LatencyMax, c.LatencyTail)
	}
	return xrand.Between(rng, c.LatencyMin, c.LatencyMax)
}

// sync samples the duration of one fsync, without the time for its bytes.
func (c DiskConfig) sync(rng *rand.Rand) time.Duration {
	d := xrand.Between(rng, c.SyncMin, c.SyncMax)
	if withProbability(rng, c.Stall) {
		d += xrand.Between(rng, 0, c.StallMax)
	}
	return d
}
