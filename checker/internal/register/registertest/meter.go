//go:build unix

package registertest

import (
	"runtime"
	"syscall"
	"testing"
	"time"
)

// Meter measures the CPU time of a benchmark. On a shared machine, this is more reliable than
// wall-clock time.
type Meter struct{ startCPU time.Duration }

// StartMeter starts a measurement. Call it immediately before b.Loop.
func StartMeter(b *testing.B) Meter { return Meter{startCPU: cpuTime(b)} }

// Report reports the metrics of a loop that checks ops operations per iteration: operations per
// wall-clock second, operations per CPU second, and the peak memory of the process in GiB.
func (m Meter) Report(b *testing.B, ops int) {
	all := float64(ops) * float64(b.N)
	b.ReportMetric(all/b.Elapsed().Seconds(), "ops/s")
	b.ReportMetric(all/(cpuTime(b)-m.startCPU).Seconds(), "ops/core-s")
	peakBytes := float64(resourceUsage(b).Maxrss)
	if runtime.GOOS != "darwin" { // the other systems report KiB
		peakBytes *= 1 << 10
	}
	b.ReportMetric(peakBytes/(1<<30), "peak-GiB")
}

func cpuTime(b *testing.B) time.Duration {
	u := resourceUsage(b)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func resourceUsage(b *testing.B) (u syscall.Rusage) {
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return u
}
