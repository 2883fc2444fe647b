package sim

import (
	"math/rand/v2"
	"testing"
	"time"

	"ordeal/internal/xrand"
	"ordeal/world"
)

// BenchmarkEvent measures the cost of one trace event while 64 messages of 100 bytes circulate.
// Half of the events are messages and half are turns.
func BenchmarkEvent(b *testing.B) {
	net := DefaultNet()
	// sampled for every message, without changing the number of messages
	net.Loss, net.Duplicate = 1e-12, 1e-12
	w := New(Config{Seed: 1, Net: net})
	defer w.Close()
	const nodes = 8
	payload := make([]byte, 100)
	for id := world.NodeID(1); id <= nodes; id++ {
		_ = w.AddNode(oneActor(id, nil, func(env world.Env) stepFunc {
			return func(_ world.Time, in []world.Event, out *world.Effects) {
				n := len(in)
				if n == 0 {
					n = 8
				}
				for range n {
					out.Send(world.Addr{Node: 1 + world.NodeID(env.Rand.IntN(nodes))}, payload)
				}
			}
		}))
	}
	w.Run(at(time.Second))
	b.ReportAllocs()
	b.ResetTimer()
	end := w.Events() + uint64(b.N)
	w.RunWhile(func() bool { return w.Events() < end }, never)
}

// BenchmarkTimer measures the cost of a timer and its turn, with 1,000 timers pending.
func BenchmarkTimer(b *testing.B) {
	w := New(Config{Seed: 1})
	defer w.Close()
	for id := world.NodeID(1); id <= 1000; id++ {
		_ = w.AddNode(oneActor(id, nil, func(env world.Env) stepFunc {
			return func(_ world.Time, _ []world.Event, out *world.Effects) {
				out.After(time.Duration(env.Rand.IntN(int(time.Second))), 1)
			}
		}))
	}
	w.Run(at(10 * time.Second))
	b.ReportAllocs()
	b.ResetTimer()
	end := w.Events() + uint64(b.N)
	w.RunWhile(func() bool { return w.Events() < end }, never)
}

// BenchmarkSync measures the cost of a commit with its barrier: two turns, an fsync and the message
// that it releases.
func BenchmarkSync(b *testing.B) {
	w := New(Config{Seed: 1})
	defer w.Close()
	position := &counter{}
	_ = w.AddNode(oneActor(1, position, func(world.Env) stepFunc {
		then := []world.Send{{To: world.Addr{Node: 2}}}
		return func(_ world.Time, _ []world.Event, out *world.Effects) {
			position.n++
			out.Sync(1, then)
		}
	}))
	b.ReportAllocs()
	b.ResetTimer()
	w.RunWhile(func() bool { return position.n < uint64(b.N) }, never)
}

// BenchmarkSleep measures the cost of a proc's sleep: one event and two coroutine switches.
func BenchmarkSleep(b *testing.B) {
	w := New(Config{Seed: 1})
	defer w.Close()
	for range 10 {
		w.Go(1001, "sleeper", func(p world.Proc) {
			for {
				p.Sleep(time.Millisecond)
			}
		})
	}
	b.ReportAllocs()
	b.ResetTimer()
	end := w.Events() + uint64(b.N)
	w.RunWhile(func() bool { return w.Events() < end }, never)
}

// BenchmarkCall measures the cost of a call: request, turn, reply and coroutine switch.
func BenchmarkCall(b *testing.B) {
	w := New(Config{Seed: 1})
	defer w.Close()
	addNode(b, w, 1, nil, echo)
	done := 0
	for i := range 10 {
		w.Go(world.NodeID(1001+i), "client", func(p world.Proc) {
			for {
				_, _ = p.Call(world.Addr{Node: 1}, nil, time.Second)
				done++
			}
		})
	}
	b.ReportAllocs()
	b.ResetTimer()
	w.RunWhile(func() bool { return done < b.N }, never)
}

// counter is a disk that only counts.
type counter struct {
	memDisk
	n uint64
}

func (c *counter) Position() uint64 { return c.n }

// BenchmarkQueue measures the cost of one pop and one push on a queue of 1,000 events.
func BenchmarkQueue(b *testing.B) {
	var q queue
	var ev event
	rng := rand.New(newSource(1, "bench"))
	for range 1000 {
		q.push(at(xrand.Between(rng, 0, time.Second)), &ev)
	}
	b.ReportAllocs()
	for b.Loop() {
		now := q.pop(&ev)
		q.push(now.Add(xrand.Between(rng, 0, time.Second)), &ev)
	}
}
