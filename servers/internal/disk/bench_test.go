//go:build linux && (amd64 || arm64)

package disk

import (
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func init() {
	// This program reads a call and a repeat count, and prints the elapsed time.
	testPrograms["measures"] = func() {
		f := create("f", string(make([]byte, pageSize)))
		b := make([]byte, 512)
		r, w, err := os.Pipe()
		must(err)
		printLine("ready")
		var call string
		var n int
		for {
			if _, err := fmt.Scanln(&call, &n); err != nil {
				return
			}
			begin := time.Now()
			for range n {
				switch call {
				case "write":
					_, err = f.WriteAt(b, 0)
				case "read":
					_, err = f.ReadAt(b, 0)
				case "open":
					var other *os.File
					other, err = os.Open(os.Args[0])
					other.Close()
				case "sync":
					err = f.Sync()
				case "pipe":
					_, err = w.Write(b)
					must(err)
					_, err = r.Read(b)
				}
				must(err)
			}
			printLine(fmt.Sprint(int64(time.Since(begin))))
		}
	}
}

// BenchmarkCalls measures the latency of intercepted system calls and the supervisor's CPU time.
func BenchmarkCalls(b *testing.B) {
	for _, call := range []string{"write", "read", "open", "sync", "pipe"} {
		b.Run(call, func(b *testing.B) {
			dir := b.TempDir()
			d, err := New(dir, false /* strict */)
			require.NoError(b, err)
			p := startOnDisk(b, d, "measures")
			p.awaitLine("ready")
			before := cpuTime(b)
			p.send(call, fmt.Sprint(b.N))
			require.True(b, p.lines.Scan())
			var took time.Duration
			_, err = fmt.Sscan(p.lines.Text(), &took)
			require.NoError(b, err)
			after := cpuTime(b)
			p.kill()
			b.ReportMetric(float64(took)/float64(b.N), "ns/op")
			b.ReportMetric(float64(after-before)/float64(b.N), "disk-cpu-ns/op")
		})
	}
}

func cpuTime(b *testing.B) int64 {
	var u syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return u.Utime.Nano() + u.Stime.Nano()
}
