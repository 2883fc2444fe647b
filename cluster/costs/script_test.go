package costs_test

import (
	"encoding/json/v2"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/internal/kv/event"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/pd"
	"ordeal/system/kvclient"
	"ordeal/world"
	worldsim "ordeal/world/sim"
)

// patience bounds the simulated time of each command that waits for the cluster.
const patience = 5 * time.Minute

// TestScripts runs the datadriven scripts in testdata; see script.run for the commands.
func TestScripts(t *testing.T) {
	t.Parallel()
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		t.Parallel()
		s := &script{t: t}
		datadriven.RunTest(t, path, func(_ *testing.T, d *datadriven.TestData) string {
			s.d = d
			s.out.Reset()
			s.run()
			return s.out.String()
		})
	})
}

// script is the state of one script. Simulated time passes only during its commands.
type script struct {
	t *testing.T
	// d is the current command, and out is its output.
	d   *datadriven.TestData
	out strings.Builder

	cfg   cluster.Config
	world *worldsim.World
	sim   *clustersim.Sim

	injector *nemesis.Injector
	// isLoaded is true while the client of start-load must continue.
	isLoaded bool

	meters []meter
	// served counts the clients' work since the command measure.
	served clientWork
}

// run executes the current command.
func (s *script) run() {
	if s.sim == nil && s.d.Cmd != "cluster" {
		s.fatalf("missing cluster")
	}
	switch s.d.Cmd {
	case "cluster": // cluster [regions=N] [txn]: the input overrides cluster.DefaultConfig, in JSON
		s.startCluster()
	case "join": // join n=N: adds empty stores
		for range s.arg("n", 1) {
			_, err := s.sim.AddEmptyStore()
			s.must(err)
		}
	case "bandwidth": // bandwidth store=ID kib=N: limits a store's link to N KiB per second
		s.world.SetBandwidth(world.NodeID(s.arg("store", 1)), uint64(s.arg("kib", 0))<<10)
	case "run": // run [elections=N] [reclaims=N]: advances time by these periods of a store
		c := &s.cfg.Store
		s.runTicks(s.arg("elections", 0)*c.ElectionTicks + s.arg("reclaims", 0)*c.ReclaimTicks)
	case "settle": // waits until the cluster is quiescent, and PD has run out of work
		s.settle()
	case "hibernate": // waits until all peers hibernate
		s.awaitHibernation()

	case "put", "get", "delete": // put [n=N] [keys=N] [size=BYTES], get [n=N] [any-replica], ...
		s.sendOperations()
	case "timestamps": // timestamps n=N ms=N: requests timestamps from PD, with a pause after each
		s.requestTimestamps()
	case "start-load": // start-load [keys=N]: starts a client that writes and reads until stop-load
		s.startLoad()
	case "stop-load":
		s.isLoaded = false

	case "inject": // injects the fault on each input line, which lasts until heal
		s.inject()
	case "heal":
		s.heal()
	case "schedule": // schedule [refused]: runs the input as a schedule of faults
		s.runSchedule()
	case "request": // request [lose=(TYPE,...)]: requests the change on each input line in turn
		s.requestChanges()

	case "measure": // starts a new measurement for all metrics
		s.measure()
	case "check": // compares metrics with the bound on each input line, as in "leaks <= 0"
		s.check()
	case "await": // advances time until such bounds hold
		s.awaitBounds()
	default:
		s.fatalf("unknown command")
	}
	if len(s.d.CmdArgs) > 0 {
		s.fatalf("unknown argument %q", s.d.CmdArgs[0].Key)
	}
}

// startCluster replaces the script's cluster by a new and quiescent one. Its network loses no
// message and its disks never stall, so every disturbance is in the script.
func (s *script) startCluster() {
	s.cfg = cluster.DefaultConfig()
	if s.d.Input != "" {
		s.must(json.Unmarshal([]byte(s.d.Input), &s.cfg, json.RejectUnknownMembers(true)))
	}
	for i := range s.arg("regions", 1) - 1 {
		s.cfg.SplitKeys = append(s.cfg.SplitKeys, []byte(regionPrefix(i+1)))
	}
	if s.flag("txn") {
		s.cfg.EnableTransactions()
	}
	s.cfg.Clients = 1
	s.cfg.Client.Routes = kvclient.NewRoutes() // the region cache outlasts a command
	s.cfg.Store.Events = &event.Bus{}
	s.cfg.PD.Events = &pd.Events{}

	disk := worldsim.DefaultDisk()
	disk.Stall = 0
	w := worldsim.New(worldsim.Config{Seed: 1, Net: worldsim.ReliableNet(), Disk: disk})
	s.t.Cleanup(func() { require.NoError(s.t, w.Close()) })
	sim, err := clustersim.New(w, s.cfg)
	s.must(err)
	s.world, s.sim = w, sim
	s.injector = nemesis.NewInjector(sim, fault.NewTable(sim, w.Now), nemesis.Step{})
	s.isLoaded = false
	s.meters = newMeters(s)

	s.must(sim.Start())
	s.settle()
	s.measure()
}

// runTicks advances time by n ticks of a store.
func (s *script) runTicks(n int) {
	s.world.Run(s.world.Now().Add(time.Duration(n) * s.cfg.Store.TickInterval))
}

// await advances time until blocker has returned "" for the given number of consecutive ticks.
func (s *script) await(ticks int, blocker func() string) {
	end := s.world.Now().Add(patience)
	for calm := 0; calm < ticks; calm++ {
		s.runTicks(1)
		if reason := blocker(); reason != "" {
			if s.world.Now() > end {
				s.fatalf("timeout after %v: %s", patience, reason)
			}
			calm = -1
		}
	}
}

// settle waits until the cluster is quiescent, and PD has had no operator for long enough to learn
// of the last change and to react.
func (s *script) settle() {
	c := &s.cfg.Store
	reaction := c.StoreHeartbeatTicks + c.RegionHeartbeatTicks + int(s.cfg.PD.ScheduleEvery/c.TickInterval)
	s.await(reaction, func() string {
		if s.sim.PDLeader() == 0 {
			return "PD has no leader"
		}
		if operators := s.sim.PD().Operators(); len(operators) > 0 {
			return fmt.Sprintf("PD has the operator %v", operators[0])
		}
		return ""
	})
	s.await(1, s.sim.QuiescenceBlocker)
}

// awaitHibernation waits until all peers hibernate.
func (s *script) awaitHibernation() {
	s.await(1, func() string {
		if hibernating, all := s.sim.CountHibernating(); hibernating < all {
			return fmt.Sprintf("%d of %d peers hibernate", hibernating, all)
		}
		return ""
	})
}

// do runs f in a proc on the given node, and advances time until f returns.
func (s *script) do(node world.NodeID, f func(world.Proc) error) {
	var err error
	running := true
	s.world.Go(node, s.d.Cmd, func(p world.Proc) {
		err = f(p)
		running = false
	})
	if !s.world.RunWhile(func() bool { return running }, s.world.Now().Add(patience)) {
		s.fatalf("timeout after %v", patience)
	}
	s.must(err)
}

// arg consumes the command's argument with the given key, and returns its value or the fallback.
func (s *script) arg[T any](key string, fallback T) T {
	s.d.MaybeScanArgs(s.t, key, &fallback)
	s.flag(key)
	return fallback
}

// flag consumes the command's argument with the given key, and reports whether there was one.
func (s *script) flag(key string) bool {
	found := s.d.HasArg(key)
	s.d.CmdArgs = slices.DeleteFunc(s.d.CmdArgs, func(a datadriven.CmdArg) bool { return a.Key == key })
	return found
}

// lines returns the lines of the command's input, without comments. There must be at least one.
func (s *script) lines() (lines []string) {
	for line := range strings.Lines(s.d.Input) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			lines = append(lines, line)
		}
	}
	if len(lines) == 0 {
		s.fatalf("missing input")
	}
	return lines
}

// printf adds a line to the command's output.
func (s *script) printf(format string, args ...any) { fmt.Fprintf(&s.out, format+"\n", args...) }

// must ends the script if err is not nil.
func (s *script) must(err error) {
	if err != nil {
		s.fatalf("%v", err)
	}
}

// fatalf ends the script. It must not be called in a proc.
func (s *script) fatalf(format string, args ...any) {
	s.t.Fatalf("%s: %s: %s", s.d.Pos, s.d.Cmd, fmt.Sprintf(format, args...))
}
