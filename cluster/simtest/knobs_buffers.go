package simtest

import (
	"math/rand/v2"

	"ordeal/cluster"
	"ordeal/raft"
)

// buffers are bounds that runs hardly ever reach with their defaults, so each is tiny in some runs.
type buffers struct {
	// barriers is how many turns of a store may wait for the disk.
	barriers int
	// ops and opsBytes bound the operations of one log entry.
	ops, opsBytes int
	// messageBytes, applyBytes and inflight are those of raft.Bounds.
	messageBytes, applyBytes uint64
	inflight                 int
	// ids is how many ids PD reserves at a time, regionsPerTick how many regions it checks in a tick.
	ids            uint64
	regionsPerTick int
	// firstID is the first id that PD gives out, 0 for the default.
	firstID uint64
	// entries is how many entries with writes a leader has in flight. The default is one, so runs draw more.
	entries int
}

// Each bound is tiny in one run of tinyOdds; the number of turns that wait for the disk, beyond which a store takes
// no input, in one of deafOdds.
const (
	tinyOdds = 3
	deafOdds = 8
	// highIDOdds: in one run of so many, ids begin just below 2^16 or 2^32.
	highIDOdds = 5
	// fewRegionsMax is the number of regions up to which stores may stop taking input so early, and PD may check so
	// slowly: with more regions, which all send messages at every tick, a store would hear next to nothing, and PD
	// would take minutes to see a missing replica.
	fewRegionsMax = 16
)

// drawBuffers has a random stream of its own, so that a new bound does not change what else a seed draws.
func drawBuffers(seed uint64, regions int) buffers {
	rng := rand.New(rand.NewPCG(seed, 0xb0ffe25))
	b := defaultBuffers()
	if rng.IntN(deafOdds) == 0 {
		if few := 2 << rng.IntN(4); regions <= fewRegionsMax {
			b.barriers = few
		}
	}
	if rng.IntN(tinyOdds) == 0 {
		b.ops = 1 << rng.IntN(4)
	}
	if rng.IntN(tinyOdds) == 0 {
		b.opsBytes = 64 << rng.IntN(6)
	}
	if rng.IntN(tinyOdds) == 0 {
		b.messageBytes = 64 << rng.IntN(8)
	}
	if rng.IntN(tinyOdds) == 0 {
		b.applyBytes = 64 << rng.IntN(8)
	}
	if rng.IntN(tinyOdds) == 0 {
		b.inflight = 1 << rng.IntN(4)
	}
	if rng.IntN(tinyOdds) == 0 {
		b.ids = 1 << rng.IntN(6)
	}
	if rng.IntN(tinyOdds) == 0 {
		if few := 1 << rng.IntN(4); regions <= fewRegionsMax {
			b.regionsPerTick = few
		}
	}
	b.entries = 1 << rng.IntN(5)
	if rng.IntN(highIDOdds) == 0 {
		// The first split, or one soon after, gets the last id before a carry.
		b.firstID = 1<<(16*(1+rng.IntN(2))) - 1 - uint64(rng.IntN(2)*rng.IntN(64))
	}
	return b
}

// defaultBuffers are the bounds of an unconfigured cluster.
func defaultBuffers() buffers {
	def := cluster.DefaultConfig()
	return buffers{
		barriers: def.Store.BarriersMax, ops: def.Store.OpsPerEntryMax, opsBytes: def.Store.OpsBytesPerEntryMax,
		messageBytes: def.Store.Append.MessageBytes, applyBytes: def.Store.Append.ApplyBytes,
		inflight: def.Store.Append.InflightMessages,
		ids:      def.PD.IDBatch, regionsPerTick: def.PD.RegionsPerTick,
		entries: def.Store.EntriesInFlightMax,
	}
}

func (b buffers) configure(c *cluster.Config) {
	c.Store.BarriersMax, c.Store.OpsPerEntryMax, c.Store.OpsBytesPerEntryMax = b.barriers, b.ops, b.opsBytes
	c.Store.Append = raft.Bounds{MessageBytes: b.messageBytes, ApplyBytes: b.applyBytes, InflightMessages: b.inflight}
	c.Store.EntriesInFlightMax = b.entries
	c.PD.IDBatch, c.PD.FirstID, c.PD.RegionsPerTick = b.ids, b.firstID, b.regionsPerTick
}
