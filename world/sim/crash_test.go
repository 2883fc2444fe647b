package sim

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"ordeal/world"
)

// TestBarrierOrder checks that barriers complete in order, and that their messages are sent after
// the data is durable and before the actor is notified.
func TestBarrierOrder(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{Seed: 2, Net: fixedLatency()})
	disk := &memDisk{}
	var synced, sent []uint64
	addNode(t, w, 1, disk, func(_ world.Time, in []world.Event, out *world.Effects) {
		if len(in) == 0 {
			for i := range 50 {
				out.After(time.Duration(i)*100*time.Microsecond, uint64(i))
			}
		}
		for _, e := range in {
			switch e.Kind {
			case world.EventTimer:
				disk.commit(e.Token)
				out.Sync(e.Token, []world.Send{
					{To: world.Addr{Node: 2}, Payload: encodeNumber(2 * e.Token)}, {
						To:      world.Addr{Node: 2},
						Payload: encodeNumber(2*e.Token + 1),
					}})
			case world.EventSynced:
				require.LessOrEqual(t, e.Token, w.nodesByID[1].syncs.durable)
				synced = append(synced, e.Token)
			}
		}
	})
	addNode(t, w, 2, nil, func(_ world.Time, in []world.Event, _ *world.Effects) {
		for _, e := range in {
			require.Less(t, decodeNumber(e.Payload)/2, w.nodesByID[1].syncs.durable)
			sent = append(sent, decodeNumber(e.Payload))
		}
	})
	w.Run(at(time.Minute))
	require.Len(t, synced, 50)
	require.IsIncreasing(t, synced)
	require.Len(t, sent, 100)
	require.IsIncreasing(t, sent)
}

// TestBarriersShareAnFsync checks that a slow disk increases the group size rather than the
// latency.
func TestBarriersShareAnFsync(t *testing.T) {
	t.Parallel()
	fsyncs := 0
	slow := DiskConfig{SyncMin: 5 * time.Millisecond, SyncMax: 5 * time.Millisecond}
	w := newWorld(t, Config{Disk: slow, OnEvent: func(e TraceEvent) {
		if e.Kind == KindSync {
			fsyncs++
		}
	}})
	disk := &memDisk{}
	done := 0
	addNode(t, w, 1, disk, func(now world.Time, in []world.Event, out *world.Effects) {
		if len(in) == 0 {
			out.After(0, 0)
		}
		for _, e := range in {
			switch {
			case e.Kind == world.EventTimer && disk.Position() < 1000:
				disk.commit(0)
				out.Sync(uint64(now), nil)
				out.After(100*time.Microsecond, 0)
			case e.Kind == world.EventSynced:
				done++
				require.LessOrEqual(t, now.Sub(world.Time(e.Token)), 10*time.Millisecond+defaultTurnDelay)
			}
		}
	})
	w.Run(at(time.Minute))
	require.Equal(t, 1000, done)
	require.Less(t, fsyncs, 50)
}

// TestSyncWithoutDisk checks that barriers complete on a node without a disk.
func TestSyncWithoutDisk(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{})
	synced := false
	addNode(t, w, 1, nil, func(_ world.Time, in []world.Event, out *world.Effects) {
		if len(in) == 0 {
			out.Sync(1, nil)
		}
		synced = synced || len(in) == 1 && in[0].Kind == world.EventSynced
	})
	w.Run(at(time.Second))
	require.True(t, synced)
}

// TestIncarnationsAreIsolated checks that no event, timer or barrier carries over to the next
// incarnation, and that each incarnation has its own random source.
func TestIncarnationsAreIsolated(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{Net: fixedLatency()})
	disk := &memDisk{}
	var nonces []uint64
	var rands []uint64
	require.NoError(t, w.AddNode(oneActor(1, disk, func(env world.Env) stepFunc {
		nonces, rands = append(nonces, env.Nonce), append(rands, env.Rand.Uint64())
		return func(_ world.Time, in []world.Event, out *world.Effects) {
			require.Empty(t, in)
			disk.commit(1)
			// due in the middle of the next incarnation
			out.After(10080*time.Microsecond, env.Nonce)
			out.Sync(env.Nonce, []world.Send{{To: world.Addr{Node: 2}}})
			out.Send(world.Addr{Node: 2}, encodeNumber(env.Nonce))
		}
	})))
	var got []uint64
	addNode(t, w, 2, nil, func(_ world.Time, in []world.Event, _ *world.Effects) {
		for _, e := range in {
			got = append(got, decodeNumber(e.Payload))
		}
	})
	for range 5 {
		// after the first step, but before the fsync and the timer
		w.Run(w.Now().Add(100 * time.Microsecond))
		require.NoError(t, w.Crash(1))
		w.Run(w.Now().Add(10 * time.Millisecond))
		require.NoError(t, w.Restart(1))
	}
	require.Len(t, nonces, 6)
	require.Equal(t, nonces[:5], got, "messages in flight must arrive, and messages waiting for the disk must not")
	slices.Sort(nonces)
	slices.Sort(rands)
	require.Len(t, slices.Compact(nonces), 6)
	require.Len(t, slices.Compact(rands), 6)
	require.NotZero(t, nonces[0])
}

// TestCrashDuringTurnOrSync checks that a restart discards a scheduled turn and a running fsync.
func TestCrashDuringTurnOrSync(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{Disk: DiskConfig{SyncMin: time.Millisecond, SyncMax: time.Millisecond}})
	disk := &memDisk{}
	var turns, synced []world.Time
	addNode(t, w, 1, disk, func(_ world.Time, in []world.Event, out *world.Effects) {
		turns = append(turns, w.Now())
		if len(in) == 0 {
			disk.commit(1)
			out.Sync(1, nil)
			out.Sync(2, nil)
		}
		for range in {
			synced = append(synced, w.Now())
		}
	})
	for _, after := range []time.Duration{20 * time.Microsecond, 500 * time.Microsecond} {
		w.Run(w.Now().Add(after))
		require.NoError(t, w.Crash(1))
		require.NoError(t, w.Restart(1))
	}
	w.Run(at(time.Second))
	boot2, boot3 := at(20*time.Microsecond), at(520*time.Microsecond)
	done := boot3.Add(2*defaultTurnDelay + time.Millisecond)
	require.Equal(t, []world.Time{boot2.Add(defaultTurnDelay), boot3.Add(defaultTurnDelay), done}, turns)
	require.Equal(t, []world.Time{done, done}, synced)
}

// TestFailpointCrashInStep checks that a step that panics with a world.Crash takes its node down,
// notifies OnCrash and sends no messages.
func TestFailpointCrashInStep(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{Net: fixedLatency()})
	disk := &memDisk{}
	armed := true
	var crashes []world.Crash
	w.OnCrash(func(n world.NodeID, c *world.Crash) {
		require.Equal(t, world.NodeID(1), n)
		require.False(t, w.Up(1))
		crashes = append(crashes, *c)
		w.After(time.Second, func() { require.NoError(t, w.Restart(1)) })
	})
	addNode(t, w, 1, disk, func(_ world.Time, in []world.Event, out *world.Effects) {
		disk.commit(1)
		out.Send(world.Addr{Node: 2}, nil)
		if armed {
			armed = false
			panic(world.Crash{Node: 1, Point: "here"})
		}
	})
	got := 0
	addNode(t, w, 2, nil, func(_ world.Time, in []world.Event, _ *world.Effects) { got += len(in) })
	w.Run(at(time.Minute))
	require.Equal(t, []world.Crash{{Node: 1, Point: "here"}}, crashes)
	require.True(t, w.Up(1))
	require.Equal(t, 1, got, "the effects of the crashed step must be dropped")
	require.LessOrEqual(t, len(disk.data), 2)
}

// TestFailpointCrashInBoot checks that a crash during boot, unlike a boot error, is reported to
// OnCrash rather than returned. The node can be restarted after either.
func TestFailpointCrashInBoot(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{})
	boots := 0
	node := world.Node{ID: 1, Disk: &memDisk{}, Actors: 1, Boot: func([]world.Env) ([]world.Actor, error) {
		boots++
		switch boots {
		case 1, 3:
			panic(world.Crash{Node: 1, Point: "boot"})
		case 4:
			return nil, errors.New("disk full")
		}
		return []world.Actor{stepFunc(ignoreEvents)}, nil
	}}
	crashes := 0
	w.OnCrash(func(world.NodeID, *world.Crash) { crashes++ })
	require.NoError(t, w.AddNode(node), "a crash during boot must not fail AddNode")
	require.False(t, w.Up(1))
	require.NoError(t, w.Restart(1))
	require.True(t, w.Up(1))
	require.NoError(t, w.Crash(1))
	require.NoError(t, w.Restart(1))
	require.False(t, w.Up(1))
	require.Equal(t, 2, crashes)
	require.ErrorContains(t, w.Restart(1), "boot node 1: disk full")
	require.False(t, w.Up(1))
	require.NoError(t, w.Restart(1))
	require.True(t, w.Up(1))
}

// storeActor acknowledges numbers once they are durable, by a reply and by a message to node 2.
func storeActor(disk *memDisk) stepFunc {
	type waiting struct{ ev world.Event }
	open := map[uint64]waiting{}
	return func(_ world.Time, in []world.Event, out *world.Effects) {
		for _, e := range in {
			switch e.Kind {
			case world.EventRequest:
				n := decodeNumber(e.Payload)
				disk.commit(n)
				open[n] = waiting{e}
				out.Sync(n, []world.Send{{To: world.Addr{Node: 2}, Payload: e.Payload}})
			case world.EventSynced:
				e := open[e.Token].ev
				out.Reply(e.From, e.Call, e.Payload)
			}
		}
	}
}

// runCrashWorkload runs clients that write numbers to a node that crashes after each of the given
// delays, and requires that all acknowledged writes survive. It returns the number of commits lost,
// the number of non-durable commits kept, and the number of crashes that left a torn commit.
func runCrashWorkload(
	t require.TestingT, cfg Config, clients int, crashes []time.Duration,
) (lost, spared, torn uint64) {
	cfg.CheckPayloads = true
	w := New(cfg)
	defer w.Close()
	disk := &memDisk{}
	acked := addCrashWorkload(t, w, disk, clients)
	safe := uint64(0) // commits that survived one crash must survive the next
	for _, after := range crashes {
		w.Run(w.Now().Add(after))
		before, durable := slices.Clone(disk.data), w.nodesByID[1].syncs.durable
		n, err := w.CrashNode(1)
		require.NoError(t, err)
		require.Equal(t, before[:uint64(len(before))-n], disk.data)
		require.GreaterOrEqual(t, disk.Position(), safe)
		safe = disk.Position()
		lost += n
		spared += disk.Position() - durable
		if disk.torn {
			require.NotZero(t, n)
			torn++
		}
		w.Run(w.Now().Add(time.Millisecond))
		require.NoError(t, w.Restart(1))
	}
	w.Run(w.Now().Add(time.Minute))
	kept := map[uint64]bool{}
	for _, n := range disk.data {
		kept[n] = true
	}
	for _, n := range *acked {
		require.True(t, kept[n], "%x was acknowledged", n)
	}
	return lost, spared, torn
}

// addCrashWorkload adds the store, a node that records its messages, and the clients to w. It
// returns the acknowledged numbers.
func addCrashWorkload(t require.TestingT, w *World, disk *memDisk, clients int) *[]uint64 {
	acked := new([]uint64)
	require.NoError(t, w.AddNode(oneActor(1, disk, func(world.Env) stepFunc { return storeActor(disk) })))
	require.NoError(t, w.AddNode(oneActor(2, nil, func(world.Env) stepFunc {
		return func(_ world.Time, in []world.Event, _ *world.Effects) {
			for _, e := range in {
				*acked = append(*acked, decodeNumber(e.Payload))
			}
		}
	})))
	for c := range clients {
		w.Go(world.NodeID(1001+c), "client", func(p world.Proc) {
			for n := uint64(1); n <= 50; n++ {
				id := uint64(c)<<32 | n
				if _, err := p.Call(world.Addr{Node: 1}, encodeNumber(id), 30*time.Millisecond); err == nil {
					*acked = append(*acked, id)
				} else {
					p.Sleep(time.Millisecond)
				}
			}
		})
	}
	return acked
}

// TestAcknowledgedWritesSurvive checks that acknowledged writes survive every crash.
func TestAcknowledgedWritesSurvive(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		cfg := Config{Seed: rapid.Uint64().Draw(t, "seed")}
		cfg.Disk.SyncMax = time.Duration(rapid.Int64Range(1, int64(20*time.Millisecond)).Draw(t, "sync"))
		pause := rapid.Map(rapid.Int64Range(0, int64(30*time.Millisecond)),
			func(n int64) time.Duration { return time.Duration(n) })
		crashes := rapid.SliceOfN(pause, 0, 10).Draw(t, "crashes")
		runCrashWorkload(t, cfg, rapid.IntRange(1, 8).Draw(t, "clients"), crashes)
	})
}

// TestCrashesReachAllOutcomes checks that crashes lose, keep and tear non-durable commits.
// Otherwise the test above would be vacuous.
func TestCrashesReachAllOutcomes(t *testing.T) {
	t.Parallel()
	var lost, spared, torn uint64
	for seed := range uint64(10) {
		l, s, n := runCrashWorkload(t,
			Config{Seed: seed, Disk: DiskConfig{SyncMin: time.Millisecond, SyncMax: 10 * time.Millisecond}},
			8, slices.Repeat([]time.Duration{5 * time.Millisecond}, 10))
		lost += l
		spared += s
		torn += n
	}
	require.Greater(t, lost, uint64(20))
	require.Greater(t, spared, uint64(20))
	require.Greater(t, torn, uint64(10))
}

func TestMisreportingDiskPanics(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{})
	disk := &misreportingDisk{}
	addNode(t, w, 1, disk, func(world.Time, []world.Event, *world.Effects) { disk.commit(1) })
	w.Run(at(time.Second))
	require.Contains(t, panicOf(func() { _ = w.Crash(1) }), "should have kept")
}

// misreportingDisk misreports the number of commits that a crash lost.
type misreportingDisk struct{ memDisk }

func (d *misreportingDisk) Crash(keep uint64, torn bool) uint64 {
	return d.memDisk.Crash(keep, torn) + 1
}

// TestRemovedNode checks that removing a node permanently removes its calls and links, and that its
// ID cannot be reused.
func TestRemovedNode(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{Net: fixedLatency()})
	disk := &memDisk{}
	addNode(t, w, 1, disk, func(_ world.Time, _ []world.Event, out *world.Effects) {
		disk.commit(1)
		out.Sync(1, []world.Send{{To: world.Addr{Node: 2}}})
		out.Send(world.Addr{Node: 2}, encodeNumber(1))
	})
	got := 0
	addNode(t, w, 2, nil, func(_ world.Time, in []world.Event, out *world.Effects) {
		got += len(in)
		for range in {
			out.Send(world.Addr{Node: 1}, encodeNumber(2))
		}
	})
	errs := []error{nil, nil}
	for i := range errs {
		w.Go(3, "caller", func(p world.Proc) {
			p.Sleep(time.Duration(i) * 20 * time.Millisecond)
			_, errs[i] = p.Call(world.Addr{Node: 1}, nil, 50*time.Millisecond)
		})
	}
	w.Cut(1, 3) // so that the first call waits
	w.Run(world.Time(10 * time.Millisecond))
	before := got
	require.Positive(t, before)
	require.NoError(t, w.RemoveNode(1))
	require.False(t, w.Up(1))
	w.Run(world.Time(15 * time.Millisecond)) // let messages in flight arrive
	before = got
	w.Run(world.Time(time.Second))
	require.Equal(t, before, got)
	require.ErrorIs(t, errs[0], world.ErrTimeout)
	require.ErrorIs(t, errs[1], world.ErrRefused)
	require.EqualError(t, w.Restart(1), "restart node 1: node was removed")
	require.EqualError(t, w.RemoveNode(1), "remove node 1: no such node")
	require.ErrorContains(t, w.AddNode(oneActor(1, nil, func(world.Env) stepFunc { return ignoreEvents })),
		"node already exists")
	require.NoError(t, w.Close())
}

// TestCrashOftenLosesEverything checks that the extreme outcomes stay frequent after a long stall.
func TestCrashOftenLosesEverything(t *testing.T) {
	t.Parallel()
	const commits, seeds = 1000, 100
	byLoss := map[uint64]int{}
	for seed := range uint64(seeds) {
		w := New(Config{Seed: seed})
		disk := &memDisk{}
		require.NoError(t, w.AddNode(oneActor(1, disk, func(world.Env) stepFunc { return storeActor(disk) })))
		for n := range uint64(commits) {
			disk.commit(n)
		}
		lost, err := w.CrashNode(1)
		require.NoError(t, err)
		byLoss[lost]++
		w.Close()
	}
	require.Greater(t, byLoss[commits], seeds/4)
	for _, lost := range []uint64{0, 1, commits - 1} {
		require.Positive(t, byLoss[lost], lost)
	}
}
