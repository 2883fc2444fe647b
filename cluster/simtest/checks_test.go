package simtest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/nemesis/target"
	"ordeal/pd"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// Each test of this file shows that some checks can fail a run; see type sabotage.

func TestChecksOfRecovery(t *testing.T) {
	tune := func(k *knobs.Knobs) { k.Store.RegionSplitBytes = 256 << 10 }
	runSabotages(t, scenario{stores: 4, tune: tune}, []sabotage{
		{check: "cluster does not start", do: func(r saboteur) { r.drop(func(world.Packet) bool { return true }) }},
		{check: "healthy majority does not serve", before: probeCheck, do: func(r saboteur) {
			r.dropType("put-response")
		}},
		{check: "probe misses its own write", before: probeCheck, do: func(r saboteur) { r.forgeReads(nil) }},
		{check: "cluster does not become quiescent", before: "quiescence", do: func(r saboteur) {
			for _, n := range r.Cluster.Stores() {
				_, _ = r.Cluster.Crash(n)
			}
		}},
		{check: "PD does not become idle", before: "quiescence", do: func(r saboteur) {
			for _, n := range r.Cluster.PDs() {
				_, _ = r.Cluster.Crash(n)
			}
		}},
		{check: "store removal does not finish", before: "quiescence", do: func(r saboteur) {
			r.dropType("region_heartbeat-response")
			r.Do("remove", time.Minute, func(p world.Proc) { _ = r.Cluster.Decommission(p, r.BusiestStore()) })
		}},
		{check: "region size does not converge", before: "quiescence", do: func(r saboteur) {
			r.dropType("ask_batch_split-request")
			r.Do("fill", time.Minute, func(p world.Proc) {
				for i := range 8 {
					r.put(p, fmt.Sprint(i), 64<<10)
				}
			})
		}},
	})
}

func TestChecksOfReports(t *testing.T) {
	type heartbeat = *pdpb.RegionHeartbeatRequest
	var all []sabotage
	for _, edit := range []func(heartbeat){
		func(hb heartbeat) { hb.ApproximateSize = 1 },
		func(hb heartbeat) { hb.ApproximateKeys <<= 20 },
		func(hb heartbeat) { hb.KeysRead = 0 },
		func(hb heartbeat) { hb.BytesWritten = 0 },
	} {
		all = append(all, sabotage{check: "wrong report to PD", do: func(r saboteur) {
			event.On(&r.Observer.Stores.RegionHeartbeatBuilt, func(e event.RegionHeartbeatBuilt) { edit(e.Heartbeat) })
		}})
	}
	all = append(all, sabotage{check: "wrong report to PD", do: func(r saboteur) {
		event.On(&r.Observer.Stores.StoreHeartbeatBuilt, func(e event.StoreHeartbeatBuilt) { e.Stats.UsedSize = 0 })
	}})
	tune := func(k *knobs.Knobs) {
		k.Store.TrafficInterval, k.Store.HibernateReportTicks, k.Traffic.Rate = time.Second, 20, 500
		k.Store.MeasureSizes = true
	}
	runSabotages(t, scenario{duration: 5 * time.Second, regions: 1, tune: tune}, all)
}

func TestChecksOfIdleClusters(t *testing.T) {
	keepWriting := func(r saboteur) {
		r.every(r.Knobs.Ticks(8), func(p world.Proc) { r.put(p, "", 1) })
		r.Advance(time.Second)
	}
	tune := func(k *knobs.Knobs) { k.Store.HibernateReportTicks = 20 }
	runSabotages(t, scenario{tune: tune}, []sabotage{
		{check: "idle regions do not hibernate", before: "time-to-hibernate", do: keepWriting},
		{check: "idle region sends no heartbeats to PD", before: "idle-heartbeats", do: func(r saboteur) {
			r.dropType("region_heartbeat-request")
		}},
	})
}

// rejectPuts makes the stores appear busy to all but one in every n attempts to write.
func (r saboteur) rejectPuts(n int) {
	attempts := map[world.NodeID]int{}
	forge(r, func(resp *kvrpcpb.RawPutResponse, to world.NodeID) {
		if attempts[to]++; attempts[to]%n != 0 {
			resp.RegionError = region.ServerIsBusy("")
		}
	})
}

func TestChecksOfClients(t *testing.T) {
	runSabotages(t, scenario{}, []sabotage{
		{check: "client retries without backoff", do: func(r saboteur) {
			// The clients keep their shorter backoff.
			r.Knobs.Client = kvclient.Options{BackoffMin: time.Minute, BackoffMax: time.Minute}
			r.rejectPuts(12)
		}},
		{check: "client keeps an outdated address", before: "quiescence", do: func(r saboteur) {
			for calls := range 100 {
				r.Cluster.OnOutdatedAddress(1, calls)
			}
		}},
	})
}

// forgeTimestamps makes PD's timestamps stay at the given time.
func (r saboteur) forgeTimestamps(milliseconds int64) {
	forge(r, func(resp *pdpb.TsoResponse, _ world.NodeID) {
		if resp.Timestamp != nil {
			resp.Timestamp.Physical = milliseconds
		}
	})
}

// repeatIDs makes PD return the same IDs to the clients on a node.
func (r saboteur) repeatIDs(client world.NodeID) {
	forge(r, func(resp *pdpb.AllocIDResponse, to world.NodeID) {
		if to == client {
			resp.Id = min(resp.Id, uint64(resp.Count))
		}
	})
}

func TestChecksOfPD(t *testing.T) {
	// The step only marks the start of the clients.
	const load = "generated-calls"
	runSabotages(t, scenario{duration: time.Second, plan: "during " + load + " only()"}, []sabotage{
		{check: "PD allocates an ID twice", do: func(r saboteur) { r.repeatIDs(cluster.ProbeNode) }},
		{check: "PD's timestamps regress", do: func(r saboteur) { r.forgeTimestamps(1) }},
		{check: "PD's timestamps run ahead of the clock", before: load, do: func(r saboteur) {
			_ = r.World.JumpClock(r.Cluster.PDLeader(), 2*365*24*time.Hour)
		}},
		{check: "PD's view of a region regresses", before: load, do: func(r saboteur) {
			r.World.After(r.Config.Duration/2, func() { r.Cluster.PD().Regions()[0].Term-- })
		}},
		{check: "two regions overlap in PD's view", before: load, do: func(r saboteur) {
			first := r.Cluster.PD().Regions()[0].Region
			first.EndKey = append(slices.Clone(first.EndKey), 0)
		}},
		{check: "PD's view contradicts its heartbeats", before: load, do: func(r saboteur) {
			r.Cluster.PD().Regions()[0].Term += 100 // all further heartbeats seem stale
		}},
		{check: "PD operator never finishes", before: load, do: func(r saboteur) {
			g := r.Cluster.Regions()[0]
			transfer := target.OperatorRequest{Kind: target.OperatorTransferLeader, Region: g.ID, To: g.Leader%3 + 1}
			r.dropType("region_heartbeat-response")
			r.every(time.Second, func(p world.Proc) { _, _ = r.Cluster.Order(p, transfer) })
			r.every(10*time.Millisecond, func(world.Proc) {
				for _, o := range r.Cluster.PD().Operators() {
					o.Timeout = 365 * 24 * time.Hour
				}
			})
		}},
	})
}

// TestStoresMayJoinOneAfterAnother gives PD the time to fill the first new store before the second
// joins, so that some peers must move twice.
func TestStoresMayJoinOneAfterAnother(t *testing.T) {
	t.Parallel()
	sc := scenario{stores: 5, join: 2, regions: 20, duration: 12 * time.Second, plan: "during join seed(SEED)"}
	for seed := range 3 {
		summary, err := sc.execute(seed, nil)
		require.NoError(t, err)
		require.NoError(t, summary.Err(), "seed %d", seed)
	}
}

func TestCheckOfIdleWakes(t *testing.T) {
	sc := scenario{tune: func(k *knobs.Knobs) { k.Store.HibernateReportTicks = 20 }}
	runSabotages(t, sc, []sabotage{
		{check: "idle region keeps waking", before: "idle-wakes", do: func(r saboteur) {
			r.every(r.Knobs.Elections(4), func(p world.Proc) { r.put(p, "", 1) })
		}},
	})
}

func TestCheckOfReadiness(t *testing.T) {
	sc := scenario{tune: func(k *knobs.Knobs) { k.Store.HibernateTicks = 0 }}
	runSabotages(t, sc, []sabotage{
		{check: "store does not report that it is ready", before: "quiescence", do: func(r saboteur) {
			deaf := r.Cluster.Stores()[0]
			r.drop(func(p world.Packet) bool {
				return p.To == deaf && slices.Contains(r.Cluster.MessageTypesOf(p), "MsgHeartbeat")
			})
			r.Advance(r.Knobs.Elections(10))
		}},
	})
}

func TestChecksOfOverload(t *testing.T) {
	const step = "overload"
	sc := scenario{regions: 20, plan: "then " + step + " seed(SEED)", tune: func(k *knobs.Knobs) {
		k.Store.WakesPerTick = 2
	}}
	runSabotages(t, sc, []sabotage{
		{check: "overload does not end", before: step, do: func(r saboteur) {
			r.dropType("hibernate")
		}},
	})
}

func TestChecksOfPDLeaders(t *testing.T) {
	const step = "pd-rotation"
	runSabotages(t, scenario{stores: 4, plan: "then " + step, tune: func(k *knobs.Knobs) { k.PDs = 3 }}, []sabotage{
		{check: "PD is unreachable", before: step, do: func(r saboteur) { r.dropType("policy-request") }},
		{check: "PD member does not recover", before: step, do: func(r saboteur) {
			r.drop(func(p world.Packet) bool { return p.To == r.Cluster.PDs()[2] })
		}},
		{check: "PD loses the cancellation of a store removal", before: step, do: func(r saboteur) {
			var changed uint64
			event.On(&r.Observer.PDs.StoreChanged, func(e pd.StoreChanged) { changed = e.Store.ID() })
			r.every(r.Knobs.Ticks(1), func(p world.Proc) {
				_ = r.Cluster.Client(p).RemoveStore(changed, false /* cancel */)
			})
		}},
	})
}

func TestCheckOfLostResponses(t *testing.T) {
	const step, timeout = "pd-lost-responses", time.Second
	runSabotages(t, scenario{plan: "then " + step, tune: func(k *knobs.Knobs) {
		k.Client.OpTimeout = timeout
	}}, []sabotage{
		{check: "rule change reported as not executed takes effect", before: step, do: func(r saboteur) {
			// Instead of losing its responses, the leader claims that it has rejected the requests.
			var until world.Time
			r.World.BetweenEvents(func() {
				if leader := r.Cluster.PDLeader(); !r.World.Delivers(leader, cluster.SetupNode) {
					r.World.Uncut(leader, cluster.SetupNode)
					until = r.World.Now().Add(timeout)
				}
			})
			forge(r, func(resp *ordealpb.PDResponse, to world.NodeID) {
				if to == cluster.SetupNode && r.World.Now() < until {
					resp.Body, resp.NotLeader = nil, &ordealpb.NotPDLeader{}
				}
			})
		}},
	})
}

// forgeReads makes the reads of the checks, but not those of the workload, return value. Nil means
// absent.
func (r saboteur) forgeReads(value []byte) {
	forge(r, func(resp *kvrpcpb.RawGetResponse, to world.NodeID) {
		if to == cluster.ProbeNode {
			resp.Value, resp.NotFound = value, value == nil
		}
	})
}

func TestChecksOfGeneratedCalls(t *testing.T) {
	runSabotages(t, scenario{duration: time.Second, plan: "during pd-calls seed(SEED)\nthen healed-calls"}, []sabotage{
		{check: "response differs from the model", before: "healed-calls", do: func(r saboteur) {
			r.forgeReads([]byte("forged"))
		}},
		{check: "PD's response contradicts its API", before: "pd-calls", do: func(r saboteur) {
			forge(r, func(resp *ordealpb.PDResponse, _ world.NodeID) {
				if body, ok := wire.Inner(resp).(interface{ GetHeader() *pdpb.ResponseHeader }); ok &&
					body.GetHeader() != nil {
					body.GetHeader().Error = nil
				}
			})
		}},
	})
}

func TestCheckOfContention(t *testing.T) {
	runSabotages(t, scenario{plan: "then contention seed(SEED) nemesis(split)"}, []sabotage{
		{check: "stale admin request executed", before: "contention", do: func(r saboteur) {
			forge(r, func(resp *ordealpb.AdminResponse, _ world.NodeID) { resp.RegionError = nil })
		}},
	})
}

func TestCheckOfRepeatedFailures(t *testing.T) {
	runSabotages(t, scenario{plan: "then repeated-failures seed(SEED)"}, []sabotage{
		{check: "operation fails although its obstacle is gone", before: "repeated-failures", do: func(r saboteur) {
			r.dropType("admin-request")
		}},
	})
}

func TestChecksOfTransactions(t *testing.T) {
	sc := scenario{
		workload: "txn",
		duration: time.Second,
		plan:     "during old-snapshots seed(SEED)\nduring garbage-collection seed(SEED)",
		tune:     func(k *knobs.Knobs) { k.GCInterval, k.PD.GCLifeTime = 100*time.Millisecond, 200*time.Millisecond },
	}
	runSabotages(t, sc, []sabotage{
		{check: "PD's timestamps stall", before: "expiry of locks", do: func(r saboteur) { r.forgeTimestamps(1) }},
		{check: "old snapshot changes", do: func(r saboteur) {
			forge(r, func(resp *kvrpcpb.ScanResponse, to world.NodeID) {
				if to == cluster.ProbeNode && len(resp.Pairs) > 0 {
					resp.Pairs[0].Value = fmt.Append(nil, r.World.Now())
				}
			})
		}},
		{check: "call served below the safe point", do: func(r saboteur) {
			forge(r, func(resp *kvrpcpb.GetResponse, to world.NodeID) {
				if to == cluster.ProbeNode {
					resp.Error, resp.RegionError = nil, nil
				}
			})
		}},
		{check: "latest read misses a committed write", before: "expiry of locks", do: func(r saboteur) {
			r.Cluster.OnReadBack([]byte("k"), true /* missed */)
		}},
	})
}

// hideSlowDisks makes the delays of each disk negligible after the first one, so that its node acts
// as if it did not notice a slow disk.
func (r saboteur) hideSlowDisks() {
	delayed := map[world.NodeID]uint64{}
	r.every(10*time.Millisecond, func(world.Proc) {
		for _, n := range slices.Concat(r.Cluster.Stores(), r.Cluster.PDs()) {
			if count := r.World.DiskOperationsAffected(n); count > delayed[n] {
				delayed[n] = count
				_ = r.World.InjectDiskFault(n, world.DiskFault{Slow: time.Microsecond})
			}
		}
	})
}

// slowDisks returns a scenario in which the disk of a store, or of one of several PD members, may
// stay slow.
func slowDisks(members int) scenario {
	return scenario{plan: "then partial-healing seed(SEED) nemesis(disk)", tune: func(k *knobs.Knobs) { k.PDs = members }}
}

func TestCheckOfHandover(t *testing.T) {
	runSabotages(t, slowDisks(1), []sabotage{
		{check: "unhealthy store keeps its leaders", before: "partial-healing", do: saboteur.hideSlowDisks},
	})
}

func TestCheckOfPDHandover(t *testing.T) {
	runSabotages(t, slowDisks(3), []sabotage{
		{check: "PD's leader stays on a slow disk", before: "partial-healing", do: saboteur.hideSlowDisks},
	})
}

func TestCheckOfRest(t *testing.T) {
	runSabotages(t, scenario{plan: "then partial-healing seed(SEED) nemesis(partition/pd)"}, []sabotage{
		{check: "reactions do not come to rest", before: "partial-healing", do: func(r saboteur) {
			r.every(r.Knobs.Elections(1), func(p world.Proc) {
				if g := r.Cluster.Regions()[0]; g.Leader != 0 {
					_ = r.Cluster.TransferLeader(p, g.ID, g.Followers()[0])
				}
			})
		}},
	})
}

func TestChecksOfDisasters(t *testing.T) {
	const step = "disaster"
	runSabotages(t, scenario{plan: "then disaster seed(SEED) nemesis(disaster,partition)"}, []sabotage{
		{check: "cluster does not recover from a disaster", before: step, do: func(r saboteur) {
			r.dropType("snapshot-chunk")
		}},
		{check: "the system does not recover", before: step, do: func(r saboteur) { r.dropType("get-request") }},
		{check: "recovery changes a range outside its plan", before: step, do: func(r saboteur) {
			r.forgeReads([]byte("forged"))
		}},
		{check: "recovery loses a write that a survivor had applied", before: step, do: func(r saboteur) {
			r.forgeReads(nil)
		}},
		{check: "rebuilt PD contradicts the lost one", before: step, do: func(r saboteur) {
			r.repeatIDs(cluster.SetupNode)
		}},
		{check: "gap or overlap after a disaster", before: step, do: func(r saboteur) {
			event.On(&r.Observer.Stores.Resumed, func(event.Resumed) {
				r.World.RunAfterStep(func() {
					for _, p := range r.Cluster.Peers(nil) {
						if len(p.Region.StartKey) == 0 {
							p.Region.StartKey = []byte{0}
						}
					}
				})
			})
		}},
		{check: "invalid recovery plan accepted", before: step, do: func(r saboteur) {
			event.On(&r.Observer.Stores.PlanPrepared, func(e event.PlanPrepared) {
				// The check subscribes later, and so sees the plan of an earlier attempt.
				e.Plan.Attempt--
				r.World.RunAfterStep(func() { e.Plan.Attempt++ })
			})
		}},
		{check: "store is removed as failed although it is alive", before: step, do: func(r saboteur) {
			// A store that only one of them should be unable to reach is hidden from both.
			r.drop(func(p world.Packet) bool {
				return !r.isPD(p.From) &&
					!(r.World.Delivers(p.From, cluster.SetupNode) && r.World.Delivers(p.From, cluster.PDNode))
			})
		}},
		{check: "removed store rejoins the cluster", before: step, do: func(r saboteur) {
			stores := slices.Clone(r.Cluster.Stores())
			r.drop(func(p world.Packet) bool {
				return slices.Contains(stores, p.To) && !slices.Contains(r.Cluster.Stores(), p.To)
			})
		}},
	})
}

// TestChecksAtRealSize complements TestRealSizeRejectsBadDefaults.
func TestChecksAtRealSize(t *testing.T) {
	const step = "real-size"
	runSabotages(t, scenario{isRealSize: true, plan: "then " + step}, []sabotage{
		{check: "region grows beyond twice its limit", before: step, do: func(r saboteur) {
			r.dropType("ask_batch_split-request")
		}},
		{check: "restarted store does not catch up", before: step, do: func(r saboteur) {
			var restarted world.NodeID
			event.On(&r.Observer.Stores.Loaded, func(e event.Loaded) { restarted = e.Store })
			r.drop(func(p world.Packet) bool { return p.To == restarted && p.Kind == world.PacketMessage })
		}},
		{check: "PD abandons a move that makes progress", before: step, do: func(r saboteur) {
			r.Knobs.Store.RegionHeartbeatTicks = 1 // the check expects PD to learn of progress at once
			r.every(time.Second, func(p world.Proc) {
				running := r.Cluster.PD().Operators()
				p.Sleep(time.Second)
				for _, o := range running {
					o.Timeout = time.Nanosecond
				}
			})
		}},
	})
}
