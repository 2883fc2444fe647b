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
	// most is the number of writes after which a key is retired.
	most   int
	keys   []int
	next   int
	writes map[int]int
	store  map[int][]string
}

func play(txns, clients, most int, lists bool, seed uint64) *History {
	p := newSerialGenerator(clients, most, lists, seed)
	p.run(txns)
	return p.h
}

func newSerialGenerator(clients, most int, lists bool, seed uint64) *serialGenerator {
	p := &serialGenerator{r: rand.New(rand.NewPCG(seed, 2)), h: &History{Lists: lists}, clients: clients, most: most, next: 10,
		writes: map[int]int{}, store: map[int][]string{}}
	for k := range p.next {
		p.keys = append(p.keys, k)
	}
	return p
}

func (p *serialGenerator) run(txns int) {
	open := make([]int, p.clients) // 1-based transaction indexes
	done := make([]bool, p.clients)
	for at, left := 0, 0; len(p.h.Txns) < txns || left > 0; {
		c := p.r.IntN(p.clients)
		switch t := open[c] - 1; {
		case t < 0 && len(p.h.Txns) < txns:
			p.begin(c, at)
			open[c], done[c] = len(p.h.Txns), false
			left++
			at++
		case t < 0:
		case done[c] || p.r.IntN(20) == 0:
			p.end(t, done[c], at)
			open[c] = 0
			left--
			at++
		default:
			p.act(t)
			done[c] = true
		}
	}
}

func (p *serialGenerator) begin(c, at int) {
	t := Txn{Client: strconv.Itoa(c), Invoke: world.Time(at), Index: -1}
	for range 1 + p.r.IntN(4) {
		i := p.r.IntN(len(p.keys))
		k := p.keys[i]
		o := Op{Key: strconv.Itoa(k)}
		if p.r.IntN(2) == 0 {
			p.writes[k]++
			if o.Kind = Write; p.h.Lists {
				o.Kind = Append
			}
			if o.Value = strconv.Itoa(p.writes[k]); p.writes[k] == p.most {
				p.keys[i] = p.next
				p.next++
			}
		}
		t.Ops = append(t.Ops, o)
	}
	p.h.Txns = append(p.h.Txns, t)
}

func (p *serialGenerator) act(t int) {
	for i := range p.h.Txns[t].Ops {
		o := &p.h.Txns[t].Ops[i]
		k, _ := strconv.Atoi(o.Key)
		switch o.Kind {
		case Read:
			o.Known, o.Saw = true, slices.Clone(p.store[k])
		case Append:
			p.store[k] = append(p.store[k], o.Value)
		case Write:
			p.store[k] = []string{o.Value}
		}
	}
}

func (p *serialGenerator) end(t int, done bool, at int) {
	txn := &p.h.Txns[t]
	if txn.Return, txn.Outcome = world.Time(at), checker.Ok; done {
		return
	}
	txn.Outcome = checker.Unknown
	if p.r.IntN(2) == 0 {
		p.act(t)
		for i := range txn.Ops {
			txn.Ops[i].Known, txn.Ops[i].Saw = false, nil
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
				h := play(n, 20, 32, lists, 1)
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
