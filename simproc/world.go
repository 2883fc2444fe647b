package simproc

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"ordeal/internal/cputime"
	"ordeal/internal/heap"
	"ordeal/internal/turnlog"
	"ordeal/world"
)

const (
	// epoch is the Unix time at which each simulation begins, in nanoseconds.
	epoch = int64(1_800_000_000e9)
	// jitterMax is the maximum additional latency on a healthy link.
	jitterMax = int64(time.Millisecond)
	// never is a time that is never reached.
	never = int64(1 << 62)
)

// Config configures a World.
type Config struct {
	// Seed determines all random choices.
	Seed uint64
	// Dir is the parent of the nodes' directories, which are removed by Close. It is required.
	Dir string
	// Mounts lists at most 64 directories whose real paths the processes do not see. The first should
	// contain Dir. Commands and traps must use the virtual paths.
	Mounts Mounts
	// Events, if not nil, is called with a description of each node or link event and its simulated
	// time.
	Events func(at time.Duration, text string)
	// TurnMax is the processor time that a process may use in one turn, and the real time for which
	// it may be blocked, before it counts as hung. Waiting for a processor or for the disk does not
	// count. The default is 30 s.
	TurnMax time.Duration
	// Latency is the minimum packet latency, 1 ms by default. It is also the simulated time that a
	// turn covers, so a longer latency needs fewer turns.
	Latency time.Duration
	// CutsReset resets the connections of a link when its cut ends, as a firewall does that has lost
	// their state. Otherwise those that have not timed out deliver all data that was sent in the
	// meantime. TCP's default timeouts outlast most cuts, so a node would rarely miss a message.
	CutsReset bool
	// StrictDisks makes the disks like ext4 with the option noauto_da_alloc: a rename over another file, or
	// a truncation to zero, can become durable before the file's unsynced content.
	StrictDisks bool
	// Tap, if not nil, observes the packets.
	Tap Tap
}

// turnMaxDefault is a generous limit for one turn on a slow machine.
const turnMaxDefault = 30 * time.Second

// World is a simulated network of nodes and their processes. It is not safe for concurrent use.
type World struct {
	cfg Config
	// rng makes all random choices of the world, including the seeds of the processes.
	rng *rand.Rand
	// now is the simulated Unix time in nanoseconds, like all times of type int64.
	now int64
	// window numbers the current Window, for the watchdogs, which run on other goroutines.
	window atomic.Uint64
	// nodes holds the nodes in the order in which they were added, which is the order of their
	// turns.
	nodes []*Node
	byIP  map[[4]byte]*Node
	// queue holds the packets in flight by their arrival time.
	queue heap.Heap[int64, packet]
	// sent is the sequence number of the latest packet.
	sent uint64
	// links holds the paths that were used or configured.
	links map[path]*link
	// dialed holds the ports of each connection so far, as its dialer sees them.
	dialed map[uint64]world.Ports
	// serve is the handler that Serve has registered, or nil.
	serve func(from *Node, port int, request []byte)
	// scheduledCalls holds the pending calls of Before.
	scheduledCalls []scheduledCall
	// trace hashes the reports of all processes.
	trace *xxhash.Digest
	// turnLog holds the result of TurnLog.
	turnLog []turnlog.Turn
	// turns counts the turns of all processes.
	turns uint64
	// processorTime holds the result of ProcessorTime.
	processorTime time.Duration
	// turn is the reusable buffer in which startTurn encodes a turn.
	turn []byte
	// buf is the reusable buffer through which forwardOutput copies.
	buf [1 << 14]byte
	// core is the CPU core on which the turns run.
	core core
	// err is the error that invalidated the simulation, such as the use of an unsupported
	// feature.
	err error
}

// New returns a world without nodes. The caller must close it.
func New(cfg Config) (*World, error) {
	if cfg.Dir == "" {
		return nil, errors.New("invalid config: missing Dir")
	}
	if cfg.Latency < 0 {
		return nil, fmt.Errorf("invalid config: negative Latency %v", cfg.Latency)
	}
	if len(cfg.Mounts) > mountsMax {
		return nil, fmt.Errorf("invalid config: %d Mounts (limit %d)", len(cfg.Mounts), mountsMax)
	}
	if err := Supported(); err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(cfg.Dir) // processes have other working directories
	if err != nil {
		return nil, fmt.Errorf("create node directory: %w", err)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("create node directory: %w", err)
	}
	cfg.Dir = dir
	cfg.TurnMax = cmp.Or(cfg.TurnMax, turnMaxDefault)
	cfg.Latency = cmp.Or(cfg.Latency, time.Millisecond)
	return &World{
		cfg:    cfg,
		rng:    rand.New(rand.NewPCG(cfg.Seed, 0)),
		now:    epoch,
		trace:  xxhash.New(),
		byIP:   map[[4]byte]*Node{},
		links:  map[path]*link{},
		dialed: map[uint64]world.Ports{},
		core:   newCore(),
	}, nil
}

// Now returns the simulated time since the start.
func (w *World) Now() time.Duration { return time.Duration(w.now - epoch) }

// Mounts returns Config.Mounts.
func (w *World) Mounts() Mounts { return w.cfg.Mounts }

// TraceHash returns a hash of all packets with their times, and of the processes' random state.
func (w *World) TraceHash() uint64 { return w.trace.Sum64() }

// TurnLog returns a description of each of the first turns, in which two runs can be compared. Later
// turns do not change the result.
func (w *World) TurnLog() []turnlog.Turn { return w.turnLog }

// Turns returns the total number of turns executed.
func (w *World) Turns() uint64 { return w.turns }

// Packets returns the total number of packets sent.
func (w *World) Packets() uint64 { return w.sent }

// ProcessorTime returns the processor time of the processes that have ended, and of the world's own
// work between their turns.
func (w *World) ProcessorTime() time.Duration { return w.processorTime }

// Run advances simulated time by d.
func (w *World) Run(d time.Duration) error {
	_, err := w.RunWhile(func() bool { return true }, d)
	return err
}

// RunWhile advances simulated time while cond holds, for at most limit, and reports whether cond
// stopped holding. After an error, the simulation cannot continue.
func (w *World) RunWhile(cond func() bool, limit time.Duration) (bool, error) {
	leave := w.core.enter()
	defer leave()
	before := cputime.Thread()
	defer func() { w.processorTime += cputime.Thread() - before }()
	end := w.now + int64(limit)
	for w.err == nil {
		if !cond() {
			return true, nil
		}
		if w.now >= end {
			return false, nil
		}
		w.step(end)
	}
	return false, w.err
}

// Close kills all processes and removes their files.
func (w *World) Close() error {
	defer w.core.release()
	var errs []error
	for _, n := range w.nodes {
		n.stop("the simulation is over")
		errs = append(errs, n.close())
	}
	errs = append(errs, os.RemoveAll(w.hostsPath()))
	return errors.Join(errs...)
}

// hostsPath returns the path of the file that nodes see as /etc/hosts.
func (w *World) hostsPath() string { return filepath.Join(w.cfg.Dir, "hosts") }

// step runs one turn of every process that has work within the minimum packet latency. It skips
// idle time.
func (w *World) step(limit int64) {
	// Advance to the earliest timer or packet.
	next := limit
	for _, n := range w.nodes {
		next = min(next, n.timer)
		if len(n.inbox) > 0 {
			next = w.now
		}
	}
	if len(w.queue) > 0 {
		next = min(next, w.queue[0].Key)
	}
	w.now = max(w.now, next)
	w.window.Store(uint64(w.Now() / Window))

	// A packet that is sent in this turn arrives after until, so the processes are independent.
	// Their reports are read in the order of the nodes, whichever finishes first.
	until := w.now + int64(w.cfg.Latency) - 1
	w.runDueCalls(until)
	if w.err != nil {
		return // a process may still be held
	}
	for len(w.queue) > 0 && w.queue[0].Key <= until {
		w.deliver(w.queue.Pop())
	}
	var busy []*Node
	for _, n := range w.nodes {
		hasWork := len(n.inbox) > 0 || n.timer <= until
		if n.run != nil && hasWork {
			n.startTurn(until)
			busy = append(busy, n)
		}
	}
	for _, n := range busy { // the turns run in parallel
		n.finishTurn()
	}
	w.now = until + 1
}

// logEvent passes an event to Config.Events, if that is set.
func (w *World) logEvent(format string, args ...any) {
	if w.cfg.Events != nil {
		w.cfg.Events(w.Now(), fmt.Sprintf(format, args...))
	}
}

// Serve registers a handler for the datagrams that processes send to HostAddr, through which a
// simulation-aware program can control the simulation. serve is called between turns. It may use
// the world, except for Run and Close, and responds with Node.Send.
func (w *World) Serve(serve func(from *Node, port int, request []byte)) { w.serve = serve }
