// Package sound has tests that pass on a real machine, but that a naive simulation would fail. Those whose
// names begin with TestIdle need an idle one.
package sound

import (
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"runtime/metrics"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

var sink any

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// takes fails the test unless f takes longer than least, and less than most.
func takes(t *testing.T, least, most time.Duration, f func()) {
	t.Helper()
	began := time.Now()
	f()
	if elapsed := time.Now().Sub(began); elapsed <= least || elapsed >= most {
		t.Fatalf("took %v", elapsed)
	}
}

func TestIdleAllocationsTakeLittleTime(t *testing.T) {
	takes(t, time.Millisecond, 50*time.Millisecond, func() {
		for range 100_000 {
			sink = new([64]byte)
		}
	})
}

func TestIdleYieldsTakeLittleTime(t *testing.T) {
	takes(t, 0, 20*time.Millisecond, func() {
		for range 30_000 {
			runtime.Gosched()
		}
	})
}

func TestIdleSyncsTakeLittleTime(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "log"))
	check(t, err)
	defer f.Close()
	takes(t, 0, 150*time.Millisecond, func() {
		for range 100 {
			check(t, f.Sync())
		}
	})
}

func TestIdleSleepIsNotExact(t *testing.T) {
	takes(t, 5*time.Minute, 5*time.Minute+10*time.Millisecond, func() { time.Sleep(5 * time.Minute) })
}

func TestTimestampsDiffer(t *testing.T) {
	if first, second := time.Now(), time.Now(); first.UnixNano() >= second.UnixNano() {
		t.Fatal(first, second)
	}
}

func TestPollingLoops(t *testing.T) {
	var done atomic.Bool
	time.AfterFunc(time.Millisecond, func() { done.Store(true) })
	for deadline := time.Now().Add(time.Second); !done.Load(); {
		if time.Now().After(deadline) {
			t.Fatal("the timer has not fired")
		}
	}
}

func TestSpinOnAtomics(t *testing.T) {
	var started, done atomic.Bool
	go func() {
		for !started.Load() {
		}
		done.Store(true)
	}()
	for started.Store(true); !done.Load(); {
	}
}

func TestStallsAreBounded(t *testing.T) {
	takes(t, 0, 100*time.Millisecond, func() {
		for range 100 {
			done := make(chan bool)
			time.AfterFunc(time.Microsecond, func() { close(done) })
			<-done
		}
	})
}

// Ginkgo refuses to run with this flag.
func TestNoFlagForParallelism(t *testing.T) {
	flag.Visit(func(f *flag.Flag) {
		if f.Name == "test.parallel" {
			t.Fatal(f.Value)
		}
	})
}

func TestNoAllocations(t *testing.T) {
	var mu sync.Mutex
	lockOften := func() {
		for range 100 {
			mu.Lock()
			sink = nil
			mu.Unlock()
		}
	}
	if n := testing.AllocsPerRun(1, lockOften); n != 0 {
		t.Fatal(n)
	}
}

func TestNoLeakedGoroutines(t *testing.T) {
	time.Sleep(time.Second) // the goroutines of earlier tests end
	stacks := make([]byte, 1<<16)
	stacks = stacks[:runtime.Stack(stacks, true)]
	if others := strings.Count(string(stacks), "\n\ngoroutine "); others != 1 {
		t.Fatalf("%s", stacks)
	}
	if !strings.Contains(string(stacks), " [running]:") || !strings.Contains(string(stacks), " [chan receive]:") {
		t.Fatalf("%s", stacks)
	}
}

func TestParallelSubtests(t *testing.T) {
	runtime.GOMAXPROCS(4)
	meeting := make(chan bool)
	t.Run("send", func(t *testing.T) { t.Parallel(); meeting <- true })
	t.Run("receive", func(t *testing.T) { t.Parallel(); <-meeting })
}

func TestFixedPort(t *testing.T) {
	listener, err := net.Listen("tcp", "localhost:7070")
	check(t, err)
	defer listener.Close()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			io.Copy(conn, conn)
		}
	}()
	conn, err := net.Dial("tcp", "localhost:7070")
	check(t, err)
	defer conn.Close()
	go conn.Write(make([]byte, 100_000))
	_, err = io.ReadFull(conn, make([]byte, 100_000))
	check(t, err)
}

func TestFixedDirectory(t *testing.T) {
	check(t, os.Mkdir("data", 0o755))
	for range 200 {
		time.Sleep(time.Second)
	}
	check(t, os.Remove("data"))
}

func TestMockFails(t *testing.T) { new(testing.T).Fail() }

func TestSkipsItself(t *testing.T) {
	listener, err := net.Listen("tcp", "localhost:0") // package net looks for a file in /proc
	check(t, err)
	listener.Close()
	t.Skip("not today")
}

func TestConcurrentMetrics(t *testing.T) {
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() { metrics.Read([]metrics.Sample{{Name: "/sched/latencies:seconds"}}) })
	}
	wg.Wait()
}

func Example() {
	fmt.Println("hello")
	// Output: hello
}
