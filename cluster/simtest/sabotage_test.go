package simtest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/system/kvclient"
	"ordeal/system/store"
	"ordeal/world"
)

// A sabotage breaks the cluster, or what a check observes of it, without the knowledge of the run.
// Its check must fail the run. The control, which is the same run without the sabotage, must pass.
type sabotage struct {
	// check is the name of the check.
	check string
	// before is the name of the due check or the step that the sabotage precedes. If it is "", the
	// sabotage precedes the start of the cluster.
	before string
	do     func(r saboteur)
}

// scenario describes a short run of a small cluster with the production settings.
type scenario struct {
	// workload defaults to "register", stores to 3, regions to 3, and duration to 200 ms.
	workload string
	stores   int
	regions  int
	duration time.Duration
	// join is the number of the stores that join later.
	join int
	// plan is the text of the plan. SEED stands for the seed of the run.
	plan string
	// isRealSize selects the settings of -size=real.
	isRealSize bool
	// tune, unless it is nil, changes the settings.
	tune func(*knobs.Knobs)
}

// sabotageSeedsMax bounds the seeds that a sabotage tries. Some checks depend on a random choice of
// their step.
const sabotageSeedsMax = 30

// runSabotages performs each sabotage in a run of its own.
func runSabotages(t *testing.T, sc scenario, all []sabotage) {
	t.Parallel()
	var controls [sabotageSeedsMax]func() (*runs.Summary, error)
	for seed := range controls {
		controls[seed] = sync.OnceValues(func() (*runs.Summary, error) { return sc.execute(seed, nil) })
	}
	for _, s := range all {
		t.Run(s.check, func(t *testing.T) {
			t.Parallel()
			for seed, runControl := range controls {
				broken, err := sc.execute(seed, &s)
				require.NoError(t, err)
				if !slices.ContainsFunc(broken.Failures, func(f known.Failure) bool { return f.Check == s.check }) {
					t.Logf("%s, seed %d: %s %q", s.check, seed, broken.Verdict, broken.Reasons)
					continue
				}
				require.Equal(t, checker.FAIL, broken.Verdict)
				count := xslices.Find(broken.Checks, func(c checker.CheckCount) bool { return c.Title == s.check })
				require.Positive(t, count.Times, "the check does not count its evaluations")
				control, err := runControl()
				require.NoError(t, err)
				require.NoError(t, control.Err(), "the control of seed %d", seed)
				return
			}
			t.Error("the check has not noticed the sabotage")
		})
	}
}

// execute performs a run of the scenario, which is the control if s is nil.
func (sc scenario) execute(seed int, s *sabotage) (*runs.Summary, error) {
	cfg := Config{
		Workload: cmp.Or(sc.workload, "register"),
		Seed:     uint64(seed),
		Duration: cmp.Or(sc.duration, 200*time.Millisecond),
		Stores:   cmp.Or(sc.stores, 3),
		Join:     sc.join,
		Replicas: 3,
		Regions:  cmp.Or(sc.regions, 3),
		Clients:  2,
	}
	if sc.isRealSize {
		cfg.Size, cfg.Regions = knobs.SizeReal, 1
	}
	r := assembleRun(cfg)
	r.tune = func(k *knobs.Knobs) {
		if !sc.isRealSize {
			capacity := k.Store.CapacityBytes // without it, PD keeps sending leaders to a full store
			k.Store, k.PD, k.Client = store.DefaultConfig(), pd.DefaultConfig(), kvclient.Options{}
			k.Store.CapacityBytes = capacity
		}
		k.RPCClients, k.Impatience, k.Cold = 0, 0, false
		k.PDs, k.Traffic.Rate = 1, 100 // for speed
		if sc.tune != nil {
			sc.tune(k)
		}
	}
	h := harness.Config{Config: cfg.Encode().WithSchedule(strings.ReplaceAll(sc.plan, "SEED", fmt.Sprint(seed)))}
	h.System = system{r: r}
	if s != nil {
		h.System = sabotagedSystem{system: system{r: r}, sabotage: *s}
	}
	return harness.Execute(h)
}

// sabotagedSystem is the store with a sabotage.
type sabotagedSystem struct {
	system
	sabotage
}

// Extend implements harness.Extender.
func (s sabotagedSystem) Extend(handle *harness.Handle) harness.Extension {
	extension := s.system.Extend(handle)
	extension.Monitor = mutedInvariants{extension.Monitor}
	strike := sync.OnceFunc(func() { s.do(saboteur{s.r}) })
	for _, phase := range []harness.Phase{extension.Start, extension.Load, extension.Healed, extension.Quiet} {
		for i, part := range phase {
			phase[i] = precede(part, s.before, strike)
		}
	}
	return extension
}

// precede returns a part whose check or step with the given name calls f first.
func precede(part harness.Part, name string, f func()) harness.Part {
	if check, ok := part.(harness.Check); ok && check.Name == name {
		return harness.Check{Name: name, Run: func() error {
			f()
			return check.Run()
		}}
	}
	kinds, _ := part.(harness.Steps)
	for i, kind := range kinds {
		if kind.Name == name {
			kinds[i].Run = func(step *harness.StepRun) error {
				f()
				return kind.Run(step)
			}
		}
	}
	return part
}

// mutedInvariants keeps the invariants from ending a run before the check under test has failed it.
type mutedInvariants struct{ harness.Monitor }

func (mutedInvariants) Poll()                  {}
func (mutedInvariants) Result() checker.Result { return checker.Result{Verdict: checker.OK} }

// saboteur provides the means to break a run. None of them is recorded as a fault, or ever healed.
type saboteur struct{ *run }

// every calls f in a proc, at the given interval.
func (r saboteur) every(interval time.Duration, f func(world.Proc)) {
	r.World.Go(cluster.ProbeNode, "saboteur", func(p world.Proc) {
		for ; ; p.Sleep(interval) {
			f(p)
		}
	})
}

// put writes a value of the given size to a key that no workload uses.
func (r saboteur) put(p world.Proc, key string, bytes int) {
	_, _ = r.Cluster.Client(p).Put([]byte("a"+key), fmt.Appendf(nil, "%*d", bytes, p.Now()))
}

// packetLoss is an interceptor that loses the packets for which it returns true.
type packetLoss func(world.Packet) bool

func (loses packetLoss) Intercept(p world.Packet) world.Fate { return world.Fate{Lost: loses(p)} }
func (packetLoss) Degraded(string, world.Fate)               {}

// drop loses the selected packets.
func (r saboteur) drop(loses packetLoss) { r.World.SetInterceptor(loses) }

// dropType loses the packets that have a message of the given type.
func (r saboteur) dropType(name string) {
	r.drop(func(p world.Packet) bool { return slices.Contains(r.Cluster.MessageTypesOf(p), name) })
}

// isPD reports whether a node is a member of PD.
func (r saboteur) isPD(n world.NodeID) bool { return slices.Contains(r.Cluster.PDs(), n) }

// forge lets edit change each response of type M on its way from a store or PD to a client.
func forge[M proto.Message](r saboteur, edit func(resp M, to world.NodeID)) {
	r.World.ForgeReplies(func(from, to world.NodeID, payload []byte) []byte {
		var envelope proto.Message = &ordealpb.Response{}
		if r.isPD(from) {
			envelope = &ordealpb.PDResponse{}
		}
		wire.Must(proto.Unmarshal(payload, envelope), "decode a response")
		for _, m := range []proto.Message{envelope, wire.Inner(envelope)} {
			if resp, ok := m.(M); ok {
				edit(resp, to)
			}
		}
		return wire.Marshal(envelope)
	})
}
