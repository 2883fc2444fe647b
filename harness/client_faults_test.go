package harness_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/nemesis/target"
	"ordeal/workloads"
	"ordeal/world"
)

// leaseService is a single server that grants leases, with the library of its clients.
type leaseService struct {
	// overstay is how long the library keeps leading after its lease has expired.
	overstay time.Duration
	// blocks is added to the time for which a poll waits for an unreachable server.
	blocks time.Duration
	leases map[string]lease
}

type lease struct {
	holder *elector
	until  world.Time
}

func (s *leaseService) Start(testbed *harness.Testbed) error {
	s.leases = map[string]lease{}
	return addEchoServers(testbed, 1)
}

func (s *leaseService) Client(p world.Proc, _ int) workloads.KV { return &elector{service: s, p: p} }

// elector renews its lease whenever it is polled.
type elector struct {
	workloads.NoKV
	service *leaseService
	p       world.Proc
	// period numbers the periods of leadership, and until is the end of the latest.
	period int
	until  world.Time
}

func (*elector) Supports(method string) bool { return method == "Campaign" }

func (e *elector) Campaign(_ context.Context, name string, ttl time.Duration) (string, error) {
	sent := e.p.Now()
	wasLeading := sent < e.until
	_, err := e.p.Call(world.Addr{Node: 1}, nil, 10*time.Millisecond+e.service.blocks)
	switch l := e.service.leases[name]; {
	case err == nil && (l.holder == e || e.p.Now() >= l.until):
		if l.holder != e || !wasLeading {
			e.period++
		}
		e.service.leases[name] = lease{holder: e, until: e.p.Now().Add(ttl)}
		e.until = sent.Add(ttl + e.service.overstay)
	case wasLeading && e.p.Now().Sub(sent) > ttl:
		e.until = e.p.Now().Add(ttl / 2) // after a pause, a library needs a while to notice
	case !wasLeading:
		return "", nil
	}
	return fmt.Sprint(e.period), nil
}

func (e *elector) Resign(_ context.Context, name string) error {
	if e.until = 0; e.service.leases[name].holder == e {
		delete(e.service.leases, name)
	}
	return nil
}

func TestOverlappingLeadership(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		overstay time.Duration
		blocks   time.Duration
		families string
		fails    bool
	}{
		{families: "partition"},
		{families: "pause"},
		{families: "net/client"},
		{families: "partition", overstay: time.Second, fails: true},
		{families: "partition", blocks: 200 * time.Millisecond},
		{families: "partition", blocks: 200 * time.Millisecond, overstay: time.Second, fails: true},
	} {
		var kinds []string
		excused := 0
		for seed := range uint64(5) {
			s, err := harness.Run(harness.Config{
				System:   &leaseService{overstay: c.overstay, blocks: c.blocks},
				Workload: "election",
				Nemesis:  c.families,
				Seed:     1 + seed,
				Clients:  3,
				Duration: 40 * time.Second,
			})
			require.NoError(t, err)
			require.Contains(t, []checker.Verdict{checker.OK, checker.FAIL}, s.Verdict, "%+v: %v", c, s.Reasons)
			excused += s.Excused["poll of a leader (client pause)"]
			if s.Verdict == checker.FAIL {
				kinds = append(kinds, s.Cause().Name)
			}
		}
		require.Equal(t, c.fails, len(kinds) > 0, "%+v: %v", c, kinds)
		require.Equal(t, c.families == "pause", excused > 0, "%+v", c)
	}
}

// skewedService is a leaseService whose wall clock can jump.
type skewedService struct{ leaseService }

func (*skewedService) Nodes() []target.Node                          { return []target.Node{{ID: 1}} }
func (*skewedService) Up(world.NodeID) bool                          { return true }
func (*skewedService) Crash(world.NodeID) (target.LostWrites, error) { return target.LostWrites{}, nil }
func (*skewedService) Restart(world.NodeID) error                    { return nil }

func (s *skewedService) JumpWallClock(_ world.NodeID, by time.Duration) error {
	for name, l := range s.leases {
		s.leases[name] = lease{holder: l.holder, until: l.until.Add(-by)}
	}
	return nil
}

// TestOverlapIsExcusedByTheSizeOfFaults cuts the leaders off, and adds a fault each second.
func TestOverlapIsExcusedByTheSizeOfFaults(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		faults   []string
		overstay time.Duration
		want     checker.Verdict
	}{
		{faults: []string{"clock all jump(0.001s)"}, overstay: time.Second, want: checker.FAIL},
		{faults: []string{"clock all jump(0.09s)"}, want: checker.OK},
		{faults: []string{"clock all jump(1s)"}, want: checker.OK},
		{
			faults:   []string{"for 0.001s pause client(0)", "for 0.001s pause client(1)", "for 0.001s pause client(2)"},
			overstay: time.Second,
			want:     checker.FAIL,
		},
	} {
		schedule := ""
		for second := 1; second < 36; second++ {
			if second%4 == 1 {
				schedule += fmt.Sprintf("+%ds for 3.5s partition holder(0)\n", second)
			}
			for _, fault := range c.faults {
				schedule += fmt.Sprintf("+%d.5s %s\n", second, fault)
			}
		}
		s, err := harness.Run(harness.Config{
			System:   &skewedService{leaseService{overstay: c.overstay}},
			Workload: "election",
			Schedule: schedule,
			Clients:  3,
			Duration: 40 * time.Second,
		})
		require.NoError(t, err)
		require.Equal(t, c.want, s.Verdict, "%+v: %v", c, s.Reasons)
	}
}

func TestFaultsAffectOnlyTheirClient(t *testing.T) {
	t.Parallel()
	for fault, title := range map[string]string{
		"partition client(1)":                  "partition client c1",
		"pause client(4)":                      "pause client c1",
		"kill client(1)":                       "kill client c1",
		"interrupt client(1) late-request(2)":  "interrupt client c1 late-request(2)",
		"interrupt client(1) lose-response(1)": "interrupt client c1 lose-response(1)",
	} {
		s, err := harness.Run(harness.Config{
			System:   toy{},
			Clients:  3,
			Duration: time.Second,
			Knobs:    workloads.Knobs{ThinkMax: 10 * time.Millisecond},
			Schedule: "+0.2s for 0.5s " + fault,
			Files:    runs.Files{Out: t.TempDir()},
		})
		require.NoError(t, err)
		require.Equal(t, checker.OK, s.Verdict, "%s: %v", fault, s.Reasons)
		require.Equal(t, title, s.Faults[0].Title())
		require.True(t, s.Faults[0].TookEffect, fault)

		var disturbed []int
		for _, op := range readHistory(t, s).Ops {
			if op.Outcome != checker.Ok || op.Return.Sub(op.Invoke) > 100*time.Millisecond {
				disturbed = append(disturbed, op.Client)
			}
		}
		require.Equal(t, []int{1}, slices.Compact(disturbed), fault)
	}
}

// readHistory returns the history in the directory of a run.
func readHistory(t *testing.T, s *runs.Summary) *checker.History {
	t.Helper()
	f, err := os.Open(filepath.Join(s.RunDir, runs.HistoryFile))
	require.NoError(t, err)
	defer f.Close()
	history, err := checker.ReadJSONL(f)
	require.NoError(t, err)
	var h checker.History
	for i := range history.Len() {
		h.Ops = append(h.Ops, *history.At(i, new(checker.OpBuffer)))
	}
	return &h
}
