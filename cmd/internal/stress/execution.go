package stress

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/gofrs/flock"

	"ordeal/harness/runs"
	"ordeal/internal/nodelog"
	"ordeal/internal/xslices"
	"ordeal/simproc"
	"ordeal/simproc/toolchain"
)

const (
	// turnLength is the simulated time of one turn, and the precision of the times in the log.
	turnLength = 2 * time.Millisecond
	// spinMax is the processor time for which a test may compute while no simulated time passes.
	spinMax = 5 * time.Second
	// creepMax is the processor time that it may use within one simproc.Window.
	creepMax = 2 * time.Minute
	// raceSlowdown multiplies both with the race detector.
	raceSlowdown = 4
	// aftermathMax is the simulated time for which a test or a subtest may continue once its verdict is certain.
	aftermathMax = time.Minute
	// clockOffsetMax bounds the random offset of the wall clock, which would otherwise start at a full second.
	clockOffsetMax = time.Hour
)

// An execution is one simulated process that runs a test.
type execution struct {
	runs.Config
	options
	program
	// inherited and unknown are the results of inheritedBy.
	inherited variables
	unknown   []string
	// omitted holds the tests and subtests that are skipped because they are unsupported.
	omitted []omission
	// stalls is simproc.Standalone.Stalls.
	stalls []simproc.Stall
	// horizon, if not 0, is the time by which a failure is expected. The execution then ends at that time or at
	// its decisive failure, unless it may have to remove shared files.
	horizon time.Duration
	// confined is simproc.Standalone.Confined.
	confined bool
	// turnMax is simproc.Config.TurnMax, without the race detector.
	turnMax time.Duration
}

// nameHash returns a hash of the test's name, so that one seed gives each test other choices.
func (x execution) nameHash() uint64 {
	return xxhash.Sum64String(x.GoTest.Package + "." + x.GoTest.Name)
}

// policy returns the policy of the process. The attempts of a case differ only in their second seeds. Half of them
// keep the policy that has found the failure, and the others notice a change that has merely moved it to another.
func (x execution) policy() simproc.Policy {
	seed := x.Seed
	if x.SecondSeed%2 == 1 {
		seed = runs.WorldSeed(x.Seed, x.SecondSeed)
	}
	return simproc.RandomPolicy(rand.New(rand.NewPCG(x.nameHash(), seed)), x.stall)
}

// perform runs the test to its end. The error is that of ctx, of a debugger or of the simulation itself.
func (x execution) perform(ctx context.Context) (_ *record, err error) {
	seed := rand.NewPCG(runs.WorldSeed(x.Seed, x.SecondSeed), x.nameHash()).Uint64()
	dir, release, err := acquireDir(ctx, seed)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, release()) }()
	mounts, virtual := x.mount(dir, x.GoTest.RealPaths)
	w, err := simproc.New(simproc.Config{Seed: seed, Dir: dir, Mounts: mounts, Latency: turnLength})
	if err != nil {
		return nil, err
	}
	n := w.AddNode(runs.TestNode)
	n.SetClock(time.Duration(seed % uint64(clockOffsetMax)))

	r := &record{
		notices: map[simproc.NoticeKind]simproc.Notice{},
		wanted:  x.GoTest.Failure,
		skipped: map[string]string{},
		output:  output{now: w.Now},
	}
	command := x.command(virtual, r)
	command.Attach = x.scheduleHold(w, n)
	if err = n.Start(command); err == nil {
		err = x.await(ctx, w, n, r)
	}
	r.status = n.ExitStatus()
	r.elapsed = max(w.Now(), r.notices[simproc.Exiting].At, time.Nanosecond)
	_ = w.Close() // release removes the files that it cannot
	r.processorTime, r.turns, r.traceHash = w.ProcessorTime(), w.Turns(), w.TraceHash()
	// A short test ends within one turn, of which the world sees only the number of random draws.
	r.traceHash ^= uint64(r.notices[simproc.Exiting].At)
	r.turnLog = w.TurnLog()
	if errors.Is(err, simproc.ErrRuntimeCrashed) {
		err = fmt.Errorf("%w: %w", runs.ErrInternal, err)
	}
	return r, cmp.Or(ctx.Err(), runs.CheckSpace(dir, runs.RunReserve), err)
}

// command returns the command of the process, which writes to r.
func (x execution) command(virtual program, r *record) simproc.Command {
	slowdown := time.Duration(1)
	if x.race {
		slowdown = raceSlowdown
	}
	own := []string{"HOME=" + virtual.home, simproc.OmitTests(xslices.Map(x.omitted, omission.name))}
	standalone := simproc.Standalone{
		Confined: x.confined, OnNotice: r.add, Stalls: x.stalls, Inherited: x.inherited.list(),
	}
	return simproc.Command{
		Path:       virtual.file,
		Args:       x.args(x.GoTest),
		Env:        slices.Concat(own, virtual.roots.Environment(), x.environment()),
		Dir:        virtual.dir,
		Output:     &r.output,
		TurnMax:    slowdown * x.turnMax,
		WindowMax:  slowdown * creepMax,
		Policy:     x.policy(),
		Standalone: &standalone,
	}
}

// await advances the world until the process has ended or has had its time, and sets r.goroutines.
func (x execution) await(ctx context.Context, w *simproc.World, n *simproc.Node, r *record) (err error) {
	continues := func() bool {
		latest := r.notices[simproc.Unsupported]
		if latest.Kind == 0 && len(r.failures) > 0 && !r.hasMovedOn {
			latest = r.failures[len(r.failures)-1]
		}
		isOver := latest.Kind != 0 && w.Now() > latest.At+aftermathMax
		if x.horizon != 0 && x.confined {
			isOver = w.Now() > x.horizon || loggedFailure.MatchString(r.decisive.Stack)
		}
		return n.Up() && ctx.Err() == nil && !isOver
	}
	timeLeft := func() time.Duration { return r.testStartedAt + x.timeout - w.Now() } // each test gets the whole timeout
	for continues() && timeLeft() > 0 {
		if _, err := w.RunWhile(continues, timeLeft()); err != nil {
			return err
		}
	}
	// The clock of an idle process lags, so its goroutines would not seem to have waited. Resuming it updates that clock.
	n.Pause()
	n.Resume()
	if _, err := w.RunWhile(n.Up, 2*turnLength); err != nil {
		return err
	}
	r.goroutines = n.HangDump()
	if n.CanInspect() {
		r.goroutines, err = n.Goroutines()
	} else {
		_, err = w.RunWhile(n.Up, turnLength) // the process may have begun to exit in its last turn
	}
	return err
}

// scheduleHold makes the process wait for the debugger of an inspection, if there is one. It returns
// simproc.Command.Attach.
func (x execution) scheduleHold(w *simproc.World, n *simproc.Node) simproc.Attacher {
	in := x.Inspection
	if in == nil || in.Hold == nil {
		return nil
	}
	attach := func(pid int) error {
		return in.Attach(runs.HeldProcess{
			PID:        pid,
			Node:       n.Name(),
			Origin:     simproc.Origin(in.Origin),
			Entries:    []string{simproc.HeldFunction},
			SourceDirs: toolchain.SourceDirs(x.file),
		})
	}
	if in.Hold.At == 0 {
		return attach
	}
	w.Before(time.Duration(in.Hold.At), func() {
		if n.CanInspect() {
			n.Hold(attach)
		}
	})
	return nil
}

const (
	// dirsMax is the number of directories among which the seed of an execution chooses.
	dirsMax = 1 << 12
	// dirPollInterval is the polling interval while another execution has the directory.
	dirPollInterval = 10 * time.Millisecond
)

// acquireDir returns an empty directory for the world with a seed, and a function that removes it. The names are
// reused, so the files of killed searches do not accumulate.
func acquireDir(ctx context.Context, seed uint64) (dir string, release func() error, err error) {
	parent, err := toolchain.CacheDir("tmp")
	if err != nil {
		return "", nil, err
	}
	dir = filepath.Join(parent, fmt.Sprintf("%03x", seed%dirsMax))
	lock := flock.New(dir + ".lock")
	if _, err := lock.TryLockContext(ctx, dirPollInterval); err != nil {
		return "", nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	if err := removeTree(dir); err != nil { // a killed search leaves its files
		return "", nil, errors.Join(err, lock.Close())
	}
	return dir, func() error { return errors.Join(removeTree(dir), lock.Close()) }, nil
}

// removeTree removes a directory, even if a test has made parts of it read-only.
func removeTree(dir string) error {
	if err := os.RemoveAll(dir); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error { // RemoveAll reports any problem
		if err == nil && entry.IsDir() {
			err = os.Chmod(path, 0o700)
		}
		return err
	})
	return os.RemoveAll(dir)
}

// outputMax bounds the output that is kept, in bytes. Beyond it, the middle half is dropped.
const outputMax = 128 << 20

// output holds what a process has printed. Each line begins with its time, as in the log of any node.
type output struct {
	now  func() time.Duration
	text []byte
}

// Write implements io.Writer.
func (o *output) Write(text []byte) (int, error) {
	stamp := fmt.Sprintf("%10.3f ", o.now().Seconds())
	if len(o.text) > outputMax {
		o.text = nodelog.Shorten(o.text, outputMax/4)
	}
	for line := range bytes.Lines(text) {
		if len(o.text) == 0 || o.text[len(o.text)-1] == '\n' {
			o.text = append(o.text, stamp...)
		}
		o.text = append(o.text, line...)
	}
	return len(text), nil
}
