package simulated

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"ordeal/harness/runs"
	"ordeal/internal/turnlog"
	"ordeal/servers/internal/build"
	"ordeal/servers/internal/network"
	"ordeal/servers/internal/outside"
	"ordeal/servers/internal/serverlog"
	"ordeal/simproc"
	"ordeal/simproc/toolchain"
	"ordeal/world"
)

// HostConfig specifies the host of one run.
type HostConfig struct {
	// Nodes lists the names of the system's nodes, in the order of their IDs.
	Nodes []string
	// Seed seeds the harness process's random numbers, and the policies of the nodes' processes.
	Seed uint64
	// Pauses gives each process of a node a random simproc.Policy.
	Pauses bool
	// WindowMax is simproc.Command.WindowMax for nodes. If it is set, any hang ends the run.
	WindowMax time.Duration
	// ListNodeEvents is the run's runs.Config.ListNodeEvents.
	ListNodeEvents bool
	// Inspection is the run's runs.Config.Inspection.
	Inspection *runs.Inspection
	// Server is the virtual path of the executable whose processes record the blocks that they enter,
	// and BlocksPath that of the file in which they do so.
	Server, BlocksPath string
}

// Host serves the requests of the harness process.
//
// The world calls it between turns, while all processes are stopped, so it needs no lock.
type Host struct {
	cfg   HostConfig
	world *simproc.World
	// nodes is indexed by ID-1. The nodes of client processes follow those of the system.
	nodes []*simproc.Node
	// harnessNode runs the harness process, and thereby the clients.
	harnessNode *simproc.Node
	// sites holds the links of single clients, by their IDs in package network.
	sites map[int]*simproc.Node
	// port is the harness process's port for responses and notifications.
	port int
	// delays holds the latest delays of the system's nodes if cfg.ListNodeEvents is set.
	delays []nodeDelay
	// starts counts the processes of each node, by its ID.
	starts map[int]uint64
	// chosenPauses holds the pauses that the harness process has added, by node ID.
	chosenPauses map[int][]world.GoroutinePause
	// holds lists the holds of goroutines that have not been ended, oldest first.
	holds []*hold
	// packages is shared by their finders.
	packages concurrentPackages
	// startedAt holds the start of each node's latest process, by node ID.
	startedAt map[int]time.Duration
	// started is set once a process of the system has been started.
	started bool
	// ready is set once the system has become ready.
	ready bool
	// hung describes a process that hung before the system was ready.
	hung error
	// dump holds the goroutines of the first process that hung.
	dump string
	// holding is set while the processes that runs.Hold selects must wait for a debugger.
	holding bool
	// goroutines holds the result of Goroutines.
	goroutines []runs.GoroutineDump
	// traceHash and turns are those of the world at the request doEndTrace.
	traceHash, turns uint64
	// turnLog is the world's log at the same request.
	turnLog []turnlog.Turn
	// Outside detects the data that the system's nodes keep outside their directories.
	Outside outside.Files
}

// NewHost adds the system's nodes to w in ID order, followed by the node of the harness.
// simproc.IP then gives each node's address by its ID.
func NewHost(w *simproc.World, cfg HostConfig) *Host {
	h := &Host{cfg: cfg, world: w, sites: map[int]*simproc.Node{}, chosenPauses: map[int][]world.GoroutinePause{}}
	h.packages = concurrentPackages{}
	h.starts = map[int]uint64{}
	h.startedAt = map[int]time.Duration{}
	for _, name := range cfg.Nodes {
		h.nodes = append(h.nodes, w.AddNode(name))
	}
	h.harnessNode = w.AddNode("trial")
	if cfg.Inspection != nil {
		h.inspect(cfg.Inspection)
	}
	w.Serve(func(from *simproc.Node, port int, b []byte) {
		if from != h.harnessNode {
			return
		}
		h.port = port
		var r request
		if err := json.Unmarshal(b, &r); err != nil {
			panic(fmt.Sprintf("decode simulation request %q: %v", b, err))
		}
		resp := response{ID: r.ID}
		if err := h.do(r, &resp); err != nil {
			resp.Err = err.Error()
		}
		h.send(resp)
	})
	return h
}

// Guest returns the node on which the caller must start the harness process.
func (h *Host) Guest() *simproc.Node { return h.harnessNode }

// Hung returns an error if a process has hung before the system was ready, which must end the run.
func (h *Host) Hung() error { return h.hung }

// HangDump returns the goroutines of the first process that has hung, or "".
func (h *Host) HangDump() string { return h.dump }

// Trace returns the hash and the number of turns of the world when the guest ended its trace, or zeros if
// it has not.
func (h *Host) Trace() (hash, turns uint64) { return h.traceHash, h.turns }

// TurnLog returns the log of those turns.
func (h *Host) TurnLog() []turnlog.Turn { return h.turnLog }

// NodeEvents returns the latest delays of an observed run. origin is the start of the run's clock on that
// of the world.
func (h *Host) NodeEvents(origin time.Duration) []runs.NodeEvent {
	return nodeEventsOf(h.delays, origin)
}

// noteExit ends the run if a process hangs before the system is ready. Such a program cannot be
// simulated, and each restart would waste the watchdog's time again.
func (h *Host) noteExit(path, status string) {
	if status != simproc.HungStatus || (h.ready && h.cfg.WindowMax == 0) || h.hung != nil {
		return
	}
	place := ""
	if frame, found := runs.BlamedFrame(h.dump); found {
		place = " in " + frame.String()
	}
	h.hung = fmt.Errorf("%s hung%s, so simulated time cannot pass: it polls without blocking, or waits for "+
		"something that is not simulated; if it merely computes for long, raise start_timeout",
		filepath.Base(path), place)
}

// send sends a response or a notification to the harness process.
func (h *Host) send(r response) {
	b, _ := json.Marshal(r) // cannot fail
	h.harnessNode.Send(h.port, b)
}

// node returns the node with the given ID. Clients run on the harness's node. The IDs after those
// of the system's nodes belong to client processes, whose nodes are added on demand.
func (h *Host) node(id int) *simproc.Node {
	if id == network.Clients {
		return h.harnessNode
	}
	for len(h.nodes) < id {
		h.nodes = append(h.nodes, h.world.AddNode(fmt.Sprint("client-", len(h.nodes)+1)))
	}
	return h.nodes[id-1]
}

// site returns the end of a link, given its ID in package network.
func (h *Host) site(id int) *simproc.Node {
	if id <= network.Clients {
		return h.node(id)
	}
	if h.sites[id] == nil {
		h.sites[id] = h.world.NewSite(fmt.Sprint("c", id-network.Client(0)))
	}
	return h.sites[id]
}

// do performs a request, and stores its results in resp.
func (h *Host) do(r request, resp *response) error {
	switch r.Do {
	case doCount:
		resp.Counts = h.world.PacketCounts(h.site(r.Node), h.site(r.To))
		return nil
	case doLink:
		h.world.SetLink(h.site(r.Node), h.site(r.To), r.Link)
		return nil
	case doHold:
		return h.addHold(*r.Hold)
	case doEndHold:
		h.endHold(r.Hold.ID)
		return nil
	case doReplaceFile:
		return os.WriteFile(h.world.Mounts().Real(r.Path), []byte(r.Args[0]), 0o644)
	case doReadFile:
		resp.Output = serverlog.ReadPart(h.world.Mounts().Real(r.Path), r.Offset, io.SeekStart, ReadMax)
		return nil
	case doEndTrace:
		h.traceHash = h.world.TraceHash()
		h.turns = h.world.Turns()
		h.turnLog = h.world.TurnLog()
		return nil
	case doReseed:
		h.ready = h.started // the harness reseeds before the first start, and once the system is ready
		h.harnessNode.Reseed(h.cfg.Seed)
		return nil
	}
	return h.doOnNode(r, resp)
}

// doOnNode performs a request that applies to the node r.Node.
func (h *Host) doOnNode(r request, resp *response) error {
	n := h.node(r.Node)
	switch r.Do {
	case doStart:
		return h.start(n, r, resp)
	case doCutPower:
		resp.Lost = n.CutPower()
		resp.LostFiles, resp.Unforgiven = n.TakeLostFiles()
	case doErrorTrap:
		n.SetErrorTrap(r.ErrorTrap)
	case doTrap:
		n.SetTrap(r.Trap)
	case doUsage:
		n.RequestUsage()
	case doAddPause:
		h.addPause(r.Node, r.Pause)
	case doRemovePause:
		h.removePause(r.Node, r.Pause)
	case doDisk:
		n.SetDisk(r.Disk)
	case doCountCalls:
		resp.AffectedCalls = n.TakeAffectedCalls()
	case doSlowDown:
		n.SlowDown(r.Part, r.Limit)
	case doClock:
		n.SetClock(r.Ahead)
	case doSignal:
		switch s := syscall.Signal(r.Signal); s {
		case syscall.SIGKILL:
			n.Kill()
		case syscall.SIGSTOP:
			n.Pause()
		case syscall.SIGCONT:
			n.Resume()
		default:
			n.Signal(s)
		}
	default:
		return fmt.Errorf("unknown simulation request %s", r.Do)
	}
	return nil
}

// start performs the request doStart.
func (h *Host) start(n *simproc.Node, r request, resp *response) error {
	if err := toolchain.Check(h.world.Mounts().Real(r.Path)); err != nil {
		resp.Unsupported = true
		return fmt.Errorf("%w: test it in real time, with -simulated=false", err)
	}
	h.started = true
	h.startedAt[r.Node] = h.world.Now()
	if r.Site != 0 {
		n.ShareLinks(h.site(r.Site))
	}
	if r.Path == h.cfg.Server { // another version numbers its blocks differently
		r.Env = append(r.Env, build.BlocksVariable+"="+h.cfg.BlocksPath)
	}
	var onFileAccess func(simproc.FileAccess)
	if r.DataDir != "" {
		onFileAccess = h.Outside.Incarnation(h.world.Mounts().Real(r.DataDir))
	}
	return n.Start(simproc.Command{
		Path:             r.Path,
		Args:             r.Args,
		Env:              r.Env,
		Dir:              r.Dir,
		DataDir:          r.DataDir,
		OnFileAccess:     onFileAccess,
		Stdio:            r.Stdio,
		WindowMax:        h.cfg.WindowMax,
		Policy:           h.nextPolicy(r.Node),
		Output:           outputForwarder{host: h, node: r.Node},
		ReportsAllDelays: h.cfg.ListNodeEvents && r.Stdio == "",
		OnDelay:          func(d simproc.Delay) { h.noteDelay(r.Node, d) },
		OnHold:           func(location string) { h.send(response{Node: r.Node, Held: location}) },
		OnUsage:          func(u simproc.Usage) { h.send(response{Node: r.Node, Usage: &u}) },
		OnFileError:      func(location string) { h.send(response{Node: r.Node, FileError: location}) },
		Attach:           h.nextAttacher(n),
		OnExit: func(status string) {
			h.dump = cmp.Or(h.dump, n.HangDump())
			h.noteExit(r.Path, status)
			h.send(response{Node: r.Node, Ended: status})
		},
	})
}

// outputForwarder forwards a node's output to the harness process.
type outputForwarder struct {
	host *Host
	node int
}

func (o outputForwarder) Write(b []byte) (int, error) {
	o.host.send(response{Node: o.node, Output: b})
	return len(b), nil
}
