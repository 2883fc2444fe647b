package catalog_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis/catalog"
	"ordeal/world"
)

// TestWipe checks that a replacement joins immediately, and that the loss is reported to PD when
// the fault ends.
func TestWipe(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	records := run(t, f, "+1s for 1s wipe store(3)\n")
	require.Equal(t, []string{"lose 3", "join 4", "leave 3"}, f.calls)
	require.True(t, records[0].TookEffect)
	require.Equal(t, "s3 lost its disk with 3 replicas; s4 joined; decommissioning lost store s3 with 3 replicas", records[0].Evidence)
	require.Equal(t, []world.NodeID{1, 2, 4}, f.stores)

	r, err := healAll(f.p, f)
	require.NoError(t, err)
	require.Equal(t, "s3 was lost, and some of its replicas have not been replaced yet", r.Text)
	require.Equal(t, []string{"lose 3", "join 4", "leave 3"}, f.calls[:3], "HealAll has nothing left to do")
}

// TestWipeBlank checks that the store restarts empty and is destroyed when the fault ends.
func TestWipeBlank(t *testing.T) {
	t.Parallel()
	f := newFake(4)
	records := run(t, f, "+1s for 1s wipe store(2) blank\n")
	require.Equal(t, []string{"blank 2", "crash 2", "restart 2", "lose 2", "join 5", "leave 2"}, f.calls)
	require.True(t, records[0].TookEffect)
	require.Equal(t, "s2 lost its disk with 2 replicas; the wiped store was rejected by the cluster and then restarted; s2 started with an empty disk and was rejected: another disk; s5 joined; "+
		"decommissioning lost store s2 with 2 replicas", records[0].Evidence)
}

// TestWrongDisk checks that a disk is copied while its owner is down, and that both stores return.
func TestWrongDisk(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	records := run(t, f, "+1s wrong-data store(2) swapped\n")
	require.Equal(t, []string{"crash 1", "copy 1", "restart 1", "crash 2", "restart 2"}, f.calls)
	require.Equal(t, "s2 started on a copy of the disk of s1, and refused it: wrong disk", records[0].Evidence)
}

// TestWipeDead checks the evidence for a store that exits and cannot restart, and for one that
// wrongly keeps running.
func TestWipeDead(t *testing.T) {
	t.Parallel()
	f := newFake(4)
	records := run(t, f, "+1s for 1s wipe store(2) dead\n")
	require.Equal(t, []string{"fail disk 2", "restart failed 2", "join 5", "leave 2"}, f.calls)
	require.True(t, records[0].TookEffect)
	require.Equal(t, "the disk of s2 failed permanently (2 replicas), and the store exited within 0s; s5 joined; decommissioning lost store s2 with 2 replicas", records[0].Evidence)

	f = newFake(4)
	f.inert = true
	records = run(t, f, "+1s for 1s wipe store(2) dead\n")
	require.Equal(t, []string{"fail disk 2", "restart failed 2"}, f.calls)
	require.Equal(t, "the disk of s2 failed permanently (2 replicas), but was not accessed for 1s, and the store is still running", records[0].Evidence)
}

// TestLostAndDecommissionedStores checks that a replacement joins for each lost and each decommissioned store.
func TestLostAndDecommissionedStores(t *testing.T) {
	t.Parallel()
	f := newFake(5)
	run(t, f, "+1s for 3s decommission store(1)\n+2s for 1s wipe store(2)\n")
	require.Equal(t, []world.NodeID{1, 3, 4, 5, 6, 7}, f.stores)
	require.Equal(t, 2, f.joined)
	require.Equal(t, []world.NodeID{1, 2}, f.leaving)
}

// TestCorruptLog checks the evidence for a store that refuses to start with a corrupt log, and for one
// that wrongly starts.
func TestCorruptLog(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	records := run(t, f, "+1s for 1s bit-rot store(3) log(7)\n")
	require.Equal(t, []string{"rot log 3", "join 4", "leave 3"}, f.calls)
	require.Equal(t, "s3: record 7; the store, which held 3 replicas, refused to start; s4 joined; s3 was lost, and some of its replicas have not been "+
		"replaced yet; decommissioning lost store s3 with 3 replicas", records[0].Evidence)
	require.True(t, records[0].TookEffect)

	f = newFake(3)
	f.inert = true
	records = run(t, f, "+1s for 1s bit-rot store(3) log(7)\n")
	require.Equal(t, "s3: record 7; the store did not detect the corruption at startup", records[0].Evidence)

	f = newFake(3)
	f.inert, f.adminErr = true, errors.New("no power")
	records = run(t, f, "+1s for 1s bit-rot store(3) log(7)\n")
	require.Contains(t, records[0].Evidence, "corrupt the log of s3: no power")
}

// TestLostStoresAreReportedToPD checks that reporting a lost store to an unresponsive PD is retried for a
// bounded time.
func TestLostStoresAreReportedToPD(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	f.markLost(3)
	f.adminErr, f.adminTime = errors.New("no leader"), 300*time.Millisecond
	before := f.p.now
	_, err := catalog.DecommissionLost(f.p, f, catalog.HealTimeout)
	require.EqualError(t, err, "report lost store s3 to the placement driver: no leader")
	require.Less(t, f.p.now.Sub(before), catalog.HealTimeout+2*f.adminTime)
	require.Equal(t, []string{"join 4", "leave 3", "leave 3", "leave 3"}, f.calls)
	f.adminErr = nil
	r, err := catalog.DecommissionLost(f.p, f, catalog.HealTimeout)
	require.NoError(t, err)
	require.Equal(t, "decommissioning lost store s3 with 3 replicas", r.Text)
}

// lateRemoval is a target whose PD applies an earlier request to remove store 2 when it is next called.
// Like the real PD, it refuses a removal until every departing store has a replacement.
type lateRemoval struct{ *fakeTarget }

func (l lateRemoval) Decommission(p world.Proc, n world.NodeID) error {
	if len(l.leaving) == 0 {
		l.leaving = append(l.leaving, 2)
	}
	if l.joined <= len(l.leaving) {
		return errors.New("too few stores would remain")
	}
	return l.fakeTarget.Decommission(p, n)
}

// TestLateRemovalGetsAReplacement checks that healing replaces a store whose removal takes effect
// after the first attempt has counted the departing stores.
func TestLateRemovalGetsAReplacement(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	f.markLost(3)
	_, err := catalog.DecommissionLost(f.p, lateRemoval{f}, catalog.HealTimeout)
	require.NoError(t, err)
	require.Equal(t, []string{"join 4", "join 5", "leave 3"}, f.calls)
}
