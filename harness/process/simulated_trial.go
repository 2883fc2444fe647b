package process

import (
	"encoding/json"
	"fmt"
	"os"
	"time"

	"ordeal/harness"
	"ordeal/harness/internal/network"
)

// simulatedVariable tells this program that it is a trial in a simulation.
const simulatedVariable = "ORDEAL_SIMULATED"

// trialPlan is what a simulated trial is told of the command line. Two that are alike make the same run.
type trialPlan struct {
	harness.Trial
	Settings Settings
	Nodes    int
	Timeout  time.Duration
	Pauses   int
}

// worldSeed is what everything but the faults is drawn from.
func (p trialPlan) worldSeed() uint64 { return harness.WorldSeed(p.Seed, p.SecondSeed) }

func (s *simulator) plan(t harness.Trial) trialPlan {
	return trialPlan{Trial: t, Settings: s.Settings, Nodes: s.Nodes, Timeout: s.Timeout, Pauses: s.pauses}
}

// runSimulated makes the trial that this process was started for, in simulated time. It returns the exit code.
func runSimulated(a Adapter) int {
	fail := func(err error) int {
		fmt.Fprintln(os.Stderr, err)
		return harness.ErrorCode(err)
	}
	b, err := os.ReadFile(trialFile)
	if err != nil {
		return fail(err)
	}
	var p trialPlan
	if err := json.Unmarshal(b, &p); err != nil {
		return fail(err)
	}
	host, err := joinSimulation()
	if err != nil {
		return fail(err)
	}
	host.drawAnew()
	cfg := Config{Adapter: a, Settings: p.Settings, Nodes: p.Nodes, Timeout: p.Timeout, simulation: host, Disks: true, Clocks: true,
		Network: func() (network.Network, error) { return simulatedNetwork{host}, nil }}
	t := p.Trial
	t.System, t.Wall, t.Out, t.Again = New(cfg), true, trialFolder, againHere
	_, err = harness.Run(t)
	if err != nil {
		return fail(err)
	}
	return harness.ExitOK
}
