package simproc

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/cespare/xxhash/v2"

	"ordeal/world"
	"ordeal/world/heap"
)

const (
	// epoch is the Unix time at which each simulation begins, in nanoseconds.
	epoch = int64(1_800_000_000e9)
	// latencyMin is the least time that a packet takes: so long processes may run without hearing of each other.
	latencyMin = int64(time.Millisecond)
	// jitterMax is how much longer a packet takes on a good link.
	jitterMax = int64(time.Millisecond)
	// never is a time that does not come.
	never = int64(1 << 62)
)

// Config says how a World is.
type Config struct {
	// Seed decides everything.
	Seed uint64
	// Dir is a folder on a disk for nodes' files. Each node has one below it, which goes with the world.
	Dir string
	// Events, if not nil, hears in words what happens to nodes, with the time since the beginning.
	Events func(at time.Duration, text string)
	// TurnMax is how much real time a process may take for a turn until it is taken for hung; default 30 s.
	TurnMax time.Duration
}

// turnMaxDefault is far more than a turn of a simulated millisecond takes on a busy machine.
const turnMaxDefault = 30 * time.Second

// World is a simulated network with the processes on its nodes. Only one goroutine may use it.
type World struct {
	cfg    Config
	rng    *rand.Rand
	now    int64
	nodes  []*Node
	byIP   map[[4]byte]*Node
	queue  heap.Heap[int64, packet]
	sent   uint64
	links  map[path]*link
	counts world.LinkEffects
	serve  func(from *Node, port int, request []byte)
	trace  *xxhash.Digest
	turns  uint64
	// turn and buf are used again and again, for what a process gets and what it has printed.
	turn     []byte
	buf      [1 << 14]byte
	watchdog *watchdog
	core     core
	// failed is what made the simulation worthless, such as a process that asked for what is not simulated.
	failed error
}

// New returns a world without nodes. It has to be closed.
func New(cfg Config) (*World, error) {
	if cfg.Dir == "" {
		return nil, errors.New("a simulated world needs a folder for the files of its nodes")
	}
	if err := supported(); err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(cfg.Dir) // processes run in folders of their own
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return nil, fmt.Errorf("make a folder for the files of nodes: %w", err)
	}
	cfg.Dir = dir
	cfg.TurnMax = cmp.Or(cfg.TurnMax, turnMaxDefault)
	w := &World{
		cfg: cfg, rng: rand.New(rand.NewPCG(cfg.Seed, 0)), now: epoch, trace: xxhash.New(),
		byIP: map[[4]byte]*Node{}, links: map[path]*link{}, watchdog: newWatchdog(), core: newCore(),
	}
	return w, nil
}

// Now is the simulated time since the beginning.
func (w *World) Now() time.Duration { return time.Duration(w.now - epoch) }

// TraceHash stands for all that processes have sent, with its times, and for all chance that they have drawn.
func (w *World) TraceHash() uint64 { return w.trace.Sum64() }

// Turns is how many turns processes have had.
func (w *World) Turns() uint64 { return w.turns }

// Run lets simulated time pass.
func (w *World) Run(d time.Duration) error {
	_, err := w.RunWhile(func() bool { return true }, d)
	return err
}

// RunWhile lets simulated time pass while cond holds, for at most limit, and says whether cond stopped holding. An error
// says that the simulation can't go on.
func (w *World) RunWhile(cond func() bool, limit time.Duration) (bool, error) {
	defer w.core.enter()()
	for end := w.now + int64(limit); w.failed == nil; {
		if !cond() {
			return true, nil
		}
		if w.now >= end {
			return false, nil
		}
		w.window(end)
	}
	return false, w.failed
}

// Close ends all processes and removes their files.
func (w *World) Close() error {
	w.watchdog.stop()
	defer w.core.release()
	var errs []error
	for _, n := range w.nodes {
		n.stop("the simulation is over")
		errs = append(errs, n.close())
	}
	errs = append(errs, os.RemoveAll(w.hosts()))
	return errors.Join(errs...)
}

// hosts is the file with the names of all nodes, which they see as /etc/hosts.
func (w *World) hosts() string { return filepath.Join(w.cfg.Dir, "hosts") }

// window gives a turn to each process that has something to do before a packet sent from now on can arrive. Time that
// nobody needs is skipped.
func (w *World) window(limit int64) {
	next := limit
	for _, n := range w.nodes {
		if n.paused {
			continue
		}
		if next = min(next, n.timer); len(n.inbox) > 0 {
			next = w.now
		}
	}
	if len(w.queue) > 0 {
		next = min(next, w.queue[0].Key)
	}
	w.now = max(w.now, next)
	until := w.now + latencyMin - 1
	for len(w.queue) > 0 && w.queue[0].Key <= until {
		w.deliver(w.queue.Pop())
	}
	var busy []*Node
	for _, n := range w.nodes {
		if n.run != nil && !n.paused && (len(n.inbox) > 0 || n.timer <= until) {
			n.giveTurn(until)
			busy = append(busy, n)
		}
	}
	for _, n := range busy { // meanwhile they run at the same time
		n.takeReport()
	}
	w.now = until + 1
}

func (w *World) say(format string, args ...any) {
	if w.cfg.Events != nil {
		w.cfg.Events(w.Now(), fmt.Sprintf(format, args...))
	}
}

// Serve hands over the datagrams that processes send to HostAddr: so a program that knows that it is simulated can ask for
// what only the simulation can do. serve is called between turns. It may use the world but for Run and Close, and answers
// with Node.Tell.
func (w *World) Serve(serve func(from *Node, port int, request []byte)) { w.serve = serve }
