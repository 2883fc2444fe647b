package daemon

import (
	"bytes"
	"context"
	"time"
)

// The heat map covers half an hour and takes at most about 1 MB.
const (
	// heatInterval is the sampling interval. It equals the interval at which stores report traffic.
	heatInterval = 10 * time.Second
	// heatSamplesMax bounds the number of samples. The oldest are dropped.
	heatSamplesMax = 180
	// heatRangesMax bounds the number of key ranges per sample.
	heatRangesMax = 64
	// heatKeyMax is the length in bytes to which keys are truncated.
	heatKeyMax = 48
)

// heatMap is the traffic of key ranges over time, the oldest sample first. It is immutable.
type heatMap struct {
	Samples []heatSample `json:"samples"`
}

// heatSample is the traffic of the whole key space at one time.
type heatSample struct {
	// At is the wall-clock time of the sample.
	At time.Time `json:"at"`
	// Ranges are sorted by key. Each range ends where the next begins.
	Ranges []heatRange `json:"ranges"`
}

// heatRange is the total traffic of one or more adjacent regions.
type heatRange struct {
	// Start is the start key of the first of them, truncated to heatKeyMax bytes.
	Start []byte `json:"start"`
	Traffic
}

// withSample returns a copy of the map with one more sample. If there are too many regions,
// adjacent regions share a range. The receiver may be nil.
func (h *heatMap) withSample(at time.Time, regions []RegionView) *heatMap {
	sample := heatSample{At: at, Ranges: []heatRange{}}
	regionsPerRange := (len(regions) + heatRangesMax - 1) / heatRangesMax
	var rangeStart []byte // the start key of the current range
	for i, r := range regions {
		start := r.Start[:min(len(r.Start), heatKeyMax)]
		// Truncation can make start keys equal. Such regions stay in the current range.
		beginsRange := i%regionsPerRange == 0 && !bytes.Equal(start, rangeStart)
		if i == 0 || beginsRange {
			// The copy is never nil, so that it is encoded as "" instead of null.
			rangeStart = append([]byte{}, start...)
			sample.Ranges = append(sample.Ranges, heatRange{Start: rangeStart})
		}
		sum := &sample.Ranges[len(sample.Ranges)-1]
		sum.ReadBytes += r.ReadBytes
		sum.WriteBytes += r.WriteBytes
		sum.ReadKeys += r.ReadKeys
		sum.WriteKeys += r.WriteKeys
	}

	var kept []heatSample
	if h != nil {
		dropped := max(0, len(h.Samples)+1-heatSamplesMax)
		kept = append(kept, h.Samples[dropped:]...)
	}
	return &heatMap{Samples: append(kept, sample)}
}

// sampleTraffic updates the heat map while this member is the PD leader. A new leader starts with
// an empty map.
func (n *node) sampleTraffic(ctx context.Context) {
	tick := time.Tick(heatInterval)
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick:
			v, err := n.view(ctx, false /* forward */)
			if err != nil {
				n.heat.Store(nil)
				continue
			}
			next := n.heat.Load().withSample(now, v.Regions)
			n.heat.Store(next)
		}
	}
}

// heatMap returns the PD leader's heat map, which is empty before the first sample. If this member
// has no map and forward is true, it fetches the map from the other members.
func (n *node) heatMap(ctx context.Context, forward bool) (*heatMap, error) {
	if h := n.heat.Load(); h != nil {
		return h, nil
	}
	if !forward {
		return nil, errNotLeader
	}
	h, err := fetchFromAny[heatMap](ctx, n.status, n.topology.Load().PD, heatPath+noForwardQuery)
	if err != nil {
		h = &heatMap{Samples: []heatSample{}} // the view reports a missing PD leader
	}
	return h, nil
}
