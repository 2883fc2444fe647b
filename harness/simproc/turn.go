package simproc

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"io"
)

// timerEnds is the timer of a process that sends its last report. In its next turn it is found to have ended.
const timerEnds = 1

// giveTurn lets the process run until a time, with what has arrived.
func (n *Node) giveTurn(until int64) {
	size := 0
	for _, b := range n.inbox {
		size += len(b)
	}
	turn := binary.LittleEndian.AppendUint64(n.w.turn[:0], uint64(until))
	turn = binary.LittleEndian.AppendUint64(turn, uint64(size))
	for _, b := range n.inbox {
		turn = append(turn, b...)
	}
	clear(n.inbox)
	n.inbox, n.w.turn = n.inbox[:0], turn
	n.w.turns++
	_, _ = n.run.to.Write(turn) // if the process is gone, takeReport notices
}

// takeReport waits until the process has ended its turn, and takes what it has sent and printed.
func (n *Node) takeReport() {
	w, p := n.w, n.run
	w.watchdog.watch(p, cmp.Or(n.command.TurnMax, w.cfg.TurnMax))
	defer w.watchdog.watch(nil, 0)
	var head [24]byte
	if _, err := io.ReadFull(p.from, head[:]); err != nil {
		n.stop("")
		return
	}
	if n.timer = int64(binary.LittleEndian.Uint64(head[:])); n.timer == 0 {
		n.timer = never
	}
	ends := n.timer == timerEnds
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
	if !ends { // it may be printing why: how much of that is there now depends on real time
		n.passOutput()
	}
}

// passOutput passes on what the process has printed since.
func (n *Node) passOutput() {
	if n.command.Output == nil {
		return
	}
	buf := n.w.buf[:]
	for {
		got, err := n.out.ReadAt(buf, n.printed)
		if got > 0 {
			n.printed += int64(got)
			_, _ = n.command.Output.Write(buf[:got]) // who listens may have stopped
		}
		if err != nil || got < len(buf) {
			return
		}
	}
}

// giveLastTurn lets the process end. One that was stopped hears first how late it is.
func (n *Node) giveLastTurn(kind byte) {
	clear(n.inbox)
	n.inbox = n.inbox[:0]
	if n.paused {
		n.inbox = append(n.inbox, newPacket(kindJump, n.w.now, n.ip))
	}
	n.inbox = append(n.inbox, newPacket(kind, n.w.now, n.ip))
	n.giveTurn(n.w.now)
	n.takeReport()
}

// readerBytes holds most reports.
const readerBytes = 1 << 16

func newReader(r io.Reader) *bufio.Reader { return bufio.NewReaderSize(r, readerBytes) }
