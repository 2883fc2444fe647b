package real

import (
	"io"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// failingDisk is a disk whose syncs fail.
type failingDisk struct{ fakeDisk }

func (*failingDisk) Sync() error { return io.ErrClosedPipe }

// TestPanicsAreReported checks that Config.Panicked receives the panics of all goroutines that use
// a node's disk.
func TestPanicsAreReported(t *testing.T) {
	t.Parallel()
	fail := func() { panic(io.ErrClosedPipe) }
	for name, step := range map[string]func(out *world.Effects){
		"step": func(*world.Effects) { fail() },
		"task": func(out *world.Effects) { out.Tasks = append(out.Tasks, world.Task{Run: fail}) },
		"sync": func(out *world.Effects) { out.Barriers = append(out.Barriers, world.Barrier{}) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			reported := make(chan error, 1)
			w := newWorld(t, Config{Panicked: func(value any) {
				reported <- value.(error)
				runtime.Goexit()
			}})
			actor := stepFunc(func(_ world.Time, _ []world.Event, out *world.Effects) { step(out) })
			addNode(t, w, 1, &failingDisk{}, bootWith(actor))
			err := await(t, reported)
			require.ErrorIs(t, err, io.ErrClosedPipe)
			_, isDiskFailure := err.(world.DiskFailure)
			require.Equal(t, name == "sync", isDiskFailure)
		})
	}
}

func TestPanicOfABootContinues(t *testing.T) {
	t.Parallel()
	var reported any
	w := New(Config{Panicked: func(value any) { reported = value }})
	node := world.Node{ID: 1, Actors: 1, Boot: func([]world.Env) ([]world.Actor, error) { panic("bug") }}
	require.PanicsWithValue(t, "bug", func() { _ = w.AddNode(node) })
	require.Equal(t, "bug", reported)
}
