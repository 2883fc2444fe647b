package machines

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/nemesistest"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/backend"
	"ordeal/servers/internal/fake"
	"ordeal/servers/internal/network"
	"ordeal/servers/internal/serverlog"
	"ordeal/servers/internal/wait"
	"ordeal/simproc"
	"ordeal/world"
)

// observedBackend runs idle programs, which exit soon on a disk with errors. Its traps always trigger.
type observedBackend struct {
	backend.Backend
	disk                   atomic.Value
	running, paused, exits atomic.Bool
	// onSetClock is called at each change of the clock.
	onSetClock func()
}

// observedProgram is a program of an observedBackend.
type observedProgram struct {
	*observedBackend
	life context.Context
	end  func()
}

func (b *observedBackend) Start(*exec.Cmd) (backend.Program, error) {
	b.paused.Store(false) // a signal may have raced with the exit of the previous program
	b.exits.Store(false)
	b.running.Store(true)
	life, end := context.WithCancel(context.Background())
	return observedProgram{b, life, end}, nil
}

func (b *observedBackend) InjectDiskFault(f world.DiskFault) { b.disk.Store(f) }
func (b *observedBackend) TakeAffectedCalls() uint64         { return 1 }

func (*observedBackend) SlowDown(world.SlowPart, time.Duration) {}

func (b *observedBackend) SetClock(backend.Program, time.Duration) error {
	b.onSetClock()
	return nil
}

func (b *observedBackend) AwaitTrap(ctx context.Context, t simproc.Trap) string {
	if wait.Sleep(ctx, 300*time.Millisecond) && b.running.Load() {
		return "at a sync"
	}
	return ""
}

// SetErrorTrap fails an operation at once. The program survives EIO, but not ENOSPC.
func (b *observedBackend) SetErrorTrap(t simproc.ErrorTrap, onError func(string)) {
	if t.Errno != 0 && b.running.Load() {
		onError("at the write to log")
		b.exits.Store(t.Errno == syscall.ENOSPC)
	}
}

func (p observedProgram) Signal(s syscall.Signal) {
	if s == syscall.SIGSTOP || s == syscall.SIGCONT {
		p.paused.Store(s == syscall.SIGSTOP)
	} else if s == syscall.SIGKILL || !p.paused.Load() {
		p.end()
	}
}

func (p observedProgram) Wait() string {
	for wait.Sleep(p.life, 200*time.Millisecond) && !p.disk.Load().(world.DiskFault).CausesErrors() && !p.exits.Load() {
	}
	p.running.Store(false)
	p.paused.Store(false)
	return "exit status 1"
}

// observedNetwork records which links are cut.
type observedNetwork struct {
	network.Network
	cut sync.Map
}

func (n *observedNetwork) Set(from, to int, l world.Link) error {
	n.cut.Store([2]int{from, to}, l.Cut)
	return nil
}

// replaceableAdapter is always ready, and accepts every change of its members.
type replaceableAdapter struct{ scriptAdapter }

func (*replaceableAdapter) Ready(context.Context, *servers.Node) error                 { return nil }
func (*replaceableAdapter) Add(context.Context, *servers.Node, *servers.Node) error    { return nil }
func (*replaceableAdapter) Remove(context.Context, *servers.Node, *servers.Node) error { return nil }

// goroutineProc is a proc without calls.
type goroutineProc struct {
	world.Proc
	now func() world.Time
}

func (p goroutineProc) Now() world.Time     { return p.now() }
func (goroutineProc) Sleep(d time.Duration) { time.Sleep(d) }

// trueState reads the state of the machines from their backends, and that of the links from the network.
func trueState(s *Cluster, net *observedNetwork) nemesistest.Sample {
	sample := nemesistest.Sample{At: s.run.Now()}
	for _, m := range s.nodes {
		n, b := world.NodeID(m.ID), m.backend.(*observedBackend)
		sample.Observe(world.NodeDown, n, 0, !b.running.Load())
		sample.Observe(world.DiskImpaired, n, 0, b.disk.Load() != world.DiskFault{})
		isStopped := b.running.Load() && b.paused.Load()
		if isStopped && !m.paused.Load() {
			sample.Observe(world.NodeDisturbed, n, 0, true) // it is throttled
		} else {
			sample.Observe(world.NodePaused, n, 0, isStopped)
		}
		for _, peer := range s.nodes {
			cut, _ := net.cut.Load([2]int{m.ID, peer.ID})
			sample.Observe(world.LinksCut, n, world.NodeID(peer.ID), cut == true)
		}
	}
	for i := range (twoClients{}).ClientCount() {
		isImpaired := false
		for kind := world.ClientCut; kind <= world.ClientLostResponse; kind++ {
			isImpaired = isImpaired || s.clientFaults.client(i).Has(kind)
		}
		sample.ObserveClient(i, isImpaired)
	}
	return sample
}

// twoClients implements target.ClientRoster.
type twoClients struct{}

func (twoClients) ClientCount() int { return 2 }
func (twoClients) Holders() []int   { return []int{1} }

func TestRecordMatchesTrueState(t *testing.T) {
	t.Parallel()
	for seed := range testutil.Seeds[uint64](20, 500) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { checkRecord(t, seed) }) })
	}
}

// checkRecord injects random faults.
func checkRecord(t *testing.T, seed uint64) {
	runObserved(t, func(system target.Target) nemesis.Schedule {
		return nemesistest.Overlapping(rand.New(rand.NewPCG(seed, 0)), system, 10+int(seed%4)*10, 30*time.Second)
	})
}

// runWritten is like runObserved, for the text of a schedule.
func runWritten(t *testing.T, text string) (records []world.FaultRecord) {
	schedule, err := nemesis.ParseSchedule(text)
	require.NoError(t, err)
	synctest.Test(t, func(t *testing.T) {
		records = runObserved(t, func(target.Target) nemesis.Schedule { return schedule })
	})
	return records
}

func TestEndOfDiskErrorsKeepsAPause(t *testing.T) {
	t.Parallel()
	records := runWritten(t, "+0.01s for 0.1s disk store(1) full\n+0.05s for 9s pause store(1)")
	disk, pause := records[0], records[1]
	require.Equal(t, 9*time.Second, pause.To().Sub(pause.From()))
	require.Len(t, disk.Impairments, 2, "the survivor is restarted after the faults")
	require.GreaterOrEqual(t, disk.Impairments[1].From(), pause.To())
}

func TestSecondInterruptionOfAClientIsSkipped(t *testing.T) {
	t.Parallel()
	records := runWritten(t, "+1s for 9s interrupt client(0) lose-response(9)\n+2s for 1s interrupt client(0) lose-response(1)")
	require.NotEmpty(t, records[1].Skipped)
}

// runObserved injects faults from parallel procs, and compares their record with the true state. It then
// heals the cluster, and returns the final record.
func runObserved(t *testing.T, plan func(target.Target) nemesis.Schedule) (final []world.FaultRecord) {
	var mu sync.Mutex
	var samples []nemesistest.Sample
	add := func(sample nemesistest.Sample) {
		mu.Lock()
		defer mu.Unlock()
		samples = append(samples, sample)
	}
	idle, _ := fake.NewNetwork()
	net := &observedNetwork{Network: idle}
	p := &goroutineProc{now: fake.Clock()}
	s := prepare(t, Config{
		Adapter: &replaceableAdapter{},
		Nodes:   3,
		Network: func() (network.Network, error) { return net, nil },
		WrapBackend: func(b backend.Backend, n *servers.Node, _ *serverlog.Log) backend.Backend {
			observed := &observedBackend{Backend: b, onSetClock: func() {
				sample := nemesistest.Sample{At: p.now()}
				sample.Observe(world.ClockChanged, world.NodeID(n.ID), 0, true)
				add(sample)
			}}
			observed.InjectDiskFault(world.DiskFault{})
			return observed
		},
	}, p.now)
	s.cfg.Disks = true // only now, so that no real disk is created
	s.cfg.Clocks = true
	s.run.GoFault = func(f func(world.Proc)) { go f(&goroutineProc{now: p.now}) }
	s.ready.Store(true)
	require.NoError(t, s.Start())

	stop := wait.Background(t.Context(), func(ctx context.Context) {
		for wait.Sleep(ctx, 47*time.Millisecond+time.Nanosecond) {
			add(trueState(s, net))
		}
	})
	table := fault.NewTable(s, p.now)
	table.WatchNodes()
	system := target.With(s, twoClients{})
	schedule := plan(system)
	records := nemesis.NewRunner(system, table).Run(p, schedule, time.Hour, nil)
	stop()
	require.NoError(t, nemesistest.Compare(records, samples), "%v", schedule)
	// A graceful stop of several nodes may wait for one of them.
	require.NoError(t, nemesistest.CheckDurations(schedule, records, s.params.Election), "%v", schedule)

	_, err := nemesis.HealAll(p, system, table)
	require.NoError(t, err)
	for _, r := range table.All {
		final = append(final, r)
	}
	return final
}
