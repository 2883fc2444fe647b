package invariants

import (
	"fmt"
	"testing"

	"ordeal/internal/event"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/wire"
)

// holdsPairs gives the left region the keys "00" to "39" with 10 bytes each, and sets a limit on
// its size.
func holdsPairs(limit uint64) action {
	return func(f fixture) {
		s := f.stores[1]
		s.Txn, s.SplitLimits.Bytes, s.SplitCandidatesMax = false, limit, 1024
		for i := range 40 {
			f.pairs.Set(fmt.Sprintf("%02d", i), pair{size: 10})
		}
		f.recordKeyRange(1, f.replica(1, leftID).region)
		f.watchSizes()
	}
}

func startsScan(f fixture) {
	event.Publish(&f.SizeScanStarted, event.PeerAction{Store: 1, Region: leftID})
}

func scans(bytes, keys uint64, splitKeys ...string) action {
	return func(f fixture) {
		startsScan(f)
		event.Publish(&f.SizeScanned, event.SizeScanned{
			Store: 1, Region: leftID, Bytes: bytes, Keys: keys, SplitKeys: splitKeys,
		})
	}
}

// overwrites applies a write of the given size to the left region.
func overwrites(bytes int) action {
	return func(f fixture) {
		event.Publish(&f.Wrote, event.Wrote{Store: 1, Region: leftID, Value: make([]byte, bytes)})
	}
}

func TestScanResults(t *testing.T) {
	t.Parallel()
	isToBeHalved := func(f fixture) {
		command := &pdpb.RegionHeartbeatResponse{
			RegionId:    leftID,
			RegionEpoch: f.replica(1, leftID).region.GetRegionEpoch(),
			SplitRegion: &pdpb.SplitRegion{},
		}
		receives(&ordealpb.StorePacket{Pd: wire.Wrap(&ordealpb.PDResponse{}, command)})(f)
	}
	small, large := holdsPairs(401), holdsPairs(400)
	expectObjection(t, nil, "", small, scans(400, 40), isToBeHalved, scans(400, 40, "20"))
	expectObjection(t, nil, "", large, scans(400, 40, "21"))
	expectObjection(t, checkSizeScan, "found 40 keys with 399 bytes, want 40 with 400", small, scans(399, 40))
	expectObjection(t, checkSizeScan, "found 41 keys", small, scans(400, 41))
	expectObjection(t, checkSizeScan, "chose 0 split keys", large, scans(400, 40))
	expectObjection(t, checkSizeScan, "chose 1 split keys", small, scans(400, 40, "20"))
	expectObjection(t, checkSizeScan, "chose 0 split keys", small, isToBeHalved, scans(400, 40))
	expectObjection(t, checkSizeScan, "does not separate", large, scans(400, 40, "00"))
	expectObjection(t, checkSizeScan, "2 parts of up to 39 keys", large, scans(400, 40, "39"))
	expectObjection(t, checkSizeScan, "become 4 parts", large, scans(400, 40, "10", "20", "30"))
	expectObjection(t, checkSizeScan, "2 parts of up to 39", small, scans(400, 40), isToBeHalved, scans(400, 40, "01"))
}

func TestScansAreDue(t *testing.T) {
	t.Parallel()
	holds, measures := holdsPairs(0), scans(400, 40)
	deletes := func(keys int, isRange bool) action {
		return func(f fixture) {
			for range keys {
				event.Publish(&f.Deleted, event.Deleted{Store: 1, Region: leftID, Start: []byte("0"), IsRange: isRange})
			}
		}
	}
	expectObjection(t, nil, "", holds, measures, overwrites(4000), deletes(9, false), hibernatesAsLeader)
	expectObjection(t, checkSizeScan, "only 1 writes with 4096 bytes", holds, measures, overwrites(4096), startsScan)
	expectObjection(t, checkSizeScan, "size is unknown", holds, measures, deletes(1, true), hibernatesAsLeader)
	expectObjection(t, checkSizeScan, "is in progress", holds, startsScan, hibernatesAsLeader)
	expectObjection(t, checkSizeScan, "exceed its result", holds, measures, overwrites(4097), hibernatesAsLeader)
	expectObjection(t, checkSizeScan, "a quarter of the keys", holds, measures, deletes(10, false), hibernatesAsLeader)
	expectObjection(t, checkSizeScan, "limit of bytes",
		holdsPairs(500), measures, overwrites(99), endsItsTurn, overwrites(1), endsItsTurn)
}

func TestReportedEstimate(t *testing.T) {
	t.Parallel()
	holds, measures := holdsPairs(0), scans(400, 40)
	reportsSize := func(bytes, keys uint64) action {
		return reports(func(hb *heartbeat) { hb.ApproximateSize, hb.ApproximateKeys = bytes, keys })
	}
	isElected := func(f fixture) { event.Publish(&f.Elected, event.Elected{Store: 1, Region: leftID, Term: 6}) }
	expectObjection(t, checkReport, "approximate_size is 400, want 407",
		holds, measures, reportsSize(400, 40), overwrites(7), reportsSize(407, 41), reportsSize(400, 41))
	expectObjection(t, checkReport, "approximate_keys is 1, want 40", holds, measures, reportsSize(400, 1))
	expectObjection(t, checkReport, "approximate_size is 5400, want 0",
		holds, measures, overwrites(5000), isElected, reportsSize(0, 0), reportsSize(5400, 41))
}
