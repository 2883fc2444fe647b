package invariants

import (
	"bytes"
	"testing"

	"ordeal/internal/event"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
)

func TestLoadSplits(t *testing.T) {
	t.Parallel()
	// A region is hot with more than five requests in a window.
	watches := func(f fixture) {
		s := f.stores[1]
		s.SplitLimits.Bytes = 1 << 20
		s.LoadSplitRequests, s.LoadSplitBytes, s.LoadSplitPercent, s.LoadSplitTicks = 1, 1<<20, 60, 5
		f.watchLoad()
	}
	// ends returns the end of a window in which the left region has served some reads. Each byte of
	// sample is a key.
	ends := func(reads int, hot uint64, sample, candidate string, splits bool) action {
		return func(f fixture) {
			get := wire.Wrap(&ordealpb.Response{}, &kvrpcpb.RawGetResponse{})
			for range reads {
				event.Publish(&f.ReadServed, event.ReadServed{Store: 1, Region: leftID, Response: get})
			}
			waits(5)(f)
			e := event.LoadWindowEnded{Store: 1, Region: hot, Sample: bytes.Split([]byte(sample), nil)}
			if candidate != "" {
				e.Candidate = []byte(candidate)
			}
			if splits {
				desc, keys := f.replica(1, leftID).region, [][]byte{e.Candidate}
				event.Publish(&f.SplitIDsRequested, event.SplitIDsRequested{Store: 1, Region: desc, Keys: keys})
			}
			event.Publish(&f.LoadWindowEnded, e)
		}
	}
	const sample = "012345678901"
	isHot, chooses := ends(12, leftID, "", "", false), ends(12, leftID, sample, "4", false)
	expectObjection(t, nil, "", watches, ends(4, 0, "", "", false), isHot, chooses, ends(12, leftID, sample, "4", true))
	expectObjection(t, checkLoadSplit, "too little load", watches, ends(4, leftID, "", "", false))
	expectObjection(t, checkLoadSplit, "hot region is 0, want 1", watches, ends(12, 0, "", "", false))
	expectObjection(t, checkLoadSplit, "no window ends after 6", watches, waits(1), isHot)
	expectObjection(t, checkLoadSplit, "sample has 0 keys, want 12", watches, isHot, isHot)
	expectObjection(t, checkLoadSplit, "4 of 12 sampled keys", watches, isHot, ends(12, leftID, sample, "2", false))
	expectObjection(t, checkLoadSplit, "no second sample", watches, isHot, ends(12, leftID, sample, "4", true))
	expectObjection(t, checkLoadSplit, "has not split region 1", watches, isHot, chooses, chooses)
}
