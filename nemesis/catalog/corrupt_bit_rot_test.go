package catalog_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis/catalog"
	"ordeal/nemesis/target"
)

// TestBitRot checks that only well-replicated blocks are corrupted, that healing forces detection,
// and that the outcome is recorded.
func TestBitRot(t *testing.T) {
	t.Parallel()
	f := newFake(5)
	records := run(t, f, "+1s for 1s bit-rot store(3) block(7)\n+3s for 1s bit-rot leader(1) block(1)\n")
	require.Equal(t, []string{"rot 3 in [1001 1002 1003]", "check 1001", "rot 2 in [1001 1002]", "check 1001"}, f.calls)
	require.Equal(t, "s3: block 7; s3 quarantined 1 replica, and has been repaired", records[0].Evidence)
	require.Equal(t, "s2: block 1; s2 quarantined 1 replica, and has been repaired", records[1].Evidence)
	require.True(t, records[0].TookEffect && records[1].TookEffect)

	f = newFake(3)
	f.inert = true
	records = run(t, f, "+1s for 1s bit-rot store(3) block(7)")
	require.False(t, records[0].TookEffect)
	require.Equal(t, "s3 has no block that holds only data of healthy regions", records[0].Evidence)
}

// TestUndetectedCorruption checks that healing retries consistency checks for a bounded time,
// and that HealAll fails if corruption stays undetected.
func TestUndetectedCorruption(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	f.adminErr = errors.New("no leader")
	records := run(t, f, "+1s for 1s bit-rot store(3) block(7)")
	require.Equal(t, "s3: block 7; s3 quarantined 0 replicas, and has not detected the corruption of regions [1001]", records[0].Evidence)
	require.Equal(t, at(2*time.Second).Add(catalog.HealTimeout), records[0].To())
	before := f.p.now
	_, err := healAll(f.p, f)
	require.EqualError(t, err, "s3 has not detected the corruption of regions [1001] (block 7)")
	require.Equal(t, catalog.RepairAllTimeout+catalog.LeavePoll, f.p.now.Sub(before))
	f.damages[0].Undetected = nil
	r, err := healAll(f.p, f)
	require.NoError(t, err, "the replica is quarantined and will be replaced")
	require.Equal(t, "s3 quarantined 0 replicas, and has not been repaired yet", r.Text)
	f.damages[0].Hidden, before = true, f.p.now
	r, err = healAll(f.p, f)
	require.NoError(t, err)
	require.Equal(t, "s3 quarantined 0 replicas: the corrupted data was deleted, and the block has not been read yet", r.Text)
	require.Equal(t, before.Add(catalog.LeavePoll), f.p.now, "HealAll does not wait for hidden corruption")

	f.damages[0].Hidden, f.damages[0].Undetected = false, []uint64{1001} // the block has become readable
	require.EqualError(t, catalog.Repair(f.p, f), "s3 has not detected the corruption of regions [1001] (block 7)")
	f.adminErr = nil
	require.NoError(t, catalog.Repair(f.p, f))
}

// TestCorruptionOfManyRegions checks that a heal overruns its timeout by at most one command when a
// block holds data of many unresponsive regions.
func TestCorruptionOfManyRegions(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	f.adminErr, f.adminTime = errors.New("no leader"), 300*time.Millisecond
	d := target.Damage{Store: 3, Description: "block 7"}
	for id := range uint64(100) {
		d.Undetected = append(d.Undetected, 1001+id)
	}
	f.damages = []target.Damage{d}
	before := f.p.now
	catalog.RepairWithin(f.p, f, catalog.HealTimeout)
	require.Equal(t, []string{"check 1001", "check 1002", "check 1003", "check 1004"}, f.calls)
	require.Less(t, f.p.now.Sub(before), catalog.HealTimeout+f.adminTime+catalog.HealPause)
}
