package workloads_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/objects"
	"ordeal/internal/testutil"
	"ordeal/workloads"
	"ordeal/workloads/internal/groups"
	"ordeal/workloads/internal/keyspace"
	"ordeal/world"
	"ordeal/world/sim"
)

const (
	clients = 6
	regions = 8
	// requestDelayMax is the longest delay after which a request may still take effect.
	requestDelayMax = 4 * time.Second
)

// runResult is the result of a run.
type runResult struct {
	contents map[string]string
	history  *checker.History
	keys     *workloads.KeySet
	unread   []string
	model    string
}

// run runs a workload's clients against a cluster for d, and then reads all keys.
func run(t *testing.T, seed uint64, w workloads.Workload, knobs workloads.Knobs, faults clusterFaults, d time.Duration) runResult {
	t.Helper()
	net := sim.DefaultNet()
	net.Loss = 0
	sw := sim.New(sim.Config{Seed: seed, Net: net})
	defer sw.Close()
	c := startCluster(t, sw, workloads.SplitKeys(regions))
	o := runResult{keys: workloads.NewKeySet(), model: w.Model}
	knobs.Regions = regions
	var recs []*checker.Recorder
	var end world.Time // zero until the setup is complete
	working, reading := clients, clients
	for id := range clients {
		ctx := &workloads.Ctx{
			Rec: checker.NewRecorder(id), ID: id, Clients: clients, Keys: o.keys, Knobs: knobs, Model: w.Model,
			Stop: func() bool { return end != 0 && sw.Now() >= end },
			Fail: func(_ checker.Property, format string, args ...any) { t.Errorf(format, args...) },
		}
		recs = append(recs, ctx.Rec)
		c.Go(id, func(p world.Proc, kv workloads.KV) {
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
			o.unread = append(o.unread, workloads.FinalReads(ctx, workloads.Share(o.keys.Used(), id, clients), workloads.FinalProgress{})...)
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
var pacedKnobs = workloads.Knobs{RotateAfter: 100, KeysMax: 300, ThinkMax: 20 * time.Millisecond}

// checkHistory checks a history against the workload's model.
func checkHistory(t *testing.T, w workloads.Workload, h *checker.History) checker.Result {
	return checkHistoryWith(t, w, h, checker.Options{})
}

// checkHistoryWith is checkHistory with options.
func checkHistoryWith(t *testing.T, w workloads.Workload, h *checker.History, opts checker.Options) checker.Result {
	m := objects.ByName(w.Model)
	if m == nil {
		require.Empty(t, w.Model)
		return checker.Check(h, opts)
	}
	r, err := m.Check(h, "", opts)
	require.NoError(t, err)
	return r
}

// kindsOf lists the kinds of operations that some workloads must have. Others need no row.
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
func withoutTransactions(t *testing.T) []workloads.Workload {
	return slices.DeleteFunc(allWorkloads(t), func(w workloads.Workload) bool {
		return w.Transactions || !slices.Contains(workloads.ForStore(), w.Name)
	})
}

// skipIfShort skips a test that takes seconds.
func skipIfShort(t *testing.T) {
	if testing.Short() {
		t.Skip("-short omits this test")
	}
}

func TestHistoriesAreValid(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	for _, w := range withoutTransactions(t) {
		kinds, total := map[checker.OpKind]checker.Counts{}, 0
		for seed := range testutil.Size[uint64](6, 12) {
			o := run(t, seed, w, pacedKnobs, clusterFaults{Nemesis: true}, 5*time.Second)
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
		require.NotZero(t, kinds[w.ProbeKinds()[0]].Unknown, "%s: its main write never has an unknown outcome", w.Name)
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
		_, found := o.contents[key]
		require.Equal(t, found, last[key].Found, key)
		reader := newCtx(&minimalKV{data: o.contents})
		reader.Model = o.model
		want := play(reader, workloads.Call{Kind: "get", Key: key})[0]
		require.Equal(t, want.Read, last[key].Read, key)
		require.Equal(t, want.Items, last[key].Items, key)
	}
}

// TestLostWritesAreDetected checks that every workload usually detects, within a few seconds, a
// cluster that loses 1% of acknowledged writes.
func TestLostWritesAreDetected(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	// Seeds are tried until detections outnumber misses by lead.
	const lead, seedsMax = 2, 20
	for _, w := range withoutTransactions(t) {
		found, missed := 0, 0
		for seed := uint64(0); found < missed+lead; seed++ {
			require.Less(t, seed, uint64(seedsMax), "%s: found with only %d seeds", w.Name, found)
			o := run(t, seed, w, pacedKnobs, clusterFaults{LostWriteRate: 0.01}, 3*time.Second)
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
	for _, w := range withoutTransactions(t) {
		a := run(t, 3, w, pacedKnobs, clusterFaults{Nemesis: true}, time.Second)
		b := run(t, 3, w, pacedKnobs, clusterFaults{Nemesis: true}, time.Second)
		require.Equal(t, a.history, b.history, w.Name)
		require.Equal(t, a.keys.Used(), b.keys.Used(), w.Name)
	}
}

// TestKeysRotate checks that keys are retired on time and that retired keys are read again.
func TestKeysRotate(t *testing.T) {
	t.Parallel()
	const after = 60
	for _, name := range []string{"register", "scan", "append"} {
		w, err := workloads.ByName(name)
		require.NoError(t, err)
		o := run(t, 1, w, workloads.Knobs{RotateAfter: after, HotKeys: 5}, clusterFaults{}, time.Second)
		writes, gets := map[string]int{}, map[string]int{}
		for _, op := range o.history.Ops {
			if op.Kind == checker.Get {
				gets[op.Key]++
			} else if op.Kind != checker.Scan {
				writes[op.Key]++
			}
		}
		for _, key := range o.keys.Used() {
			require.LessOrEqual(t, writes[key], after+clients, "%s: %s", name, key)
			require.Less(t, gets[key], 2*after, "%s: %s", name, key)
		}
		require.NotZero(t, readsOfRetiredKeys(o.history), name)
	}
}

// TestScansCrossBoundaries checks that most scans span at least two regions and return no retired
// keys.
func TestScansCrossBoundaries(t *testing.T) {
	t.Parallel()
	w, err := workloads.ByName("scan")
	require.NoError(t, err)
	o := run(t, 1, w, workloads.Knobs{RotateAfter: 50}, clusterFaults{}, time.Second)
	// Only wide scans leave their window, which has a few keys on each side and one for each client.
	const wideLimit, keysPerSide = 30, 5
	crossed, scans := 0, 0
	for _, op := range o.history.Ops {
		if op.Kind != checker.Scan {
			continue
		}
		scans++
		for _, b := range workloads.SplitKeys(regions) {
			if op.Start < string(b) && (op.End == "" || string(b) < op.End) {
				crossed++
				break
			}
		}
		if op.Limit < wideLimit {
			require.LessOrEqual(t, len(op.Pairs), keyspace.Sides*keysPerSide+clients)
		}
	}
	require.Greater(t, crossed*10, scans*7)
}

func TestChurnGrows(t *testing.T) {
	t.Parallel()
	w, err := workloads.ByName("churn")
	require.NoError(t, err)
	o := run(t, 1, w, workloads.Knobs{KeysMax: 200}, clusterFaults{}, 4*time.Second)
	require.Len(t, o.keys.Used(), clients*200)
	sizes := 0
	for _, key := range o.keys.Used() {
		value := o.contents[key]
		sizes += len(value)
		require.LessOrEqual(t, len(value), 1000)
	}
	require.Greater(t, sizes, clients*200*300)
}

func TestThinkTime(t *testing.T) {
	t.Parallel()
	w, err := workloads.ByName("register")
	require.NoError(t, err)
	o := run(t, 1, w, workloads.Knobs{ThinkMax: 200 * time.Millisecond}, clusterFaults{}, 10*time.Second)
	n := len(o.history.Ops) - len(o.keys.Used())
	require.InDelta(t, clients*100, n, clients*20, "want 10 operations per second per client")
}

// TestBusyRegions checks that Busy returns the regions of the keys that clients use first.
func TestBusyRegions(t *testing.T) {
	t.Parallel()
	const n = 10_000
	k := workloads.Knobs{Regions: n, HotKeys: 16}
	g := keyspace.GridFor(n)
	borders := workloads.SplitKeys(n)
	for name, keys := range map[string][]string{
		"register": {g.HotKey("/r", 3, 16, 0), g.HotKey("/r", 0, 16, 0)},
		"counter":  {g.HotKey("/n", 3, 16, 0)},
		"batch":    {groups.Under(g.HotKey("/b", 15, 16, 0)).Key(1), groups.Under(g.HotKey("/b", 15, 16, 0)).Companion()},
		"scan":     {keyspace.Windows(n)[1].Key(0, "x"), keyspace.Windows(n)[1].Key(1, "x")},
		"churn": {
			g.Key(g.HotRangeStart(0), "/c/1/0"),
			g.Key(g.HotRangeStart(keyspace.ChurnHotKeys)+keyspace.ChurnHotBuckets-1, "/c/1/200"),
		},
	} {
		w, err := workloads.ByName(name)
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
	// The faults of a seed depend on the workload's index, so a new one must follow these.
	first := []string{
		"register", "scan", "churn", "batch", "append", "set", "counter", "txn",
		"queue", "stream", "watch", "lock", "revisions", "pipeline", "concurrent", "election",
	}
	require.Equal(t, first, workloads.Names()[:len(first)])
	isNew := func(name string) bool { return !slices.Contains(first, name) }
	require.Equal(t, first[:8], slices.DeleteFunc(workloads.ForStore(), isNew))
	require.Equal(t, []string{"register", "scan", "churn", "batch", "txn"}, slices.DeleteFunc(workloads.Defaults(), isNew))
	for _, name := range workloads.Names() {
		w, err := workloads.ByName(name)
		require.NoError(t, err)
		require.Equal(t, name, w.Name)
	}
	_, err := workloads.ByName("banking")
	require.ErrorContains(t, err, `unknown workload "banking" (valid: `+strings.Join(first, ", "))
}

// readsOfRetiredKeys counts the gets of a key that began long after its last write, but before the
// last write of the history, and so before the final reads.
func readsOfRetiredKeys(h *checker.History) (n int) {
	const unwrittenFor = 300 * time.Millisecond
	var end world.Time
	lastWrite := map[string]world.Time{}
	for _, op := range h.Ops {
		if op.Kind.Writes() {
			lastWrite[op.Key] = op.Invoke
			end = op.Invoke
		}
	}
	for _, op := range h.Ops {
		written, ok := lastWrite[op.Key]
		if ok && op.Kind == checker.Get && op.Invoke.Sub(written) > unwrittenFor && op.Invoke < end {
			n++
		}
	}
	return n
}
