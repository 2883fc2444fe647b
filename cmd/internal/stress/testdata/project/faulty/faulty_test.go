// Package faulty has a test for each way to fail.
package faulty

import (
	"log"
	"math/rand/v2"
	"sync"
	"testing"
	"time"
)

func expect(t *testing.T, got, want int) {
	t.Helper()
	if got != want {
		t.Errorf("got %d, want %d", got, want)
	}
}

func TestCounter(t *testing.T) {
	t.Run("alone", func(t *testing.T) {})
	t.Run("together", func(t *testing.T) {
		var c counter
		var wg sync.WaitGroup
		for range 3 {
			wg.Go(c.increment)
		}
		wg.Wait()
		t.Log("this is no failure")
		expect(t, c.get(), 3)
		t.Log("neither is this")
	})
}

func sometimes() bool { return rand.N(2) == 0 }

func TestPanic(t *testing.T) {
	if sometimes() {
		panic("on purpose")
	}
}

func TestPanicInBackground(t *testing.T) {
	if sometimes() {
		go func() { panic("in the background") }()
	}
	time.Sleep(time.Second)
}

func TestExit(t *testing.T) {
	if sometimes() {
		log.Fatal("giving up")
	}
}

func TestDeadlock(t *testing.T) {
	var c counter
	if sometimes() {
		c.mu.Lock()
	}
	c.increment()
}

func TestAlwaysFails(t *testing.T) { t.FailNow() }

func TestRace(t *testing.T) {
	var c counter
	var wg sync.WaitGroup
	wg.Go(func() { c.n++ })
	wg.Go(func() { c.n++ })
	wg.Wait()
}

func TestSkipsOrFails(t *testing.T) {
	if sometimes() {
		t.SkipNow()
	}
	t.Fail()
}

func TestWithSkippedSubtest(t *testing.T) {
	t.Run("optional", (*testing.T).SkipNow)
	if sometimes() {
		t.Fail()
	}
}

func TestSuite(t *testing.T) {
	for _, name := range []string{"first", "second"} {
		t.Run(name, func(t *testing.T) { expect(t, 1, 2) })
	}
}
