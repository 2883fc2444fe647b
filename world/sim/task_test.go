package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// taskStarter starts its tasks in its first turn, and records when they finish.
type taskStarter struct {
	tasks    []world.Task
	finished []world.Time
}

func (s *taskStarter) Step(now world.Time, in []world.Event, out *world.Effects) {
	for _, t := range s.tasks {
		out.Start(t)
	}
	s.tasks = nil
	for _, ev := range in {
		if ev.Kind == world.EventTaskDone {
			s.finished = append(s.finished, now)
		}
	}
}

func TestTasksRunInOrderUntilACrash(t *testing.T) {
	t.Parallel()
	var ran []string
	task := func(name string, bytes int) world.Task {
		return world.Task{Run: func() { ran = append(ran, name) }, Bytes: bytes}
	}
	starter := &taskStarter{tasks: []world.Task{task("slow", 1000), task("quick", 0), task("lost", 1000)}}
	disk := DefaultDisk()
	disk.Bandwidth = 1000
	w := New(Config{Seed: 1, Disk: disk})
	defer w.Close()
	boot := func([]world.Env) ([]world.Actor, error) { return []world.Actor{starter}, nil }
	require.NoError(t, w.AddNode(world.Node{ID: 1, Actors: 1, Boot: boot}))

	w.Run(world.Time(1500 * time.Millisecond))
	require.NoError(t, w.Crash(1))
	require.NoError(t, w.Restart(1))
	w.Run(world.Time(time.Minute))
	require.Equal(t, []string{"slow", "quick"}, ran)
	require.Len(t, starter.finished, 2)
	require.Greater(t, starter.finished[0].Seconds(), 1.0, "a task takes time for its bytes")
}

// TestBlockedTasks checks that a hold blocks all tasks, and a disk stall those from the first that
// syncs.
func TestBlockedTasks(t *testing.T) {
	t.Parallel()
	var ran []string
	task := func(name string, syncs bool) world.Task {
		return world.Task{Run: func() { ran = append(ran, name) }, Syncs: syncs}
	}
	starter := &taskStarter{tasks: []world.Task{task("write", false), task("sync", true), task("read", false)}}
	w := New(Config{Seed: 1})
	defer w.Close()
	boot := func([]world.Env) ([]world.Actor, error) { return []world.Actor{starter}, nil }
	require.NoError(t, w.AddNode(world.Node{ID: 1, Actors: 1, Boot: boot, Disk: &memDisk{}}))
	requireRan := func(want ...string) {
		t.Helper()
		w.Run(w.Now().Add(time.Minute))
		require.Equal(t, want, ran)
		require.Len(t, starter.finished, len(want))
	}

	release := w.HoldTasks(1)
	require.NoError(t, w.InjectDiskFault(1, world.DiskFault{Stalls: true}))
	requireRan()
	require.EqualValues(t, 3, release())
	requireRan("write")
	healDisk(t, w, 1)
	requireRan("write", "sync", "read")

	release = w.HoldTasks(1)
	for range 2 {
		require.NoError(t, w.Crash(1))
		starter.tasks = []world.Task{task("restarted", false)}
		require.NoError(t, w.Restart(1))
		requireRan("write", "sync", "read")
	}
	release()
	requireRan("write", "sync", "read", "restarted") // the second crash has discarded one
}
