package knobs

import (
	"slices"
	"time"
)

const (
	ms = time.Millisecond
	// TickMin is the shortest tick interval of stores. An election takes 10 to 20 ticks.
	TickMin = 15 * ms
	// TickMax is the longest tick interval.
	TickMax = 100 * ms
)

// regionBytes is the typical size of a region for each workload.
var regionBytes = map[string]int{"register": 100, "scan": 250, "batch": 500, "churn": 20_000}

// coin generates true or false with equal probability.
var coin = oneOf(true, false)

// table returns all knobs. Rows are applied in order, so a generator can depend on the final value
// of an earlier row. Reordering the rows of a stream changes the run of every seed.
//
// For example, the row
//
//	{
//		name:  "buffers.ops",
//		group: "buffers",
//		set:   "buffers",
//		knob:  newKnob(&s.OpsPerEntryMax, maybe(3, doubled(1, 4))),
//	}
//
// limits an entry to 1, 2, 4 or 8 operations in a third of the runs that generate it, and keeps the
// production value in the others. The rows are in the files rows_*.go.
func (k *Knobs) table(cfg Params) []knobStream {
	return slices.Concat(
		k.generalStreams(cfg),
		k.clientStreams(cfg),
		k.snapshotStreams(cfg),
		k.sizeStreams(cfg),
		k.bufferStreams(),
		k.hibernationStreams(),
		k.pdStreams(cfg),
		k.schedulingStreams(cfg),
		k.mergeStreams(cfg),
		k.backgroundStreams(cfg),
		k.realSizeStreams(cfg),
	)
}
