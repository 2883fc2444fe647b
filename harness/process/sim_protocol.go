package process

import (
	"time"

	"ordeal/harness"
	"ordeal/harness/simproc"
	"ordeal/world"
)

// A run in simulated time involves two instances of this program.
//
// The host is the process that the user started. For each run, its simulator (sim_executor.go)
// creates a simproc.World and starts the guest in it: this program, rebuilt for simulated time. The
// guest (sim_guest.go) performs an ordinary run, so its clients, faults and timers share the nodes'
// simulated time. Only its backends and its network differ (sim_backend.go). Instead of starting,
// killing and partitioning local processes, they send requests to the host (sim_host.go), as JSON
// datagrams to simproc.HostAddr. The guest is also called the harness process.
//
// This file defines the data that the two exchange.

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

// A run's process prints doneLine last if it has written a summary, and usagePrefix before a usage
// error.
const doneLine, usagePrefix = "done\n", "usage: "

// request is a request from the harness process to the simulation.
type request struct {
	ID   uint64
	Do   string
	Node int
	// Path, Args, Env and Dir specify the command to start.
	Path      string
	Args, Env []string
	Dir       string
	// Stdio is simproc.Command.Stdio. It is set for the process of a client.
	Stdio  string `json:",omitempty"`
	Signal int
	// To is the destination of the link from Node.
	To   int
	Link world.Link
	Disk world.DiskFault
	Trap simproc.Trap `json:",omitzero"`
	// Offset is a position in the file Path.
	Offset int64 `json:",omitempty"`
	// Ahead is the offset of the wall clock.
	Ahead time.Duration
}

// Request types.
const (
	doStart    = "start"
	doSignal   = "signal"
	doCutPower = "cut-power"
	doLink     = "link"
	doDisk     = "disk"
	doTrap     = "trap"
	doClock    = "clock"
	doReseed   = "draw-anew"
	doCount    = "count"
	// doReplaceFile writes Args[0] to Path.
	doReplaceFile = "replace-file"
	// doReadFile reads Path at Offset.
	doReadFile = "read-file"
)

// response is the response to the request with the same ID. Without an ID, it is a notification of
// a node's output or exit.
type response struct {
	ID  uint64 `json:",omitempty"`
	Err string `json:",omitempty"`
	// Unsupported is set if the simulation does not support the request.
	Unsupported bool `json:",omitempty"`
	Counts      world.LinkEffects
	// Lost is the number of writes lost in a power cut.
	Lost   int    `json:",omitempty"`
	Node   int    `json:",omitempty"`
	Output []byte `json:",omitempty"`
	Ended  string `json:",omitempty"`
}
