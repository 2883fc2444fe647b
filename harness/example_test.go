package harness_test

import (
	"errors"
	"fmt"
	"time"

	"ordeal/harness"
	"ordeal/world"
)

// Any of the three servers serves reads, so a client can read a stale value after a newer one.
func ExampleRun() {
	result, err := harness.Run(harness.Config{
		System:   toy{AnyReads: true},
		Nemesis:  "partition",
		Duration: 2 * time.Second,
	})
	if err != nil {
		fmt.Println("invalid configuration:", err)
		return
	}
	fmt.Println(result.Verdict, result.Kind)
	// Output: FAIL linearizability
}

// powerCycled adds a step and a check to the toy, whose servers keep their data only in memory.
type powerCycled struct {
	toy
	testbed *harness.Testbed
}

func (s *powerCycled) Start(testbed *harness.Testbed) error {
	s.testbed = testbed
	return s.toy.Start(testbed)
}

func (s *powerCycled) Extend(run *harness.Handle) harness.Extension {
	w := s.testbed.World()
	powerCycle := func(step *harness.StepRun) error {
		node := world.NodeID(1 + step.Rand(0).IntN(3))
		step.Record(world.FaultRecord{Variant: "restart/store", Description: "briefly cuts the power of a server"})
		return errors.Join(w.Crash(node), w.Restart(node))
	}
	allUp := func() error {
		someDown := func() bool { return !w.Up(1) || !w.Up(2) || !w.Up(3) }
		if !run.WaitWhile(someDown, time.Second) {
			return harness.NodesStart.Violation("a server is still down after a second")
		}
		return nil
	}
	return harness.Extension{Quiet: harness.Phase{
		harness.Steps{{
			Name:   "power-cycle",
			About:  "a server of the healed system restarts",
			Needs:  []string{"restart"},
			PerRun: 1,
			Run:    powerCycle,
		}},
		harness.Check{Name: "all servers are up", Run: allUp},
	}}
}

// A step is a line of the plan, which is given here. A check is a part of every run.
func ExampleExtender() {
	result, err := harness.Run(harness.Config{
		System:   new(powerCycled),
		Schedule: "then power-cycle seed(7)",
		Duration: 100 * time.Millisecond,
	})
	if err != nil {
		fmt.Println("invalid configuration:", err)
		return
	}
	fmt.Println(result.Verdict)
	fmt.Println(result.Faults[0].StepName+":", result.Faults[0].Description)
	fmt.Println(result.DescribeChecks()[0])
	// Output:
	// OK
	// power-cycle: briefly cuts the power of a server
	// passed: history, availability, healing, final reads, final probes, power-cycle, all servers are up
}
