package process

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"time"

	"ordeal/harness"
	"ordeal/harness/internal/network"
)

// simulatedVariable is set if this program runs as the harness process of a simulation.
const simulatedVariable = "ORDEAL_SIMULATED"

// runPlan is the configuration passed to a simulated run. Equal plans produce identical runs.
type runPlan struct {
	harness.Config
	Settings Settings
	Upgrade  *Upgrade `json:",omitempty"`
	Nodes    int
	Timeout  time.Duration
	Pauses   int
}

// worldSeed returns the seed for all randomness except the fault schedule.
func (p runPlan) worldSeed() uint64 { return harness.WorldSeed(p.seed(), p.SecondSeed) }

// seed returns the seed for the run's faults, load and network latency.
func (p runPlan) seed() uint64 { return harness.WorkloadSeed(p.Seed, p.Workload) }

// One in steadyOdds seeds has a steady load. The others concentrate it around the faults, which is
// cheaper and also leaves the system idle at times.
const steadyOdds = 3

func (s *simulator) plan(t harness.Config) runPlan {
	t.Options = nil // the other fields hold the parsed values
	t.Bursts = harness.WorkloadSeed(t.Seed, t.Workload)%steadyOdds != 0 && t.Knobs.Rate == 0 && t.Nemesis != "none"
	return runPlan{Config: t, Settings: s.Settings, Upgrade: s.Upgrade, Nodes: s.Nodes, Timeout: s.Timeout,
		Pauses: s.pauses}
}

// runSimulated performs the run that this process was started for, in simulated time.
func runSimulated(a Adapter) error {
	b, err := os.ReadFile(planFile)
	var p runPlan
	if err := cmp.Or(err, json.Unmarshal(b, &p)); err != nil {
		return err
	}
	host, err := joinSimulation()
	if err != nil {
		return err
	}
	host.reseed()
	cfg := Config{Adapter: a, Settings: p.Settings, Upgrade: p.Upgrade, Nodes: p.Nodes, Timeout: p.Timeout,
		simulation: host, Disks: true, Clocks: true,
		Network: func() (network.Network, error) { return simulatedNetwork{host}, nil }}
	t := p.Config
	t.System, t.Wall, t.Out, t.Replay = New(cfg), true, reportDir, replayPlaceholder
	_, err = new(harness.Driver).Run(context.Background(), t)
	return err
}
