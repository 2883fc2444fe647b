package world

import (
	"math"
	"time"
)

// ImpairmentKind is a way in which a fault impairs a node, its links, its disk, its clock or a
// client.
type ImpairmentKind string

// The kinds of impairments.
const (
	// NodeDown is a node that does not run.
	NodeDown ImpairmentKind = "down"
	// NodePaused is a node that processes nothing, while its clock continues.
	NodePaused ImpairmentKind = "paused"
	// NodeDisturbed is a node that runs, but has an armed failpoint, held work or the like. It may
	// stall, or crash and restart at once.
	NodeDisturbed ImpairmentKind = "disturbed"
	// NodeSlowed is a node whose packets, syncs or goroutines are slow. Nothing is lost or fails.
	NodeSlowed ImpairmentKind = "slow"
	// LinksCut drops all messages from a node to its Peers.
	LinksCut ImpairmentKind = "cut"
	// LinksDegraded loses, delays, holds or damages some messages from a node to its Peers or, if
	// there are none, on any of its links.
	LinksDegraded ImpairmentKind = "degraded"
	// DiskImpaired is a node whose disk is slow, is full or fails.
	DiskImpaired ImpairmentKind = "disk"
	// DataDamaged is a node whose data is corrupted or lost, and has not been repaired. It may run,
	// but cannot be counted on for a quorum.
	DataDamaged ImpairmentKind = "damaged"
	// ClockChanged is a node whose clock has jumped, or has changed its rate.
	ClockChanged ImpairmentKind = "clock"
	// ClientImpaired is a client with a [ClientFault].
	ClientImpaired ImpairmentKind = "client"
)

// Impairment is one effect of a fault, with the time for which it really held.
type Impairment struct {
	Kind ImpairmentKind `json:"kind"`
	// Node is the impaired node. It is 0 for a client, and for an effect that may hit any node.
	Node NodeID `json:"node,omitempty"`
	// Peers lists the other ends of the impaired links.
	Peers []NodeID `json:"peers,omitempty"`
	// Client is the number of the client, if Kind is ClientImpaired.
	Client int `json:"client,omitempty"`
	// Mild is set if every system must serve in spite of the impairment, which therefore excuses
	// nothing. An example is the loss of a few percent of all messages.
	Mild bool `json:"mild,omitempty"`
	// Bounded is set if DelayS and LossPercent give the whole size of the impairment. Otherwise it
	// may block or fail any amount of work.
	Bounded bool `json:"bounded,omitempty"`
	// DelayS is the longest single delay of a message, a sync or a goroutine, or the jump of a
	// clock, in seconds.
	DelayS float64 `json:"delay_s,omitempty"`
	// LossPercent is the share of the messages that degraded links lose.
	LossPercent uint64 `json:"loss_percent,omitempty"`
	// Halts is set if the impairment keeps a client, a goroutine or the syncs of a disk from running
	// for as long as it lasts, and does nothing else.
	Halts bool `json:"halts,omitempty"`
	// LowSpace is set for a disk that works, but has only its reserve of space left.
	LowSpace bool `json:"low_space,omitempty"`
	// Origin is the time from which FromS and ToS count. It equals the Origin of the impairment's
	// FaultRecord.
	Origin Time `json:"-"`
	// FromS is when the impairment began, in seconds on the clock of the world.
	FromS float64 `json:"from_s"`
	// ToS is when it ended, on the same clock.
	ToS float64 `json:"to_s"`
	// Lasting is set if the impairment has outlasted its fault, and still held when the record was
	// taken. ToS is then that time.
	Lasting bool `json:"lasting,omitempty"`
}

// From returns FromS as a Time.
func (i Impairment) From() Time { return i.Origin + timeOfSeconds(i.FromS) }

// To returns ToS as a Time.
func (i Impairment) To() Time { return i.Origin + timeOfSeconds(i.ToS) }

// Delay returns DelayS as a duration.
func (i Impairment) Delay() time.Duration { return timeOfSeconds(i.DelayS).Sub(0) }

// Size returns the longest time by which the impairment has delayed any work, or has shifted a
// clock. isKnown is false if it may have done more, such as failing an operation or stopping a node.
func (i Impairment) Size() (size time.Duration, isKnown bool) {
	if i.Halts || i.Kind == NodePaused || i.Kind == LinksCut {
		return i.To().Sub(i.From()), true
	}
	return i.Delay(), i.Bounded && i.LossPercent == 0
}

// Exceeds reports whether the impairment may have done more than a delay of the given length.
func (i Impairment) Exceeds(delay time.Duration) bool {
	size, isKnown := i.Size()
	return !isKnown || size > delay
}

// During reports whether the impairment held at any moment of [from, to].
func (i Impairment) During(from, to Time) bool { return i.From() <= to && i.To() >= from }

// ImpairedAt returns the impairments that held at a time. What several faults impaired at once is
// listed for each of them.
func ImpairedAt(faults []FaultRecord, at Time) (held []Impairment) {
	for _, f := range faults {
		for _, i := range f.Impairments {
			if i.During(at, at) {
				held = append(held, i)
			}
		}
	}
	return held
}

func timeOfSeconds(s float64) Time { return Time(math.Round(s * float64(time.Second))) }
