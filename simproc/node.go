package simproc

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Node is a simulated machine with an address and a directory. It runs one process at a time.
type Node struct {
	w *World
	// name is the node's host name, and the name of its directory.
	name string
	ip   [4]byte
	dir  string
	// site is the node whose links this node uses, usually the node itself.
	site *Node
	// run is nil while no process runs.
	run *process
	// incarnations counts the processes that were started.
	incarnations int
	// exitStatus describes the exit of the latest process, or is "" while it runs.
	exitStatus string
	// hangDump is the result of HangDump.
	hangDump string
	// timer is the time of the process's next timer, or never.
	timer int64
	// inbox holds the packets for the process's next turn.
	inbox [][]byte
	// paused is set from Pause until Resume.
	paused bool
	// poweredOff is set from a power loss until the next Start.
	poweredOff bool
	// silent is the data of the process's latest kindSilent packet.
	silent []byte
	// disk is the fault of the node's disk. It outlives a process, as does clockOffset.
	disk world.DiskFault
	// syncDelayMax and pauseMax hold the arguments of SlowDown.
	syncDelayMax, pauseMax time.Duration
	// affectedCalls is the result of TakeAffectedCalls.
	affectedCalls uint64
	// clockOffset is how far the node's wall clock is ahead of simulated time.
	clockOffset time.Duration
	// lost is the number of writes lost in the last power cut, until CutPower returns it.
	lost int
	// lostPaths holds the paths that the last power cut reverted, each followed by NUL. An empty one
	// precedes the second result of TakeLostFiles.
	lostPaths string
	// hasLinkOutside is set once a file on the disk may have another name outside. A power loss then
	// reverts no content.
	hasLinkOutside bool
	// pendingConnects holds the connection attempts that wait for power to return.
	pendingConnects []packet
	// command is the command of the latest process.
	command Command
	// outputOffset is the length of the part of out that was forwarded to Command.Output.
	outputOffset int64
	// out receives the output of all of the node's processes. It is nil before the first Start.
	out *os.File
	// watch holds the argument of SetWatch.
	watch Watch
	// trap is the trap that is set, or zero.
	trap Trap
	// errorTrap is the encoded ErrorTrap that is set, or nil.
	errorTrap []byte
	// trapped describes where trap has triggered in the current turn, or is "".
	trapped string
	// pauses holds the argument of SetPauses.
	pauses []world.GoroutinePause
}

// hostIP is the address at which a process reaches the simulation itself.
var hostIP = [4]byte{10, 0, 255, 254}

// hostPort is the port of HostAddr.
const hostPort = 1

// HostAddr is the address at which World.Serve receives datagrams.
const HostAddr = "10.0.255.254:1"

// IP returns the address of the nth node of a world, counting from 1.
func IP(n int) string { return fmt.Sprintf("10.0.0.%d", n) }

// nodesMax is the number of available addresses.
const nodesMax = 250

// AddNode adds an idle machine. The nth node has the address 10.0.0.n. AddNode panics if the world
// already has 250 nodes.
func (w *World) AddNode(name string) *Node {
	if len(w.nodes) == nodesMax {
		panic(fmt.Sprintf("simproc: too many nodes (limit %d)", nodesMax))
	}
	n := &Node{w: w, name: name, ip: [4]byte{10, 0, 0, byte(len(w.nodes) + 1)}, timer: never}
	n.dir = filepath.Join(w.cfg.Dir, name)
	n.site = n
	w.nodes = append(w.nodes, n)
	w.byIP[n.ip] = n
	return n
}

// NewSite returns a node that only has links, for ShareLinks and SetLink. It has no address, and cannot run a
// process.
func (w *World) NewSite(name string) *Node {
	n := &Node{w: w, name: name}
	n.site = n
	return n
}

// ShareLinks makes n use the links of other, so that the same link faults affect both nodes.
func (n *Node) ShareLinks(other *Node) { n.site = other.site }

// Dir returns the node's directory, which is created when its first process starts.
func (n *Node) Dir() string { return n.dir }

// keptPath returns the file through which a process passes its unsynced writes to the node's next
// process, so that a later power loss can still revert them.
func keptPath(n *Node) string { return n.dir + ".kept" }

// IP returns the node's address.
func (n *Node) IP() string { return IP(int(n.ip[3])) }

// Up reports whether a process is running on the node.
func (n *Node) Up() bool { return n.run != nil }

// ExitStatus returns the exit status of the latest process, or "" while it is running.
func (n *Node) ExitStatus() string { return n.exitStatus }

// Start starts a process and runs it until it first blocks. It returns an error if the node already
// has a process.
func (n *Node) Start(c Command) error {
	if n.run != nil {
		return fmt.Errorf("start %s: already running", n.name)
	}
	c.Dir = cmp.Or(c.Dir, n.w.cfg.Mounts.Virtual(n.dir))
	c.DataDir = cmp.Or(c.DataDir, n.w.cfg.Mounts.Virtual(n.dir))
	if err := resolveExecutable(&c, n.w.cfg.Mounts); err != nil {
		return fmt.Errorf("start %s: %w", n.name, err)
	}
	if err := prepareFiles(n, n.w.cfg.Mounts.Real(c.DataDir)); err != nil {
		return fmt.Errorf("start %s: %w", n.name, err)
	}

	w := n.w
	n.incarnations++
	c.Env = n.environment(c)
	run, err := startProcess(c, w.cfg.Mounts, n.out, &w.core)
	if err != nil {
		return fmt.Errorf("start %s: %w", n.name, err)
	}
	turnMax := cmp.Or(c.TurnMax, w.cfg.TurnMax)
	run.watch(turnMax, cmp.Or(c.WindowMax, max(turnMax, windowMaxDefault)), &w.window)
	n.run = run
	n.command = c
	n.exitStatus = ""
	n.paused = false
	n.inbox = nil
	w.logEvent("%s starts", n.name)

	// The peers learn only now that their connections did not survive the power loss.
	if n.poweredOff {
		n.poweredOff = false
		n.resetConnections()
	}
	// Each waiting dialer retransmits its request within a second.
	for _, p := range n.pendingConnects {
		retransmitAt := w.now + int64(xrand.Between(w.rng, 0, time.Second))
		w.scheduleArrival(w.link(p.from, n), p, retransmitAt)
	}
	n.pendingConnects = nil
	w.reportSilence()

	if c.Attach != nil {
		n.awaitDebugger(c.Attach)
		if w.err != nil {
			return w.err
		}
	}
	// A new process runs its first turn without being asked to.
	n.finishTurn()
	if c.Standalone != nil && c.Standalone.Stalls != nil {
		n.post(kindStalls, encodeStalls(c.Standalone.Stalls)...)
	}
	if n.trap.Ops != 0 {
		n.SetTrap(n.trap)
	}
	if n.watch.OnVisit != nil {
		n.SetWatch(n.watch)
	}
	if len(n.pauses) > 0 {
		n.SetPauses(n.pauses)
	}
	if n.syncDelayMax > 0 || n.pauseMax > 0 {
		n.sendSlowness()
	}
	return nil
}

// prepareFiles creates the node's directories and its output file, and rewrites the hosts file so
// that it lists all nodes added so far.
func prepareFiles(n *Node, dataDir string) (err error) {
	for _, dir := range []string{n.dir, dataDir + TempSuffix} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
	}

	hosts := []byte("127.0.0.1 localhost\n")
	for _, o := range n.w.nodes {
		hosts = fmt.Appendln(hosts, o.IP(), o.name)
	}
	if err := os.WriteFile(n.w.hostsPath(), hosts, 0o600); err != nil {
		return err
	}
	if n.out == nil {
		n.out, err = os.OpenFile(n.dir+".out", os.O_CREATE|os.O_APPEND|os.O_RDWR|os.O_TRUNC, 0o600)
	}
	return err
}

// close removes the node's files.
func (n *Node) close() error {
	if n.out == nil {
		return nil
	}
	closeErr := n.out.Close()
	removeErr := os.Remove(n.out.Name())
	errs := []error{closeErr, removeErr}
	for _, path := range []string{keptPath(n), n.dir + TempSuffix, n.dir} {
		errs = append(errs, os.RemoveAll(path))
	}
	return errors.Join(errs...)
}

// stop kills the process if it is still running. The connections that it has not closed at its exit
// are reset, unless the machine has lost power. reason, unless it is "", replaces the exit status that
// the kernel reports.
func (n *Node) stop(reason string) {
	p := n.run
	if p == nil {
		return
	}
	p.stopped.Store(true)
	status := p.end()
	n.w.processorTime += p.processorTime()
	if status == HungStatus {
		n.hangDump = p.readDump()
	}
	n.forwardOutput()
	n.exitStatus = cmp.Or(reason, status)
	n.w.logEvent("%s exited: %s", n.name, n.exitStatus)

	n.run = nil
	n.timer = never
	n.inbox = nil
	if !n.poweredOff {
		n.resetConnections()
	}
	n.w.reportSilence()
	if n.command.OnExit != nil {
		n.command.OnExit(n.exitStatus)
	}
}

// resetConnections tells all other running processes that their connections to n are gone. The
// notices travel over the links, so a cut delays them.
func (n *Node) resetConnections() {
	for _, o := range n.w.nodes {
		if o != n && o.run != nil {
			n.w.send(n, newPacket(kindGone, n.w.now, o.ip))
		}
	}
}

// Kill kills the process as SIGKILL does. Its writes are preserved, but unsynced ones can still be
// lost if the next process loses power soon.
func (n *Node) Kill() {
	if n.run != nil {
		n.runLastTurn(kindKill)
		n.stop("killed")
	}
}

// Signal sends a signal that the program may handle, such as SIGTERM. It does not wait for the
// process to react.
func (n *Node) Signal(s syscall.Signal) {
	if n.run == nil {
		return
	}
	b := newPacket(kindSignal, n.w.now, n.ip)
	binary.LittleEndian.PutUint16(b[offsetPort:], uint16(s))
	n.inbox = append(n.inbox, b)
}

// CutPower kills the process as a power failure does, losing some or all unsynced writes, and
// returns the number of lost writes. Peers notice it only by a timeout, until the next Start.
//
// If a trap has already cut the power, the first call returns the number of writes lost then.
func (n *Node) CutPower() (lost int) {
	if n.run != nil {
		n.poweredOff = true
		n.lost = 0
		n.runLastTurn(kindPowerCut)
		n.stop("power lost")
	}
	lost = n.lost
	n.lost = 0
	return lost
}

// TakeLostFiles returns the sorted paths whose contents or names were reverted by the latest power
// loss, including that of a trap, and forgets them. Those in the working directory or in Dir are
// relative to it. unforgiven lists the files that have lost content only because of Config.StrictDisks.
func (n *Node) TakeLostFiles() (files, unforgiven []string) {
	relative := func(path string) string { return strings.TrimPrefix(path, n.w.cfg.Mounts.Virtual(n.dir)+"/") }
	list := func(paths string) []string { return xslices.SortedSet(xslices.Map(splitNames(paths), relative)) }
	first, second, _ := strings.Cut(n.lostPaths, "\x00\x00")
	n.lostPaths = ""
	return list(first), list(second)
}

// Pause stops the process as SIGSTOP does. Its kernel still completes handshakes, refuses
// connections to closed ports, and receives data until its buffers are full.
func (n *Node) Pause() {
	if !n.paused {
		n.paused = true
		n.post(kindStop)
	}
}

// Resume continues a paused process. Its clock jumps forward to the current time.
func (n *Node) Resume() {
	if n.paused {
		n.paused = false
		n.post(kindJump)
	}
}

// diskFlags encodes the boolean faults of the node's disk for the simulated runtime.
func diskFlags(n *Node) (all byte) {
	d := n.disk
	for i, active := range []bool{
		d.Stalls, d.Fails, d.OutOfSpace(), d.Unreadable, d.NoDescriptors, d.KeepsFailing, n.w.cfg.StrictDisks,
		d.LosesAll,
	} {
		if active {
			all |= 1 << i
		}
	}
	return all
}

// SetDisk sets the fault of the node's disk, for this process and later ones. A sync on a healthy
// disk takes 0.1 to 13 ms.
func (n *Node) SetDisk(d world.DiskFault) {
	n.disk = d
	n.post(kindDisk, append(encodeWords(uint64(d.Slow)), diskFlags(n))...)
}

// TakeAffectedCalls returns the number of system calls that faults of the disk have delayed or
// failed since it was last called.
func (n *Node) TakeAffectedCalls() (calls uint64) {
	calls = n.affectedCalls
	n.affectedCalls = 0
	return calls
}

// SlowDown sets the longest additional delay of the node's syncs, or the longest random pause of its
// goroutines. A limit of 0 restores the default. It applies to later processes too, from their second turn.
// It panics for packets, whose speed belongs to their world.Link.
func (n *Node) SlowDown(part world.SlowPart, limit time.Duration) {
	switch part {
	case world.SlowSyncs:
		n.syncDelayMax = limit
	case world.SlowGoroutines:
		n.pauseMax = limit
	default:
		panic(fmt.Sprintf("simproc: unsupported slow part %d", part))
	}
	n.sendSlowness()
}

// sendSlowness sends the arguments of SlowDown to the process.
func (n *Node) sendSlowness() {
	n.post(kindSlowness, encodeWords(uint64(n.syncDelayMax), uint64(n.pauseMax))...)
}

// SetClock sets the offset of the node's wall clock from simulated time, for this process and later
// ones.
func (n *Node) SetClock(ahead time.Duration) {
	n.clockOffset = ahead
	n.post(kindClock, encodeWords(uint64(ahead))...)
}

// Reseed resets all randomness of the process from seed.
func (n *Node) Reseed(seed uint64) { n.post(kindSeed, encodeWords(seed)...) }

// post adds a packet from the world to the next turn of the node's process, if there is one.
func (n *Node) post(kind byte, data ...byte) {
	if n.run != nil {
		n.inbox = append(n.inbox, newPacket(kind, n.w.now, n.ip, data...))
	}
}
