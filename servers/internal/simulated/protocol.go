package simulated

import (
	"time"

	"ordeal/simproc"
	"ordeal/world"
)

// This file defines the datagrams that the guest and the host exchange.

// request is a request from the harness process to the simulation.
type request struct {
	// ID matches the response to the request. It starts at 1.
	ID uint64
	// Do is one of the request types below, and decides which other fields apply.
	Do string
	// Node is the ID of the node that the request applies to.
	Node int
	// Path is the executable to start, or the file to read or replace.
	Path string
	// Args holds the arguments of the command, without the name of the program.
	Args []string
	// Env is the command's whole environment.
	Env []string
	// Dir is the command's working directory.
	Dir string
	// DataDir is simproc.Command.DataDir. It is "" for the process of a client.
	DataDir string `json:",omitempty"`
	// Stdio is simproc.Command.Stdio. It is set for the process of a client.
	Stdio string `json:",omitempty"`
	// Site is the ID whose links the process of a client uses; see network.Client.
	Site int `json:",omitempty"`
	// Signal is the number of a syscall.Signal.
	Signal int
	// To is the destination of the link from Node.
	To int
	// Link is the new state of that link. The zero value heals it.
	Link world.Link
	// Disk is the new fault of the node's disk. The zero value heals it.
	Disk world.DiskFault
	// ErrorTrap replaces the node's trap for errors. The zero value removes it.
	ErrorTrap simproc.ErrorTrap `json:",omitzero"`
	// Trap replaces the node's trap. The zero value removes it.
	Trap simproc.Trap `json:",omitzero"`
	// Pause is the pause to add or remove.
	Pause world.GoroutinePause `json:",omitzero"`
	// Part is the part of the node whose longest delay becomes Limit.
	Part  world.SlowPart `json:",omitempty"`
	Limit time.Duration  `json:",omitempty"`
	// Hold is the hold to add or end.
	Hold *holdRequest `json:",omitempty"`
	// Offset is a position in the file Path.
	Offset int64 `json:",omitempty"`
	// Ahead is the offset of the wall clock.
	Ahead time.Duration
}

// Request types.
const (
	// doStart starts a process on Node. Its output and its exit arrive as notifications.
	doStart = "start"
	// doSignal sends Signal to the process of Node.
	doSignal = "signal"
	// doCutPower ends the process of Node and reverts its unsynced writes.
	doCutPower = "cut-power"
	// doLink sets the link from Node to To.
	doLink = "link"
	// doDisk sets the fault of Node's disk to Disk.
	doDisk = "disk"
	// doCountCalls returns the number of calls that such faults have affected since the last request.
	doCountCalls = "count-calls"
	// doErrorTrap sets ErrorTrap on Node. Its error arrives as a notification.
	doErrorTrap = "error-trap"
	// doTrap sets Trap on Node.
	doTrap = "trap"
	// doUsage requests the resources that the process of Node uses. They arrive as a notification.
	doUsage = "usage"
	// doAddPause adds Pause to Node. Each of its occurrences arrives as a notification.
	doAddPause = "add-pause"
	// doRemovePause removes Pause from Node.
	doRemovePause = "remove-pause"
	// doSlowDown sets the speed of a Part of Node.
	doSlowDown = "slow-down"
	// doHold adds Hold. The goroutine that it catches arrives as a notification.
	doHold = "hold"
	// doEndHold ends or cancels Hold.
	doEndHold = "end-hold"
	// doClock sets the offset of Node's clock to Ahead.
	doClock = "clock"
	// doReseed resets the randomness of the harness process.
	doReseed = "draw-anew"
	// doEndTrace excludes the rest of the run from its trace hash.
	doEndTrace = "end-trace"
	// doCount returns the effects of the faults of the link from Node to To.
	doCount = "count"
	// doReplaceFile writes Args[0] to Path.
	doReplaceFile = "replace-file"
	// doReadFile reads Path at Offset.
	doReadFile = "read-file"
)

// response is the response to the request with the same ID. Without an ID, it is a notification of
// an event of a node, such as its output or its exit.
type response struct {
	// ID is that of the request, or 0 in a notification.
	ID uint64 `json:",omitempty"`
	// Err is the text of the request's error, or "".
	Err string `json:",omitempty"`
	// Unsupported is set if the simulation does not support the request.
	Unsupported bool `json:",omitempty"`
	// Counts is the result of doCount.
	Counts world.LinkEffects
	// Lost is the number of writes lost in a power cut.
	Lost int `json:",omitempty"`
	// LostFiles lists the files that the power cut has reverted.
	LostFiles []string `json:",omitempty"`
	// Unforgiven lists those of them that only a strict disk could lose.
	Unforgiven []string `json:",omitempty"`
	// AffectedCalls is the result of doCountCalls.
	AffectedCalls uint64 `json:",omitempty"`
	// Node is the subject of a notification.
	Node int `json:",omitempty"`
	// Output is a part of the node's output, or the result of doReadFile.
	Output []byte `json:",omitempty"`
	// Paused is set in the notification that a goroutine has begun a pause.
	Paused *world.GoroutinePause `json:",omitempty"`
	// Held is the location in the notification that a trap holds a goroutine.
	Held string `json:",omitempty"`
	// Caught is set in the notification that a hold has caught a goroutine.
	Caught *holdNotice `json:",omitempty"`
	// Usage is set in the notification that follows doUsage.
	Usage *simproc.Usage `json:",omitempty"`
	// FileError is the location in the notification that a trap has made a file operation fail.
	FileError string `json:",omitempty"`
	// Ended is the exit status in the last notification of a process.
	Ended string `json:",omitempty"`
}

// Variable is set if this program runs as the harness process of a simulation. Its value is the
// result of FormatCut.
const Variable = "ORDEAL_SIMULATED"

// SystemFile is the file in the guest's working directory that describes its system. The host writes it.
const SystemFile = "system.yaml"
