package engine

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestQuickDiskIsAsPebbleWouldBe leads the same life on both kinds of simulated disks, with views that stay open and
// ranges that are excised. What can be seen of them must be equal at all times; and at the end, when somebody looks for
// blocks to damage, all blocks of the tables as well.
func TestQuickDiskIsAsPebbleWouldBe(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			quick := newQuickLife(t, seed, NewMemoryDisk())
			if seed%2 == 0 {
				quick.disk.mem.told.max = 1 << 20 // so that Pebble makes tables several times
			}
			slow := newQuickLife(t, seed, NewSimDisk())
			for i := range 600 {
				require.Equal(t, slow.step(), quick.step(), "step %d", i)
			}
			require.NotNil(t, quick.disk.mem)
			want, got := slow.blocks(), quick.blocks()
			require.Greater(t, len(want), 5)
			require.Equal(t, len(want), len(got))
			for i, b := range want {
				b.Table, got[i].Table = "", "" // a number
				require.Equal(t, b, got[i])
			}
			require.Nil(t, quick.disk.mem)
			require.Equal(t, slow.step(), quick.step(), "life goes on")
			slow.disk.Crash(0, false)
			quick.disk.Crash(0, false)
		})
	}
}

// quickLife is a life with views and excisions.
type quickLife struct {
	*life
	views []*View
}

func newQuickLife(t *testing.T, seed uint64, disk *SimDisk) *quickLife {
	r := rand.New(rand.NewPCG(seed, 2))
	l := &life{t: t, draw: func(_ string, n int) int { return r.IntN(n) }, disk: disk, model: model{durable: map[string]string{}}}
	l.open()
	return &quickLife{life: l}
}

// step returns what can be seen afterwards.
func (l *quickLife) step() string {
	before := len(l.trace)
	switch l.draw("step", 30) {
	case 0:
		l.views = append(l.views, l.e.View())
	case 1:
		for _, v := range l.views {
			v.Close()
		}
		l.views = nil
	case 2:
		from, to := drawKey(l.draw), drawKey(l.draw)
		if l.draw("excise", 4) == 0 && string(from) < string(to) && from[0] == spaceData {
			require.NoError(l.t, l.e.Excise(from, to))
		}
	case 3:
		l.burst()
	case 4:
		l.crash()
	case 5:
		l.reopen()
	default:
		l.commitOps(drawOps(l.draw))
	}
	if len(l.trace) > before || l.e.OpenViews() == 0 {
		l.views = nil // a crash has closed them
	}
	hash, pairs := l.e.Hash(nil, nil)
	seen := fmt.Sprintf("%d pairs, hash %x, %d of %d durable, %d used", pairs, hash, l.disk.Durable(), l.disk.Position(), l.e.UsedBytes())
	for _, v := range l.views {
		hash, pairs, err := v.Hash([]byte{spaceData}, []byte{spaceData + 1})
		seen += fmt.Sprintf("; %d, %x, %v", pairs, hash, err)
	}
	return seen
}

// blocks are those of all tables.
func (l *quickLife) blocks() []*Block {
	require.NoError(l.t, l.disk.Close())
	found, err := l.disk.blocks(func(*Engine, *Block) bool { return true })
	require.NoError(l.t, err)
	l.open()
	l.views = nil
	return found
}
