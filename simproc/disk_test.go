//go:build linux

package simproc

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/disktest"
	"ordeal/internal/testutil"
	"ordeal/simproc/toolchain"
	"ordeal/world"
)

// Each case runs with seedsMin seeds, and with up to seedsMax until all its outcomes have occurred.
var seedsMin, seedsMax = testutil.Size[uint64](8, 40), uint64(200)

// hangTimeout is a generous bound on the time until the program starts to spin.
const hangTimeout = 5 * time.Second

// TestPowerLoss checks that the files left after a power loss are exactly the outcomes that ext4
// allows. Any difference would cause false positives or false negatives.
func TestPowerLoss(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	program := filepath.Join(t.TempDir(), "files")
	require.NoError(t, toolchain.Build(t.Context(), toolchain.Options{Package: "./testdata/files", Out: program}))
	for name, check := range map[string]func(*testing.T, string){
		"stopped":         checkPausedPowerLoss,
		"total":           checkTotalLoss,
		"traps":           checkTraps,
		"delays":          checkDelays,
		"visits":          checkVisits,
		"random":          checkRandomSequences,
		"affected calls":  checkAffectedCalls,
		"frame pointers":  checkFramePointers,
		"overlay crashes": checkOverlayCrashes,
		"program crashes": checkProgramCrashes,
		"mapped files":    checkMappedFiles,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(t, program)
		})
	}
	t.Run("hung", func(t *testing.T) {
		t.Parallel()
		ended, printed := runHungProcess(t, program)
		require.Contains(t, ended, "hung without ending its turn")
		require.Contains(t, printed, "main.main()")
	})
	t.Run("addresses", func(t *testing.T) {
		t.Parallel()
		runtime.LockOSThread() // the thread exits with the test
		if err := fixAddresses(); err != nil {
			t.Skip("cannot disable address randomization: ", err)
		}
		require.Equal(t, mappedAddress(t, program), mappedAddress(t, program))
	})
	for mode, want := range map[string]string{
		"panic": "for a reason",
		"fatal": "fatal error: sync: unlock of unlocked mutex",
	} {
		t.Run("output of "+mode, func(t *testing.T) {
			t.Parallel()
			checkCrashOutput(t, program, mode, want)
		})
	}
	// The shared cases, and those that depend on the simulated runtime.
	for _, c := range append(disktest.Cases(), []*disktest.Case{
		{Name: "concurrent syncs", Scripts: []string{"race"}, Outcomes: []string{"f=synced"}},
		{
			Name:     "output for the harness",
			Scripts:  []string{"open f" + OutputSuffix + "; write f" + OutputSuffix + " new"},
			Outcomes: []string{"f" + OutputSuffix + "=new"},
		},
		{
			Name:     "sync of a removed file that was created for reading",
			Scripts:  []string{"create f old; remove f; open l lock; remove l; fdatasync l"},
			Outcomes: []string{""},
		},
		{Name: "panic", Scripts: []string{"panic", ""}, Outcomes: []string{"f=old", "f=oldnew"}},
		{Name: "fatal error", Scripts: []string{"fatal", ""}, Outcomes: []string{"f=old", "f=oldnew"}},
	}...) {
		t.Run(c.Name, func(t *testing.T) {
			t.Parallel()
			seen := map[string]bool{}
			for seed := uint64(0); seed < seedsMin || (seed < seedsMax && len(seen) < len(c.Outcomes)); seed++ {
				seen[runPowerLossCase(t, program, seed, c)] = true
			}
			require.Equal(t, slices.Sorted(slices.Values(c.Outcomes)), slices.Sorted(maps.Keys(seen)))
		})
	}
}

// runPowerLossCase runs a case and returns its outcome.
func runPowerLossCase(t *testing.T, program string, seed uint64, c *disktest.Case) string {
	t.Helper()
	n := newNode(t, seed)
	n.w.cfg.StrictDisks = c.Strict
	n.SetDisk(world.DiskFault{Fails: c.SyncFails})
	scripts := c.Scripts
	if last := len(scripts) - 1; c.Fault.CausesErrors() {
		runScripts(t, n, program, scripts[:last])
		n.SetDisk(c.Fault)
		scripts = scripts[last:]
	}
	runScripts(t, n, program, scripts)
	before, err := disktest.Describe(n.Dir())
	require.NoError(t, err)
	lost := n.CutPower()
	require.NoError(t, n.w.Run(0))
	left, err := disktest.Describe(n.Dir())
	require.NoError(t, err)
	files, unforgiven := n.TakeLostFiles()
	require.Equal(t, c.Unforgiven(left), unforgiven, left)
	if lost == 0 {
		require.Empty(t, files)
	}
	for _, entry := range strings.Fields(before) {
		if name, _, isFile := strings.Cut(entry, "="); isFile && !slices.Contains(strings.Fields(left), entry) {
			covers := func(path string) bool { return strings.HasPrefix(name+"/", path+"/") }
			require.True(t, slices.ContainsFunc(files, covers), "%s has changed, but is not among %q", name, files)
		}
	}
	return left
}

// scriptTimeMax bounds the simulated time of a script.
const scriptTimeMax = 30 * time.Minute

// runScripts runs each script in a process of its own. It kills all but the last process.
func runScripts(t *testing.T, n *Node, program string, scripts []string) {
	t.Helper()
	var out bytes.Buffer
	for _, script := range scripts {
		n.Kill()
		out.Reset()
		require.NoError(t, n.Start(Command{Path: program, Args: []string{script}, Output: &out}))
		_, err := n.w.RunWhile(func() bool { return n.Up() && !strings.Contains(out.String(), "done") }, scriptTimeMax)
		require.NoError(t, err)
		require.NotContains(t, out.String(), "disktest: ", "a step has failed")
	}
	require.True(t, n.Up(), "%s\n%s", n.ExitStatus(), &out)
}

// newNode returns the only node of a new world.
func newNode(t *testing.T, seed uint64) *Node {
	t.Helper()
	w, err := New(Config{Seed: seed, Dir: t.TempDir()})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	return w.AddNode("server")
}

// checkRandomSequences compares the model with the real file system, before and after a power loss.
func checkRandomSequences(t *testing.T, program string) {
	losses := 0
	seeds := testutil.Size[uint64](50, 5000)
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s, err := disktest.Generate(seed, t.TempDir())
			require.NoError(t, err)
			t.Log(s)
			n := newNode(t, seed)
			n.w.cfg.StrictDisks = seed%2 == 1
			runScripts(t, n, program, s.Scripts)
			require.NoError(t, s.CheckComplete(n.Dir()))
			lost := n.CutPower()
			require.NoError(t, n.w.Run(0))
			require.NoError(t, s.CheckPermitted(n.Dir()))
			if s.CheckComplete(n.Dir()) != nil {
				require.NotZero(t, lost, "the loss is reported")
				losses++
			}
		})
	}
	require.Greater(t, losses, int(seeds/4), "too few sequences lose anything")
}

// checkAffectedCalls checks that a disk fault counts only the calls that it delays or fails.
func checkAffectedCalls(t *testing.T, program string) {
	for _, c := range []struct {
		fault  world.DiskFault
		script string
		want   uint64
	}{
		{script: "create f text"},
		{fault: world.DiskFault{Slow: time.Second}, script: "open f; write f text"},
		{fault: world.DiskFault{Slow: time.Second}, script: "create f text; fsync f", want: 2},
		{fault: world.DiskFault{Fails: true}, script: "open f; fails EIO fsync f; fsync f", want: 1},
		{fault: world.DiskFault{Fails: true, Slow: time.Second}, script: "open f; fails EIO fsync f", want: 2},
		{fault: world.DiskFault{Unreadable: true}, script: "open f; fails EIO write f text", want: 1},
	} {
		n := newNode(t, 1)
		n.SetDisk(c.fault)
		runScripts(t, n, program, []string{c.script})
		require.Equal(t, c.want, n.TakeAffectedCalls(), c.script)
		require.Zero(t, n.TakeAffectedCalls())
	}
}

// checkMappedFiles checks that a sync of a mapped file costs only its modified pages, and that the
// model copes with more modified pages than it saves.
func checkMappedFiles(t *testing.T, program string) {
	n := newNode(t, 1)
	runScripts(t, n, program, []string{"mapped log"})
	if testutil.Long {
		n := newNode(t, 1)
		runScripts(t, n, program, []string{"open f; ftruncate f 80000000; mmap f 80000000; " +
			"store f 0 a{80000000}; msync f; store f 0 b"})
		n.CutPower()
		content, err := os.ReadFile(filepath.Join(n.Dir(), "f"))
		require.NoError(t, err)
		require.Equal(t, 80000000-1, bytes.Count(content[1:], []byte("a")))
	}
}

// runHungProcess runs a process that never ends its turn, and returns its exit status and output.
func runHungProcess(t *testing.T, program string) (ended, printed string) {
	t.Helper()
	w, err := New(Config{Dir: t.TempDir(), TurnMax: hangTimeout})
	require.NoError(t, err)
	defer w.Close()
	n := w.AddNode("server")
	var out bytes.Buffer
	require.NoError(t, n.Start(Command{Path: program, Args: []string{"spin"}, Output: &out}))
	return n.ExitStatus(), out.String()
}

// checkTotalLoss checks that world.DiskFault.LosesAll leaves nothing of an unsynced file.
func checkTotalLoss(t *testing.T, program string) {
	t.Helper()
	for seed := range uint64(8) {
		n := newNode(t, seed)
		runScripts(t, n, program, []string{"open f; write f new"})
		n.SetDisk(world.DiskFault{LosesAll: true})
		require.NoError(t, n.w.Run(time.Millisecond))
		require.Positive(t, n.CutPower())
		require.NoFileExists(t, filepath.Join(n.Dir(), "f"))
	}
}

// checkPausedPowerLoss checks that a paused process makes no progress when its power is cut.
func checkPausedPowerLoss(t *testing.T, program string) {
	t.Helper()
	w, err := New(Config{Dir: t.TempDir()})
	require.NoError(t, err)
	defer w.Close()
	n := w.AddNode("server")
	require.NoError(t, n.Start(Command{Path: program, Args: []string{"count"}}))
	require.NoError(t, w.Run(time.Second))
	size := func() int64 {
		st, err := os.Stat(filepath.Join(n.Dir(), "f"))
		require.NoError(t, err)
		return st.Size()
	}
	n.Pause()
	before := size()
	require.NotZero(t, before)
	require.NoError(t, w.Run(time.Minute))
	n.CutPower()
	require.LessOrEqual(t, size(), before)
}

// checkCrashOutput checks the output of a crashing process. Printing takes real time, so all output
// must be delivered at once after the process exits.
func checkCrashOutput(t *testing.T, program, mode, want string) {
	t.Helper()
	w, err := New(Config{Dir: t.TempDir()})
	require.NoError(t, err)
	defer w.Close()
	n := w.AddNode("server")
	out := &timedOutput{world: w, times: map[time.Duration]bool{}}
	require.NoError(t, n.Start(Command{Path: program, Args: []string{mode}, Output: out}))
	require.NoError(t, w.Run(time.Second))
	require.Equal(t, "exit status 2", n.ExitStatus())
	require.Contains(t, out.String(), "it ends")
	require.Contains(t, out.String(), want)
	require.Contains(t, out.String(), "main.main()")
	require.Len(t, out.times, 1)
}

// timedOutput records the simulated times of writes.
type timedOutput struct {
	bytes.Buffer
	world *World
	times map[time.Duration]bool
}

func (o *timedOutput) Write(b []byte) (int, error) {
	o.times[o.world.Now()] = true
	return o.Buffer.Write(b)
}

// mappedAddress returns the address at which a process maps a file.
func mappedAddress(t *testing.T, program string) string {
	t.Helper()
	w, err := New(Config{Dir: t.TempDir()})
	require.NoError(t, err)
	defer w.Close()
	var out bytes.Buffer
	require.NoError(t, w.AddNode("server").Start(Command{Path: program, Args: []string{"mapped"}, Output: &out}))
	require.NoError(t, w.Run(time.Second))
	require.Regexp(t, "^0x[0-9a-f]+\ndone\n$", out.String())
	return out.String()
}
