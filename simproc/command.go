package simproc

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"ordeal/simproc/toolchain"
)

// Command specifies the process that a node runs.
type Command struct {
	// Path is an executable built by package toolchain.
	Path string
	Args []string
	// Env is added to the minimal default environment, in which HOME and TMPDIR name a directory
	// that belongs to the node.
	Env []string
	// Dir is the working directory. The default is Node.Dir.
	Dir string
	// DataDir is the data directory, and must exist. The default is Node.Dir. Faults affect only the files
	// below it, and below the directory that adds TempSuffix to its name.
	DataDir string
	// OnFileAccess, if not nil, receives at least the accesses to other files. It does not change a run.
	OnFileAccess func(FileAccess)
	// Output, if not nil, receives the process's output after each turn.
	Output io.Writer
	// Stdio, if not "", is the TCP address, as ip:port, of a listener on another node. The process
	// connects to it before main runs, and uses the connection as its standard input and output.
	// Output then receives only the standard error.
	Stdio string
	// OnExit, if not nil, is called with the exit status when the process exits.
	OnExit func(status string)
	// TurnMax, if not 0, overrides Config.TurnMax.
	TurnMax time.Duration
	// WindowMax is the processor time that the process may use within one Window before it counts as
	// hung. It detects a loop that polls even if pauses let the clock creep. The default is five
	// minutes, or the limit of a turn if that is longer.
	WindowMax time.Duration
	// Policy specifies how the process schedules its goroutines.
	Policy Policy
	// OnDelay, if not nil, is called for each pause that Node.SetPauses has caused, before the end of
	// its turn.
	OnDelay func(Delay)
	// ReportsAllDelays makes OnDelay receive the random pauses and the file operations too. That slows
	// the process down, but does not change what it does.
	ReportsAllDelays bool
	// OnHold, if not nil, is called when a trap begins to hold a goroutine. location is a phrase such as
	// "after the creation of /dir/backup".
	OnHold func(location string)
	// OnFileError, if not nil, is called when an ErrorTrap has made an operation fail, before the process's
	// reaction can be observed. location is a phrase such as "at the read of wal/1.log".
	OnFileError func(location string)
	// OnUsage, if not nil, receives the response to Node.RequestUsage.
	OnUsage func(Usage)
	// Attach, if not nil, makes Start hold the process before any of its packages is initialized; see
	// Node.Hold.
	Attach Attacher
	// Standalone, if not nil, makes the computations of the process take time. It requires a Policy.
	Standalone *Standalone
}

// resolveExecutable makes c.Path absolute. It returns an error unless that file was built for
// simulation.
func resolveExecutable(c *Command, mounts Mounts) (err error) {
	if !filepath.IsAbs(c.Path) { // a virtual path must not be cleaned; see JoinPath
		if c.Path, err = filepath.Abs(c.Path); err != nil {
			return err
		}
	}
	return toolchain.Check(mounts.Real(c.Path))
}

// environment returns the environment of a new process, and draws its seed. The command's variables
// can override the defaults, but not the settings of the simulated runtime, which come last.
func (n *Node) environment(c Command) []string {
	seed := n.w.rng.Uint32()
	const notes = 0 // a log of all draws and allocations, for debugging the runtime
	observes := 0
	if c.ReportsAllDelays {
		observes += observesDelays
	}
	if c.Attach != nil {
		observes += observesStart
	}
	mounts := n.w.cfg.Mounts
	// A killed process leaves files behind. In a directory of the real machine, they would change the next
	// run of the same seed, which generates the same "random" names.
	home := c.DataDir + TempSuffix
	defaults := []string{"TZ=UTC", "HOME=" + home, "TMPDIR=" + home, "PATH=/usr/bin:/bin"}
	settings := []string{
		"GOGC=off",
		"GOMEMLIMIT=off",
		"PWD=" + c.Dir,
		fmt.Sprint("SIM=", seed, " ", n.w.now, " ", c.Policy.PreemptOdds, " ", notes, " ", observes),
		c.Policy.setting(),
		"SIM_IP=" + n.IP(),
		fmt.Sprint("SIM_LIFE=", n.incarnations),
		fmt.Sprint("SIM_AHEAD=", int64(n.clockOffset)),
		fmt.Sprint("SIM_DISK=", int64(n.disk.Slow), " ", diskFlags(n)),
		// The name has the version of the file's format, so that an older program ignores the file.
		"SIM_KEPT_V2=" + mounts.Virtual(keptPath(n)),
		fmt.Sprintf("SIM_ERROR_TRAP=%x", n.errorTrap),
		"SIM_DATA_DIR=" + c.DataDir,
		fmt.Sprint("SIM_LINK_OUTSIDE=", n.hasLinkOutside),
		"SIM_HOSTS=" + mounts.Virtual(n.w.hostsPath()),
		fmt.Sprint("SIM_MOUNTS=", len(mounts)),
		"SIM_EXECUTABLE=" + c.Path,
		"SIM_STDIO=" + c.Stdio,
	}
	if c.Standalone != nil {
		// Of several variables with one name, package exec keeps the last.
		defaults = slices.Concat(c.Standalone.Inherited, []string{ownMarker, "HOME=" + home, "TMPDIR=" + home})
		settings = append(settings, c.Standalone.setting(n.w.cfg.Dir, mounts))
	}
	return slices.Concat(defaults, c.Env, settings)
}
