package world

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// DiskFault describes how a disk misbehaves. The zero value is a healthy disk. The same value
// goes from the nemesis to a simulated disk, a simulated process or a real process.
type DiskFault struct {
	// Slow is the additional time that each fsync takes, unless a pattern selects or scales it.
	Slow time.Duration
	// Every, if it is positive, delays only one in that many fsyncs, starting with the first.
	// Every, Burst, Ramp and HeavyTail are the patterns of delay, which only the simulated world
	// supports.
	Every uint64
	// Burst, if it is positive, delays only the fsyncs that start in bursts of that length. The first
	// burst begins with the fault.
	Burst time.Duration
	// Calm is the time between two bursts.
	Calm time.Duration
	// Ramp, if it is positive, is the time over which the delay grows from 0 to Slow.
	Ramp time.Duration
	// HeavyTail makes each delay random: one in n is at least n/16 times Slow, and none exceeds Slow.
	HeavyTail bool
	// Stalls blocks every fsync, including those of background tasks, until the fault ends.
	Stalls bool
	// Fails makes the next fsync fail with EIO. The data may or may not be durable, so the node
	// must stop.
	Fails bool
	// KeepsFailing extends Fails, which must also be set, to every fsync until the fault ends. The
	// simulated world ignores it, because its nodes stop at the first failure.
	KeepsFailing bool
	// Full leaves no free block. A write is cut short where it would need one, and then fails with
	// ENOSPC.
	Full bool
	// Low makes the disk report that only a reserve of space is left: the node must refuse requests
	// that would use more. For processes it is the same as Full.
	Low bool
	// Unreadable causes EIO. A simulated disk fails reads of data that is not cached; the disk of a
	// process fails writes.
	Unreadable bool
	// NoDescriptors makes the opening of a file fail with EMFILE, as in a process whose connections have
	// used up its descriptors.
	NoDescriptors bool
	// LosesAll makes a power loss revert every unsynced change, instead of a random part. The simulated
	// world ignores it.
	LosesAll bool
}

// CausesErrors reports whether calls may fail, as opposed to being delayed.
func (f DiskFault) CausesErrors() bool {
	return f.Fails || f.OutOfSpace() || f.Unreadable || f.NoDescriptors
}

// OutOfSpace reports whether the disk is full or nearly full.
func (f DiskFault) OutOfSpace() bool { return f.Full || f.Low }

// With returns the fault of a disk that has both f and o. Of two delays, the longer one applies, with
// its pattern.
func (f DiskFault) With(o DiskFault) DiskFault {
	if o.Slow > f.Slow {
		f, o = o, f
	}
	f.Stalls = f.Stalls || o.Stalls
	f.Fails = f.Fails || o.Fails
	f.KeepsFailing = f.KeepsFailing || o.KeepsFailing
	f.Full = f.Full || o.Full
	f.Low = f.Low || o.Low
	f.Unreadable = f.Unreadable || o.Unreadable
	f.NoDescriptors = f.NoDescriptors || o.NoDescriptors
	f.LosesAll = f.LosesAll || o.LosesAll
	return f
}

// LastOrdinal is a flag bit for the index that is passed to [Pick]. It selects the last block or
// record of a disk, however many there are.
const LastOrdinal = 1 << 63

// Pick returns the index that ordinal selects among count items: the last if it has the LastOrdinal
// bit, and otherwise ordinal modulo count. count must be positive.
func Pick(ordinal uint64, count int) int {
	if ordinal&LastOrdinal != 0 {
		return count - 1
	}
	return int(ordinal % uint64(count))
}

// LinkFault describes the faults of a link for messages or packets, in addition to the normal
// behavior of the network. The zero value is a healthy link.
type LinkFault struct {
	// Loss is the percentage of messages that are lost.
	Loss uint64
	// Duplicate is the percentage of messages that are delivered twice.
	Duplicate uint64
	// Reorder is the percentage of messages that are delivered out of order.
	Reorder uint64
	// Replay is the percentage of messages that are accompanied by a copy of an arbitrarily old
	// message from the same link. Networks of processes do not support it.
	Replay uint64
	// Delay is the maximum additional latency, sampled for each message. Beyond 0.2 s,
	// TCP retransmits and slows down.
	Delay time.Duration
}

// With returns the fault of a link that has both f and o: the stronger of each effect.
func (f LinkFault) With(o LinkFault) LinkFault {
	return LinkFault{
		Loss:      max(f.Loss, o.Loss),
		Duplicate: max(f.Duplicate, o.Duplicate),
		Reorder:   max(f.Reorder, o.Reorder),
		Replay:    max(f.Replay, o.Replay),
		Delay:     max(f.Delay, o.Delay),
	}
}

// ConnectionDelay returns the maximum additional latency of one connection between two processes.
// Half of the connections get Delay, and the others a half to a 256th of it, so that a request can
// overtake those on another connection. id is any number that is constant for the connection.
func (f LinkFault) ConnectionDelay(id uint64) time.Duration {
	const goldenRatio = 0x9e3779b97f4a7c15 // spreads consecutive IDs over the top bits
	// Mixing in Delay makes different faults choose different connections as the slow ones.
	class := int((id ^ uint64(f.Delay)) * goldenRatio >> 60) // 0 to 15
	halvings := max(0, class-7)
	return max(f.Delay>>halvings, min(f.Delay, 1))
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
	// Slowness, if it is positive, delays each packet by a [TailDelay] with that limit.
	Slowness time.Duration
	// Interruption disturbs one connection of the link.
	Interruption Interruption
}

// Interruption disturbs the connection that carries a certain segment of data. A link counts its segments from
// the moment at which it gets the interruption. The zero value disturbs none.
type Interruption struct {
	// Segment is the number of that segment, counting from 1. For a small message, a segment is one write.
	Segment uint64
	// Connection, unless it is 0, makes only the segments of one connection count. Connections are numbered
	// from 1 in the order in which they next carry data, so busy ones come first, and idle or new ones last.
	Connection uint64
	// Large makes only those segments count that are clearly larger than an earlier one. They carry entries
	// or a snapshot rather than a heartbeat.
	Large bool `json:",omitempty"`
	// Reset loses the segment, and resets its connection. Otherwise the segment, and all that follows it on its
	// connection, is held back until the link loses the interruption, even if the sender has closed the
	// connection by then.
	Reset bool
}

// InterruptionProgress finds the segment that an Interruption chooses. The zero value has seen no segment.
type InterruptionProgress struct {
	// connections lists the first connections that have carried data, up to Interruption.Connection.
	connections []uint64
	segments    uint64
	// smallest is the size of the smallest segment so far, in bytes.
	smallest int
}

// largeMargin is the number of bytes by which a large segment exceeds the smallest one. It allows for
// heartbeats whose numbers have encodings of different lengths.
const largeMargin = 24

// Count counts a segment of size bytes on the connection with an ID, and reports whether i chooses it.
func (p *InterruptionProgress) Count(i Interruption, connection uint64, size int) (chosen bool) {
	p.smallest = min(cmp.Or(p.smallest, size), size)
	if i.Large && size < p.smallest+largeMargin {
		return false
	}
	if uint64(len(p.connections)) < i.Connection && !slices.Contains(p.connections, connection) {
		p.connections = append(p.connections, connection)
	}
	// If i.Connection is 0, the list stays empty, so every connection has number 0 and counts.
	if number := slices.Index(p.connections, connection) + 1; uint64(number) != i.Connection {
		return false
	}
	p.segments++
	return p.segments == i.Segment
}

// Ports names one direction of a connection on a link.
type Ports struct {
	// From is the port of the sender, and To that of the receiver.
	From, To uint16
}

// ClientFaultKind is a way in which one client fails.
type ClientFaultKind uint8

// The kinds of faults of a client.
const (
	// ClientCut separates the client from all nodes.
	ClientCut ClientFaultKind = iota + 1
	// ClientPause stops the client, while its clock continues.
	ClientPause
	// ClientKill ends the client's process and its connections, and prevents a new one.
	ClientKill
	// ClientLateRequest holds one request to each node back until the fault ends.
	ClientLateRequest
	// ClientLostResponse loses one response of each node, and resets its connection.
	ClientLostResponse
)

// ClientFault is a fault of one client.
type ClientFault struct {
	Kind ClientFaultKind
	// Nth selects the request or response of ClientLateRequest or ClientLostResponse. It counts
	// from 1, and from the start of the fault.
	Nth uint64
}

// LinkEffects counts the messages, packets or stream segments that faults have affected. It is
// the evidence that a fault took effect.
type LinkEffects struct {
	// Lost counts the effects of LinkFault.Loss.
	Lost uint64
	// Duplicated counts the effects of LinkFault.Duplicate.
	Duplicated uint64
	// Reordered counts the effects of LinkFault.Reorder.
	Reordered uint64
	// Replayed counts the effects of LinkFault.Replay.
	Replayed uint64
	// Delayed counts the effects of LinkFault.Delay.
	Delayed uint64
	// Cut counts the effects of Link.Cut.
	Cut uint64
	// Late counts the effects of Link.Latency.
	Late uint64
	// Interrupted counts the effects of Link.Interruption.
	Interrupted uint64
	// LastInterrupted names the connection that was interrupted last. Add ignores it.
	LastInterrupted Ports `json:",omitzero"`
}

// Add adds the counts of o to e.
func (e *LinkEffects) Add(o LinkEffects) {
	e.Lost += o.Lost
	e.Duplicated += o.Duplicated
	e.Reordered += o.Reordered
	e.Replayed += o.Replayed
	e.Delayed += o.Delayed
	e.Cut += o.Cut
	e.Late += o.Late
	e.Interrupted += o.Interrupted
}

// FaultRecord records one thing that a run has done to its system. A run has one list of them, which
// its summary, its report, the rules for known failures and shrinking all read.
//
// The nemesis records the faults that it injects. A step records its own requests, which are faults
// too if they have a family, as a split does. The remaining records explain the faults, and are not
// counted: the other actions of steps, and events of a node, such as a repair or a loss of data.
type FaultRecord struct {
	// Kind is the fault's family, or "" if the record is no fault.
	Kind string `json:"kind"`
	// Variant is the full name of the fault's variant, such as "kill/pd". It does not show the size
	// or the place of the fault, so an excuse must follow from Impairments.
	Variant string `json:"variant,omitempty"`
	// Step is the position in the run's plan of the step whose schedule has the fault, counting from
	// 1. It is 0 for the faults during the workload, and -1 for those during the system's start.
	Step int `json:"step,omitempty"`
	// StepName is the name of that step, or "".
	StepName string `json:"step_name,omitempty"`
	// Entry is the index of the fault in that schedule. The faults that complete an upgrade follow
	// the last entry. It is -1 for a record of no schedule, such as a fault that a step has chosen.
	Entry int `json:"entry,omitempty"`
	// Action is the number of the step's action that has caused a record outside of any schedule,
	// or 0.
	Action int `json:"action,omitempty"`
	// Fault is the fault's source text, as in a schedule. It is "" unless the nemesis has injected it.
	Fault string `json:"fault"`
	// Resolved, if not "", is Fault rewritten to name the place that the fault has chosen at run
	// time. In a schedule, that text selects the same place in a similar run.
	Resolved string `json:"resolved,omitempty"`
	// Named is Fault with the names of the nodes and the region that it has chosen, or "" if they are
	// unknown. It cannot be parsed.
	Named string `json:"named,omitempty"`
	// Description explains the record in words, as in "cuts the power of s2".
	Description string `json:"description,omitempty"`
	// Origin is the time from which the seconds of the record count. It is 0, except in an imported
	// history whose times stand for positions in a file, and are too large for a float.
	Origin Time `json:"-"`
	// AtS is when the fault began, in seconds on the clock of the world.
	AtS float64 `json:"at_s"`
	// WaitedS is the time before AtS for which the fault has waited for its opportunity, as a power loss does
	// for a write that it can undo. Nothing cancels it meanwhile.
	WaitedS float64 `json:"waited_s,omitempty"`
	// HealS is when the fault ended, on the same clock.
	HealS float64 `json:"heal_s"`
	// Active is set if the fault had not ended when the record was taken. HealS is then that time.
	Active bool `json:"active,omitempty"`
	// Evidence describes the fault's effect, followed by the error that it encountered, if any. For
	// a request, it describes the response.
	Evidence string `json:"evidence,omitempty"`
	// Keys and Ranges list the keys that a request concerns; see [Objects].
	Keys   []string   `json:"keys,omitempty"`
	Ranges []KeyRange `json:"ranges,omitempty"`
	// Regions lists the regions that the evidence concerns.
	Regions []uint64 `json:"regions,omitempty"`
	// Nodes lists the nodes whose process, disk, clock or links the fault may have disturbed. It is
	// empty if the fault has affected only Regions, as a split does.
	Nodes []NodeID `json:"nodes,omitempty"`
	// Impairments lists what the fault has impaired, and when. It is empty if the fault has only sent
	// requests, as a split does. A node whose data the fault has damaged stays impaired after
	// HealS, until its repair. A changed clock also outlasts its fault, and a node that has
	// survived errors of its disk may be restarted after HealS.
	Impairments []Impairment `json:"impairments,omitempty"`
	// TookEffect reports whether the fault had an effect on the system.
	TookEffect bool `json:"took_effect"`
	// Unknown is set instead of TookEffect for a request or a fault that may or may not have been executed.
	Unknown bool `json:"unknown,omitempty"`
	// Graceful is set if the fault has shut its nodes down with SIGTERM, which is no crash.
	Graceful bool `json:"graceful,omitempty"`
	// ChangesVersion is set if the fault has stopped its node to start another version.
	ChangesVersion bool `json:"changes_version,omitempty"`
	// Lost is the kind of data that a node has lost, or "" if the record describes no loss. If it
	// is set, Nodes lists only that node.
	Lost LostData `json:"lost,omitempty"`
	// Files names the files that have lost data, relative to the node's directory, if they are
	// known.
	Files []string `json:"files,omitempty"`
	// InjectedError is set if the record describes one operation of a node that a fault has made fail.
	InjectedError bool `json:"injected_error,omitempty"`
	// Skipped is the reason why the fault could not be injected, or "" if it was attempted.
	Skipped string `json:"skipped,omitempty"`
}

// LostData is a kind of data that a fault takes from a node.
type LostData string

// The kinds of lost data.
const (
	// UnsyncedWrites are reverted by a power loss.
	UnsyncedWrites LostData = "unsynced writes"
	// PartOfFile is lost if a file is corrupted or truncated.
	PartOfFile LostData = "part of a file"
	// AllFiles are lost by a node that restarts with an empty directory.
	AllFiles LostData = "all files"
)

// IsFault reports whether the record counts as a fault.
func (r FaultRecord) IsFault() bool { return r.Kind != "" || r.HasSource() }

// WasAttempted reports whether the record counts as an injected fault, with or without effect. A request of
// a step counts only if the system has executed it, because steps send many that must be rejected.
func (r FaultRecord) WasAttempted() bool {
	return r.IsFault() && r.Skipped == "" && (r.HasSource() || r.TookEffect)
}

// HasSource reports whether a schedule can spell the fault. Only such a fault may excuse a failure:
// steps send so many requests that one of them would precede any failure.
func (r FaultRecord) HasSource() bool { return r.Fault != "" }

// Inert reports whether the record shows neither a certain nor a possible effect.
func (r FaultRecord) Inert() bool { return !r.TookEffect && !r.Unknown }

// Objects returns the objects that the record can have affected.
func (r FaultRecord) Objects() Objects {
	return Objects{Keys: r.Keys, Ranges: r.Ranges, Regions: r.Regions, Nodes: r.Nodes}
}

// Concerning returns the record with the given objects. A request for keys or regions affects only
// those, so the result omits the nodes that have received it or that hold the replicas.
func (r FaultRecord) Concerning(o Objects) FaultRecord {
	r.Keys, r.Ranges, r.Regions, r.Nodes = o.Keys, o.Ranges, o.Regions, o.Nodes
	if o.HasKeys() || len(o.Regions) > 0 {
		r.Nodes = nil
	}
	return r
}

// Title returns the record as a person should see it, such as "kill s2" or "contention splits region 7".
func (r FaultRecord) Title() string {
	return cmp.Or(r.Named, r.Fault, strings.TrimSpace(r.StepName+" "+r.Description))
}

// Armed returns the time from which the fault was certain to strike.
func (r FaultRecord) Armed() Time {
	return r.Origin + timeOfSeconds(r.AtS-r.WaitedS)
}

// From returns AtS as a Time.
func (r FaultRecord) From() Time { return r.Origin + timeOfSeconds(r.AtS) }

// To returns HealS as a Time.
func (r FaultRecord) To() Time { return r.Origin + timeOfSeconds(r.HealS) }

// During reports whether the fault was in force at any moment of [from, to].
func (r FaultRecord) During(from, to Time) bool {
	return r.Skipped == "" && r.From() <= to && r.To() >= from
}
