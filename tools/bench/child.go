package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/internal/load"
)

// side is one of the systems under comparison.
type side interface {
	// Start starts three stores with their data in dir, and creates sc.Regions regions whose
	// leaders are spread evenly.
	Start(dir string, sc scenario) error
	// RunClient calls f with the connection of client i, and returns its error.
	RunClient(i int, f func(conn) error) error
	// Servers returns the PIDs of the side's server processes, or nil if it runs in this process.
	Servers() []int
	// Close stops the stores. It is also called after Start has failed.
	Close() error
}

// library is a side whose stores, numbered 1 to 3, run in this process.
type library interface {
	side
	// Leader returns the store that leads a region, or 0 if it is unknown.
	Leader(region int) uint64
	// Stop stops a running store and keeps its data.
	Stop(store uint64) error
	// Restart starts a stopped store from its data.
	Restart(store uint64) error
}

// runClients runs f for n concurrent clients, each with its own connection.
func runClients(s side, n int, f func(i int, c conn) error) error {
	return load.Parallel(context.Background(), n, func(_ context.Context, i int) error {
		return s.RunClient(i, func(c conn) error { return f(i, c) })
	})
}

// makeSide holds the constructor of each side by its name in -sides.
var makeSide = map[string]func() side{
	"ordeal":     func() side { return &ordeal{} },
	"dragonboat": func() side { return &dragonboat{} },
	"served":     func() side { return &serverSide{} },
}

// defaultSides returns the sides that a scenario compares by default.
func defaultSides(sc scenario) []string {
	if sc.Kind == kindRest {
		return []string{"served"}
	}
	return []string{"ordeal", "dragonboat"}
}

// result holds the measurements of one run of one side. The child process passes it to its parent
// as JSON.
type result struct {
	// Scenario is the name of the scenario.
	Scenario string
	// Side is the name of the side in -sides.
	Side string
	// Pair counts the pairs of a scenario from 1.
	Pair int
	// Figures are in display order.
	Figures []metric
	// Foreign is the number of cores that other programs used during the run.
	Foreign float64
	// StartS is the time to start the cluster, in seconds. It is not compared.
	StartS float64
	// Note describes failed operations, or is "".
	Note string
}

// metric is one figure of a run. Its name includes the unit.
type metric struct {
	Name  string
	Value float64
}

// set appends a figure. printMedians matches the figures of the sides by name, and shows those of
// the first side.
func (r *result) set(name string, v float64) {
	r.Figures = append(r.Figures, metric{Name: name, Value: v})
}

// runChild runs one scenario for one side in this process. It starts the side in o.dir and closes
// it afterward, even if the measurement fails.
func runChild(o options) (*result, error) {
	i := slices.IndexFunc(scenarios, func(s scenario) bool { return s.Name == o.child })
	if i < 0 {
		return nil, fmt.Errorf("unknown scenario %q", o.child)
	}
	sc := scenarios[i]
	r := &result{Scenario: sc.Name, Side: o.side}
	// The baseline is taken before the side exists, so that measureIdle can subtract it.
	before, err := residentMiB()
	if err != nil {
		return nil, err
	}

	s := makeSide[o.side]()
	lib, isLibrary := s.(library)
	if sc.stopsStores() && !isLibrary {
		return nil, fmt.Errorf("%s: server processes cannot be stopped or restarted", o.side)
	}
	servers, isServed := s.(*serverSide)
	if sc.Kind == kindRest && !isServed {
		return nil, fmt.Errorf("%s: %s measures only the side \"served\"", o.side, sc.Name)
	}

	begin := time.Now()
	if err := s.Start(o.dir, sc); err != nil {
		closeErr := s.Close()
		return nil, errors.Join(fmt.Errorf("%s: start: %w", o.side, err), closeErr)
	}
	r.StartS = time.Since(begin).Seconds()

	switch sc.Kind {
	case kindLoad:
		err = runLoad(o, sc, s, r)
	case kindIdle:
		err = measureIdle(o, sc, before, r)
	case kindFailover:
		if sc.Hibernate {
			// Let the regions hibernate before the store stops.
			time.Sleep(idleSettle)
		}
		err = measureFailover(sc, lib, r)
	case kindRestart:
		err = measureRestart(o, sc, lib, r)
	case kindRest:
		err = measureRest(o, sc, servers, r)
	}
	closeErr := s.Close()
	if err := errors.Join(err, closeErr); err != nil {
		return nil, fmt.Errorf("%s: %s: %w", o.side, sc.Name, err)
	}
	return r, nil
}

// idleSettle is the delay before an idle cluster is measured. Both sides need several seconds to
// hibernate.
const idleSettle = 20 * time.Second

// measureIdle measures the CPU and memory usage of a cluster without clients. before is the RSS of
// this process, in MiB, before the cluster started.
func measureIdle(o options, sc scenario, before float64, r *result) error {
	time.Sleep(idleSettle)
	used, err := r.measureWindow(o, nil, func() { time.Sleep(o.window) })
	if err != nil {
		return err
	}
	after, err := residentMiB()
	if err != nil {
		return err
	}
	replicas := float64(sc.Regions * stores)
	r.set("cores", used.cores())
	r.set("CPU us/s/replica", used.cores()*microsPerSecond/replicas)
	r.set("KiB/replica", (after-before)*kibPerMiB/replicas)
	r.set("RSS MiB", after)
	return nil
}

// measureFailover stops the store with the most leaders and times the first write to each region
// that it led. The times include the shutdown of the store, the detection of its failure and the
// election.
func measureFailover(sc scenario, s library, r *result) error {
	// Index 0 collects the regions without a known leader.
	var ledBy [stores + 1][]int
	for region := range sc.Regions {
		leader := s.Leader(region)
		ledBy[leader] = append(ledBy[leader], region)
	}
	var victim uint64
	var led []int
	for store := uint64(1); store <= stores; store++ {
		if len(ledBy[store]) > len(led) {
			victim = store
			led = ledBy[store]
		}
	}

	latencies, used, err := timeFirstWrites(s, r, led, func() error { return s.Stop(victim) })
	if err != nil {
		return err
	}
	r.set("regions led", float64(len(led)))
	r.set("p50 ms", ms(load.Percentile(latencies, 50)))
	r.set("p99 ms", ms(load.Percentile(latencies, 99)))
	r.set("max ms", ms(latencies[len(latencies)-1]))
	r.set("cores", used.cores())
	return nil
}

// measureRestart applies load, restarts all stores, and times the first write to each region. All
// times are measured from the start of the restart: "booted ms" until the stores have started, and
// "all ms" until every region has accepted a write.
func measureRestart(o options, sc scenario, s library, r *result) error {
	// The load only fills the logs and the state machines, so its figures are discarded.
	if err := runLoad(o, sc, s, &result{}); err != nil {
		return err
	}
	for store := uint64(1); store <= stores; store++ {
		if err := s.Stop(store); err != nil {
			return err
		}
	}

	all := make([]int, sc.Regions)
	for i := range all {
		all[i] = i
	}
	var booted time.Duration
	latencies, used, err := timeFirstWrites(s, r, all, func() error {
		begin := time.Now()
		err := startStores(s)
		booted = time.Since(begin)
		return err
	})
	if err != nil {
		return err
	}
	r.set("all ms", ms(latencies[len(latencies)-1]))
	r.set("p50 ms", ms(load.Percentile(latencies, 50)))
	r.set("booted ms", ms(booted))
	r.set("cores", used.cores())
	return nil
}

// startStores starts all stores concurrently.
func startStores(s library) error {
	return load.Parallel(context.Background(), stores, func(_ context.Context, i int) error {
		return s.Restart(uint64(i + 1))
	})
}

// timeFirstWrites calls disrupt, and then retries a write to each region until it succeeds. It
// returns the sorted times since the call of disrupt. The writes run concurrently, one client per
// region, and begin only once disrupt has returned.
func timeFirstWrites(s side, r *result, regions []int, disrupt func() error) ([]time.Duration, usage, error) {
	latencies := make([]time.Duration, len(regions))
	used, err := r.measure(nil, func() error {
		begin := time.Now()
		if err := disrupt(); err != nil {
			return err
		}
		return runClients(s, len(regions), func(i int, c conn) error {
			put := func() error { return c.Put(regions[i], regionKey(regions[i], 0), make([]byte, valueBytes)) }
			if err := retry(put); err != nil {
				return fmt.Errorf("write to region %d: %w", regions[i], err)
			}
			latencies[i] = time.Since(begin)
			return nil
		})
	})
	slices.Sort(latencies)
	return latencies, used, err
}

const (
	// balanceMax bounds the time to spread the leaders.
	balanceMax = 120 * time.Second
	// balanceStep is the polling interval meanwhile.
	balanceStep = 100 * time.Millisecond
)

// wantedLeader returns the store that should lead a region, so that leaders are spread evenly.
func wantedLeader(region int) uint64 { return uint64(region%stores) + 1 }

// balance calls transfer until every region is led by its wantedLeader. That function starts a
// transfer for each misplaced leader, and returns their number.
//
// Errors from transfer are retried too. balance fails after balanceMax.
func balance(transfer func() (missing int, err error)) error {
	for begin := time.Now(); ; time.Sleep(balanceStep) {
		missing, err := transfer()
		if err == nil && missing == 0 {
			return nil
		}
		if time.Since(begin) > balanceMax {
			return errors.Join(fmt.Errorf("%d regions have the wrong leader after %v", missing, balanceMax), err)
		}
	}
}
