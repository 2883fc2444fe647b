package process

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/cespare/xxhash/v2"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/internal/sandbox"
	"ordeal/harness/simproc"
	"ordeal/harness/simproc/toolchain"
	"ordeal/world"
	"ordeal/world/nodelog"
)

// simulator performs runs in simulated time, each in its own world.
type simulator struct {
	Config
	// program is this program's simulated build, and args are the arguments that precede the flags.
	program string
	args    []string
	sandbox *sandbox.Sandbox
	// pauses is simproc.Command.GoroutinePauses for nodes.
	pauses int
}

// Files in the working directory of a simulated run.
const (
	planFile  = "plan.json"
	reportDir = "report"
	dataDir   = "data"
)

// latencies are the network latencies of consecutive seeds. Slow networks are cheaper to simulate and
// keep races open for longer, but fast ones must be covered too.
var latencies = []time.Duration{4 * time.Millisecond, 2 * time.Millisecond, 4 * time.Millisecond, time.Millisecond, 4 * time.Millisecond}

// slownessMax bounds the factor by which a system that elects slowly gets a slower network, so that its
// longer runs cost no more.
const slownessMax = 3

// overheadMax is the simulated time that a run may take in addition to its fault phase.
const overheadMax = 10 * time.Minute

// checkTimeout is the real time that the harness process may take for one turn. Its last turn checks
// the history.
const checkTimeout = 10 * time.Minute

// Run implements harness.Executor. A process can observe the name of its directory, and the
// resulting allocations affect its memory layout. For determinism, the same plan therefore always
// runs in the same directory, regardless of the output directory.
func (s *simulator) Run(ctx context.Context, t harness.Config) (*harness.Summary, error) {
	began, p := time.Now(), s.plan(t)
	plan, _ := json.Marshal(p) // cannot fail
	dir, end, err := s.createRunDir(ctx, plan)
	if err != nil {
		return nil, err
	}
	defer end()
	report := filepath.Join(dir, reportDir)
	events, err := nodelog.Create(filepath.Join(dir, harness.EventsFile), 1) // only the file is used
	if err != nil {
		return nil, err
	}
	defer events.Close()
	logEvent := func(at time.Duration, text string) { events.Add(nodelog.Line{At: world.Time(at), Text: text}) }
	slowness := min(max(1, electionMax(s.Adapter)/defaultElectionMax), slownessMax)
	world, err := simproc.New(simproc.Config{Seed: p.worldSeed(), Dir: filepath.Join(dir, "nodes"), Events: logEvent,
		Latency: latencies[p.seed()%uint64(len(latencies))] * slowness, CutsReset: p.seed()%2 == 1})
	if err != nil {
		return nil, err
	}
	defer world.Close()
	console, err := s.simulate(ctx, world, p, dir)
	if err != nil {
		return nil, err
	}
	if usage, ok := strings.CutPrefix(console, usagePrefix); ok {
		return nil, harness.Usagef("%s", usage)
	} else if console != "" {
		return nil, errors.New(console)
	}
	r, err := harness.ReadSummary(report)
	if err != nil {
		return nil, err
	}
	r.Events, r.TraceHash, r.WallS = world.Turns(), fmt.Sprintf("%016x", world.TraceHash()), time.Since(began).Seconds()
	if t.Out == "" || t.FailedOnly && r.Verdict == checker.OK {
		return r, nil
	}
	return r, errors.Join(os.Rename(filepath.Join(dir, harness.EventsFile), filepath.Join(report, harness.EventsFile)), s.copyResults(report, t, r))
}

// simulate runs the simulation to completion. If the run has no summary, simulate returns the
// reason.
func (s *simulator) simulate(ctx context.Context, world *simproc.World, p runPlan, dir string) (console string, err error) {
	host := newSimulationHost(world, s)
	host.seed = p.worldSeed()
	var out bytes.Buffer
	if err := host.harnessNode.Start(simproc.Command{Path: s.program, Args: s.args, Dir: dir, Output: &out, TurnMax: checkTimeout,
		Env: []string{simulatedVariable + "=1", "TMPDIR=" + filepath.Join(dir, dataDir)}}); err != nil {
		return "", err
	}
	ended, err := world.RunWhile(func() bool { return host.harnessNode.Up() && cmp.Or(ctx.Err(), host.hung) == nil }, p.Duration+overheadMax)
	if err := cmp.Or(ctx.Err(), host.hung); err != nil {
		return "", err
	}
	if err == nil && !ended {
		err = fmt.Errorf("simulated run did not finish within %v: %s", world.Now(), &out)
	}
	if console, ok := strings.CutSuffix(out.String(), doneLine); !ok {
		return cmp.Or(strings.TrimSpace(console), "simulated run exited without a result: "+host.harnessNode.ExitStatus()), err
	}
	return "", err
}

// createRunDir creates the run's directory and writes the plan to it. The directory is in the
// user's cache and never under the output directory, because a process can query its real path. If
// an identical run is in progress, createRunDir waits for it. Directories of killed runs were
// removed when the sandbox started.
func (s *simulator) createRunDir(ctx context.Context, plan []byte) (dir string, end func(), err error) {
	runs, err := toolchain.CacheDir("runs")
	if err != nil {
		return "", nil, err
	}
	dir = filepath.Join(runs, fmt.Sprintf("%016x", xxhash.Sum64(plan)))
	for err = os.Mkdir(dir, 0o755); errors.Is(err, os.ErrExist) && ctx.Err() == nil; err = os.Mkdir(dir, 0o755) {
		time.Sleep(runDirPollInterval)
	}
	if err != nil {
		return "", nil, err
	}
	end = func() {
		if os.RemoveAll(dir) == nil { // otherwise the sandbox removes it
			_ = s.sandbox.CancelRemoval(dir) // so that another sandbox can reuse the path
		}
	}
	return dir, end, errors.Join(s.sandbox.RemoveOnExit(dir), os.WriteFile(filepath.Join(dir, planFile), plan, 0o644),
		os.Mkdir(filepath.Join(dir, dataDir), 0o755))
}

// runDirPollInterval is the polling interval while an identical run is in progress.
const runDirPollInterval = 100 * time.Millisecond

// A run's process prints doneLine last if it has written a summary, and usagePrefix before a usage
// error.
const doneLine, usagePrefix = "done\n", "usage: "

// Placeholders in a simulated run's report, which are replaced after the run.
const (
	replayPlaceholder = "ORDEAL-REPLAY-COMMAND"
	tracePlaceholder  = "ORDEAL-TRACE-HASH"
)

// copyResults copies the run's files to the output directory.
func (s *simulator) copyResults(dir string, t harness.Config, r *harness.Summary) error {
	fill := strings.NewReplacer(replayPlaceholder, html.EscapeString(t.Replay), tracePlaceholder, r.TraceHash)
	err := harness.EditReport(dir, func(page []byte) []byte { return []byte(fill.Replace(string(page))) })
	if err := cmp.Or(err, os.Remove(filepath.Join(dir, harness.SummaryFile))); err != nil { // the driver writes the summary
		return err
	}
	return os.CopyFS(t.Out, os.DirFS(dir))
}

// simulationHost serves the requests of the harness process.
type simulationHost struct {
	*simulator
	world       *simproc.World
	nodes       []*simproc.Node // indexed by ID-1
	harnessNode *simproc.Node
	// port is the harness process's port for responses and notifications.
	port int
	// seed seeds the harness process's random numbers.
	seed uint64
	// started is set once a process has been started, and ready once the system has become ready.
	started, ready bool
	// hung describes a process that hung before the system was ready.
	hung error
}

// noteExit ends the run if a process hangs before the system is ready. Such a program cannot be
// simulated, and each restart would waste the watchdog's time again.
func (h *simulationHost) noteExit(path, status string) {
	if status == simproc.HungStatus && !h.ready {
		h.hung = fmt.Errorf("%s hung at its start, so simulated time cannot pass: add a sleep to any loop that "+
			"polls without blocking, or use -simulated=false", filepath.Base(path))
	}
}

func newSimulationHost(w *simproc.World, s *simulator) *simulationHost {
	h := &simulationHost{simulator: s, world: w}
	for _, n := range ExampleNodes(s.Adapter, s.Nodes, s.Settings) {
		h.nodes = append(h.nodes, w.AddNode(n.Name))
	}
	h.harnessNode = w.AddNode("trial")
	w.Serve(func(from *simproc.Node, port int, b []byte) {
		if from != h.harnessNode {
			return
		}
		h.port = port
		var r request
		if err := json.Unmarshal(b, &r); err != nil {
			panic(fmt.Sprintf("decode simulation request %q: %v", b, err))
		}
		a := response{ID: r.ID}
		if err := h.do(r, &a); err != nil {
			a.Err = err.Error()
		}
		h.send(a)
	})
	return h
}

func (h *simulationHost) send(r response) {
	b, _ := json.Marshal(r) // cannot fail
	h.harnessNode.Send(h.port, b)
}

// node returns the node with the given ID. Clients run on the harness's node. The IDs after those
// of the system's nodes belong to client processes, whose nodes are added on demand.
func (h *simulationHost) node(id int) *simproc.Node {
	if id == int(clientsNode) {
		return h.harnessNode
	}
	for len(h.nodes) < id {
		n := h.world.AddNode(fmt.Sprint("client-", len(h.nodes)+1))
		n.ShareLinks(h.harnessNode)
		h.nodes = append(h.nodes, n)
	}
	return h.nodes[id-1]
}

func (h *simulationHost) do(r request, a *response) error {
	switch r.Do {
	case doCount:
		a.Counts = h.world.PacketCounts()
		return nil
	case doReplaceFile:
		return os.WriteFile(r.Path, []byte(r.Args[0]), 0o644)
	case doReadFile:
		a.Output = (*simulation)(nil).readFileAt(r.Path, r.Offset)
		return nil
	case doReseed:
		h.ready = h.started // the harness reseeds before the first start, and once the system is ready
		h.harnessNode.Reseed(h.seed)
		return nil
	}
	n := h.node(r.Node)
	switch r.Do {
	case doStart:
		if err := toolchain.Check(r.Path); err != nil {
			a.Unsupported = true
			return fmt.Errorf("%w: test it in real time, with -simulated=false", err)
		}
		h.started = true
		return n.Start(simproc.Command{Path: r.Path, Args: r.Args, Env: r.Env, Dir: r.Dir, Stdio: r.Stdio, GoroutinePauses: h.pauses,
			Output: outputForwarder{h, r.Node}, OnExit: func(how string) {
				h.noteExit(r.Path, how)
				h.send(response{Node: r.Node, Ended: how})
			}})
	case doCutPower:
		a.Lost = n.CutPower()
	case doTrap:
		n.SetTrap(r.Trap)
	case doDisk:
		n.SetDisk(r.Disk)
	case doClock:
		n.SetClock(r.Ahead)
	case doLink:
		h.world.SetLink(n, h.node(r.To), r.Link)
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

// outputForwarder forwards a node's output to the harness process.
type outputForwarder struct {
	host *simulationHost
	node int
}

func (o outputForwarder) Write(b []byte) (int, error) {
	o.host.send(response{Node: o.node, Output: b})
	return len(b), nil
}
