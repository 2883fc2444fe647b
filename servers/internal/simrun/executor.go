package simrun

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/nodelog"
	"ordeal/internal/phrase"
	"ordeal/internal/sandbox"
	"ordeal/internal/secret"
	"ordeal/internal/turnlog"
	"ordeal/internal/xslices"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/setup"
	"ordeal/servers/internal/simulated"
	"ordeal/simproc"
	"ordeal/simproc/toolchain"
	"ordeal/world"
)

// Executor performs runs in simulated time, each in its own world.
type Executor struct {
	machines.Config
	// Program is the path of the guest's executable.
	Program string
	// Args holds the arguments that make that program select the same system.
	Args []string
	// FileText is the content of the file that describes the system, or "".
	FileText string
	// Sandbox removes the directory of a run that is killed.
	Sandbox *sandbox.Sandbox
	// Blocks lists the server's basic blocks if summaries must include their coverage.
	Blocks []runs.Block
	// Locations maps the paths of an earlier build's executables to where they are now.
	Locations map[string]string
}

// Files in the working directory of a simulated run.
const (
	// planFile holds the runPlan, which the host writes for the guest.
	planFile = "plan.json"
	// resultsFile holds the guestResults, which the guest writes for the host.
	resultsFile = "results.json"
	// reportDir is the guest's output directory.
	reportDir = "report"
	// dataDir is the guest's TMPDIR.
	dataDir = "data"
	// nodesDir, in dataDir, holds the directories of the nodes.
	nodesDir = "ordeal-nodes"
)

// latencies are the network latencies of consecutive seeds. Slow networks are cheaper to simulate
// and keep races open for longer, but fast ones must be covered too.
var latencies = []time.Duration{
	4 * time.Millisecond, 2 * time.Millisecond, 4 * time.Millisecond, time.Millisecond, 4 * time.Millisecond,
}

// slownessMax bounds the factor by which a system that elects slowly gets a slower network, so that
// its longer runs cost no more.
const slownessMax = 3

// overheadMax is the simulated time that a run may take in addition to its fault phase.
const overheadMax = 10 * time.Minute

// stepsElectionsMax is the number of election times by which the steps under load extend overheadMax.
const stepsElectionsMax = 200

// startsMax is the number of start limits by which a slow system extends overheadMax.
const startsMax = 6

// checkTimeout is the real time that the harness process may take for one turn. Its last turn
// checks the history.
const checkTimeout = 10 * time.Minute

// Run implements runs.Executor.
func (s *Executor) Run(ctx context.Context, c runs.Config) (*runs.Summary, error) {
	began := time.Now()
	p, err := s.plan(c)
	if err != nil {
		return nil, err
	}
	dir, end, err := s.createRunDir()
	if err != nil {
		return nil, err
	}
	defer end()
	paths := s.mount(dir, &p)
	plan, _ := json.Marshal(p) // cannot fail
	if err := cmp.Or(s.fillRunDir(dir, plan), writeKnown(dir, c)); err != nil {
		return nil, err
	}

	events, err := nodelog.Create(filepath.Join(dir, runs.EventsFile), 1) // only the file is used
	if err != nil {
		return nil, err
	}
	defer events.Close()
	in := newInspector(c.Inspection)
	w, err := s.newWorld(p, dir, paths.mounts, events, in.tap())
	if err != nil {
		return nil, err
	}
	defer w.Close()

	host, err := s.newHost(w, p, dir, c)
	if err != nil {
		return nil, err
	}
	console, err := s.simulate(ctx, c, w, host, p, paths, s.guestEnv(c, plan))
	if err := runs.CheckSpace(dir, runs.RunReserve); err != nil {
		return nil, err
	}
	if usage, ok := strings.CutPrefix(console, usagePrefix); ok && err == nil {
		return nil, runs.Usagef("%s", usage)
	}
	if errors.Is(err, simproc.ErrUnsupported) {
		return unsupportedRun(err), keepPartialResults(dir, c.Out)
	}
	if console != "" {
		err = errors.Join(err, errors.New(console))
	}
	if err != nil {
		return nil, errors.Join(err, keepPartialResults(dir, c.Out))
	}
	return s.collectResults(dir, c, w, host, in, began)
}

// collectResults returns the summary of a run that has ended, and keeps its files as c specifies. dir is
// the working directory of the run.
func (s *Executor) collectResults(
	dir string, c runs.Config, w *simproc.World, host *simulated.Host, in *inspector, began time.Time,
) (*runs.Summary, error) {
	results := filepath.Join(dir, reportDir)
	r, err := runs.ReadSummary(results)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(s.addCoverage(dir, r), addResults(host, dir, c.ListNodeEvents, r)); err != nil {
		return nil, err
	}
	// The guest cannot know these values.
	traceHash, turns := host.Trace()
	r.Events = turns
	r.Counts = map[string]uint64{"packets": w.Packets()}
	if turns > 0 { // an internal error may end the run before its trace
		r.TraceHash = fmt.Sprintf("%016x", traceHash)
	}
	r.WallS = time.Since(began).Seconds()
	r.ProcessorS = w.ProcessorTime().Seconds()
	in.warnOfMissingPackets(r)
	if c.Out == "" || (c.FailedOnly && r.Verdict == checker.OK) {
		return r, nil
	}
	if err := (turnlog.Log{Origin: r.Times.Origin, Turns: host.TurnLog()}).Write(results); err != nil {
		return nil, err
	}
	return r, keepResults(dir, c, r, func(page *report.Data) error { return in.addTo(page, host, results, r) })
}

// unsupportedRun returns the summary of a run that has ended with simproc.ErrUnsupported.
func unsupportedRun(cause error) *runs.Summary {
	reason, _, _ := strings.Cut(cause.Error(), ". It was called from")
	if frame, found := runs.BlamedFrame(cause.Error()); found {
		reason += ", but is used in " + frame.String()
	}
	s := runs.Unfinished(checker.INCONCLUSIVE, reason+"; turn it off, or test in real time with -simulated=false")
	s.Kind, s.Stack = known.KindUnsupported, cause.Error()
	return s
}

// keepResults copies the results of a run and the files of its nodes from its working directory to the
// output directory. complete adds to the report.
func keepResults(dir string, c runs.Config, r *runs.Summary, complete func(*report.Data) error) error {
	results := filepath.Join(dir, reportDir)
	renameErr := os.Rename(filepath.Join(dir, runs.EventsFile), filepath.Join(results, runs.EventsFile))
	copyErr := copyResults(results, c, r, complete)
	if c.OnlyInspects() {
		return errors.Join(renameErr, copyErr)
	}
	keepErr := harness.KeepNodeFiles(c.Out, r, harness.FilesBelow(filepath.Join(dir, dataDir, nodesDir)))
	return errors.Join(renameErr, copyErr, keepErr)
}

// guestEnv returns the environment of a run's guest, with the variables to which the system's file and the
// plan refer. The plan of a case may add secrets to those of this process.
func (s *Executor) guestEnv(c runs.Config, plan []byte) []string {
	_ = secret.Resolve(string(plan)) // the guest reports a variable that is not set
	return append(secret.Forward(s.FileText+string(plan)), simulated.Variable+"="+simulated.FormatCut(c.CutAt))
}

// newWorld returns the empty world of a plan. dir is the working directory of the run.
func (s *Executor) newWorld(
	p runPlan, dir string, mounts simproc.Mounts, events *nodelog.Writer, tap simproc.Tap,
) (*simproc.World, error) {
	logEvent := func(at time.Duration, text string) { events.Add(nodelog.Line{At: world.Time(at), Text: text}) }
	election := cmp.Or(p.Election, machines.ElectionMax(s.Adapter))
	slowness := min(max(1, election/machines.DefaultElectionMax), slownessMax)
	latency := latencies[p.seed()%uint64(len(latencies))]
	return simproc.New(simproc.Config{
		Seed:        p.worldSeed(),
		Dir:         filepath.Join(dir, "nodes"),
		Mounts:      mounts,
		Events:      logEvent,
		Latency:     latency * slowness,
		CutsReset:   p.seed()%2 == 1,
		StrictDisks: machines.HasStrictDisks(p.Seed),
		Tap:         tap,
	})
}

// keepPartialResults copies the files of a run without a result, such as its schedule and the logs of
// its nodes, from its working directory to out, unless that is "".
func keepPartialResults(dir, out string) error {
	results := filepath.Join(dir, reportDir)
	if _, err := os.Stat(results); out == "" || err != nil {
		return nil // the guest may have died before its run began
	}
	if err := os.RemoveAll(filepath.Join(results, runs.SummaryFile)); err != nil {
		return err
	}
	return replaceFiles(out, results)
}

// replaceFiles copies the files of a run from dir to out. They replace those of the same names, which a
// killed run may have left without listing them in its summary.
func replaceFiles(out, dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(out, e.Name())))
	}
	return errors.Join(err, os.CopyFS(out, os.DirFS(dir)))
}

// addResults sets r.Script and r.Times.Origin, and for a failed run r.NodeEvents if listNodeEvents is
// set. dir is the working directory of the run.
func addResults(host *simulated.Host, dir string, listNodeEvents bool, r *runs.Summary) error {
	text, err := os.ReadFile(filepath.Join(dir, resultsFile))
	if err != nil {
		return err
	}
	var results guestResults
	if err := json.Unmarshal(text, &results); err != nil {
		return err
	}
	r.Script = results.Script
	r.Times.Origin = results.Origin
	if listNodeEvents && r.Verdict == checker.FAIL {
		r.SetNodeEvents(host.NodeEvents(results.Origin))
	}
	return nil
}

// newHost adds the nodes of a plan to w, and returns their host. dir is the working directory of the run.
func (s *Executor) newHost(w *simproc.World, p runPlan, dir string, c runs.Config) (*simulated.Host, error) {
	blocksPath, err := createBlocksFile(dir)
	if err != nil {
		return nil, err
	}
	nodes := servers.ExampleNodes(s.Adapter, p.Nodes, s.Settings)
	return simulated.NewHost(w, simulated.HostConfig{
		Nodes:          xslices.Map(nodes, func(n *servers.Node) string { return n.Name }),
		Seed:           p.worldSeed(),
		Pauses:         p.RandomPauses,
		WindowMax:      windowMax(c),
		ListNodeEvents: c.ListNodeEvents,
		Inspection:     c.Inspection,
		Server:         p.ServerSettings.Bin,
		BlocksPath:     w.Mounts().Virtual(blocksPath),
	}), nil
}

// busyWindowsPerStart is the number of simproc.Windows over which a node of the setup check must
// spread as much processor time as the start limit, so a slow system gets more time per window.
const busyWindowsPerStart = 15

// windowMax returns the processor time that a node may use within one simproc.Window, or 0 for the
// generous default. Only the setup check has a tight limit, so that it quickly reports a server that
// busy-waits.
func windowMax(c runs.Config) time.Duration {
	if !setup.IsPlanned(c) {
		return 0
	}
	return max(runs.DefaultStartTimeout, c.StartTimeout) / busyWindowsPerStart
}

// simulate runs the simulation to completion, with env as the guest's environment. If the guest ends
// without a summary, console holds its output, which explains why.
func (s *Executor) simulate(
	ctx context.Context, c runs.Config, w *simproc.World, host *simulated.Host, p runPlan, paths layout, env []string,
) (console string, err error) {
	var out bytes.Buffer
	err = host.Guest().Start(simproc.Command{
		Path:    paths.guest,
		Args:    paths.args,
		Dir:     paths.dir,
		Output:  &out,
		TurnMax: checkTimeout,
		Env:     append(env, "TMPDIR="+filepath.Join(paths.dir, dataDir)),
	})
	if err != nil {
		return "", err
	}

	running := func() bool {
		return host.Guest().Up() && ctx.Err() == nil && host.Hung() == nil && host.Outside.Err(c) == nil
	}
	steps := stepsElectionsMax * max(p.Election, machines.ElectionMax(s.Adapter))
	ended, err := w.RunWhile(running, p.Duration+steps+overheadMax+startsMax*p.StartTimeout)
	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	if err := host.Outside.Err(c); err != nil {
		return "", runs.Usagef("%w", err)
	}
	if errors.Is(err, simproc.ErrRuntimeCrashed) {
		err = fmt.Errorf("%w: %w", runs.ErrInternal, err)
	}
	saved := saveDump(p.Out, host.HangDump())
	if host.Hung() != nil {
		return "", fmt.Errorf("%w\n%s%s", host.Hung(), phrase.FirstLines(host.HangDump(), dumpLinesShown), saved)
	}
	if err == nil && !ended {
		err = fmt.Errorf("simulated run did not finish within %v: %s", w.Now(), &out)
	}
	if console, ok := strings.CutSuffix(out.String(), doneLine); !ok {
		if console = strings.TrimSpace(console); console == "" && err == nil {
			console = "simulated run exited without a result: " + host.Guest().ExitStatus()
		}
		return paths.mounts.Real(console), err
	}
	return "", err
}

// dumpLinesShown is the number of lines of a goroutine dump that an error includes.
const dumpLinesShown = 14

// saveDump writes the goroutines of a hung process next to the directory of its run, which may be
// removed. It returns a sentence about the file, or "" if there is no dump or no directory.
func saveDump(runDir, dump string) string {
	if runDir == "" || dump == "" {
		return ""
	}
	path := runDir + "-goroutines.txt"
	if err := os.WriteFile(path, []byte(secret.Text(dump)), 0o644); err != nil {
		return "the goroutines were not saved: " + err.Error()
	}
	return "all goroutines are in " + path
}

// createRunDir creates the run's directory in the user's cache, and returns a function that removes it.
func (s *Executor) createRunDir() (dir string, end func(), err error) {
	runs, err := toolchain.CacheDir("runs")
	if err != nil {
		return "", nil, err
	}
	dir, err = os.MkdirTemp(runs, "")
	if err != nil {
		return "", nil, err
	}

	end = func() {
		if err := os.RemoveAll(dir); err != nil {
			return // the sandbox removes it
		}
		_ = s.Sandbox.CancelRemoval(dir) // so that another sandbox can reuse the path
	}
	if err := s.Sandbox.RemoveOnExit(dir); err != nil {
		end()
		return "", nil, err
	}
	return dir, end, nil
}

// fillRunDir writes the files that the guest needs.
func (s *Executor) fillRunDir(dir string, plan []byte) error {
	return errors.Join(
		os.WriteFile(filepath.Join(dir, planFile), plan, 0o644),
		os.WriteFile(filepath.Join(dir, simulated.SystemFile), []byte(s.FileText), 0o600),
		os.Mkdir(filepath.Join(dir, dataDir), 0o755),
	)
}

// copyResults completes the report, whose replay command and trace hash the run could not know, and
// copies the run's files to the output directory. complete adds to the report.
func copyResults(dir string, c runs.Config, r *runs.Summary, complete func(*report.Data) error) error {
	var completeErr error
	update := runs.UpdateReport
	if c.DeferReport {
		update = runs.UpdateReportData
	}
	err := update(dir, func(page *report.Data) {
		completeErr = complete(page)
		page.System = c.Subject.String()
		page.Replay = c.Replay
		page.Reproduction = c.Reproduction()
		page.Events = r.Events
		page.TraceHash = r.TraceHash
	})
	if err := errors.Join(err, completeErr); err != nil {
		return err
	}
	// The searcher writes the summary, with the values that the guest could not know.
	if err := os.Remove(filepath.Join(dir, runs.SummaryFile)); err != nil {
		return err
	}
	return replaceFiles(c.Out, dir)
}
