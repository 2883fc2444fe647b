package workloads_test

import (
	"cmp"
	"encoding/json"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/testutil"
	"ordeal/nemesis/target"
	"ordeal/workloads"
	"ordeal/world"
)

// The size of the runs that record and follow scripts.
const (
	scriptClients  = 6
	scriptDuration = 3 * time.Second
)

// scriptedSystem is an in-memory system.
type scriptedSystem interface {
	harness.System
	target.Target
}

// failsLast fails a check after the final reads, because only a failed run returns its script.
type failsLast struct{ scriptedSystem }

func (failsLast) Extend(*harness.Handle) harness.Extension { return lastCheck(harness.ErrVanished) }

// scriptCase is a workload with a correct system that can run it.
type scriptCase struct {
	workload  string
	newSystem func() scriptedSystem
}

// forEachWorkload runs a parallel subtest for each workload, with both kinds of queues and watches.
func forEachWorkload(t *testing.T, test func(*testing.T, scriptCase)) {
	cases := map[string]scriptCase{}
	for _, name := range workloads.Names() {
		cases[name] = scriptCase{name, func() scriptedSystem { return &memoryStore{data: mapKV{}} }}
	}
	cases["revisions"] = scriptCase{"revisions", func() scriptedSystem { return newVersionedStore("") }}
	cases["broker"] = scriptCase{"queue", func() scriptedSystem { return new(broker) }}
	cases["feed"] = scriptCase{"watch", func() scriptedSystem {
		return &feedService{keys: map[string]*checker.Change{}}
	}}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, c)
		})
	}
}

// run follows a script, or generates calls if it is nil.
func (c scriptCase) run(t *testing.T, system harness.System, seed uint64, script *workloads.Script) *runs.Summary {
	summary, err := harness.Run(harness.Config{
		System:   system,
		Workload: c.workload,
		Nemesis:  "none",
		Seed:     seed,
		Clients:  scriptClients,
		Duration: scriptDuration,
		Script:   script,
	})
	require.NoError(t, err)
	return summary
}

// record returns the calls of a run, as another process would receive them.
func (c scriptCase) record(t *testing.T, seed uint64, script *workloads.Script) (recorded *workloads.Script) {
	summary := c.run(t, failsLast{c.newSystem()}, seed, script)
	require.Equal(t, known.KindVanished, summary.Kind, "seed %d: %v", seed, summary.Reasons)
	text, err := json.Marshal(summary.Script)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &recorded))
	require.NotEmpty(t, recorded.Lines)
	return recorded
}

// TestScriptIsFollowed checks that each client makes its recorded calls in order. The run may end
// before the last ones, because the system responds at other times.
func TestScriptIsFollowed(t *testing.T) {
	t.Parallel()
	forEachWorkload(t, func(t *testing.T, c scriptCase) {
		recorded := c.record(t, 1, nil)
		replayed := c.record(t, 2, recorded)
		compared := 0
		for client := range scriptClients {
			isOther := func(l workloads.Line) bool {
				return l.Workload != c.workload || l.Client != client || l.Phase != workloads.MainPhase || isConditional(l)
			}
			want := slices.DeleteFunc(slices.Clone(recorded.Lines), isOther)
			got := slices.DeleteFunc(slices.Clone(replayed.Lines), isOther)
			for i := range min(len(want), len(got)) {
				require.Equal(t, want[i].Kind, got[i].Kind)
				require.Equal(t, want[i].Key, got[i].Key)
				require.Equal(t, want[i].Value, got[i].Value)
				require.GreaterOrEqual(t, got[i].At, want[i].At)
				compared++
			}
		}
		require.NotZero(t, compared)
	})
}

// redirecting has clients that connect to node 1, and whose requests finally go to the receiver.
type redirecting struct {
	*memoryStore
	receiver uint64
}

func (s redirecting) Client(p world.Proc, i int) workloads.KV {
	return redirectedClient{s.memoryStore.Client(p, i), s.receiver}
}

type redirectedClient struct {
	workloads.KV
	receiver uint64
}

func (redirectedClient) Node() uint64       { return 1 }
func (c redirectedClient) Receiver() uint64 { return c.receiver }

func TestCallNamesItsReceiverOrNoNode(t *testing.T) {
	t.Parallel()
	for _, receiver := range []uint64{0, 2} {
		c := scriptCase{"register", func() scriptedSystem { return redirecting{&memoryStore{data: mapKV{}}, receiver} }}
		for _, l := range c.record(t, 1, nil).Lines {
			require.EqualValues(t, receiver, l.Result.Node, "%+v", l)
		}
	}
}

// isConditional reports whether a call is made only while its client has a message or a watch.
func isConditional(l workloads.Line) bool {
	return slices.Contains([]workloads.CallKind{
		"acknowledge", "release", "cancel watch", "close the watch stream",
		"request a progress notification", "receive from the watch stream",
	}, l.Kind)
}

// TestScriptFindsBugs checks that the history of a scripted run is checked.
func TestScriptFindsBugs(t *testing.T) {
	t.Parallel()
	c := scriptCase{"revisions", func() scriptedSystem { return newVersionedStore("") }}
	r := c.run(t, newVersionedStore("forgets the last change"), 1, c.record(t, 1, nil))
	require.Equal(t, checker.FAIL, r.Verdict)
}

// lineEdits holds the changes that shrinking may make to a line.
var lineEdits = map[string]func(*rand.Rand, *workloads.Line){
	"unchanged":  func(*rand.Rand, *workloads.Line) {},
	"plain":      func(_ *rand.Rand, l *workloads.Line) { l.Call = l.Plain() },
	"moved":      func(r *rand.Rand, l *workloads.Line) { l.At = time.Duration(r.Int64N(int64(scriptDuration))) },
	"reassigned": func(r *rand.Rand, l *workloads.Line) { l.Client = r.IntN(scriptClients) },
	"simpler": func(r *rand.Rand, l *workloads.Line) {
		for all := l.Simpler(); len(all) > 0 && r.IntN(4) > 0; all = l.Simpler() {
			l.Call = all[r.IntN(len(all))]
		}
	},
}

// editedSubset returns a random subset of a script, in which half of the lines are edited.
func editedSubset(s *workloads.Script, seed uint64, edit func(*rand.Rand, *workloads.Line)) *workloads.Script {
	r := rand.New(rand.NewPCG(seed, 0))
	keepOneIn := []int{1, 2, 5, 30}[seed%4]
	subset := &workloads.Script{Version: s.Version}
	for _, l := range s.Lines {
		if r.IntN(2) == 0 {
			edit(r, &l)
		}
		if r.IntN(keepOneIn) == 0 {
			subset.Lines = append(subset.Lines, l)
		}
	}
	slices.SortStableFunc(subset.Lines, func(a, b workloads.Line) int { return cmp.Compare(a.At, b.At) })
	return subset
}

// TestEditedScriptsNeverFail checks that shrinking cannot accuse a correct system.
func TestEditedScriptsNeverFail(t *testing.T) {
	t.Parallel()
	forEachWorkload(t, func(t *testing.T, c scriptCase) {
		for seed := range uint64(testutil.Seeds(4, 40)) {
			recorded := c.record(t, seed+1, nil)
			scripts := map[string]*workloads.Script{"combined": recorded}
			for _, name := range slices.Sorted(maps.Keys(lineEdits)) {
				scripts[name] = editedSubset(recorded, seed, lineEdits[name])
				scripts["combined"] = editedSubset(scripts["combined"], 0 /* keeps all lines */, lineEdits[name])
			}
			for name, script := range scripts {
				r := c.run(t, c.newSystem(), seed+1, script)
				if r.Verdict == checker.FAIL || r.Undecided() {
					t.Errorf("seed %d, %s: %s: %s", seed+1, name, r.Verdict, r.Reason())
				}
			}
		}
	})
}

// TestSimplerTerminates checks that each simplification shortens the encoding of a call.
func TestSimplerTerminates(t *testing.T) {
	t.Parallel()
	forEachWorkload(t, func(t *testing.T, c scriptCase) {
		size := func(call workloads.Call) int {
			text, err := json.Marshal(call)
			require.NoError(t, err)
			return len(text) + call.Count
		}
		r := rand.New(rand.NewPCG(1, 0))
		for _, l := range c.record(t, 1, nil).Lines {
			for all := l.Simpler(); len(all) > 0; all = l.Simpler() {
				next := all[r.IntN(len(all))]
				require.Less(t, size(next), size(l.Call), "%v from %v", next.Request, l.Request)
				l.Call = next
			}
		}
	})
}

func TestScriptIsValidated(t *testing.T) {
	t.Parallel()
	const clients = 2
	validate := func(l workloads.Line) error {
		return (&workloads.Script{Version: workloads.ScriptVersion, Lines: []workloads.Line{l}}).Validate(clients)
	}
	require.ErrorContains(t, new(workloads.Script).Validate(clients), "version 0")
	require.NoError(t, validate(workloads.Line{Client: 1, Call: workloads.Call{Kind: "get"}}))
	require.ErrorContains(t, validate(workloads.Line{Client: clients, Call: workloads.Call{Kind: "get"}}), "client 2")
	require.ErrorContains(t, validate(workloads.Line{Phase: "late", Call: workloads.Call{Kind: "get"}}), "unknown phase")
	for _, call := range []workloads.Call{
		{Kind: "guess"},
		{Kind: "cancel watch", Slot: -1},
		{Kind: "start watch"},
		{Kind: "execute"},
		{Kind: "execute", Request: &workloads.Request{}},
		{Kind: "transaction", Keys: []string{"x"}, Count: 2},
		{Kind: "delete range"},
		{Kind: "commit"},
		{Kind: "compare-and-delete"},
	} {
		require.Error(t, validate(workloads.Line{Call: call}), "%+v", call)
	}
}
