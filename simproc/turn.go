package simproc

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"ordeal/internal/turnlog"
)

// The special values of the timer in a report.
const (
	// timerNone is reported by a process without a timer.
	timerNone = 0
	// timerExiting is the value in a process's last report. Its exit is detected in its next turn.
	timerExiting = 1
	// timerCrashed reports a crash in the overlay. The process then prints the stack trace and exits.
	timerCrashed = 2
	// timerDelay marks a report that describes a delay instead of ending the turn.
	timerDelay = 3
	// timerVisit marks a report that describes a Visit, and needs a response.
	timerVisit = 5
	// timerNotice marks a report that describes a Notice.
	timerNotice = 6
	// timerAccess marks a report that describes a FileAccess.
	timerAccess = 7
)

// The sizes of the headers of a turn and of a report, in bytes. In both, the second word is the
// size of the packets that follow.
const (
	turnHeaderSize    = 16
	reportHeaderSize  = 24
	offsetPacketsSize = 8
	offsetDraw        = 16
	offsetAddresses   = 20
)

// startTurn sends the process its inbox and lets it run until the given time. It does not wait, so
// that several processes can run at once; finishTurn must follow. A turn is:
//
//	[8] until [8] size of the packets, packets
func (n *Node) startTurn(until int64) {
	turn := binary.LittleEndian.AppendUint64(n.w.turn[:0], uint64(until))
	turn = binary.LittleEndian.AppendUint64(turn, 0) // the size of the packets
	for _, b := range n.inbox {
		turn = append(turn, b...)
	}
	binary.LittleEndian.PutUint64(turn[offsetPacketsSize:], uint64(len(turn)-turnHeaderSize))

	clear(n.inbox)
	n.inbox = n.inbox[:0]
	n.w.turn = turn
	n.w.turns++
	_, _ = n.run.to.Write(turn) // finishTurn detects an exited process
}

// finishTurn waits for the end of the process's turn and collects its packets and output. If the
// process has exited instead, it stops the node. The report that ends a turn is:
//
//	[8] next timer or 0 [8] size of the packets [4] random draw [4] hash of addresses, packets
func (n *Node) finishTurn() {
	w := n.w
	var head [reportHeaderSize]byte
	packets, err := n.awaitEndOfTurn(head[:])
	if err != nil {
		n.stop("")
		return
	}
	n.timer = int64(binary.LittleEndian.Uint64(head[:]))
	if n.timer == timerCrashed {
		n.stopAfterOverlayCrash()
		return
	}
	if n.timer == timerNone {
		n.timer = never
	}
	exiting := n.timer == timerExiting

	n.recordTurn(head[:], packets)
	for len(packets) > 0 {
		size := binary.LittleEndian.Uint32(packets)
		w.send(n, packets[:size:size])
		packets = packets[size:]
	}
	if !exiting { // an exiting process may still be printing, which is not deterministic
		n.forwardOutput()
	}
	n.stopIfTrapped()
}

// recordTurn adds the report of a turn to the trace hash and to the log of turns. The draw is part of
// the hash, so a divergence shows even if it has not changed a packet. The addresses are not, because
// they need not affect a run, but they show where a divergence has begun.
func (n *Node) recordTurn(head, packets []byte) {
	w := n.w
	w.trace.Write(head[:offsetAddresses])
	w.trace.Write(packets)
	if len(w.turnLog) < turnlog.TurnsMax {
		w.turnLog = append(w.turnLog, turnlog.Turn{
			Node:      n.name,
			At:        w.Now(),
			Timer:     time.Duration(n.timer - w.now),
			Packets:   uint32(xxhash.Sum64(packets)),
			Draws:     binary.LittleEndian.Uint32(head[offsetDraw:]),
			Addresses: binary.LittleEndian.Uint32(head[offsetAddresses:]),
		})
	}
}

// awaitEndOfTurn is like process.readReport, but first handles the reports within the turn.
func (n *Node) awaitEndOfTurn(head []byte) ([]byte, error) {
	for {
		data, err := n.run.readReport(head)
		if err != nil {
			return nil, err
		}
		switch binary.LittleEndian.Uint64(head) {
		case timerDelay:
			n.noteDelay(data)
		case timerVisit:
			n.respondToVisit(data)
		case timerNotice:
			n.deliverNotice(data)
		case timerAccess:
			n.noteAccess(data)
		default:
			return data, nil
		}
	}
}

// Bounds on the output that the error for a crash in the overlay quotes.
const (
	crashOutputBytesMax = 16 << 20
	crashLinesMax       = 60
)

// ErrRuntimeCrashed is wrapped by the error that ends a simulation if Ordeal's own code has crashed in
// one of its processes.
var ErrRuntimeCrashed = errors.New("the simulated runtime has crashed")

// crashPattern matches the first line that the runtime prints for a fatal error or a signal.
var crashPattern = regexp.MustCompile(`(?m)(fatal error: |^SIG[A-Z]+: )`)

// stopAfterOverlayCrash waits until the process has exited, and ends the simulation with an error.
// The crash says nothing about the program, so no other process may learn of it.
func (n *Node) stopAfterOverlayCrash() {
	var head [reportHeaderSize]byte
	_, _ = n.run.readReport(head[:]) // fails at the exit
	// The output is empty if the program has redirected its standard error.
	output, _ := io.ReadAll(io.NewSectionReader(n.out, n.outputOffset, crashOutputBytesMax))
	if match := crashPattern.FindIndex(output); match != nil {
		output = output[match[0]:]
	}
	lines := slices.Collect(strings.Lines(string(output)))
	err := fmt.Errorf("%w in %s; this is a bug of Ordeal, and not of the program\n%s",
		ErrRuntimeCrashed, n.name, strings.Join(lines[:min(len(lines), crashLinesMax)], ""))
	n.w.err = cmp.Or(n.w.err, err)
	n.stop("crash in the simulated runtime")
}

// readReport reads the header of a report into head, and returns the packets. The watchdog covers
// only this wait, and not the time that the world takes to handle the report.
func (p *process) readReport(head []byte) (packets []byte, err error) {
	p.beginTurn()
	defer p.endTurn()
	if _, err := io.ReadFull(p.from, head); err != nil {
		return nil, err
	}
	packets = make([]byte, binary.LittleEndian.Uint64(head[offsetPacketsSize:]))
	_, err = io.ReadFull(p.from, packets)
	return packets, err
}

// outputKeptBytes is how much forwarded output stays in a node's file, for the dump of a hung process.
const outputKeptBytes = 16 << 20

// forwardOutput forwards the process's new output, and frees the space of old output.
func (n *Node) forwardOutput() {
	if n.command.Output != nil {
		// The wrapper hides any method ReadFrom, which would bypass Write.
		to := struct{ io.Writer }{n.command.Output}
		from := io.NewSectionReader(n.out, n.outputOffset, math.MaxInt64)
		copied, _ := io.CopyBuffer(to, from, n.w.buf[:]) // the reader may have stopped
		n.outputOffset += copied
		if n.outputOffset/outputKeptBytes > (n.outputOffset-copied)/outputKeptBytes {
			discardPrefix(n.out, n.outputOffset-outputKeptBytes)
		}
	}
}

// runLastTurn makes the process exit. A paused process first gets the current time.
func (n *Node) runLastTurn(kind byte) {
	n.inbox = nil
	n.post(kindJump)
	n.post(kind)
	n.startTurn(n.w.now)
	n.finishTurn()
}
