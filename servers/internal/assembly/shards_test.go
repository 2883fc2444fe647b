package assembly

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	_ "ordeal/internal/testutil" // tunes the heap
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/fake"
	"ordeal/servers/internal/shards"
	"ordeal/servers/internal/violations"
	"ordeal/workloads"
	"ordeal/world"
)

// shardedSystem is an adapter for five stores in memory that have only a list of shards. A balancer
// restores three replicas of each range, one change per second.
type shardedSystem struct {
	sharding servers.Sharding
	// quirk names a bug, or an unusual behavior that is correct. Most begin at quirkTime.
	quirk string

	mu     sync.Mutex
	shards []servers.Shard
	// initial is the list at the start.
	initial []servers.Shard
	// began is the time of the first request, and changed that of the last change.
	began, changed time.Time
	// requests lists the calls of ChangeShard.
	requests []servers.ShardChange
	// lastID is the highest ID of a shard.
	lastID int
}

const (
	// quirkTime is after the start of the faults, and faultsTime is their duration.
	quirkTime  = 3 * time.Second
	faultsTime = 10 * time.Second
	// testSlots is the number of slots of slotSystem.
	testSlots = 64
)

// ownershipKind is the kind of the failure of a key with no owner, or with several.
const ownershipKind = "keys without exactly one owner"

// hasReplica reports whether the node holds the shard.
func hasReplica(s servers.Shard, n *servers.Node) bool { return slices.Contains(s.Replicas, n) }

// hasSlot reports whether the shard holds a slot.
func hasSlot(s servers.Shard, slot int) bool {
	return slices.ContainsFunc(s.Slots, func(r servers.SlotRange) bool { return r.First <= slot && slot <= r.Last })
}

// rangeSystem returns a system with ranges that has all roles except those of moves.
func rangeSystem(quirk string) *shardedSystem {
	roles := []servers.ShardRole{servers.TransferShard, servers.AddReplica, servers.RemoveReplica, servers.SplitShard, servers.MergeShard}
	return &shardedSystem{quirk: quirk, sharding: servers.Sharding{Replicas: 3, Roles: roles}}
}

// slotSystem returns a system whose slots move in three steps.
func slotSystem(quirk string, roles ...servers.ShardRole) *shardedSystem {
	return &shardedSystem{quirk: quirk, sharding: servers.Sharding{
		Slots:     testSlots,
		SlotOf:    func(key string) int { return int(crc32.ChecksumIEEE([]byte(key)) % testSlots) },
		Roles:     append(roles, servers.MoveShard),
		MoveSteps: []string{"begin", "copy", "finish"},
	}}
}

func (s *shardedSystem) Command(*servers.Node) (*exec.Cmd, error)   { return exec.Command("unused"), nil }
func (s *shardedSystem) Ready(context.Context, *servers.Node) error { return nil }
func (s *shardedSystem) Sharding() servers.Sharding                 { return s.sharding }

func (s *shardedSystem) Dial(context.Context, *servers.Node) (servers.Client, error) {
	return nil, errors.ErrUnsupported
}

// create sets up two shards.
func (s *shardedSystem) create(nodes []*servers.Node) {
	s.began = time.Now()
	s.lastID = 20
	s.shards = []servers.Shard{
		{ID: "10", End: "k80", Replicas: nodes[0:3], Leader: nodes[0], Epoch: []uint64{5, 5}},
		{ID: "20", Start: "k80", Replicas: nodes[0:3], Leader: nodes[1], Epoch: []uint64{5, 5}},
	}
	if s.sharding.Slots > 0 {
		s.shards = []servers.Shard{
			{ID: "a", Slots: []servers.SlotRange{{First: 0, Last: 31}}, Replicas: nodes[0:2], Leader: nodes[0]},
			{ID: "b", Slots: []servers.SlotRange{{First: 32, Last: 63}}, Replicas: nodes[2:4], Leader: nodes[2]},
		}
	}
	switch s.quirk {
	case "has an unused range":
		s.shards[1].End = "x"
		s.shards = append(s.shards, servers.Shard{ID: "30", Start: "x", Replicas: nodes[0:3], Leader: nodes[2]})
	case "has an empty shard":
		s.shards = append(s.shards, servers.Shard{ID: "c", Replicas: nodes[4:5]})
	case "has no leaders":
		s.shards[0].Leader = nil
		s.shards[1].Leader = nil
	}
	s.initial = slices.Clone(s.shards)
}

func (s *shardedSystem) ListShards(_ context.Context, n *servers.Node) ([]servers.Shard, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.shards == nil {
		s.create(n.All)
	}
	s.balance(n.Stores())
	list := slices.Clone(s.shards)
	age := time.Since(s.began)
	switch {
	case s.quirk == "starts slowly" && age < quirkTime:
		list[0].Replicas = list[0].Replicas[:1]
	case age < quirkTime:
	case s.quirk == "has a stale node" && n.ID == 5:
		return s.initial, nil
	case s.quirk == "restarts its coordinator" && age < faultsTime+15*time.Second:
		return s.initial[:1], nil
	case s.quirk == "forgets its epochs":
		list[0].Epoch = []uint64{1, 1}
	case s.quirk == "loses a shard":
		return list[1:], nil
	case s.quirk == "loses a shard and a node" && n.ID == 5:
		return nil, errors.New("unavailable")
	case s.quirk == "loses a shard and a node":
		return list[1:], nil
	case s.quirk == "has two owners" && n.ID == 3:
		list[0].Slots = []servers.SlotRange{{First: 0, Last: 30}}
		list[1].Slots = []servers.SlotRange{{First: 31, Last: 63}}
	case s.quirk == "omits fields for a while" && age < faultsTime:
		return nil, fmt.Errorf("%w: {}", servers.ErrMalformedShards)
	case s.quirk == "responds with nonsense":
		return nil, fmt.Errorf("%w: <html>", servers.ErrMalformedShards)
	}
	return list, nil
}

// balance makes the balancer's next change, if one is due.
func (s *shardedSystem) balance(stores []*servers.Node) {
	if s.sharding.Replicas == 0 || s.quirk == "has no balancer" || time.Since(s.changed) < time.Second {
		return
	}
	age := time.Since(s.began)
	restless := s.quirk == "never stops balancing" || (s.quirk == "balances for long" && age < 3*faultsTime)
	for i, shard := range s.shards {
		if len(shard.Replicas) > s.sharding.Replicas {
			s.apply(i, servers.ShardChange{Role: servers.RemoveReplica, From: shard.Replicas[len(shard.Replicas)-1]})
			return
		}
		if len(shard.Replicas) < s.sharding.Replicas || (restless && age > quirkTime) {
			free := slices.IndexFunc(stores, func(n *servers.Node) bool { return !hasReplica(shard, n) })
			s.apply(i, servers.ShardChange{Role: servers.AddReplica, To: stores[free]})
			return
		}
	}
}

func (s *shardedSystem) ChangeShard(_ context.Context, c servers.ShardChange) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests = append(s.requests, c)
	age := time.Since(s.began)
	failsCopy := s.quirk == "cannot copy at first" && age < quirkTime || s.quirk == "cannot copy" && age < faultsTime
	if (c.Step == 1 && failsCopy) || (c.Role == servers.RepairShards && s.quirk == "cannot be repaired") {
		return errors.New("timeout")
	}
	switch s.quirk {
	case "refuses " + string(c.Role):
		return errors.New("another change is pending")
	case "ignores " + string(c.Role):
		return nil
	case "has at most three replicas":
		if c.Role == servers.AddReplica && len(c.Shard.Replicas) == 3 {
			return errors.New("too many replicas")
		}
	case "changes only one shard":
		if c.Shard.Start != "" {
			return errors.New("the shard is pinned")
		}
	case "is busy for long":
		if age < faultsTime+20*time.Second {
			return errors.New("busy")
		}
	}
	if s.isOutdated(c.Shard) || s.isOutdated(c.Other) {
		return errors.New("stale epoch")
	}
	if i := slices.IndexFunc(s.shards, func(shard servers.Shard) bool { return shard.ID == c.Shard.ID }); i >= 0 {
		s.apply(i, c)
	}
	return nil
}

// isOutdated reports whether the keys of a shard differ from those in a list. Ordeal does not wait for the
// result of a merge, so its next request may rest on a list from before it.
func (s *shardedSystem) isOutdated(listed servers.Shard) bool {
	return listed.ID != "" && !slices.ContainsFunc(s.shards, func(now servers.Shard) bool {
		return now.ID == listed.ID && now.Start == listed.Start && now.End == listed.End
	})
}

// apply changes the i-th shard. It modifies no slice that a caller may hold.
func (s *shardedSystem) apply(i int, c servers.ShardChange) {
	s.changed = time.Now()
	shard := &s.shards[i]
	raise := func(counter int) {
		shard.Epoch = slices.Clone(shard.Epoch)
		shard.Epoch[counter]++
	}
	switch c.Role {
	case servers.TransferShard:
		shard.Leader = c.To
	case servers.AddReplica:
		if !hasReplica(*shard, c.To) {
			shard.Replicas = append(slices.Clone(shard.Replicas), c.To)
			raise(0)
		}
	case servers.RemoveReplica:
		shard.Replicas = xslices.Filter(shard.Replicas, func(n *servers.Node) bool { return n != c.From })
		shard.Leader = shard.Replicas[0]
		raise(0)
	case servers.SplitShard:
		raise(1)
		s.lastID++
		right := *shard
		right.ID = strconv.Itoa(s.lastID)
		right.Start = c.Key
		shard.End = c.Key
		s.shards = slices.Insert(s.shards, i+1, right)
	case servers.MergeShard:
		source := *shard
		shard = &s.shards[slices.IndexFunc(s.shards, func(other servers.Shard) bool { return other.ID == c.Other.ID })]
		if shard.End == source.Start && shard.End != "" {
			shard.End = source.End
		} else {
			shard.Start = source.Start
		}
		raise(1)
		s.shards = slices.Delete(s.shards, i, i+1)
	case servers.MoveShard:
		switch {
		case c.Step < len(s.sharding.MoveSteps)-1 || s.quirk == "ignores moves":
		case s.sharding.Slots > 0:
			s.giveSlot(c.Slot, c.Other.ID)
		default:
			s.apply(i, servers.ShardChange{Role: servers.AddReplica, To: c.To})
			s.apply(i, servers.ShardChange{Role: servers.RemoveReplica, From: c.From})
		}
	}
}

// giveSlot assigns a slot to the shard with the given ID.
func (s *shardedSystem) giveSlot(moved int, id string) {
	for i, shard := range s.shards {
		s.shards[i].Slots = nil
		for slot := range testSlots {
			if (slot != moved && hasSlot(shard, slot)) || (slot == moved && shard.ID == id) {
				s.shards[i].Slots = append(s.shards[i].Slots, servers.SlotRange{First: slot, Last: slot})
			}
		}
	}
}

// steps returns the steps of the moves that were requested, without repetitions.
func (s *shardedSystem) steps() []int {
	isMove := func(c servers.ShardChange) bool { return c.Role == servers.MoveShard }
	return slices.Compact(xslices.Select(s.requests, isMove, func(c servers.ShardChange) int { return c.Step }))
}

// shardedConfig returns a run of five stores in memory, which must be performed within synctest.Test.
func shardedConfig(a servers.Adapter, schedule string) harness.Config {
	system := New(Config{
		Adapter:     a,
		Nodes:       5,
		Network:     fake.NewNetwork,
		WrapBackend: fake.Idle,
	})
	cfg := harness.Config{
		System:   inMemorySystem{System: system, data: map[string]workloads.Value{}},
		Wall:     true,
		Nemesis:  "none",
		Schedule: schedule,
		Duration: faultsTime,
		Clients:  1,
		Knobs:    workloads.Knobs{Rate: 20},
	}
	cfg.Config = cfg.WithDefaults()
	return cfg
}

// execute performs a run that must have no error.
func execute(t *testing.T, cfg harness.Config) *runs.Summary {
	t.Helper()
	s, err := harness.Execute(cfg)
	require.NoError(t, err)
	return s
}

// allChanges counts the changes of a run, whether or not its client has observed them.
func allChanges(s *runs.Summary) map[world.ChangeKind]int {
	all := maps.Clone(s.Changes)
	for kind, n := range s.Unobserved {
		all[kind] += n
	}
	return all
}

func TestFaultsChangeShards(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := rangeSystem("starts slowly")
		cfg := shardedConfig(a, `
			+1s transfer-leader region(0) to(0)
			+2s split region(0)
			+3s merge region(0) right
			+4s conf-change add region(0) on(0)
			+6s replace region(1) 2->0
			+8s for 0.5s kill leader(0) process`)
		s := execute(t, cfg)
		require.Equal(t, checker.OK, s.Verdict, s.Reasons)
		require.Equal(t, 6, s.TookEffect(), s.Faults)
		require.Equal(t, "leadership of region 10 moved from n1 to n2", s.Faults[0].Evidence)
		require.Greater(t, s.Faults[0].AtS, quirkTime.Seconds(), "readiness needs all replicas")
		// The balancer undoes the addition, and the replacement consists of two changes.
		want := map[world.ChangeKind]int{
			world.LeaderTransfer: 1, world.MembershipChange: 4, world.RegionSplit: 1, world.RegionMerge: 1,
		}
		require.Equal(t, want, allChanges(s))
		require.Contains(t, cfg.System.(inMemorySystem).data, a.requests[1].Key, "the split is at a key in use")

		var page report.Data
		cfg.System.(inMemorySystem).AddToReport(&page)
		regions := xslices.Map(page.Ranges, func(r report.Range) uint64 { return r.Region })
		require.Equal(t, []uint64{10, 20, 10, 21, 21}, regions)
		require.Len(t, page.Regions, 2)
	})
}

func TestGeneratedFaultsChangeShards(t *testing.T) {
	t.Parallel()
	for faults, a := range map[string]func() *shardedSystem{
		"transfer-leader,conf-change,split,merge": func() *shardedSystem { return rangeSystem("none") },
		"transfer-leader":                         func() *shardedSystem { return slotSystem("none", servers.TransferShard) },
	} {
		changes := map[world.ChangeKind]int{}
		for seed := range uint64(4) {
			synctest.Test(t, func(t *testing.T) {
				cfg := shardedConfig(a(), "")
				cfg.Nemesis = faults + ",kill,restart"
				cfg.Seed = seed
				cfg.Duration = 30 * time.Second
				s := execute(t, cfg)
				require.Equal(t, checker.OK, s.Verdict, s.Reasons)
				for kind, n := range s.Changes {
					changes[kind] += n
				}
			})
		}
		require.NotEmpty(t, changes)
		for kind, n := range changes {
			require.Positive(t, n, kind)
		}
	}
}

func TestChecksOfShards(t *testing.T) {
	t.Parallel()
	const changes = "+1s split region(0)\n+2s conf-change remove region(0) from(2)"
	for quirk, kind := range map[string]string{
		"none":                     "",
		"has a stale node":         "",
		"restarts its coordinator": "",
		"balances for long":        "",
		"omits fields for a while": "",
		"forgets its epochs":       "epoch of a shard decreased",
		"loses a shard":            ownershipKind,
		"loses a shard and a node": known.KindUnchecked,
		"has no balancer":          "replicas not restored",
		"never stops balancing":    "balancing does not stop",
	} {
		synctest.Test(t, func(t *testing.T) {
			s := execute(t, shardedConfig(rangeSystem(quirk), changes))
			require.Equal(t, kind, s.Kind, "%s: %v", quirk, s.Reasons)
		})
	}
	synctest.Test(t, func(t *testing.T) {
		s := execute(t, shardedConfig(slotSystem("has two owners"), ""))
		require.Equal(t, ownershipKind, s.Kind)
		require.Contains(t, s.Reason(), "n1 and n3 claim the same keys")
	})
}

func TestHealedSystemMustChangeItsShards(t *testing.T) {
	t.Parallel()
	const plan = "then healthy-requests seed(1)"
	for _, a := range []servers.Adapter{
		rangeSystem("none"),
		rangeSystem("has no balancer"),
		rangeSystem("has at most three replicas"),
		rangeSystem("changes only one shard"),
		rangeSystem("is busy for long"),
		slotSystem("none", servers.TransferShard),
		newJointSystem(),
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg := shardedConfig(a, plan)
			s := execute(t, cfg)
			require.Equal(t, checker.OK, s.Verdict, s.Reasons)
			require.Equal(t, checker.Passed, dueStates(s)["healthy-requests"])
			roles := except(a.(servers.Shards).Sharding().Roles, servers.LeaveJoint)
			require.Len(t, roles, int(countsOf(cfg.System.(inMemorySystem).findings)["change of shards keeps failing"]))
		})
	}

	broken := map[*shardedSystem]string{slotSystem("ignores move"): `role move had no effect .* was accepted`}
	for _, role := range rangeSystem("none").sharding.Roles {
		broken[rangeSystem("refuses "+string(role))] = fmt.Sprintf("role %s had no effect .* change is pending", role)
		broken[rangeSystem("ignores "+string(role))] = fmt.Sprintf("role %s had no effect .* was accepted", role)
	}
	for a, reason := range broken {
		synctest.Test(t, func(t *testing.T) {
			a.sharding.Replicas = 0 // without a balancer, only the requests change the shards
			s := execute(t, shardedConfig(a, plan))
			require.Equal(t, "change of shards keeps failing", s.Kind, a.quirk)
			require.Regexp(t, reason, s.Reason())
		})
	}
}

func TestMalformedShardsAreASetupError(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, err := harness.Execute(shardedConfig(rangeSystem("responds with nonsense"), ""))
		require.True(t, runs.IsUsage(err))
		require.ErrorContains(t, err, "malformed list of shards: <html>")

		a := rangeSystem("none")
		a.sharding.Roles = []servers.ShardRole{servers.AddReplica}
		_, err = harness.Execute(shardedConfig(a, ""))
		require.ErrorContains(t, err, "require each other")
	})
}

func TestMoveHoldsEachStep(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := slotSystem("none", servers.TransferShard, servers.RepairShards)
		cfg := shardedConfig(a, "+1s move region(0) pick(0) to(0) hold(2s)\n+1.5s transfer-leader region(0) to(0)")
		s := execute(t, cfg)
		require.Equal(t, checker.OK, s.Verdict, s.Reasons)
		want := map[world.ChangeKind]int{world.KeyMove: 1, world.LeaderTransfer: 0}
		require.Equal(t, want, s.Changes, "a shard has one change at a time")
		require.Equal(t, []int{0, 1, 2}, a.steps())
		require.Contains(t, cfg.System.(inMemorySystem).data, a.requests[0].Key)
		require.Equal(t, servers.RepairShards, a.requests[3].Role)

		move := s.Faults[slices.IndexFunc(s.Faults, func(f world.FaultRecord) bool { return f.Variant == "conf-change/move" })]
		require.Regexp(t, `^moved slot \d+ \(key ".+"\) from region \d on n\d to region \d on n\d$`, move.Evidence)
		require.GreaterOrEqual(t, move.HealS-move.AtS, 4.0)
	})
}

func TestMovesOfReplicas(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		schedule string
		steps    []string
	}{
		{schedule: "+1s replace region(0) 1->0"},
		{schedule: "+1s move region(0) pick(1) to(0) hold(0.1s)", steps: []string{"copy", "switch"}},
	} {
		for _, quirk := range []string{"none", "ignores moves"} {
			synctest.Test(t, func(t *testing.T) {
				sharding := servers.Sharding{Replicas: 3, Roles: []servers.ShardRole{servers.MoveShard}, MoveSteps: c.steps}
				a := &shardedSystem{quirk: quirk, sharding: sharding}
				s := execute(t, shardedConfig(a, c.schedule))
				require.NotEqual(t, checker.FAIL, s.Verdict, s.Reasons)
				require.Len(t, a.steps(), max(len(c.steps), 1))

				request := a.requests[0]
				now := xslices.Find(a.shards, func(s servers.Shard) bool { return s.ID == request.Shard.ID })
				require.Equal(t, quirk == "none", hasReplica(now, request.To) && !hasReplica(now, request.From))
				require.Equal(t, quirk == "none", s.Faults[0].TookEffect, s.Faults[0].Evidence)
			})
		}
	}
}

func TestIssueShowsAMove(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := shardedConfig(slotSystem("loses a shard"), "+1s move region(0) pick(0) to(0) hold(0.1s)")
		cfg.Out = t.TempDir()
		require.Equal(t, checker.FAIL, execute(t, cfg).Verdict)
		issue, err := os.ReadFile(filepath.Join(cfg.Out, runs.IssueFile))
		require.NoError(t, err)
		require.Regexp(t, `moves slot \d+ \(key ".+"\) from region \d to region \d`, string(issue))
	})
}

func TestInterruptedMoves(t *testing.T) {
	t.Parallel()
	const twoMoves = "+1s move region(0) pick(0) to(0) hold(0.1s)\n+5s move region(1) pick(1) to(0) hold(0.1s)"
	for _, c := range []struct {
		system *shardedSystem
		steps  []int
		kind   string
	}{
		{system: slotSystem("cannot copy at first"), steps: []int{0, 1, 2}},
		{system: slotSystem("cannot copy"), steps: []int{0, 1, 2}},
		{system: slotSystem("cannot copy", servers.RepairShards), steps: []int{0, 1}},
		{system: slotSystem("cannot be repaired", servers.RepairShards), steps: []int{0, 1, 2, 0, 1, 2}, kind: known.KindUnchecked},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := execute(t, shardedConfig(c.system, twoMoves))
			require.Equal(t, c.kind, s.Kind, s.Reasons)
			require.Equal(t, c.steps, c.system.steps(), c.system.quirk)
		})
	}
}

// interruptedMove is a move that stays unfinished in a system that cannot copy.
const interruptedMove = "+1s move region(0) pick(0) to(0) hold(0.1s)\n"

func TestInterruptedMoveImpairsUntilItsRepair(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := slotSystem("cannot copy", servers.TransferShard)
		s := execute(t, shardedConfig(a, interruptedMove+"then contention seed(1)"))
		require.Equal(t, checker.OK, s.Verdict, s.Reasons)
		repair := xslices.Find(s.Stages, func(s runs.Stage) bool { return s.Name == "repair of shards" })
		require.Len(t, s.Faults[0].Impairments, 1)
		require.InDelta(t, repair.EndS, s.Faults[0].Impairments[0].ToS, 0.2)
	})
}

func TestPartialHealingFollowsTheRepairOfAMove(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := slotSystem("cannot copy", servers.TransferShard)
		s := execute(t, shardedConfig(a, interruptedMove+"then partial-healing seed(1)"))
		require.Equal(t, checker.OK, s.Verdict, s.Reasons)
		require.Contains(t, s.Due, checker.DueCheck{Name: "partial-healing", State: checker.Passed})
		require.Equal(t, []int{0, 1, 2}, a.steps())
		require.Equal(t, servers.TransferShard, a.requests[len(a.requests)-1].Role)
	})
}

// coordinatedSystem adds a service with three nodes.
type coordinatedSystem struct{ *shardedSystem }

func (coordinatedSystem) Helpers(int) (all []servers.Helper) {
	for i := range 3 {
		all = append(all, servers.Helper{Name: fmt.Sprint("scheduler", i+1), Role: target.RolePD, Service: "scheduler"})
	}
	return all
}

// ledSystem also reports the leader of that service.
type ledSystem struct{ coordinatedSystem }

func (ledSystem) LeadsService(_ context.Context, n *servers.Node) (bool, error) {
	return n.Name == "scheduler2", nil
}

// systemWithS3 has a service whose name is the default name of its third node.
type systemWithS3 struct{ *shardedSystem }

func (systemWithS3) Helpers(int) []servers.Helper {
	return []servers.Helper{{Name: "s3", Role: target.RolePD, Service: "s3"}}
}

func TestServiceNamedLikeANode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := shardedConfig(systemWithS3{rangeSystem("none")},
			"+1s for 1s kill pd\n+3s for 1s kill pd any(0)\n+5s for 1s kill store(2)\n+7s for 1s kill store(6)")
		cfg.Out = t.TempDir()
		s := execute(t, cfg)
		require.Equal(t, []string{"kill s3", "kill s3", "kill n2", "kill node 6"}, xslices.Map(s.Faults, world.FaultRecord.Title))
		require.Equal(t, "s3 down; s3 restarted", s.Faults[0].Evidence)
		require.Equal(t, []world.NodeID{6}, s.Faults[0].Nodes)
		page, err := os.ReadFile(filepath.Join(cfg.Out, runs.ReportFile))
		require.NoError(t, err)
		require.Contains(t, string(page), "kill s3")
		require.NotContains(t, string(page), "kill n3")
	})
}

func TestFaultsOfACoordinator(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := ledSystem{coordinatedSystem{rangeSystem("none")}}
		s := execute(t, shardedConfig(a, "+1s for 1s kill pd leader\n+3s for 1s kill pd"))
		require.Equal(t, checker.OK, s.Verdict, s.Reasons)
		require.Equal(t, "kill scheduler2", s.Faults[0].Named)
		require.Equal(t, "scheduler2 down; scheduler2 restarted", s.Faults[0].Evidence)
		require.Equal(t, "kill scheduler", s.Faults[1].Named)
	})
	for hasLeader, a := range map[bool]servers.Adapter{
		false: coordinatedSystem{rangeSystem("none")},
		true:  ledSystem{coordinatedSystem{rangeSystem("none")}},
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg := shardedConfig(a, "")
			cfg.Nemesis = "kill/pd"
			cfg.Duration = time.Minute
			run, err := harness.Prepare(cfg)
			require.NoError(t, err)
			defer run.Close()
			require.Equal(t, hasLeader, strings.Contains(run.Summary().Schedule, "pd leader"))
		})
	}
}

func TestOpeningChangesTheShards(t *testing.T) {
	t.Parallel()
	require.Empty(t, shards.OpeningPlan(slotSystem("none").sharding, time.Second))
	synctest.Test(t, func(t *testing.T) {
		a := rangeSystem("none")
		s := execute(t, shardedConfig(a, shards.OpeningPlan(a.sharding, 2*time.Second)))
		// The balancer undoes each conf change.
		want := map[world.ChangeKind]int{world.LeaderTransfer: 1, world.MembershipChange: 4, world.RegionSplit: 1}
		require.Equal(t, want, s.Changes)
	})
}

// dueStates returns the state of each due check of a run, by its name.
func dueStates(s *runs.Summary) map[string]checker.CheckState {
	states := map[string]checker.CheckState{}
	for _, c := range s.Due {
		states[c.Name] = c.State
	}
	return states
}

func TestOnlyDecidedChecksOfShardsAreCounted(t *testing.T) {
	t.Parallel()
	for quirk, want := range map[string]uint64{"none": 1, "loses a shard": 1, "loses a shard and a node": 0} {
		synctest.Test(t, func(t *testing.T) {
			cfg := shardedConfig(rangeSystem(quirk), "")
			require.NotContains(t, dueStates(execute(t, cfg)), "repair of shards")
			require.Equal(t, want, countsOf(cfg.System.(inMemorySystem).findings)[ownershipKind], quirk)
		})
	}
}

func TestShardsThatAreNotRepairedAreNotChecked(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := slotSystem("cannot be repaired")
		a.sharding.Roles = []servers.ShardRole{servers.RepairShards}
		a.sharding.MoveSteps = nil
		states := dueStates(execute(t, shardedConfig(a, "")))
		require.Equal(t, checker.Unfinished, states["repair of shards"])
		require.Equal(t, checker.Unfinished, states["owners of keys"])
		require.NotEqual(t, checker.Passed, states["final reads"], states)
		require.NotContains(t, states, "replicas of shards")
	})
}

// countsOf returns how often each property has been evaluated, by its title.
func countsOf(log *violations.Log) map[string]uint64 {
	counts := map[string]uint64{}
	_, checks := log.Results()
	for _, c := range checks {
		counts[c.Title] = c.Times
	}
	return counts
}
