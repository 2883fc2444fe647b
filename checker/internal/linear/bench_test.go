package linear

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ordeal/checker/internal/register/registertest"
)

func hotKey(ops, clients int, unknown float64, seed uint64) registertest.Steps {
	return registertest.Random(rand.New(rand.NewPCG(seed, 1)), registertest.Shape{
		Ops:     ops,
		Clients: clients,
		Span:    1000,
		Unknown: unknown,
		Busy:    true,
		Mix:     []int{10, 5, 1, 4, 1},
	})
}

func mustLinearize(b *testing.B, c *Checker, h registertest.Steps) {
	if answer, err := c.Check(h.Steps, h.Values); !answer {
		b.Fatal(answer, err)
	}
}

// BenchmarkHotKey checks one key on one core, including verification of the certificate. The
// scratch metric is the memory per step that a new Checker allocates.
func BenchmarkHotKey(b *testing.B) {
	for _, s := range []struct {
		ops, clients int
		unknown      float64
	}{
		{
			ops:     1_000_000,
			clients: 10,
			unknown: 0,
		},
		{
			ops:     1_000_000,
			clients: 10,
			unknown: 0.05,
		},
		{
			ops:     1_000_000,
			clients: 10,
			unknown: 0.5,
		},
		{
			ops:     1_000_000,
			clients: 100,
			unknown: 0.05,
		},
		{
			ops:     1_000_000,
			clients: 1000,
			unknown: 0.05,
		},
		{ops: 10_000_000, clients: 10, unknown: 0.01}, {ops: 10_000_000, clients: 1000, unknown: 0.01},
	} {
		b.Run(fmt.Sprintf("ops=%d/clients=%d/unknown=%v", s.ops, s.clients, s.unknown), func(b *testing.B) {
			h := hotKey(s.ops, s.clients, s.unknown, 1)
			var before, after runtime.MemStats
			var c Checker
			runtime.ReadMemStats(&before)
			mustLinearize(b, &c, h)
			runtime.ReadMemStats(&after)
			runtime.GC() // exclude the garbage from generating the history
			meter := registertest.StartMeter(b)
			for b.Loop() {
				mustLinearize(b, &c, h)
			}
			meter.Report(b, s.ops)
			b.ReportMetric(float64(after.TotalAlloc-before.TotalAlloc)/float64(s.ops), "scratch-B/op")
		})
	}
}

// BenchmarkThousandKeys checks 1,000 keys of 10,000 operations each on all cores.
func BenchmarkThousandKeys(b *testing.B) {
	const keys, ops = 1000, 10_000
	histories := make([]registertest.Steps, keys)
	for k := range histories {
		histories[k] = hotKey(ops, 10, 0.01, uint64(k))
	}
	var undecided atomic.Int64
	runtime.GC()
	meter := registertest.StartMeter(b)
	for b.Loop() {
		var workers sync.WaitGroup
		for first := range runtime.GOMAXPROCS(0) {
			workers.Go(func() {
				var c Checker
				for i := first; i < keys; i += runtime.GOMAXPROCS(0) {
					answer, err := c.Check(histories[i].Steps, histories[i].Values)
					switch {
					case errors.Is(err, ErrIndeterminateDelete):
						undecided.Add(1)
					case !answer:
						b.Error(answer, err)
					}
				}
			})
		}
		workers.Wait()
	}
	meter.Report(b, keys*ops)
	b.ReportMetric(float64(runtime.GOMAXPROCS(0)), "cores")
	b.ReportMetric(float64(undecided.Load())/float64(b.N), "undecided-keys")
}

// BenchmarkAgainstPorcupine checks the same history with this package and with porcupine, so that
// the ratio is measured under the same conditions.
func BenchmarkAgainstPorcupine(b *testing.B) {
	h := hotKey(20_000, 10, 0, 1)
	var c Checker
	mustLinearize(b, &c, h)
	began := time.Now()
	if legal, checked := registertest.Porcupine(h.Steps, 0); !legal || !checked {
		b.Fatal("porcupine disagrees")
	}
	porcupine := time.Since(began)
	runtime.GC()
	meter := registertest.StartMeter(b)
	for b.Loop() {
		mustLinearize(b, &c, h)
	}
	meter.Report(b, len(h.Steps))
	b.ReportMetric(porcupine.Seconds(), "porcupine-s")
	b.ReportMetric(porcupine.Seconds()*float64(b.N)/b.Elapsed().Seconds(), "times")
}
