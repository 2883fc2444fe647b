package objects

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/world"
)

var rewriteGenerated = flag.Bool("rewrite-generated", false, "regenerate testdata/generated_*.txt")

// generatedEach is the number of valid histories, and of invalid histories, generated per model.
const generatedEach = 40

// TestGenerated checks that the generated scripts are up to date. TestScripts checks their
// verdicts.
func TestGenerated(t *testing.T) {
	t.Parallel()
	const format = "# Generated histories of lists, sets and counters, to %s: " +
		"go test ./checker/objects -run TestGenerated -rewrite-generated.\n"
	var accept, reject strings.Builder
	fmt.Fprintf(&accept, format, "accept")
	fmt.Fprintf(&reject, format, "reject")
	for i := range collections() {
		g := &generator{r: rand.New(rand.NewPCG(11, uint64(i))), model: collections()[i].Name, known: map[string]bool{}}
		for n := range generatedEach {
			ops, about := g.validHistory(n)
			g.write(&accept, "accept", fmt.Sprintf("%d: %s", n+1, about), ops)
			ops, about = g.invalidHistory(n)
			g.write(&reject, "reject", fmt.Sprintf("%d: %s", n+1, about), ops)
		}
	}
	for path, text := range map[string]string{
		"testdata/generated_accept.txt": accept.String(),
		"testdata/generated_reject.txt": reject.String(),
	} {
		if *rewriteGenerated {
			require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
		}
		onDisk, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, text, string(onDisk), "%s is out of date; run with -rewrite-generated", path)
	}
}

// generator generates small histories of a model.
type generator struct {
	r     *rand.Rand
	model string
	// known holds the histories generated so far.
	known map[string]bool
}

// validHistory returns a linearizable history and its description. It executes operations sequentially,
// and gives each an interval around its linearization point. In every second history, elements are
// written once and never removed, and a counter is only incremented by 1.
func (g *generator) validHistory(n int) ([]checker.Op, string) {
	for {
		ops := g.generateOps(n%2 == 0)
		reads := func(o checker.Op) bool { return o.Kind == checker.Get && o.Outcome == checker.Ok }
		if slices.ContainsFunc(ops, reads) && referenceAcceptsCollection(g.model, ops) && g.addIfNew(ops) {
			return ops, g.summarize(ops)
		}
	}
}

// invalidHistory applies one mutation to a linearizable history, such that it is no longer linearizable.
func (g *generator) invalidHistory(n int) ([]checker.Op, string) {
	kinds := mutationsOf(g.model)
	m := kinds[n%len(kinds)]
	for {
		ops := g.generateOps(n/len(kinds)%2 == 0)
		i := g.r.IntN(len(ops))
		if !referenceAcceptsCollection(g.model, ops) || !m.do(g.r, ops, i) {
			continue
		}
		if !referenceAcceptsCollection(g.model, ops) && g.addIfNew(ops) {
			return ops, m.name
		}
	}
}

// addIfNew records ops and reports whether the history is new.
func (g *generator) addIfNew(ops []checker.Op) bool {
	text := asScript(ops)
	was := g.known[text]
	g.known[text] = true
	return !was
}

func (g *generator) summarize(ops []checker.Op) string {
	clients := 0
	unknown := 0
	failed := 0
	for _, o := range ops {
		clients = max(clients, o.Client)
		switch o.Outcome {
		case checker.Unknown:
			unknown++
		case checker.Failed:
			failed++
		}
	}
	return fmt.Sprintf("%d operations of %d clients, %d of unknown outcome, %d that failed", len(ops), clients,
		unknown, failed)
}

func (g *generator) write(to *strings.Builder, verdict, title string, ops []checker.Op) {
	fmt.Fprintf(to, "\n%s %s generated %s\n%s", verdict, g.model, title, asScript(ops))
}

// generateOps returns 4 to 12 operations whose linearization points are 10 ms apart. About 40% are
// reads, 10% are writes of unknown outcome, and 10% are failed writes.
func (g *generator) generateOps(unique bool) []checker.Op {
	step := referenceModel(g.model).Step
	s := any(refState{})
	spread := []int{8, 20, 40}[g.r.IntN(3)]
	var ops []checker.Op
	for i := range 4 + g.r.IntN(9) {
		at := 50 + 10*i
		o := checker.Op{
			Key:     "x",
			Outcome: checker.Ok,
			Invoke:  ms(at - g.r.IntN(spread)),
			Return:  ms(at + g.r.IntN(spread)),
		}
		makeWrite(g.r, &o, g.model, i, unique)
		takesEffect := true
		switch g.r.IntN(10) {
		case 0, 1, 2, 3:
			makeRead(&o, g.model, s.(refState))
		case 4:
			o.Outcome = checker.Unknown
			o.Return = checker.Never
			takesEffect = g.r.IntN(2) == 0
		case 5:
			o.Outcome = checker.Failed
			takesEffect = false
		}
		if takesEffect {
			_, s = step(s, o, nil)
		}
		ops = append(ops, o)
	}
	slices.SortStableFunc(ops, func(a, b checker.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	assignClients(ops)
	return ops
}

func ms(n int) world.Time { return world.Time(n) * 1_000_000 }

// makeRead makes o a read that observes the state s.
func makeRead(o *checker.Op, model string, s refState) {
	o.Kind = checker.Get
	o.Value = ""
	if model == "counter" {
		o.Found = true
		o.Read = strconv.FormatInt(s.n, 10)
		return
	}
	o.Items = strings.Fields(s.list)
	o.Found = len(o.Items) > 0
}

// assignClients assigns each operation to the first idle client. A client is not reused after an
// unknown outcome.
func assignClients(ops []checker.Op) {
	var free []world.Time
	for i := range ops {
		c := slices.IndexFunc(free, func(at world.Time) bool { return at < ops[i].Invoke })
		if c < 0 {
			c = len(free)
			free = append(free, 0)
		}
		free[c] = ops[i].Return
		ops[i].Client = c + 1
	}
}

// mutation changes one operation. do returns false if the mutation does not apply to it.
type mutation struct {
	name string
	do   func(r *rand.Rand, ops []checker.Op, i int) bool
}

// mutationsOf returns the mutations that may invalidate a history of the model.
func mutationsOf(model string) []mutation {
	all := []mutation{
		{name: "a read returns the result of another read", do: copyOtherRead},
		{name: "an applied write is reported as failed", do: markWriteFailed},
		{name: "a read is delayed by about 40 ms", do: delayRead},
	}
	if model == "counter" {
		return append(all,
			mutation{
				name: "a read is too low by 1",
				do:   readMutation(func(r *rand.Rand, o *checker.Op) { o.Read = addToDecimal(o.Read, -1) }),
			},
			mutation{
				name: "a read is too high by 1",
				do:   readMutation(func(r *rand.Rand, o *checker.Op) { o.Read = addToDecimal(o.Read, 1) }),
			},
			mutation{
				name: "a read is far too high",
				do:   readMutation(func(r *rand.Rand, o *checker.Op) { o.Read = addToDecimal(o.Read, 5+r.Int64N(90)) }),
			})
	}
	all = append(all,
		mutation{
			name: "a read lacks an element",
			do: readMutation(func(r *rand.Rand, o *checker.Op) {
				if n := len(o.Items); n > 0 {
					i := r.IntN(n)
					o.Items = slices.Delete(o.Items, i, i+1)
				}
				o.Found = len(o.Items) > 0
			}),
		},
		mutation{
			name: "a read has an element that was never written",
			do: readMutation(func(r *rand.Rand, o *checker.Op) {
				o.Items = slices.Insert(o.Items, r.IntN(len(o.Items)+1), "w")
				o.Found = true
			}),
		},
		mutation{
			name: "a read has a duplicate element",
			do: readMutation(func(r *rand.Rand, o *checker.Op) {
				if n := len(o.Items); n > 0 {
					o.Items = append(o.Items, o.Items[r.IntN(n)])
				}
			}),
		})
	if model == "append" {
		all = append(all, mutation{
			name: "a read has two elements in the wrong order",
			do: readMutation(func(r *rand.Rand, o *checker.Op) {
				if n := len(o.Items); n > 1 {
					i := r.IntN(n - 1)
					o.Items[i], o.Items[i+1] = o.Items[i+1], o.Items[i]
				}
			}),
		})
	}
	return all
}

// readMutation returns a mutation that applies change to a successful read.
func readMutation(change func(r *rand.Rand, o *checker.Op)) func(*rand.Rand, []checker.Op, int) bool {
	return func(r *rand.Rand, ops []checker.Op, i int) bool {
		if ops[i].Kind != checker.Get || ops[i].Outcome != checker.Ok {
			return false
		}
		change(r, &ops[i])
		return true
	}
}

func addToDecimal(number string, by int64) string {
	n, _ := strconv.ParseInt(number, 10, 64) // makeRead always writes a valid number
	return strconv.FormatInt(n+by, 10)
}

func copyOtherRead(r *rand.Rand, ops []checker.Op, i int) bool {
	from := &ops[r.IntN(len(ops))]
	if ops[i].Kind != checker.Get || from.Kind != checker.Get {
		return false
	}
	ops[i].Read = from.Read
	ops[i].Items = from.Items
	ops[i].Found = from.Found
	return true
}

func markWriteFailed(_ *rand.Rand, ops []checker.Op, i int) bool {
	if ops[i].Kind == checker.Get || ops[i].Outcome != checker.Ok {
		return false
	}
	ops[i].Outcome = checker.Failed
	return true
}

func delayRead(r *rand.Rand, ops []checker.Op, i int) bool {
	if ops[i].Kind != checker.Get || ops[i].Outcome != checker.Ok {
		return false
	}
	by := ms(30 + r.IntN(20))
	ops[i].Invoke = ops[i].Invoke + by
	ops[i].Return = ops[i].Return + by
	slices.SortStableFunc(ops, func(a, b checker.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	assignClients(ops)
	return true
}

// asScript formats operations in the syntax of parseOp.
func asScript(ops []checker.Op) string {
	var b strings.Builder
	for _, o := range ops {
		words := []string{fmt.Sprint("c", o.Client), string(o.Kind)}
		for _, arg := range append([]string{o.Value, o.Read}, o.Items...) {
			if arg != "" {
				words = append(words, arg)
			}
		}
		to := "?"
		if o.Outcome != checker.Unknown {
			to = fmt.Sprint(int64(o.Return) / 1_000_000)
		}
		words = append(words, fmt.Sprintf("%d-%s", int64(o.Invoke)/1_000_000, to))
		if o.Outcome == checker.Failed {
			words = append(words, "failed")
		}
		fmt.Fprintln(&b, strings.Join(words, " "))
	}
	return b.String()
}
