package world

import "time"

// DiskFault describes how a disk misbehaves. The zero value is a healthy disk. The same value
// goes from the nemesis to a simulated disk, a simulated process or a real process.
type DiskFault struct {
	// Slow is the additional time that each fsync takes.
	Slow time.Duration
	// Stalls blocks every fsync until the fault ends.
	Stalls bool
	// Fails makes the next fsync fail with EIO. The data may or may not be durable, so the node
	// must stop.
	Fails bool
	// Full refuses writes with ENOSPC: the node must stop, and cannot start.
	Full bool
	// Low makes the disk report that only a reserve of space is left: the node must refuse requests
	// that would use more. For processes it is the same as Full.
	Low bool
	// Unreadable causes EIO. A simulated disk fails reads of data that is not cached; the disk of a
	// process fails writes.
	Unreadable bool
}

// OutOfSpace reports whether the disk is full or nearly full.
func (f DiskFault) OutOfSpace() bool { return f.Full || f.Low }

// LinkFault describes what a link does to messages, or to packets, in addition to the normal
// behavior of the network. The zero value is a healthy link.
type LinkFault struct {
	// Loss, Duplicate, Reorder and Replay are the percentages of messages that are lost, are
	// delivered twice, leave the link's order, or are accompanied by an arbitrarily old message of
	// the same link. Networks of processes do not support Replay.
	Loss, Duplicate, Reorder, Replay uint64
	// Delay is the maximum additional latency, which is drawn uniformly for each message. Beyond
	// 0.2 s, TCP retransmits and slows down.
	Delay time.Duration
}

// Link is the combined effect of all faults on a directed link between two processes. The zero
// value is a healthy link.
type Link struct {
	LinkFault
	// Cut drops all packets. Streams continue when the cut ends.
	Cut bool
	// Latency delays a stream's bytes by a fixed time. They keep their order, and the sender's TCP
	// does not notice. Connections may be reset when Latency changes from or to zero.
	Latency time.Duration
}

// LinkEffects counts the messages, packets or stream segments that faults have affected. It is
// the evidence that a fault took effect.
type LinkEffects struct {
	// These count the effects of the fields of a [LinkFault].
	Lost, Duplicated, Reordered, Replayed, Delayed uint64
	// Cut and Late count the effects of Cut and Latency of a [Link].
	Cut, Late uint64
}

// Add adds the counts of o to e.
func (e *LinkEffects) Add(o LinkEffects) {
	e.Lost, e.Duplicated = e.Lost+o.Lost, e.Duplicated+o.Duplicated
	e.Reordered, e.Replayed = e.Reordered+o.Reordered, e.Replayed+o.Replayed
	e.Delayed, e.Cut, e.Late = e.Delayed+o.Delayed, e.Cut+o.Cut, e.Late+o.Late
}
