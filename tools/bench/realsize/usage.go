package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// usage holds the resources that processes have used since they started.
type usage struct {
	// cpuSeconds is the total user and system time.
	cpuSeconds float64
	// writtenBytes is the total that the kernel has accounted as written to storage.
	writtenBytes float64
	// peakBytes is the highest resident memory that any of the processes has had.
	peakBytes float64
	// anonymousBytes is the total resident memory that no file backs, at present.
	anonymousBytes float64
}

// usageOf returns the usage of running nodes.
func usageOf(nodes []*node) (u usage, err error) {
	for _, n := range nodes {
		p, err := procfs.NewProc(n.PID())
		if err != nil {
			return u, err
		}
		stat, statErr := p.Stat()
		counts, countsErr := p.IO()
		status, statusErr := p.NewStatus()
		if err := errors.Join(statErr, countsErr, statusErr); err != nil {
			return u, fmt.Errorf("measure %s: %w", n.Name, err)
		}
		u.cpuSeconds += stat.CPUTime()
		u.writtenBytes += float64(counts.WriteBytes)
		u.peakBytes = max(u.peakBytes, float64(status.VmHWM))
		u.anonymousBytes += float64(status.RssAnon)
	}
	return u, nil
}

// cost holds the wall time and the processor times of a period, in seconds.
type cost struct{ seconds, storesCPU, pdCPU float64 }

// stopwatch measures the cost of a period.
type stopwatch struct {
	run   *regionsRun
	begin time.Time
	// before holds the processor time of each process at begin, in seconds, by process ID.
	before map[int]float64
}

// startStopwatch begins a period.
func (r *regionsRun) startStopwatch() (stopwatch, error) {
	w := stopwatch{run: r, begin: time.Now(), before: map[int]float64{}}
	for _, n := range slices.Concat(r.pds, r.liveStores()) {
		used, err := usageOf([]*node{n})
		if err != nil {
			return w, err
		}
		w.before[n.PID()] = used.cpuSeconds
	}
	return w, nil
}

// read returns the cost so far. It omits the processes that have exited meanwhile.
func (w stopwatch) read() (cost, error) {
	storesCPU, storesErr := w.cpuSecondsOf(w.run.liveStores())
	pdCPU, pdErr := w.cpuSecondsOf(w.run.pds)
	spent := cost{seconds: time.Since(w.begin).Seconds(), storesCPU: storesCPU, pdCPU: pdCPU}
	return spent, errors.Join(storesErr, pdErr)
}

// cpuSecondsOf returns the processor time that running nodes have used in the period.
func (w stopwatch) cpuSecondsOf(nodes []*node) (float64, error) {
	used, err := usageOf(nodes)
	for _, n := range nodes {
		used.cpuSeconds -= w.before[n.PID()]
	}
	return used.cpuSeconds, err
}

// deviceWrittenBytes returns the total that all programs have written to the block device of a
// directory. It returns false if the directory has no such device.
func deviceWrittenBytes(dir string) (float64, bool) {
	const sectorsField, sectorBytes = 6, 512 // see the kernel's Documentation/block/stat.rst
	var info unix.Stat_t
	if unix.Stat(dir, &info) != nil {
		return 0, false
	}
	stat, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(info.Dev), unix.Minor(info.Dev)))
	fields := strings.Fields(string(stat))
	if err != nil || len(fields) <= sectorsField {
		return 0, false
	}
	sectors, err := strconv.ParseFloat(fields[sectorsField], 64)
	return sectors * sectorBytes, err == nil
}
