package main

import (
	"fmt"
	"strings"
	"time"
)

// kind is the type of a scenario's measurement.
type kind string

const (
	// kindLoad drives a cluster with clients.
	kindLoad kind = "load"
	// kindIdle measures a cluster without clients.
	kindIdle kind = "idle"
	// kindFailover stops one store and times the first write to each region that it led.
	kindFailover kind = "failover"
	// kindRestart restarts all stores and times the first write to each region.
	kindRestart kind = "restart"
	// kindRest measures the memory and disk space that our servers keep after a load.
	kindRest kind = "rest"
)

const (
	// keyBytes is the size of keys; see regionKey.
	keyBytes = 16
	// valueBytes is the size of values in scenarios that run the stores as libraries.
	valueBytes = 128
	// servedValueBytes is the size of values for server processes.
	servedValueBytes = 256
	// keysTotal is the number of keys, which are spread evenly over the regions.
	keysTotal = 96_000
	// stores is the number of stores, and the replication factor.
	stores = 3
)

// Timing that both sides share.
const (
	// tick is the interval of Raft's ticks, and of heartbeats.
	tick = 100 * time.Millisecond
	// electionTicks makes a follower start an election after 10 to 20 ticks without a heartbeat.
	electionTicks = 10
	// opTimeout bounds one operation, except in scenarios that stop stores; see retryTimeout.
	opTimeout = 5 * time.Second
	// retryTimeout bounds one attempt in scenarios that stop stores.
	retryTimeout = 500 * time.Millisecond
)

// scenario is one row of the comparison.
type scenario struct {
	// Name selects the scenario in -scenarios.
	Name string
	// Kind selects the measurement.
	Kind kind
	// Regions is the number of regions (shards, in Dragonboat).
	Regions int
	// Clients is the number of concurrent clients, or 0 for a scenario without load.
	Clients int
	// ReadPercent is the percentage of reads.
	ReadPercent int
	// Lease enables lease reads in our store. The system that it is compared with ignores Lease.
	Lease bool
	// Hibernate lets idle regions hibernate (quiesce, in Dragonboat).
	Hibernate bool
	// Deletes makes a scenario of kindRest overwrite large values and then delete them.
	Deletes bool
}

// stopsStores reports whether the scenario stops stores.
func (s scenario) stopsStores() bool { return s.Kind == kindFailover || s.Kind == kindRestart }

// timeout returns the time limit of one attempt of an operation in a library.
func (s scenario) timeout() time.Duration {
	if s.stopsStores() {
		return retryTimeout
	}
	return opTimeout
}

// valueSize returns the size of the scenario's values in bytes.
func (s scenario) valueSize() int {
	if s.Kind == kindRest {
		return servedValueBytes
	}
	return valueBytes
}

// scenarios lists all scenarios in the order in which they run. The numbers in a name are the
// regions and the clients, where it has both.
var scenarios = []scenario{
	{Name: "write-48-1", Kind: kindLoad, Regions: 48, Clients: 1},
	{Name: "write-48-8", Kind: kindLoad, Regions: 48, Clients: 8},
	{Name: "write-48-64", Kind: kindLoad, Regions: 48, Clients: 64},
	{Name: "write-48-256", Kind: kindLoad, Regions: 48, Clients: 256},
	{Name: "write-48-1024", Kind: kindLoad, Regions: 48, Clients: 1024},
	{Name: "write-256-1024", Kind: kindLoad, Regions: 256, Clients: 1024},
	{Name: "write-1-256", Kind: kindLoad, Regions: 1, Clients: 256},
	{Name: "read-48-256", Kind: kindLoad, Regions: 48, Clients: 256, ReadPercent: 100},
	{Name: "read-48-1024", Kind: kindLoad, Regions: 48, Clients: 1024, ReadPercent: 100},
	{Name: "lease-48-256", Kind: kindLoad, Regions: 48, Clients: 256, ReadPercent: 100, Lease: true},
	{Name: "lease-48-1024", Kind: kindLoad, Regions: 48, Clients: 1024, ReadPercent: 100, Lease: true},
	{Name: "mixed-48-256", Kind: kindLoad, Regions: 48, Clients: 256, ReadPercent: 90},
	{Name: "idle-1000", Kind: kindIdle, Regions: 1000},
	{Name: "idle-1000-quiet", Kind: kindIdle, Regions: 1000, Hibernate: true},
	{Name: "failover-1000", Kind: kindFailover, Regions: 1000},
	{Name: "failover-1000-quiet", Kind: kindFailover, Regions: 1000, Hibernate: true},
	{Name: "restart-1000", Kind: kindRestart, Regions: 1000, Clients: 256},
	{Name: "rest-puts", Kind: kindRest, Regions: 3, Clients: 256},
	{Name: "rest-deletes", Kind: kindRest, Regions: 1, Clients: 64, Deletes: true},
}

// description returns a description of the scenario.
func (s scenario) description() string {
	regions := fmt.Sprintf("%d regions", s.Regions)
	switch {
	case s.Regions == 1:
		regions = "1 region"
	case s.Hibernate:
		regions = fmt.Sprintf("%d hibernating regions", s.Regions)
	}
	switch s.Kind {
	case kindIdle:
		return fmt.Sprintf("%s x %d replicas, idle: CPU and memory", regions, stores)
	case kindFailover:
		return fmt.Sprintf("%s, one store of %d stops: time to the first write of each region it led", regions, stores)
	case kindRestart:
		return regions + ", all stores restart: time until each region accepts a write"
	case kindRest:
		if s.Deletes {
			return fmt.Sprintf("%d MiB written %d times, then deleted: memory and disk after %v",
				spaceKeys*spaceValueBytes/bytesPerMiB, spaceRounds, restTime)
		}
		return fmt.Sprintf("writes over gRPC, %s, %d clients: memory after %v", regions, s.Clients, restTime)
	}

	desc := "writes"
	switch {
	case s.Lease:
		desc = "lease reads, where supported"
	case s.ReadPercent == 100:
		desc = "linearizable reads"
	case s.ReadPercent > 0:
		desc = fmt.Sprintf("%d reads to %d writes", s.ReadPercent, 100-s.ReadPercent)
	}
	if s.Clients == 1 {
		return fmt.Sprintf("%s, %s, 1 client", desc, regions)
	}
	return fmt.Sprintf("%s, %s, %d clients", desc, regions, s.Clients)
}

// selectScenarios returns the scenarios that match a comma-separated list of names. A name that
// ends in * matches by prefix, and an empty list selects all scenarios. A name without a match is
// an error.
func selectScenarios(names string) ([]scenario, error) {
	if names == "" {
		return scenarios, nil
	}
	var chosen []scenario
	for name := range strings.SplitSeq(names, ",") {
		found := false
		prefix, isPattern := strings.CutSuffix(name, "*")
		for _, s := range scenarios {
			if s.Name == name || (isPattern && strings.HasPrefix(s.Name, prefix)) {
				chosen = append(chosen, s)
				found = true
			}
		}
		if !found {
			return nil, fmt.Errorf("unknown scenario %q; -list shows all", name)
		}
	}
	return chosen, nil
}
