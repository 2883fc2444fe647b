package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// TestPause checks that a paused node takes no turns and receives all queued messages when it
// resumes.
func TestPause(t *testing.T) {
	t.Parallel()
	var first, resumed int
	w, got := sendNumbered(t, fixedLatency(), 1000, time.Millisecond, func(w *World) {
		w.After(200*time.Millisecond, func() { require.NoError(t, w.Pause(2)); require.True(t, w.Paused(2)) })
		w.After(600*time.Millisecond, func() { first = int(w.nodesByID[2].actors[0].inbox[0].Payload[7]) })
		w.After(700*time.Millisecond, func() { resumed = int(w.Resume(2)); require.Zero(t, w.Resume(2)) })
	})
	require.InDelta(t, 500, resumed, 2)
	require.InDelta(t, 199, first, 2)
	require.Len(t, got, 1000, "nothing is lost")
	require.IsIncreasing(t, got)
	require.ErrorContains(t, w.Pause(9), "not up")
}

func TestPausedInboxIsBounded(t *testing.T) {
	t.Parallel()
	_, got := sendNumbered(t, fixedLatency(), 2*inboxMax, 100*time.Microsecond, func(w *World) {
		require.NoError(t, w.Pause(2))
		w.After(time.Minute, func() { require.EqualValues(t, inboxMax, w.Resume(2)) })
	})
	require.Len(t, got, inboxMax)
}

// TestPauseHoldsBarriers checks that a paused node does not send the messages of completed
// barriers, and that a crash ends the pause.
func TestPauseHoldsBarriers(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{Net: fixedLatency()})
	disk := &memDisk{}
	var received []world.Time
	addNode(t, w, 1, disk, func(_ world.Time, in []world.Event, out *world.Effects) {
		if len(in) == 0 {
			disk.commit(1)
			out.Sync(1, []world.Send{{To: world.Addr{Node: 2}, Payload: encodeNumber(1)}})
		}
	})
	addNode(t, w, 2, nil, func(_ world.Time, in []world.Event, _ *world.Effects) {
		for range in {
			received = append(received, w.Now())
		}
	})
	w.Run(at(100 * time.Microsecond)) // the turn has run, and the fsync is in progress
	require.NoError(t, w.Pause(1))
	w.Run(at(time.Second))
	require.Empty(t, received)
	w.Resume(1)
	w.Run(at(2 * time.Second))
	require.Len(t, received, 1)
	require.NoError(t, w.Pause(1))
	require.NoError(t, w.Crash(1))
	require.False(t, w.Paused(1))
	require.NoError(t, w.Restart(1))
	w.Run(at(3 * time.Second))
	require.Len(t, received, 2)
}

// numberDisk is a disk of numbers.
type numberDisk interface {
	world.Disk
	commit(uint64)
}

// addSyncingNode adds a node that commits every millisecond, and returns the completion times of
// its barriers.
func addSyncingNode(t *testing.T, w *World, disk numberDisk) (times *[]world.Time) {
	times = &[]world.Time{}
	addNode(t, w, 1, disk, func(_ world.Time, in []world.Event, out *world.Effects) {
		due := len(in) == 0
		for _, e := range in {
			if e.Kind == world.EventSynced {
				*times = append(*times, w.Now())
			}
			due = due || e.Kind == world.EventTimer
		}
		if due {
			disk.commit(1)
			out.Sync(1, nil)
			out.After(time.Millisecond, 0)
		}
	})
	return times
}

func TestDiskFaults(t *testing.T) {
	t.Parallel()
	disk := &memDisk{}
	w := newWorld(t, Config{Net: fixedLatency()})
	times := addSyncingNode(t, w, disk)
	require.ErrorContains(t, w.InjectDiskFault(7, world.DiskFault{}), "no disk")

	require.NoError(t, w.InjectDiskFault(1, world.DiskFault{Slow: 100 * time.Millisecond}))
	w.Run(at(time.Second))
	slowed := healDisk(t, w, 1)
	require.InDelta(t, 10, slowed, 1)
	require.Less(t, len(*times), 1000, "barriers that share an fsync complete together")

	require.NoError(t, w.InjectDiskFault(1, world.DiskFault{Stalls: true}))
	w.Run(at(1100 * time.Millisecond))
	before := len(*times)
	w.Run(at(2 * time.Second))
	require.Len(t, *times, before)
	require.Equal(t, slowed+1, healDisk(t, w, 1))
	w.Run(at(2100 * time.Millisecond))
	require.Greater(t, len(*times), before+800)
	require.Equal(t, slowed+1, w.DiskOperationsAffected(1))
}

func TestFailedFsync(t *testing.T) {
	t.Parallel()
	disk := &memDisk{}
	w := newWorld(t, Config{Net: fixedLatency()})
	addSyncingNode(t, w, disk)
	var points []string
	w.OnCrash(func(_ world.NodeID, c *world.Crash) { points = append(points, c.Point) })
	w.Run(at(time.Second))
	safe := w.nodesByID[1].syncs.durable
	require.NoError(t, w.InjectDiskFault(1, world.DiskFault{Fails: true}))
	w.Run(at(2 * time.Second))
	require.False(t, w.Up(1))
	require.Equal(t, []string{FsyncFailed}, points)
	require.GreaterOrEqual(t, disk.Position(), safe)
	require.Equal(t, uint64(1), healDisk(t, w, 1))
	require.NoError(t, w.Restart(1))
	w.Run(at(3 * time.Second))
	require.True(t, w.Up(1), "the fault must fail only one fsync")
}

// TestDegradeLinks checks the effects and the counters of each kind of link fault. The fault is
// active for the middle 1000 of 3000 messages, so a rate of 20% affects about 200.
func TestDegradeLinks(t *testing.T) {
	t.Parallel()
	impaired := func(what world.LinkFault) (got []uint64, done world.LinkEffects) {
		_, got = sendNumbered(t, fixedLatency(), 3000, time.Millisecond, func(w *World) {
			w.After(time.Second, func() { require.NoError(t, w.DegradeLinks("test", 2, what)) })
			w.After(2*time.Second, func() { done = w.RestoreLinks("test") })
			w.After(time.Minute, func() { require.Zero(t, w.RestoreLinks("test")) })
		})
		return got, done
	}
	got, done := impaired(world.LinkFault{Loss: 20})
	require.InDelta(t, 200, done.Lost, 50)
	require.Len(t, got, 3000-int(done.Lost))
	require.IsIncreasing(t, got)

	got, done = impaired(world.LinkFault{Duplicate: 20, Delay: 10 * time.Millisecond})
	require.InDelta(t, 200, done.Duplicated, 50)
	require.Len(t, got, 3000+int(done.Duplicated))
	require.Greater(t, done.Delayed, uint64(1000))

	got, done = impaired(world.LinkFault{Delay: 100 * time.Millisecond})
	require.Len(t, got, 3000)
	require.IsIncreasing(t, got, "a delayed message must delay later ones")
	require.InDelta(t, 1000, done.Delayed, 2)

	got, done = impaired(world.LinkFault{Reorder: 50, Delay: 20 * time.Millisecond})
	require.InDelta(t, 500, done.Reordered, 80)
	require.Len(t, got, 3000)
	require.IsIncreasing(t, got[:900])
	require.False(t, isIncreasing(got))
}

// TestDegradeLinksReplay checks that replayed messages can predate the start of the fault.
func TestDegradeLinksReplay(t *testing.T) {
	t.Parallel()
	var done world.LinkEffects
	replay := world.LinkFault{Replay: 20, Delay: 100 * time.Millisecond}
	_, got := sendNumbered(t, fixedLatency(), 3000, time.Millisecond, func(w *World) {
		// One message in a thousand is of a separate kind.
		w.cfg.KindOf = func(payload []byte) uint64 { return min(decodeNumber(payload)%1000, 1) }
		w.After(time.Second, func() { require.NoError(t, w.DegradeLinks("test", 2, replay)) })
		w.After(2*time.Second, func() { done = w.RestoreLinks("test") })
	})
	require.Len(t, got, 3000+int(done.Replayed))
	require.InDelta(t, 200, done.Replayed, 50)
	oldest, high := uint64(0), uint64(0)
	for _, n := range got {
		if n < high {
			oldest = max(oldest, high-n)
		}
		high = max(high, n)
	}
	require.Greater(t, oldest, uint64(900))
}

func TestDegradeLinksRejectsInvalidFaults(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{})
	require.ErrorContains(t, w.DegradeLinks("test", 1, world.LinkFault{Loss: 101}), "invalid fault")
	require.ErrorContains(t, w.DegradeLinks("test", 1, world.LinkFault{Delay: -1}), "invalid fault")
	require.Empty(t, w.linkFaults)
}

// TestDegradeLinksOfTwoOwners checks that a fault on either end of a link does not suspend another.
func TestDegradeLinksOfTwoOwners(t *testing.T) {
	t.Parallel()
	for _, end := range []world.NodeID{1, 2} {
		var older, newer world.LinkEffects
		w, _ := sendNumbered(t, fixedLatency(), 4000, time.Millisecond, func(w *World) {
			require.NoError(t, w.DegradeLinks("older", 2, world.LinkFault{Duplicate: 100}))
			slow := world.LinkFault{Duplicate: 1, Delay: time.Millisecond}
			w.After(time.Second, func() { require.NoError(t, w.DegradeLinks("newer", end, slow)) })
			w.After(2*time.Second, func() { newer = w.RestoreLinks("newer") })
			w.After(3*time.Second, func() { older = w.RestoreLinks("older") })
		})
		require.InDelta(t, 3000, older.Duplicated, 3)
		require.InDelta(t, 2000, newer.Delayed, 6, "the messages of one second, and their copies")
		require.Zero(t, older.Delayed+newer.Duplicated)
		require.Empty(t, w.linkFaults)
	}
}

func isIncreasing(got []uint64) bool {
	for i := 1; i < len(got); i++ {
		if got[i] <= got[i-1] {
			return false
		}
	}
	return true
}

func TestUncut(t *testing.T) {
	t.Parallel()
	w, got := sendNumbered(t, fixedLatency(), 3000, time.Millisecond, func(w *World) {
		w.Uncut(1, 2)
		w.Cut(1, 2)
		w.After(time.Second, func() { w.Uncut(1, 2) })
	})
	require.InDelta(t, 2000, len(got), 2)
	require.InDelta(t, 1000, w.MessagesCut(1, 2), 2)
}

// TestClockFaults checks that a clock stays monotonic when it jumps or changes speed.
func TestClockFaults(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{Net: fixedLatency(), ClockDrift: 0.5})
	var shown []world.Time
	addNode(t, w, 1, nil, func(now world.Time, _ []world.Event, out *world.Effects) {
		shown = append(shown, now)
		out.After(10*time.Millisecond, 0)
	})
	for i, percent := range []uint64{0, 100, 20, 0} {
		w.After(time.Duration(i)*time.Second, func() { require.NoError(t, w.SpeedClock(1, percent)) })
	}
	w.After(2500*time.Millisecond, func() { require.NoError(t, w.JumpClock(1, time.Minute)) })
	w.Run(at(5 * time.Second))
	require.IsIncreasing(t, shown)
	require.InDelta(t, 65.6, shown[len(shown)-1].Sub(shown[0]).Seconds(), 0.1)
	require.ErrorContains(t, w.SpeedClock(1, 120), "want 0 to 100")
	require.ErrorContains(t, w.JumpClock(1, -1), "cannot go back")
	require.ErrorContains(t, w.JumpClock(9, 1), "no such node")
}

// failedDisk is a panic value that implements world.DiskFailure.
type failedDisk struct{}

func (failedDisk) Error() string       { return "no disk" }
func (failedDisk) DiskFailure() string { return "disk on fire" }

// TestDiskFailureTakesTheNodeDown checks that a disk failure during a turn or a boot crashes only
// that node.
func TestDiskFailureTakesTheNodeDown(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{Net: fixedLatency()})
	var points []string
	w.OnCrash(func(n world.NodeID, c *world.Crash) {
		require.Equal(t, world.NodeID(1), n)
		points = append(points, c.Point)
	})
	addNode(t, w, 1, &memDisk{}, func(world.Time, []world.Event, *world.Effects) { panic(failedDisk{}) })
	addNode(t, w, 2, &memDisk{}, func(world.Time, []world.Event, *world.Effects) {})
	w.Run(at(time.Second))
	require.False(t, w.Up(1))
	require.True(t, w.Up(2))
	w.nodesByID[1].spec.Boot = func([]world.Env) ([]world.Actor, error) { panic(failedDisk{}) }
	require.NoError(t, w.Restart(1), "a disk failure during boot is a crash, not an error")
	require.False(t, w.Up(1))
	require.Equal(t, []string{"disk on fire", "disk on fire"}, points)
}

// healDisk ends the fault of a disk, and returns the number of fsyncs that faults have affected so far.
func healDisk(t *testing.T, w *World, id world.NodeID) uint64 {
	require.NoError(t, w.InjectDiskFault(id, world.DiskFault{}))
	return w.DiskOperationsAffected(id)
}
