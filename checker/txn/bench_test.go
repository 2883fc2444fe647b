package txn

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"ordeal/checker"
	"ordeal/world"
)

// serialGenerator generates a strictly serializable history by executing transactions serially. Each client
// has one open transaction of 1 to 4 operations on 10 active keys. A key is retired after a number
// of writes. About one transaction in 20 has an unknown outcome.
type serialGenerator struct {
	r       *rand.Rand
	h       *History
	clients int
	// maxWritesPerKey is the number of writes after which a key is retired.
	maxWritesPerKey int
	// keys are the active keys.
	keys []int
	// next is the key that replaces the next retired key.
	next int
	// writes counts the generated writes of each key.
	writes map[int]int
	// store holds the current value of each key.
	store map[int][]string
}

func serialHistory(txns, clients, maxWritesPerKey int, lists bool, seed uint64) *History {
	g := newSerialGenerator(clients, maxWritesPerKey, lists, seed)
	g.run(txns)
	return g.h
}

func newSerialGenerator(clients, maxWritesPerKey int, lists bool, seed uint64) *serialGenerator {
	g := &serialGenerator{
		r:               rand.New(rand.NewPCG(seed, 2)),
		h:               &History{Lists: lists},
		clients:         clients,
		maxWritesPerKey: maxWritesPerKey,
		next:            10,
		writes:          map[int]int{},
		store:           map[int][]string{},
	}
	for k := range g.next {
		g.keys = append(g.keys, k)
	}
	return g
}

// run generates txns transactions. In each step, a random client begins, executes or ends its
// transaction.
func (g *serialGenerator) run(txns int) {
	open := make([]int, g.clients) // 1-based transaction indexes
	executed := make([]bool, g.clients)
	for at, numOpen := 0, 0; len(g.h.Txns) < txns || numOpen > 0; {
		c := g.r.IntN(g.clients)
		t := open[c] - 1
		switch {
		case t < 0 && len(g.h.Txns) < txns:
			g.begin(c, at)
			open[c] = len(g.h.Txns)
			executed[c] = false
			numOpen++
			at++
		case t < 0:
		case executed[c] || g.r.IntN(20) == 0:
			g.end(t, executed[c], at)
			open[c] = 0
			numOpen--
			at++
		default:
			g.execute(t)
			executed[c] = true
		}
	}
}

// begin adds a random transaction that client c invokes at the given time.
func (g *serialGenerator) begin(c, at int) {
	t := Txn{Client: strconv.Itoa(c), Invoke: world.Time(at), Index: -1}
	for range 1 + g.r.IntN(4) {
		i := g.r.IntN(len(g.keys))
		k := g.keys[i]
		o := Op{Key: strconv.Itoa(k)}
		if g.r.IntN(2) == 0 {
			g.writes[k]++
			o.Kind = Write
			if g.h.Lists {
				o.Kind = Append
			}
			o.Value = strconv.Itoa(g.writes[k])
			if g.writes[k] == g.maxWritesPerKey {
				g.keys[i] = g.next
				g.next++
			}
		}
		t.Ops = append(t.Ops, o)
	}
	g.h.Txns = append(g.h.Txns, t)
}

// execute applies the transaction at index t to the store and records the results of its reads.
func (g *serialGenerator) execute(t int) {
	for i := range g.h.Txns[t].Ops {
		o := &g.h.Txns[t].Ops[i]
		k, _ := strconv.Atoi(o.Key)
		switch o.Kind {
		case Read:
			o.Known = true
			o.Saw = slices.Clone(g.store[k])
		case Append:
			g.store[k] = append(g.store[k], o.Value)
		case Write:
			g.store[k] = []string{o.Value}
		}
	}
}

// end completes the transaction at index t. If it has not been executed, its outcome is unknown,
// and it takes effect half of the time.
func (g *serialGenerator) end(t int, executed bool, at int) {
	txn := &g.h.Txns[t]
	txn.Return = world.Time(at)
	txn.Outcome = checker.Ok
	if executed {
		return
	}
	txn.Outcome = checker.Unknown
	if g.r.IntN(2) == 0 {
		g.execute(t)
		for i := range txn.Ops {
			txn.Ops[i].Known = false
			txn.Ops[i].Saw = nil
		}
	}
}

// cpuTime returns the CPU time of this process in nanoseconds, which other processes do not affect.
func cpuTime() int64 {
	var used syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &used) != nil {
		return 0
	}
	return used.Utime.Nano() + used.Stime.Nano()
}

func BenchmarkCheck(b *testing.B) {
	for _, lists := range []bool{true, false} {
		for _, n := range []int{100_000, 1_000_000} {
			b.Run(fmt.Sprintf("lists=%v/txns=%d", lists, n), func(b *testing.B) {
				const (
					clients         = 20
					maxWritesPerKey = 32
					seed            = 1
				)
				h := serialHistory(n, clients, maxWritesPerKey, lists, seed)
				var before, after runtime.MemStats
				runtime.GC()
				runtime.ReadMemStats(&before)
				b.ReportAllocs()
				began := cpuTime()
				for b.Loop() {
					if r := Check(h, Options{}); r.Verdict != checker.OK {
						b.Fatal(r.Verdict, r.Reasons)
					}
				}
				b.ReportMetric(float64(cpuTime()-began)/float64(b.N)/1e9, "cpu-s/op")
				runtime.ReadMemStats(&after)
				b.ReportMetric(float64(before.HeapAlloc>>20), "MB-history")
				b.ReportMetric(float64(after.Sys>>20), "MB-system")
			})
		}
	}
}
