package syscall

import "unsafe"

// The functions without a body are implemented and documented in the overlay of package runtime.

//go:linkname simDrives runtime.simDrives
func simDrives()

//go:linkname simWait runtime.simWait
func simWait()

//go:linkname simNext runtime.simNext
func simNext() int64

//go:linkname simFingerprint runtime.simFingerprint
func simFingerprint() uint64

//go:linkname simCollect runtime.simCollect
func simCollect()

//go:linkname simJump runtime.simJump
func simJump(now int64)

//go:linkname simAtEnd runtime.simAtEnd
func simAtEnd(f func())

//go:linkname simAtStore runtime.simAtStore
func simAtStore(f func(address uintptr) bool)

//go:linkname simSetAhead runtime.simSetAhead
func simSetAhead(ns int64)

//go:linkname simSetSeed runtime.simSetSeed
func simSetSeed(state uint64)

//go:linkname simInspect runtime.simInspect
func simInspect(kind int64)

// simInspectionsMax is the greatest end of a turn that stands for an inspection instead of a time.
const simInspectionsMax = 2

// Packet kinds.
const (
	simSyn       = 'S' // port: destination, port2: source
	simAck       = 'K'
	simReset     = 'R'
	simData      = 'D'
	simWindow    = 'W' // data: [8] total bytes read
	simFin       = 'F' // end of stream
	simClosed    = 'f' // end of stream, and of the sender's socket; data: as for simWindow
	simGone      = 'Z' // this address has lost all of its connections
	simSilent    = 'u' // data: see simSetSilent
	simGram      = 'U' // datagram; side: see simGramPlain, port: destination, port2: source
	simPower     = 'P' // power loss
	simKilled    = 'Q' // exit as on SIGKILL
	simLost      = 'L' // response to a power loss; data: [8] lost writes
	simErrorIs   = 'O' // data: see simproc.ErrorTrap.encode
	simFailed    = 'M' // that trap has made an operation fail; data: a description
	simSignaled  = 'T' // port: a signal
	simStops     = 'j' // stop the program, as SIGSTOP does
	simJumps     = 'J' // continue the program, whose clock jumps to now
	simAhead     = 'C' // data: [8] wall clock offset
	simDiskIs    = 'I' // data: [8] extra sync latency in ns, [1] flags
	simSeedIs    = 'X' // data: [8] new random seed
	simTrapIs    = 'A' // data: see simproc.Node.SetTrap
	simPausesAre = 'G' // data: see simproc.Node.SetPauses
	simAffected  = 'E' // the disk's fault has delayed or failed a call
	simSyncsWork = 'e' // the one sync that had to fail has failed
	simTrapped   = 'Y' // the trap has triggered; data: a description
	simTrapHolds = 'H' // the trap holds a goroutine; data: a description
	simUsage     = 'N' // a request for the resources in use, or its response; see simReportUsage

	simWatchIs    = 'B' // data: [8] minimum idle time in ns, [1] whether visits are reported
	simHoldEnds   = 'b' // data: [8] ID of the hold
	simStallsAre  = 's' // data: see simproc.encodeStalls
	simSlownessIs = 'V' // data: [8] simSyncDelayMax, [8] longest pause of a goroutine in ns, or 0
)

// simPacket is [4]length kind side [8]time [8]connection [4]ip [2]port [2]port2 data.
type simPacket []byte

// The layout of a packet, in bytes. It must match that in package simproc.
const (
	simOffsetKind   = 4
	simOffsetSide   = 5
	simOffsetTime   = 6
	simOffsetID     = 14
	simOffsetIP     = 22
	simOffsetPort   = 26
	simOffsetSource = 28
	// simHeader is the size of a packet without its data.
	simHeader = 30
)

// The pipes to the scheduler.
const (
	simTurnsFD   = 3
	simReportsFD = 4
)

const (
	// simExitKilled is the exit code that a shell reports after SIGKILL.
	simExitKilled = 128 + 9
	// simExitOrphaned is the exit code of a process whose scheduler has closed the pipes.
	simExitOrphaned = 9
)

func (p simPacket) time() int64 { return int64(simGet64(p[simOffsetTime:])) }
func (p simPacket) id() uint64  { return simGet64(p[simOffsetID:]) }

// address returns the sender of a received packet.
func (p simPacket) address() simAddress {
	return simAddress{
		ip:   [4]byte(p[simOffsetIP:simOffsetPort]),
		port: int(p[simOffsetSource]) | int(p[simOffsetSource+1])<<8,
	}
}

// port returns the destination port.
func (p simPacket) port() int { return int(p[simOffsetPort]) | int(p[simOffsetPort+1])<<8 }

// data returns the bytes after the header, without copying them.
func (p simPacket) data() []byte { return p[simHeader:] }

// simPut64 stores v in little-endian order, like all supported architectures. It panics if b has
// fewer than 8 bytes.
func simPut64(b []byte, v uint64) { *(*uint64)(unsafe.Pointer(&b[:8][0])) = v }

// simGet64 is the inverse of simPut64.
func simGet64(b []byte) uint64 { return *(*uint64)(unsafe.Pointer(&b[:8][0])) }

// simOut is the next report: space for its header, followed by the packets sent since the last
// report.
var simOut = make([]byte, simReportHeader, 1<<12)

// The sizes of the headers that simDrive describes.
const (
	simReportHeader = 24
	simTurnHeader   = 16
)

// simSend adds a packet to the next report, stamped with the current time. from is the source port.
// data is copied.
func simSend(kind, side byte, id uint64, to simAddress, from int, data []byte) {
	var h [simHeader]byte
	n := simHeader + len(data)
	h[0], h[1], h[2], h[3] = byte(n), byte(n>>8), byte(n>>16), byte(n>>24)
	h[simOffsetKind] = kind
	h[simOffsetSide] = side
	simPut64(h[simOffsetTime:], uint64(simKernelNow()))
	simPut64(h[simOffsetID:], id)
	copy(h[simOffsetIP:], to.ip[:])
	h[simOffsetPort], h[simOffsetPort+1] = byte(to.port), byte(to.port>>8)
	h[simOffsetSource], h[simOffsetSource+1] = byte(from), byte(from>>8)
	simOut = append(append(simOut, h[:]...), data...)
}

// init configures the process from the environment variables that simproc.Node.Start sets, and
// starts the driver. It runs before the packages that import syscall are initialized.
func init() {
	if !simOn {
		return
	}
	simLoadMounts()
	simKernel(SYS_UMASK, simUmask, 0, 0, 0, 0, 0)
	// Close any descriptors that the scheduler has leaked.
	for fd := simFirstDescriptor; fd < simDescriptorsMax; fd++ {
		simKernel(SYS_CLOSE, uintptr(fd), 0, 0, 0, 0, 0)
	}

	ip, _ := Getenv("SIM_IP")
	SimIP = simParseAddress(ip).Addr
	life, _ := Getenv("SIM_LIFE")
	simConnections = uint64(simAtoi(life)) << 32 // unique across incarnations
	simStartPorts(int(simAtoi(life)))
	simHosts, _ = Getenv("SIM_HOSTS")
	ahead, _ := Getenv("SIM_AHEAD")
	simSetAhead(simAtoi(ahead))
	disk, _ := Getenv("SIM_DISK")
	for i := range disk {
		if disk[i] == ' ' {
			simDisk.slow, simDisk.faults = simAtoi(disk[:i]), byte(simAtoi(disk[i+1:]))
		}
	}
	simLoadDisk()
	simKeptFile, _ = Getenv("SIM_KEPT_V2")
	if simKeptFile != "" {
		simLoadUnsynced()
	}
	simLoadErrorTrap()
	simLoadStandalone()

	simAtEnd(simEnd)
	simAtStore(simStore)
	go simDrive()
	if simStandalone {
		simSleep(1) // the driver is hidden from the program only once it has run
	}
	if stdio, _ := Getenv("SIM_STDIO"); stdio != "" {
		simConnectStdio(simParseAddress(stdio))
	}
}

// simParseAddress parses a valid IPv4 address with an optional port.
func simParseAddress(s string) (a SockaddrInet4) {
	part := 0
	for i, c := range []byte(s) {
		switch c {
		case ':':
			a.Port = int(simAtoi(s[i+1:]))
			return a
		case '.':
			part++
		default:
			a.Addr[part] = a.Addr[part]*10 + c - '0'
		}
	}
	return a
}

// simConnectStdio replaces standard input and output with a TCP connection. The socket is
// nonblocking, so package os, which is initialized later, waits for it in the poller.
func simConnectStdio(to SockaddrInet4) {
	fd, err := Socket(AF_INET, SOCK_STREAM|SOCK_NONBLOCK, 0)
	if err != nil || Connect(fd, &to) != EINPROGRESS ||
		simDuplicate(fd, Stdin) != nil || simDuplicate(fd, Stdout) != nil {
		simFatal("standard input without a connection")
	}
	for s := simSocketOf(fd); !s.up && !s.broken; {
		simSleep(1e6)
	}
}

// simAtoi parses a valid decimal number. It returns 0 for "".
func simAtoi(s string) (n int64) {
	if s != "" && s[0] == '-' {
		return -simAtoi(s[1:])
	}
	for _, c := range []byte(s) {
		n = n*10 + int64(c-'0')
	}
	return n
}

// simDrive is the driver's loop, which executes turns. A report is [8]next timer, [8]length,
// [8]simFingerprint (to detect divergence), packets. A turn is [8]until, [8]length, packets.
//
// The driver waits until all other goroutines are blocked, reports, and blocks in a real read until
// the scheduler sends the next turn. It then sleeps until the time of each packet and until the end
// of the turn, which lets the timers in between fire.
func simDrive() {
	simDrives()
	in := make([]byte, 1<<14)
	for {
		if simStop.active {
			simReport(simWithTimeouts(simNoTimer))
		} else {
			simWait()
			simCollect()
			simWatchMapped()
			simReport(simWithTimeouts(simNext()))
		}
		in = simReceive(in)
		until := int64(simGet64(in))
		for until <= simInspectionsMax {
			simInspect(until)
			in = simReceive(in)
			until = int64(simGet64(in))
		}
		for b := in[simTurnHeader:]; len(b) > 0; {
			// Each packet starts with its length.
			p := simPacket(b[:*(*uint32)(unsafe.Pointer(&b[0]))])
			if p[simOffsetKind] == simJumps {
				simContinue(p.time())
			}
			simAdvance(p.time())
			simArrive(p)
			b = b[len(p):]
		}
		simAdvance(until)
		simTimeOut()
	}
}

// simNoTimer is the next timer in the report of a process that only waits for packets.
const simNoTimer = 0

// simStop is the state of a stopped process. Its kernel still serves the network, so the driver
// still executes turns. The program does not run, because the driver never yields to it.
var simStop struct {
	active bool
	// now is the time of the kernel, while the clock of the program stands still.
	now int64
	// deferred holds the effects on the program, in the order of their arrival.
	deferred []func()
}

// simAdvance lets time pass until a moment.
func simAdvance(until int64) {
	if simStop.active {
		simStop.now = until
	} else {
		simSleep(until - simNow())
	}
}

// simContinue ends a stop, if there is one, at the given time.
func simContinue(now int64) {
	simStop.active = false
	simJump(now)
	for _, effect := range simStop.deferred {
		effect()
	}
	simStop.deferred = nil
}

// simReport ends a turn by writing simOut to the scheduler's pipe. next is the time
// of the next timer, simNoTimer or simEnds.
func simReport(next int64) {
	simPut64(simOut, uint64(next))
	simPut64(simOut[8:], uint64(len(simOut)-simReportHeader))
	simPut64(simOut[16:], simFingerprint())
	simWriteReport(simOut)
	simOut = simOut[:simReportHeader]
}

// simWriteReport writes a report to the scheduler.
func simWriteReport(b []byte) {
	for len(b) > 0 {
		n, _, err := simKernel(SYS_WRITE, simReportsFD, uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), 0, 0, 0)
		if err == EINTR {
			continue
		}
		if err != 0 {
			Exit(simExitOrphaned)
		}
		b = b[n:]
	}
}

// simReceive reads a turn, usually with one system call. No data follows until the turn's report is
// sent. It reads into b, which it grows if necessary.
func simReceive(b []byte) []byte {
	b = b[:cap(b)]
	for got, size := 0, simTurnHeader; got < size; {
		n, _, err := simKernel(SYS_READ, simTurnsFD, uintptr(unsafe.Pointer(&b[got])), uintptr(len(b)-got), 0, 0, 0)
		if err == EINTR {
			continue
		}
		if err != 0 || n == 0 {
			Exit(simExitOrphaned)
		}
		got += int(n)
		if got >= simTurnHeader {
			size = simTurnHeader + int(simGet64(b[8:]))
		}
		if size > len(b) {
			b = append(b, make([]byte, 2*size-len(b))...)
		}
		if got == size {
			return b[:size]
		}
	}
	return nil
}

// simArrive handles one packet of a turn at the packet's time.
func simArrive(p simPacket) {
	switch p[simOffsetKind] {
	case simGone:
		simPeerIsGone(p.address().ip)
	case simSilent:
		simSetSilent(p.data())
	case simGram:
		simGramArrives(p)
	case simSyn, simAck, simReset, simData, simWindow, simFin, simClosed:
		simStreamArrives(p)
	default:
		simControl(p)
	}
}

// simControl handles a packet from the scheduler itself. It does not return after a power loss or a
// kill.
func simControl(p simPacket) {
	if simStop.active {
		kept := append(simPacket(nil), p...) // the next turn overwrites p
		simStop.deferred = append(simStop.deferred, func() { simControl(kept) })
		return
	}
	switch p[simOffsetKind] {
	case simStops:
		simWait() // an inspection expects all goroutines to be blocked
		simStop.active = true
	case simPower:
		simCrash()
	case simKilled:
		simEnd()
		Exit(simExitKilled)
	case simErrorIs:
		simSetErrorTrap(p.data())
	case simSignaled:
		simSignal(p.port())
	case simAhead:
		simSetAhead(int64(simGet64(p.data())))
	case simSeedIs:
		simSetSeed(simGet64(p.data()))
	case simDiskIs:
		simDisk.slow, simDisk.faults = int64(simGet64(p.data())), p.data()[8]
	case simTrapIs:
		simTrap.decode(p.data())
	case simPausesAre:
		simSetPauses(p.data())
	case simWatchIs:
		simSetWatch(p.data()[8] != 0, int64(simGet64(p.data())))
	case simStallsAre:
		simListStalls(p.data())
	case simHoldEnds:
		simEndHold(simGet64(p.data()))
	case simSlownessIs:
		simSyncDelayMax = int64(simGet64(p.data()))
		simSetPauseMax(int64(simGet64(p.data()[8:])))
	case simUsage:
		simReportUsage()
	}
}
