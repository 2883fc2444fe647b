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
	_, got := sendNumbered(t, fixedLatency(), 10, time.Millisecond, func(w *World) {
		type message struct {
			from, to world.Addr
			payload  []byte
		}
		var kept []message
		w.SetMessageFilter(func(from, to world.Addr, payload []byte) []byte {
			switch n := decodeNumber(payload); n {
			case 3, 4:
				kept = append(kept, message{from, to, payload})
				return nil
			case 5:
				return encodeNumber(50)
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

// syncFailingDisk is a disk that, after a failed fsync, still shows commits that are not durable.
type syncFailingDisk struct {
	memDisk
	failedUpTo uint64
}

func (d *syncFailingDisk) FailSync(_, upTo uint64) uint64 {
	d.failedUpTo = upTo
	d.data = d.data[:upTo]
	return upTo
}

// TestFailedFsyncKeepsCommitsReadable checks that only the process exits after a failed fsync, and
// that the unsynced commits remain readable.
func TestFailedFsyncKeepsCommitsReadable(t *testing.T) {
	t.Parallel()
	disk := &syncFailingDisk{}
	w := newWorld(t, Config{Net: fixedLatency()})
	addSyncingNode(t, w, disk)
	downs := 0
	w.OnCrash(func(world.NodeID, *world.Crash) { downs++ })
	w.Run(at(time.Second))
	require.NoError(t, w.InjectDiskFault(1, world.DiskFault{Fails: true}))
	w.Run(at(2 * time.Second))
	require.False(t, w.Up(1))
	require.Equal(t, 1, downs)
	require.Positive(t, disk.failedUpTo)
	made, durable := w.Commits(1)
	require.Equal(t, disk.failedUpTo, made)
	require.Equal(t, made, durable, "the next incarnation is responsible for making them durable")
	require.NoError(t, w.Restart(1))
	w.Run(at(3 * time.Second))
	require.True(t, w.Up(1))
}
