//go:build linux && (amd64 || arm64)

package outside_test

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness/runs"
	"ordeal/internal/disktest"
	"ordeal/internal/testutil"
	"ordeal/servers/internal/disk"
	"ordeal/servers/internal/outside"
	"ordeal/simproc"
	"ordeal/simproc/toolchain"
	"ordeal/world"
)

// scriptVariable holds the disktest script that the test binary runs as a node.
const scriptVariable = "OUTSIDE_TEST_SCRIPT"

func TestMain(m *testing.M) {
	disk.Child()
	if script := os.Getenv(scriptVariable); script != "" {
		disktest.Run(script)
		fmt.Println("done")
		time.Sleep(time.Hour)
	}
	os.Exit(m.Run())
}

// A testCase runs scripts in the directory of the node n1. In them, @ stands for a directory outside.
type testCase struct {
	name string
	// scripts holds one script for each incarnation. Each ends with a power loss.
	scripts []string
	// fault applies to the last script.
	fault world.DiskFault
	// data is the path that the error must name, or "" if there must be no error.
	data string
	// left describes the directory outside after the last power loss. It initially has old=earlier.
	left string
}

var testCases = []testCase{
	{name: "file that is only read", scripts: []string{"open @/old read; read @/old 7"}, left: "old=earlier"},
	{
		name:    "log",
		scripts: []string{"open @/f log; write @/f a; fsync @/f", "open @/f log; write @/f b", "open @/f append; write @/f c"},
		left:    "f=abc old=earlier",
	},
	{
		name:    "scratch file",
		scripts: []string{"create @/f a; open @/f read; read @/f 1", "create @/f b; open @/f read; open @/g new; remove @/g"},
		left:    "f=b old=earlier",
	},
	{name: "device", scripts: []string{"open /dev/null keep; write /dev/null a; open /dev/null read"}, left: "old=earlier"},
	{
		name:    "lock file and bytecode",
		scripts: []string{"create @/a.lock 1; create @/a.pyc x", "open @/a.lock keep; open @/a.pyc read"},
		left:    "a.lock=1 a.pyc=x old=earlier",
	},
	{
		name:    "changes of names",
		scripts: []string{"mkdir @/d; open @/f; write @/f a; rename @/f @/g; link @/g @/h; remove @/old; remove @/d"},
		left:    "g=a h=a",
	},
	{
		name:    "file that leaves the disk while it is open",
		scripts: []string{"open f; write f a; rename f @/f; write f b"},
		left:    "f=ab old=earlier",
	},
	{
		name:    "mapped file that leaves the disk",
		scripts: []string{"create f old; mmap f 3; rename f @/f; store f 0 new"},
		left:    "f=new old=earlier",
	},
	{
		name:    "full disk",
		scripts: []string{"open f; rename f @/f; write f a; symlink @/g l; open l; write l b"},
		fault:   world.DiskFault{Full: true},
		left:    "f=a g=b old=earlier",
	},
	{
		name:    "other faults",
		scripts: []string{"symlink @/f l; sync", "open l; write l a; fsync l; fails EMFILE open g"},
		fault:   world.DiskFault{Fails: true, Unreadable: true, NoDescriptors: true},
		left:    "f=a old=earlier",
	},

	{
		name:    "journal of an earlier incarnation",
		scripts: []string{"open @/f; write @/f a", "open @/f read"},
		data:    "@/f", left: "f=a old=earlier",
	},
	{
		name:    "journal of an earlier run",
		scripts: []string{"open @/old read; open @/old append; write @/old !"},
		data:    "@/old", left: "old=earlier!",
	},
	{
		name:    "journal that is opened like a log",
		scripts: []string{"open @/old log; read @/old 7; write @/old !"},
		data:    "@/old", left: "old=earlier!",
	},
	{
		name:    "snapshot",
		scripts: []string{"open @/old read; create @/new a; rename @/new @/old"},
		data:    "@/old", left: "old=a",
	},
	{
		name:    "snapshot in a renamed directory",
		scripts: []string{"mkdir @/d; create @/d/f a; rename @/d @/e", "open @/e/f read; remove @/e/f; remove @/e"},
		data:    "@/e/f", left: "old=earlier",
	},
	{
		name:    "mapped file",
		scripts: []string{"open @/old keep; mmap @/old 7; store @/old 0 E"},
		data:    "@/old", left: "old=Earlier",
	},
	{
		name:    "symbolic link to a directory",
		scripts: []string{"symlink @ d; open d/old keep; write d/old E"},
		data:    "@/old", left: "old=Earlier",
	},
	{
		name:    "relative path",
		scripts: []string{"open ../elsewhere/old keep; write ../elsewhere/old E"},
		data:    "@/old", left: "old=Earlier",
	},
	{name: "file that enters the disk", scripts: []string{"open @/f; write @/f a; rename @/f f"}, data: "@/f", left: "old=earlier"},
	{
		name:    "hard link from outside",
		scripts: []string{"link @/old f", "open f keep; write f E"},
		data:    "@/old", left: "old=Earlier",
	},
	{
		name:    "hard link to outside",
		scripts: []string{"open f; write f a; link f @/f; write f b"},
		data:    "@/f", left: "f=ab old=earlier",
	},
	{name: "directory of another node", scripts: []string{"open ../n2/f"}, data: "@/../n2/f", left: "old=earlier"},
}

// runner runs a script on a node with a fault, and then cuts its power.
type runner func(script string, fault world.DiskFault)

// realNode returns a node that runs in real time.
func realNode(t *testing.T, dir string, files *outside.Files) runner {
	d, err := disk.New(dir, false /* strict */)
	require.NoError(t, err)
	return func(script string, fault world.DiskFault) {
		d.Inject(fault)
		d.ReportOutside(files.Incarnation(dir))
		self, err := os.Executable()
		require.NoError(t, err)
		c := exec.Command(self)
		c.Dir, c.Env, c.Stderr = dir, []string{scriptVariable + "=" + script}, os.Stderr
		out, err := c.StdoutPipe()
		require.NoError(t, err)
		started, err := d.Wrap(c)
		require.NoError(t, err)
		require.NoError(t, c.Start())
		if err := started(); err != nil {
			t.Skip("system call interception is unavailable: ", err)
		}
		line, _ := bufio.NewReader(out).ReadString('\n')
		d.CutPower()
		_ = c.Process.Signal(syscall.SIGKILL)
		_ = c.Wait()
		_, err = d.Settle()
		require.NoError(t, err)
		require.Equal(t, "done\n", line)
	}
}

// simulatedNode returns a node that runs a program in simulated time.
func simulatedNode(t *testing.T, program string, seed uint64, dir string, files *outside.Files) (runner, *simproc.World) {
	w, err := simproc.New(simproc.Config{Seed: seed, Dir: t.TempDir()})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	n := w.AddNode("n1")
	return func(script string, fault world.DiskFault) {
		var out bytes.Buffer
		n.SetDisk(fault)
		require.NoError(t, n.Start(simproc.Command{
			Path: program, Args: []string{script}, Dir: dir, DataDir: dir, Output: &out, OnFileAccess: files.Incarnation(dir),
		}))
		_, err := w.RunWhile(func() bool { return n.Up() && out.Len() == 0 }, time.Minute)
		require.NoError(t, err)
		require.Equal(t, "done\n", out.String())
		n.CutPower()
		require.NoError(t, w.Run(0))
	}, w
}

// newDirs returns the directory of the node n1 and one outside, and a record that also knows the node n2.
func newDirs(t *testing.T) (dir, elsewhere string, files *outside.Files) {
	root, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	for _, name := range []string{"n1", "n1" + simproc.TempSuffix, "n2", "elsewhere"} {
		require.NoError(t, os.Mkdir(filepath.Join(root, name), 0o755))
	}
	require.NoError(t, os.WriteFile(filepath.Join(root, "elsewhere", "old"), []byte("earlier"), 0o644))
	files = new(outside.Files)
	files.Incarnation(filepath.Join(root, "n2"))
	return filepath.Join(root, "n1"), filepath.Join(root, "elsewhere"), files
}

// checkCases runs all cases on the nodes that newNode returns.
func checkCases(t *testing.T, newNode func(t *testing.T, dir string, files *outside.Files) runner) {
	for _, c := range testCases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			dir, elsewhere, files := newDirs(t)
			run := newNode(t, dir, files)
			for i, script := range c.scripts {
				var fault world.DiskFault
				if i == len(c.scripts)-1 {
					fault = c.fault
				}
				run(strings.ReplaceAll(script, "@", elsewhere), fault)
			}
			left, err := disktest.Describe(elsewhere)
			require.NoError(t, err)
			require.Equal(t, c.left, left)
			if err := files.Err(runs.Config{}); c.data == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, "n1 keeps data in "+filepath.Join(elsewhere, c.data[1:])+",")
			}
			accepting := runs.Config{Options: map[string]string{runs.WithoutOption: runs.GapUntrackedWrites}}
			require.NoError(t, files.Err(accepting))
		})
	}
}

// tempScript leaves an unsynced write in the temporary directory, and in a file that comes from there.
const tempScript = "create ../n1.tmp/f old; create ../n1.tmp/g old; rename ../n1.tmp/g g; sync; " +
	"write ../n1.tmp/f new; write ../n1.tmp/g new"

// losesTemporaryWrites reports whether a power loss after tempScript has reverted both writes.
func losesTemporaryWrites(t *testing.T, dir string, files *outside.Files) bool {
	require.NoError(t, files.Err(runs.Config{}))
	temp, err := disktest.Describe(dir + simproc.TempSuffix)
	require.NoError(t, err)
	data, err := disktest.Describe(dir)
	require.NoError(t, err)
	return temp == "f=old" && data == "g=old"
}

func TestRealTime(t *testing.T) {
	t.Parallel()
	checkCases(t, realNode)
	dir, _, files := newDirs(t)
	realNode(t, dir, files)(tempScript, world.DiskFault{})
	require.True(t, losesTemporaryWrites(t, dir, files))
}

func TestSimulatedTime(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	program := filepath.Join(t.TempDir(), "files")
	require.NoError(t, toolchain.Build(t.Context(), toolchain.Options{Package: "../../../simproc/testdata/files", Out: program}))

	// A simulated power loss keeps a random part, so each check needs several seeds.
	for seed := uint64(0); ; seed++ {
		require.Less(t, seed, uint64(100), "no power loss reaches the temporary directory")
		dir, _, files := newDirs(t)
		run, _ := simulatedNode(t, program, seed, dir, files)
		if run(tempScript, world.DiskFault{}); losesTemporaryWrites(t, dir, files) {
			break
		}
	}
	for seed := range uint64(4) {
		checkCases(t, func(t *testing.T, dir string, files *outside.Files) runner {
			run, _ := simulatedNode(t, program, seed, dir, files)
			return run
		})
	}

	t.Run("replay finds the log of its run", func(t *testing.T) {
		dir, elsewhere, files := newDirs(t)
		var hashes [2]uint64
		for i := range hashes {
			run, w := simulatedNode(t, program, 1 /* seed */, dir, files)
			run(strings.ReplaceAll("open @/f log; write @/f a; fsync @/f; open @/lock keep; write @/lock 1", "@", elsewhere),
				world.DiskFault{})
			hashes[i] = w.TraceHash()
		}
		require.Equal(t, hashes[0], hashes[1])
	})
}

// TestSegmentOfEarlierRun checks that the evidence may come from two files of one kind, and from two nodes.
func TestSegmentOfEarlierRun(t *testing.T) {
	t.Parallel()
	var files outside.Files
	files.Incarnation("/run/n1")(simproc.FileAccess{Path: "/db/0009.wal", Size: 1})
	files.Incarnation("/run/n2")(simproc.FileAccess{Path: "/db/0009.log", Flags: os.O_WRONLY})
	require.NoError(t, files.Err(runs.Config{}))
	files.Incarnation("/run/n2")(simproc.FileAccess{Path: "/db/000a.wal", Flags: os.O_WRONLY})
	require.ErrorContains(t, files.Err(runs.Config{}), "n2 keeps data in /db/000a.wal")
}
