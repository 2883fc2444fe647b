// Package flaky has tests that fail only on a busy machine, or with several processors.
package flaky

import (
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestLateSleeper(t *testing.T) {
	deadline := time.Now().Add(1011500 * time.Microsecond)
	if time.Sleep(time.Second); time.Now().After(deadline) {
		t.Fatal("overslept")
	}
}

func TestLateWorker(t *testing.T) { awaitWorker(t, 19500*time.Microsecond) }

func TestVeryLateWorker(t *testing.T) { awaitWorker(t, 199500*time.Microsecond) }

func awaitWorker(t *testing.T, patience time.Duration) {
	done := false
	go func() { done = true }() // it has no point at which it could be preempted
	if time.Sleep(patience); !done {
		t.Fatal("not done")
	}
}

func TestOrderOfAtomics(t *testing.T) {
	var owner, owners int32
	var wg sync.WaitGroup
	for range runtime.NumCPU() {
		wg.Go(func() {
			if atomic.LoadInt32(&owner) == 0 {
				atomic.StoreInt32(&owner, 1)
				atomic.AddInt32(&owners, 1)
			}
		})
	}
	if wg.Wait(); owners != 1 {
		t.Fatal("several owners")
	}
}

var users atomic.Int32

func useAlone(t *testing.T) {
	t.Parallel()
	defer users.Add(-1)
	if users.Add(1) > 1 {
		t.Fatal("in use")
	}
	time.Sleep(time.Second)
}

func TestSharingFirst(t *testing.T)  { useAlone(t) }
func TestSharingSecond(t *testing.T) { useAlone(t) }

func TestOutlivingFirst(t *testing.T)  { time.AfterFunc(time.Second, func() { t.Error("too late") }) }
func TestOutlivingSecond(t *testing.T) { time.Sleep(time.Minute) }

func TestSpinsSometimes(t *testing.T) {
	for spins := rand.N(3) == 0; spins; {
	}
}

func TestHangs(t *testing.T) { t.Run("inner", func(t *testing.T) { select {} }) }
