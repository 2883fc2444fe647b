package main

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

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
	}
	return u, nil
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
