package nemesis_test

import (
	"fmt"
	"time"

	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
	"ordeal/world/sim"
)

// A schedule is text that can be stored, edited and replayed.
func ExampleParseSchedule() {
	schedule, err := nemesis.ParseSchedule(`
+1.0s for 0.8s partition isolate(leader(0))  # cut the leader off
+2.5s for 1s   kill majority(0)
`)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Print(schedule)
	// Output:
	// +1.000s for 0.800s partition isolate(leader(0))
	// +2.500s for 1.000s kill majority(0)
}

// Faults are also plain values. This schedule splits a region during a transfer, and then kills its
// leader.
func ExampleSchedule() {
	leader := fault.Selector{Kind: fault.SelectLeader, N: 3}
	fmt.Print(nemesis.Schedule{
		{At: time.Second, Fault: catalog.TransferLeader{Region: 3, To: 1}},
		{At: time.Second, Fault: catalog.Split{Region: 3}},
		{At: 2 * time.Second, For: time.Second, Fault: catalog.Kill{Nodes: leader}},
	})
	// Output:
	// +1.000s transfer-leader region(3) to(1)
	// +1.000s split region(3)
	// +2.000s for 1.000s kill leader(3)
}

// lamps is a Target whose nodes are either on or off. It has no further capability.
type lamps map[world.NodeID]bool

func (l lamps) Nodes() []target.Node {
	return []target.Node{{ID: 1, Role: target.RoleStore}, {ID: 2, Role: target.RoleStore}}
}

func (l lamps) Up(n world.NodeID) bool { return l[n] }

func (l lamps) Crash(n world.NodeID) (target.LostWrites, error) {
	l[n] = false
	return target.LostWrites{}, nil
}

func (l lamps) Restart(n world.NodeID) error {
	l[n] = true
	return nil
}

// Run executes a schedule against any Target, and reports each fault when it begins and when it
// ends. Missing tells in advance which faults the target does not support.
func ExampleRun() {
	schedule, err := nemesis.ParseSchedule("+1s for 2s kill store(2)\n+4s for 1s pause store(1)")
	if err != nil {
		fmt.Println(err)
		return
	}
	target := lamps{1: true, 2: true}
	fmt.Println(fault.Missing(schedule[1].Fault, target))

	w := sim.New(sim.Config{Seed: 1})
	defer w.Close()
	w.Go(100, "nemesis", func(p world.Proc) {
		nemesis.Run(p, target, schedule[:1], time.Minute, func(r world.FaultRecord) {
			fmt.Printf("%s: active %t, node 2 up %t\n", r.Fault, r.Active, target.Up(2))
		})
	})
	w.Run(world.Time(time.Minute))
	// Output:
	// not available here: this system does not support node pauses
	// kill store(2): active true, node 2 up false
	// kill store(2): active false, node 2 up true
}
