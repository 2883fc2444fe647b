package workloads

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/objects"
	"ordeal/internal/testutil"
	"ordeal/world"
	"ordeal/world/sim"
)

const (
	clients = 6
	regions = 8
	// requestDelayMax is the longest delay after which a request may still take effect.
	requestDelayMax = 4 * time.Second
)

// TestCluster is a simulated cluster; client_test.go implements it.
type TestCluster interface {
	// Go starts a proc with a new client.
	Go(client int, f func(world.Proc, KV))
	// InjectFaults starts injecting faults. The nemesis stops after d.
	InjectFaults(f TestFaults, d time.Duration)
	// Contents returns all keys and their values.
	Contents(world.Proc) map[string]string
}

// TestFaults selects the faults of a run.
type TestFaults struct {
	// Nemesis changes regions, crashes and pauses stores, and drops some of a client's messages.
	Nemesis bool
	// LostWriteRate is the probability that a write is acknowledged but not executed.
	LostWriteRate float64
}

// StartCluster starts a cluster that is split at the given keys; client_test.go sets it.
var StartCluster func(t *testing.T, w *sim.World, splitKeys [][]byte) TestCluster

// runResult is the result of a run.
type runResult struct {
	contents map[string]string
	history  *checker.History
	keys     *KeySet
	unread   []string
	model    string
}

// run runs a workload's clients against a cluster for d, and then reads all keys.
func run(t *testing.T, seed uint64, w Workload, knobs Knobs, faults TestFaults, d time.Duration) runResult {
	t.Helper()
	net := sim.DefaultNet()
	net.Loss = 0
	sw := sim.New(sim.Config{Seed: seed, Net: net})
	defer sw.Close()
	c := StartCluster(t, sw, SplitKeys(regions))
	o := runResult{keys: NewKeySet(), model: w.Model}
	knobs.Regions = regions
	var recs []*checker.Recorder
	var end world.Time // zero until the setup is complete
	working, reading := clients, clients
	for id := range clients {
		ctx := &Ctx{
			Rec: checker.NewRecorder(id), ID: id, Clients: clients, Keys: o.keys, Knobs: knobs, Model: w.Model,
			Stop: func() bool { return end != 0 && sw.Now() >= end },
			Fail: func(_ checker.Property, format string, args ...any) { t.Errorf(format, args...) },
		}
		recs = append(recs, ctx.Rec)
		c.Go(id, func(p world.Proc, kv KV) {
			ctx.Proc = p
			ctx.Rand = p.Rand()
			ctx.Client = kv
			if id == 0 {
				if w.Setup != nil {
					w.Setup(ctx)
				}
				end = p.Now().Add(d)
				c.InjectFaults(faults, d)
			}
			for end == 0 {
				p.Sleep(time.Millisecond)
			}
			w.Client(ctx)
			working--
			for working > 0 {
				p.Sleep(10 * time.Millisecond)
			}
			if faults.Nemesis {
				p.Sleep(requestDelayMax)
			}
			o.unread = append(o.unread, FinalReads(ctx, Share(o.keys.Used(), id, clients), FinalProgress{})...)
			reading--
			if reading == 0 {
				o.contents = c.Contents(p)
			}
		})
	}
	stopped := sw.RunWhile(func() bool { return o.contents == nil }, sw.Now().Add(time.Hour))
	require.True(t, stopped, "seed %d: clients did not stop", seed)
	o.history = checker.Merge(recs...)
	return o
}

// pacedKnobs limits the rate of operations, so that a run is cheap but long enough for faults.
var pacedKnobs = Knobs{RotateAfter: 100, KeysMax: 300, ThinkMax: 20 * time.Millisecond}

// checkHistory checks a history against the workload's model.
func checkHistory(t *testing.T, w Workload, h *checker.History) checker.Result {
	m := objects.ByName(w.Model)
	if m == nil {
		require.Empty(t, w.Model)
		return checker.Check(h, checker.Options{})
	}
	r, err := m.Check(h, "", checker.Options{})
	require.NoError(t, err)
	return r
}

// kindsOf lists the operation kinds of each workload.
var kindsOf = map[string][]checker.OpKind{
	"register": {checker.Get, checker.Put, checker.Delete, checker.CAS, checker.CAD},
	"scan":     {checker.Get, checker.Put, checker.Delete, checker.CAS, checker.CAD, checker.Scan},
	"churn":    {checker.Get, checker.Put, checker.Delete, checker.CAS, checker.CAD},
	"batch":    {checker.Get, checker.Put, checker.Delete, checker.CAS, checker.CAD, checker.Scan},
	"append":   {checker.Get, checker.Append},
	"set":      {checker.Get, checker.Add},
	"counter":  {checker.Get, checker.Increment},
}

// withoutTransactions returns the workloads that the test cluster supports. TestNemesis covers the
// others.
func withoutTransactions() []Workload {
	return slices.DeleteFunc(allWorkloads(), func(w Workload) bool {
		return w.Transactions || !slices.Contains(ForStore(), w.Name)
	})
}

func TestHistoriesAreValid(t *testing.T) {
	t.Parallel()
	for _, w := range withoutTransactions() {
		kinds, total := map[checker.OpKind]checker.Counts{}, 0
		for seed := range testutil.Size[uint64](6, 12) {
			o := run(t, seed, w, pacedKnobs, TestFaults{Nemesis: true}, 5*time.Second)
			require.Empty(t, o.unread, "%s, seed %d", w.Name, seed)
			r := checkHistory(t, w, o.history)
			require.Equal(t, checker.OK, r.Verdict, "%s, seed %d: %v", w.Name, seed, r.Reasons)
			requireUniqueValues(t, o.history)
			requireFinalReads(t, o)
			for _, op := range o.history.Ops {
				n := kinds[op.Kind]
				n.Add(op.Outcome)
				kinds[op.Kind] = n
				total++
			}
		}
		t.Logf("%s: %d operations: %v", w.Name, total, kinds)
		for _, kind := range kindsOf[w.Name] {
			require.NotZero(t, kinds[kind].Ok, "%s: %s", w.Name, kind)
		}
		require.NotZero(t, kinds[kindsOf[w.Name][1]].Unknown, w.Name)
		require.Less(t, kinds[checker.Delete].Total()*30, total, "%s: unconditional deletes must be rare", w.Name)
	}
}

func requireUniqueValues(t *testing.T, h *checker.History) {
	t.Helper()
	written := map[string]bool{}
	for _, op := range h.Ops {
		require.NoError(t, op.Validate())
		switch op.Kind {
		case checker.Put, checker.CAS, checker.Append, checker.Add:
			require.False(t, written[op.Value], "%s is written twice", op.Value)
			written[op.Value] = true
		}
	}
}

// requireFinalReads compares the last read of each key with the cluster's contents.
func requireFinalReads(t *testing.T, o runResult) {
	t.Helper()
	last := map[string]checker.Op{}
	for _, op := range o.history.Ops {
		if op.Kind == checker.Get && op.Outcome == checker.Ok {
			last[op.Key] = op
		}
	}
	for _, key := range o.keys.Used() {
		value, found := o.contents[key]
		require.Equal(t, found, last[key].Found, key)
		want := checker.Op{}
		(&Ctx{Model: o.model, Keys: o.keys}).recordRead(&want, Value{found, value})
		require.Equal(t, want.Read, last[key].Read, key)
		require.Equal(t, want.Items, last[key].Items, key)
	}
}

// TestLostWritesAreDetected checks that every workload usually detects, within a few seconds, a
// cluster that loses 1% of acknowledged writes.
func TestLostWritesAreDetected(t *testing.T) {
	t.Parallel()
	// Seeds are tried until detections outnumber misses by lead.
	const lead, seedsMax = 2, 20
	for _, w := range withoutTransactions() {
		found, missed := 0, 0
		for seed := uint64(0); found < missed+lead; seed++ {
			require.Less(t, seed, uint64(seedsMax), "%s: found with only %d seeds", w.Name, found)
			o := run(t, seed, w, pacedKnobs, TestFaults{LostWriteRate: 0.01}, 3*time.Second)
			if checkHistory(t, w, o.history).Verdict == checker.FAIL {
				found++
			} else {
				missed++
			}
		}
		t.Logf("%s: found with %d of %d seeds", w.Name, found, found+missed)
	}
}

func TestSameSeedSameHistory(t *testing.T) {
	t.Parallel()
	for _, w := range withoutTransactions() {
		a := run(t, 3, w, pacedKnobs, TestFaults{Nemesis: true}, time.Second)
		b := run(t, 3, w, pacedKnobs, TestFaults{Nemesis: true}, time.Second)
		require.Equal(t, a.history, b.history, w.Name)
		require.Equal(t, a.keys.Used(), b.keys.Used(), w.Name)
	}
}

// TestKeysRotate checks that keys are retired on time and that retired keys are read again.
func TestKeysRotate(t *testing.T) {
	t.Parallel()
	const after = 60
	for _, name := range []string{"register", "scan", "append"} {
		w, err := ByName(name)
		require.NoError(t, err)
		o := run(t, 1, w, Knobs{RotateAfter: after, HotKeys: 5}, TestFaults{}, time.Second)
		require.NotEmpty(t, o.keys.retired, name)
		writes, gets := map[string]int{}, map[string]int{}
		for _, op := range o.history.Ops {
			if op.Kind == checker.Get {
				gets[op.Key]++
			} else if op.Kind != checker.Scan {
				writes[op.Key]++
			}
		}
		again := 0
		for _, key := range o.keys.Used() {
			require.LessOrEqual(t, writes[key], after+clients, "%s: %s", name, key)
			require.Less(t, gets[key], 2*after, "%s: %s", name, key)
		}
		for _, key := range o.keys.retired {
			if gets[key] > 1 {
				again++
			}
		}
		require.NotZero(t, again, name)
	}
}

// TestScansCrossBoundaries checks that most scans span at least two regions and return no retired
// keys.
func TestScansCrossBoundaries(t *testing.T) {
	t.Parallel()
	w, err := ByName("scan")
	require.NoError(t, err)
	o := run(t, 1, w, Knobs{RotateAfter: 50}, TestFaults{}, time.Second)
	crossed, scans := 0, 0
	for _, op := range o.history.Ops {
		if op.Kind != checker.Scan {
			continue
		}
		scans++
		for _, b := range SplitKeys(regions) {
			if op.Start < string(b) && (op.End == "" || string(b) < op.End) {
				crossed++
				break
			}
		}
		if op.Limit < scanWideLimit {
			require.LessOrEqual(t, len(op.Pairs), sides*(windowShared+1)+clients)
		}
	}
	require.Greater(t, crossed*10, scans*7)
}

func TestChurnGrows(t *testing.T) {
	t.Parallel()
	w, err := ByName("churn")
	require.NoError(t, err)
	o := run(t, 1, w, Knobs{KeysMax: 200}, TestFaults{}, 4*time.Second)
	require.Len(t, o.keys.Used(), clients*200)
	sizes := 0
	for _, key := range o.keys.Used() {
		value := o.contents[key]
		sizes += len(value)
		require.LessOrEqual(t, len(value), churnValueMax)
	}
	require.Greater(t, sizes, clients*200*300)
}

func TestThinkTime(t *testing.T) {
	t.Parallel()
	w, err := ByName("register")
	require.NoError(t, err)
	o := run(t, 1, w, Knobs{ThinkMax: 200 * time.Millisecond}, TestFaults{}, 10*time.Second)
	n := len(o.history.Ops) - len(o.keys.Used())
	require.InDelta(t, clients*100, n, clients*20, "want 10 operations per second per client")
}

// TestKeysAreSpread checks that each workload's keys are spread evenly over the regions of
// SplitKeys, for few and for many regions.
func TestKeysAreSpread(t *testing.T) {
	t.Parallel()
	for _, regions := range []int{4, 10_000} {
		g := gridFor(regions)
		keys := map[string][]string{}
		for slot := range 16 {
			for generation := range 50 {
				keys["register"] = append(keys["register"], g.hotKey("/r", slot, 16, generation))
			}
		}
		for n := range 4000 {
			keys["churn"] = append(keys["churn"], g.churnKey(n%clients, n/clients*5))
			keys["visits"] = append(keys["visits"], g.coldKey(n*int(g)/4000))
		}
		borders := SplitKeys(regions)
		for name, all := range keys {
			quarters, met := make([]int, 4), map[int]bool{}
			for _, k := range all {
				require.True(t, strings.HasPrefix(k, "k"))
				at, _ := slices.BinarySearchFunc(borders, k, func(b []byte, k string) int {
					// a key at a boundary belongs to the region after it
					return cmp.Or(strings.Compare(string(b), k), -1)
				})
				quarters[at*4/regions]++
				met[at] = true
			}
			for _, n := range quarters {
				require.Greater(t, n, len(all)/10, "%d regions, %s: %v", regions, name, quarters)
			}
			require.GreaterOrEqual(t, len(met), min(regions, len(all)*3/10),
				"%d regions, %s: %d regions used", regions, name, len(met))
		}
	}
}

// TestSplitKeys checks that the boundaries increase, and that the bucket before each belongs to the
// preceding region.
func TestSplitKeys(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 2, 3, 16, 100, 256, 257, 10_000, RegionsMax} {
		borders := SplitKeys(n)
		require.Len(t, borders, n-1)
		require.True(t, slices.IsSortedFunc(borders, bytes.Compare))
		require.Len(t, slices.CompactFunc(borders, bytes.Equal), n-1)
		for _, w := range newWindows(n) {
			before, after := w.key(0, "x"), w.key(1, "x")
			require.Less(t, before, after)
			if n > 1 {
				border, found := slices.BinarySearchFunc(borders, []byte(w.grid.key(w.bucket, "")), bytes.Compare)
				require.True(t, found)
				require.True(t, border == 0 || string(borders[border-1]) <= before)
			}
		}
	}
	require.Panics(t, func() { SplitKeys(0) })
	require.Panics(t, func() { SplitKeys(RegionsMax + 1) })
}

// TestBusyRegions checks that Busy returns the regions of the keys that clients use first.
func TestBusyRegions(t *testing.T) {
	t.Parallel()
	const n = 10_000
	k := Knobs{Regions: n, HotKeys: 16}
	g := gridFor(n)
	borders := SplitKeys(n)
	for name, keys := range map[string][]string{
		"register": {g.hotKey("/r", 3, 16, 0), g.hotKey("/r", 0, 16, 0)},
		"counter":  {g.hotKey("/n", 3, 16, 0)},
		"batch":    {groupOf(g.hotKey("/b", 15, 16, 0)).key(1), groupOf(g.hotKey("/b", 15, 16, 0)).companion()},
		"scan":     {newWindows(n)[1].key(0, "x"), newWindows(n)[1].key(1, "x")},
		"churn": {
			g.key(g.hotRangeStart(0), "/c/1/0"),
			g.key(g.hotRangeStart(churnHotKeys)+churnHotBuckets-1, "/c/1/200"),
		},
	} {
		w, err := ByName(name)
		require.NoError(t, err)
		busy := w.Busy(k)
		for _, key := range keys {
			index := 0
			for index < len(borders) && string(borders[index]) <= key {
				index++
			}
			require.Contains(t, busy, uint64(index), "%s: %s", name, key)
		}
	}
}

func TestByName(t *testing.T) {
	t.Parallel()
	require.Equal(t, []string{"register", "scan", "churn", "batch", "append", "set", "counter", "txn"}, ForStore())
	require.Equal(t, []string{"register", "scan", "churn", "batch", "txn"}, Defaults())
	for _, name := range Names() {
		w, err := ByName(name)
		require.NoError(t, err)
		require.Equal(t, name, w.Name)
	}
	_, err := ByName("banking")
	require.EqualError(t, err, `unknown workload "banking" (valid: register, scan, churn, batch, `+
		`append, set, counter, txn, queue, stream, watch, lock, revisions, pipeline, concurrent)`)
}

func TestShort(t *testing.T) {
	t.Parallel()
	for size := range 40 {
		want := size
		if size < len("c3-17+c") {
			want = len("c3-17")
		}
		require.Len(t, pad("c3-17", size), want)
	}
	require.Equal(t, "c3-17+c3-17c3", pad("c3-17", 13))
	require.Equal(t, "c3-17+7", short(pad("c3-17", 13)))
	require.Equal(t, "c3-17", short("c3-17"))
	require.Equal(t, "", short(""))
	for _, damaged := range []string{"c3-17+c3-17c4", "c3-17+", "+", "+c3", "c3-18+c3-17c3"} {
		require.Equal(t, damaged, short(damaged))
	}
	require.NotEqual(t, short(pad("c3-17", 100)), short(pad("c3-17", 99)))
	require.Equal(t, fmt.Sprintf("c1-2+%d", 995), short(pad("c1-2", 1000)))
}
