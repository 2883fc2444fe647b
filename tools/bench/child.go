package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"slices"
	"sync"
	"time"
)

// side is one of the systems under comparison.
type side interface {
	// Start starts three stores with their data in dir, and creates sc.Regions regions whose
	// leaders are spread evenly.
	Start(dir string, sc scenario) error
	// Go runs f on n goroutines, each with its own connection. The returned function waits for
	// them.
	Go(n int, f func(i int, c conn)) (wait func())
	// LedBy returns the regions that a store leads.
	LedBy(store int) ([]int, error)
	// Stop stops a store, numbered 1 to 3. Restart starts all stopped stores.
	Stop(store int) error
	Restart() error
	Close() error
}

var makeSide = map[string]func() side{
	"ordeal":     func() side { return &ordeal{} },
	"dragonboat": func() side { return &dragonboat{} },
	"served":     func() side { return &serverSide{} },
	"etcd":       func() side { return &etcdSide{} },
}

// defaultSides returns the sides that a scenario compares by default.
func defaultSides(sc scenario) []string {
	if sc.Kind == kindServed {
		return []string{"served", "etcd"}
	}
	return []string{"ordeal", "dragonboat"}
}

// serverPIDs returns the PIDs of a side's server processes, or nil if it runs in this process.
func serverPIDs(s side) []int {
	if has, ok := s.(interface{ servers() []int }); ok {
		return has.servers()
	}
	return nil
}

// result holds the measurements of one run of one side.
type result struct {
	Scenario, Side string
	Pair           int
	// Figures are in display order.
	Figures []metric
	// Foreign is the number of cores that other programs used during the run.
	Foreign float64
	// StartS is the time to start the cluster, in seconds. It is not compared.
	StartS float64
	Note   string
}

type metric struct {
	Name  string
	Value float64
}

func (r *result) set(name string, v float64) { r.Figures = append(r.Figures, metric{name, v}) }

// runChild runs one scenario for one side in this process.
func runChild(o options) (*result, error) {
	at := slices.IndexFunc(scenarios, func(s scenario) bool { return s.Name == o.child })
	if at < 0 {
		return nil, fmt.Errorf("unknown scenario %q", o.child)
	}
	sc := scenarios[at]
	r := &result{Scenario: sc.Name, Side: o.side}
	before, err := residentMiB()
	if err != nil {
		return nil, err
	}
	s, begin := makeSide[o.side](), time.Now()
	if err := s.Start(o.dir, sc); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: start: %w", o.side, err), s.Close())
	}
	r.StartS = time.Since(begin).Seconds()
	switch sc.Kind {
	case kindLoad, kindServed:
		err = runLoad(o, sc, s, r)
	case kindIdle:
		err = measureIdle(o, sc, before, r)
	case kindFailover:
		if sc.Hibernate {
			time.Sleep(idleSettle)
		}
		err = measureFailover(s, r)
	case kindRestart:
		err = measureRestart(o, sc, s, r)
	}
	if err := errors.Join(err, s.Close()); err != nil {
		return nil, fmt.Errorf("%s: %s: %w", o.side, sc.Name, err)
	}
	return r, nil
}

// idleSettle is the delay before an idle cluster is measured. Both sides need several seconds to
// hibernate.
const idleSettle = 20 * time.Second

// measureIdle measures the CPU and memory usage of a cluster without clients.
func measureIdle(o options, sc scenario, before float64, r *result) error {
	time.Sleep(idleSettle)
	mark, err := sampleCPU(nil)
	if err != nil {
		return err
	}
	prof, err := startProfile(o)
	if err != nil {
		return err
	}
	time.Sleep(o.window)
	_, own, foreign, err := mark.since()
	if err := errors.Join(err, prof.stop()); err != nil {
		return err
	}
	after, err := residentMiB()
	if err != nil {
		return err
	}
	replicas := float64(sc.Regions * stores)
	r.Foreign = foreign
	r.set("cores", own)
	r.set("CPU us/s/replica", own*1e6/replicas)
	r.set("KiB/replica", (after-before)*1024/replicas)
	r.set("RSS MiB", after)
	return nil
}

// measureFailover stops the store with the most leaders and times the first write to each region that it
// led.
func measureFailover(s side, r *result) error {
	victim, led := 0, []int(nil)
	for store := 1; store <= stores; store++ {
		regions, err := s.LedBy(store)
		if err != nil {
			return err
		}
		if len(regions) > len(led) {
			victim, led = store, regions
		}
	}
	mark, err := sampleCPU(nil)
	if err != nil {
		return err
	}
	begin := time.Now()
	if err := s.Stop(victim); err != nil {
		return err
	}
	latencies, err := timeFirstWrites(s, led, begin)
	if err != nil {
		return err
	}
	_, own, foreign, err := mark.since()
	if err != nil {
		return err
	}
	r.Foreign = foreign
	r.set("regions led", float64(len(led)))
	r.set("p50 ms", ms(percentile(latencies, 50)))
	r.set("p99 ms", ms(percentile(latencies, 99)))
	r.set("max ms", ms(latencies[len(latencies)-1]))
	r.set("cores", own)
	return nil
}

// measureRestart applies load, restarts all stores, and times the first write to each region.
func measureRestart(o options, sc scenario, s side, r *result) error {
	if err := runLoad(o, sc, s, &result{}); err != nil {
		return err
	}
	for store := 1; store <= stores; store++ {
		if err := s.Stop(store); err != nil {
			return err
		}
	}
	mark, err := sampleCPU(nil)
	if err != nil {
		return err
	}
	begin := time.Now()
	if err := s.Restart(); err != nil {
		return err
	}
	booted := time.Since(begin)
	all := make([]int, sc.Regions)
	for i := range all {
		all[i] = i
	}
	latencies, err := timeFirstWrites(s, all, begin)
	if err != nil {
		return err
	}
	_, own, foreign, err := mark.since()
	if err != nil {
		return err
	}
	r.Foreign = foreign
	r.set("all ms", ms(latencies[len(latencies)-1]))
	r.set("p50 ms", ms(percentile(latencies, 50)))
	r.set("booted ms", ms(booted))
	r.set("cores", own)
	return nil
}

// timeFirstWrites retries a write to each region until it succeeds, and returns the sorted times since
// begin.
func timeFirstWrites(s side, regions []int, begin time.Time) ([]time.Duration, error) {
	var mu sync.Mutex
	var latencies []time.Duration
	var failed error
	s.Go(len(regions), func(i int, c conn) {
		err := retry(func() error { return c.Put(regions[i], regionKey(regions[i], 0), make([]byte, valueBytes)) })
		d := time.Since(begin)
		mu.Lock()
		defer mu.Unlock()
		latencies = append(latencies, d)
		if err != nil {
			failed = fmt.Errorf("write to region %d: %w", regions[i], err)
		}
	})()
	slices.Sort(latencies)
	return latencies, failed
}

// profile is a running CPU profile.
type profile struct {
	dir, name string
	cpu       *os.File
}

// startProfile starts a profile if -profile is set.
func startProfile(o options) (profile, error) {
	p := profile{dir: o.profile, name: o.child + "-" + o.side}
	if p.dir == "" {
		return p, nil
	}
	if err := os.MkdirAll(p.dir, 0o755); err != nil {
		return p, err
	}
	runtime.SetBlockProfileRate(10_000)
	var err error
	if p.cpu, err = os.Create(filepath.Join(p.dir, p.name+".cpu")); err != nil {
		return p, err
	}
	return p, pprof.StartCPUProfile(p.cpu)
}

// stop writes the profile.
func (p profile) stop() error {
	if p.cpu == nil {
		return nil
	}
	pprof.StopCPUProfile()
	errs := []error{p.cpu.Close()}
	for _, kind := range []string{"allocs", "block"} {
		f, err := os.Create(filepath.Join(p.dir, p.name+"."+kind))
		if err != nil {
			return err
		}
		errs = append(errs, pprof.Lookup(kind).WriteTo(f, 0), f.Close())
	}
	return errors.Join(errs...)
}
