package simproc

import (
	"encoding/binary"
	"io"
	"math"
)

// timerExiting is the timer value in a process's last report. Its exit is detected in its next turn.
const timerExiting = 1

// startTurn sends the process its inbox and lets it run until the given time.
func (n *Node) startTurn(until int64) {
	turn := binary.LittleEndian.AppendUint64(n.w.turn[:0], uint64(until))
	turn = binary.LittleEndian.AppendUint64(turn, 0) // the size of the packets
	for _, b := range n.inbox {
		turn = append(turn, b...)
	}
	binary.LittleEndian.PutUint64(turn[8:], uint64(len(turn)-16))
	clear(n.inbox)
	n.inbox, n.w.turn = n.inbox[:0], turn
	n.w.turns++
	_, _ = n.run.to.Write(turn) // finishTurn detects an exited process
}

// finishTurn waits for the end of the process's turn and collects its packets and output.
func (n *Node) finishTurn() {
	w, p := n.w, n.run
	p.beginTurn()
	defer p.endTurn()
	var head [24]byte
	if _, err := io.ReadFull(p.from, head[:]); err != nil {
		n.stop("")
		return
	}
	if n.timer = int64(binary.LittleEndian.Uint64(head[:])); n.timer == 0 {
		n.timer = never
	}
	ends := n.timer == timerExiting
	packets := make([]byte, binary.LittleEndian.Uint64(head[8:]))
	if _, err := io.ReadFull(p.from, packets); err != nil {
		n.stop("")
		return
	}
	w.trace.Write(head[:])
	w.trace.Write(packets)
	for len(packets) > 0 {
		size := binary.LittleEndian.Uint32(packets)
		w.send(n, packets[:size:size])
		packets = packets[size:]
	}
	if !ends { // an exiting process may still be printing, which is not deterministic
		n.forwardOutput()
	}
	n.stopIfTrapped()
}

// forwardOutput forwards the process's new output.
func (n *Node) forwardOutput() {
	if n.command.Output != nil {
		to := struct{ io.Writer }{n.command.Output}                                                           // hides any method ReadFrom, which would bypass Write
		copied, _ := io.CopyBuffer(to, io.NewSectionReader(n.out, n.outputOffset, math.MaxInt64), n.w.buf[:]) // the reader may have stopped
		n.outputOffset += copied
	}
}

// runLastTurn makes the process exit. A paused process first gets the current time.
func (n *Node) runLastTurn(kind byte) {
	n.inbox = nil
	n.Resume()
	n.inbox = append(n.inbox, newPacket(kind, n.w.now, n.ip))
	n.startTurn(n.w.now)
	n.finishTurn()
}
