package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// TestMessageFilter checks that a filter can drop and modify messages, and that forwarded messages
// bypass it.
func TestMessageFilter(t *testing.T) {
	t.Parallel()
	_, got := burst(t, fixedLatency(), 10, time.Millisecond, func(w *World) {
		type message struct {
			from, to world.Addr
			payload  []byte
		}
		var kept []message
		w.SetMessageFilter(func(from, to world.Addr, payload []byte) []byte {
			switch n := numberOf(payload); n {
			case 3, 4:
				kept = append(kept, message{from, to, payload})
				return nil
			case 5:
				return number(50)
			}
			return payload
		})
		w.After(time.Second, func() {
			for _, l := range kept {
				w.Forward(l.from, l.to, l.payload)
			}
			w.SetMessageFilter(nil)
		})
	})
	require.Equal(t, []uint64{0, 1, 2, 50, 6, 7, 8, 9, 3, 4}, got)
}

// forgetful is a disk that, after a failed fsync, still shows commits that are not durable.
type forgetful struct {
	memDisk
	asked uint64
}

func (d *forgetful) FailSync(_, upTo uint64) uint64 {
	d.asked = upTo
	d.data = d.data[:upTo]
	return upTo
}

// TestForgetfulFsync checks that only the process exits after a failed fsync, and that the unsynced
// commits remain readable.
func TestForgetfulFsync(t *testing.T) {
	t.Parallel()
	disk := &forgetful{}
	w := newWorld(t, Config{Net: fixedLatency()})
	syncer(t, w, disk)
	downs := 0
	w.OnCrash(func(world.NodeID, *world.Crash) { downs++ })
	w.Run(at(time.Second))
	require.NoError(t, w.InjectDiskFault(1, world.DiskFault{Fails: true}))
	w.Run(at(2 * time.Second))
	require.False(t, w.Up(1))
	require.Equal(t, 1, downs)
	require.Positive(t, disk.asked)
	made, durable := w.Commits(1)
	require.Equal(t, disk.asked, made)
	require.Equal(t, made, durable, "the next incarnation is responsible for making them durable")
	require.NoError(t, w.Restart(1))
	w.Run(at(3 * time.Second))
	require.True(t, w.Up(1))
}
