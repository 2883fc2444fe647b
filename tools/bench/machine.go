package main

import (
	"fmt"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// userHz is the unit of /proc/stat: hundredths of a second on every Linux that Go runs on.
const userHz = 100

// cpuSample is a sample of the CPU time of this process and of the machine.
type cpuSample struct {
	at time.Time
	// own is the CPU time of this process and its servers, serverCPU is that of the servers alone,
	// and machineTotal is that of the whole machine.
	own, serverCPU, machineTotal time.Duration
	servers                      []int
}

// sampleCPU samples the CPU time of the machine, this process and its servers.
func sampleCPU(servers []int) (cpuSample, error) {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return cpuSample{}, fmt.Errorf("getrusage: %w", err)
	}
	all, err := machineCPU()
	if err != nil {
		return cpuSample{}, err
	}
	served, err := processCPU(servers)
	if err != nil {
		return cpuSample{}, err
	}
	own := time.Duration(u.Utime.Nano()+u.Stime.Nano()) + served
	return cpuSample{at: time.Now(), own: own, serverCPU: served, machineTotal: all, servers: servers}, nil
}

// machineCPU returns the total busy time of the machine's cores.
func machineCPU() (time.Duration, error) {
	content, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, fmt.Errorf("read machine load: %w", err)
	}
	line, _, _ := strings.Cut(string(content), "\n")
	fields := strings.Fields(line)
	// user nice system idle iowait irq softirq steal
	if len(fields) < 9 || fields[0] != "cpu" {
		return 0, fmt.Errorf("read machine load: unexpected line %q in /proc/stat", line)
	}
	var ticks int64
	for i, f := range fields[1:9] {
		n, err := strconv.ParseInt(f, 10, 64)
		if err != nil {
			return 0, fmt.Errorf("read machine load: %w", err)
		}
		if i != 3 && i != 4 {
			ticks += n
		}
	}
	return time.Duration(ticks) * time.Second / userHz, nil
}

// since returns the seconds since m, and the mean number of cores that this process and other
// programs used in that time.
func (m cpuSample) since() (seconds, ownCores, foreignCores float64, err error) {
	now, err := sampleCPU(m.servers)
	if err != nil {
		return 0, 0, 0, err
	}
	seconds = now.at.Sub(m.at).Seconds()
	ownCores = (now.own - m.own).Seconds() / seconds
	foreignCores = max(0, (now.machineTotal-m.machineTotal).Seconds()/seconds-ownCores)
	return seconds, ownCores, foreignCores, nil
}

// residentMiB releases free memory to the operating system and returns the RSS of this process.
func residentMiB() (float64, error) {
	debug.FreeOSMemory()
	return memoryMiB("Rss", os.Getpid())
}

// memoryMiB sums a field of /proc/PID/smaps_rollup over pids. Rss counts shared pages for each
// process, and Pss only once.
func memoryMiB(name string, pids ...int) (mib float64, err error) {
	for _, pid := range pids {
		content, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
		if err != nil {
			return 0, fmt.Errorf("memory: %w", err)
		}
		var kib float64
		_, rest, _ := strings.Cut(string(content), "\n"+name+":")
		if _, err := fmt.Sscan(rest, &kib); err != nil {
			return 0, fmt.Errorf("memory: %s of process %d: %w", name, pid, err)
		}
		mib += kib / 1024
	}
	return mib, nil
}
