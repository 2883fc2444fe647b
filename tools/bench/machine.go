package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
)

// Conversion factors for figures.
const (
	microsPerSecond = 1e6
	bytesPerMiB     = 1 << 20
	kibPerMiB       = 1 << 10
)

// usage holds elapsed time and CPU times, in seconds.
type usage struct {
	// elapsed is the wall time. It is 0 in the result of sampleCPU.
	elapsed float64
	// own is the CPU time of this process and its servers.
	own float64
	// servers is the CPU time of the servers alone.
	servers float64
	// machine is the busy time of the whole machine, including time stolen by a hypervisor.
	machine float64
}

// cores returns the mean number of cores that this process and its servers used.
func (u usage) cores() float64 { return u.own / u.elapsed }

// measure calls f and returns the usage during the call. It records other programs' load in r.
//
// servers holds the PIDs of the server processes whose CPU time counts as the side's own. An error
// from f takes precedence over one from sampling.
func (r *result) measure(servers []int, f func() error) (usage, error) {
	begin := time.Now()
	before, beforeErr := sampleCPU(servers)
	err := f()
	after, afterErr := sampleCPU(servers)
	u := usage{
		elapsed: time.Since(begin).Seconds(),
		own:     after.own - before.own,
		servers: after.servers - before.servers,
		machine: after.machine - before.machine,
	}
	// The times come from different counters, so their difference can be slightly negative.
	r.Foreign = max(0, (u.machine-u.own)/u.elapsed)
	return u, cmp.Or(err, beforeErr, afterErr)
}

// sampleCPU returns the total CPU times of the machine, this process and its servers. The times are
// cumulative, so only the difference between two samples is meaningful. It fails if a server has
// exited.
func sampleCPU(servers []int) (u usage, err error) {
	var self syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &self); err != nil {
		return u, fmt.Errorf("getrusage: %w", err)
	}
	for _, pid := range servers {
		stat, err := readProcess(pid, procfs.Proc.Stat)
		if err != nil {
			return u, fmt.Errorf("server has exited: %w", err)
		}
		u.servers += stat.CPUTime()
	}
	u.own = time.Duration(self.Utime.Nano()+self.Stime.Nano()).Seconds() + u.servers

	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return u, err
	}
	stat, err := fs.Stat()
	if err != nil {
		return u, err
	}
	c := stat.CPUTotal
	u.machine = c.User + c.Nice + c.System + c.IRQ + c.SoftIRQ + c.Steal
	return u, nil
}

// readProcess reads one file of a process in /proc.
func readProcess[T any](pid int, read func(procfs.Proc) (T, error)) (none T, err error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return none, err
	}
	return read(p)
}

// residentMiB releases free memory to the operating system and returns the RSS of this process.
// Without the release, the figure would depend on when the garbage collector last ran.
func residentMiB() (float64, error) {
	debug.FreeOSMemory()
	rss, _, err := memoryMiB(os.Getpid())
	return rss, err
}

// memoryMiB returns the total memory of processes. RSS counts shared pages for each process, and
// PSS only once.
func memoryMiB(pids ...int) (rss, pss float64, err error) {
	for _, pid := range pids {
		m, err := readProcess(pid, procfs.Proc.ProcSMapsRollup)
		if err != nil {
			return 0, 0, fmt.Errorf("memory of process %d: %w", pid, err)
		}
		rss += float64(m.Rss) / bytesPerMiB
		pss += float64(m.Pss) / bytesPerMiB
	}
	return rss, pss, nil
}

// measureWindow is like measure, but also profiles the call if -profile is set.
func (r *result) measureWindow(o options, servers []int, f func()) (used usage, err error) {
	profileErr := withProfile(o.profile, o.child+"-"+o.side, func() {
		used, err = r.measure(servers, func() error {
			f()
			return nil
		})
	})
	return used, cmp.Or(profileErr, err)
}

// blockProfileRate is the time spent blocked per sample of the block profile.
const blockProfileRate = 10 * time.Microsecond

// withProfile calls f, and profiles the call unless dir is "". It writes the files NAME.cpu,
// NAME.allocs and NAME.block to dir. The last two cover the process's whole life up to the end of
// the call.
func withProfile(dir, name string, f func()) error {
	if dir == "" {
		f()
		return nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}

	runtime.SetBlockProfileRate(int(blockProfileRate))
	var cpu bytes.Buffer
	if err := pprof.StartCPUProfile(&cpu); err != nil {
		return err
	}
	f()
	pprof.StopCPUProfile()

	prefix := filepath.Join(dir, name)
	err := os.WriteFile(prefix+".cpu", cpu.Bytes(), 0o644)
	for _, kind := range []string{"allocs", "block"} {
		var b bytes.Buffer
		encodeErr := pprof.Lookup(kind).WriteTo(&b, 0)
		writeErr := os.WriteFile(prefix+"."+kind, b.Bytes(), 0o644)
		err = errors.Join(err, encodeErr, writeErr)
	}
	return err
}
