package region

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/metapb"
)

func TestInRange(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		key, start, end string
		want            bool
	}{
		{key: "b", start: "a", end: "c", want: true},
		{key: "a", start: "a", end: "c", want: true},  // start is inclusive
		{key: "c", start: "a", end: "c", want: false}, // end is exclusive
		{key: "", start: "", end: "", want: true},
		{key: "", start: "", end: "a", want: true},
		{key: "", start: "a", end: "", want: false},
		{key: "zzz", start: "a", end: "", want: true},
		{key: "a\x00", start: "a", end: "a\x00", want: false},
		{key: "a", start: "a", end: "a\x00", want: true},
	} {
		got := InRange([]byte(c.key), []byte(c.start), []byte(c.end))
		require.Equalf(t, c.want, got, "%q in [%q,%q)", c.key, c.start, c.end)
		r := &metapb.Region{StartKey: []byte(c.start), EndKey: []byte(c.end)}
		require.Equal(t, c.want, Contains(r, []byte(c.key)))
	}
}

func TestOverlaps(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		a, b [2]string
		want bool
	}{
		{a: [2]string{"", ""}, b: [2]string{"", ""}, want: true},
		{a: [2]string{"a", "b"}, b: [2]string{"b", "c"}, want: false},
		{a: [2]string{"a", "c"}, b: [2]string{"b", "c"}, want: true},
		{a: [2]string{"a", "d"}, b: [2]string{"b", "c"}, want: true},
		{a: [2]string{"", "b"}, b: [2]string{"b", ""}, want: false},
		{a: [2]string{"", "b"}, b: [2]string{"", "a"}, want: true},
		{a: [2]string{"m", ""}, b: [2]string{"z", ""}, want: true},
		{a: [2]string{"m", ""}, b: [2]string{"a", "m"}, want: false},
	} {
		s := func(k string) []byte { return []byte(k) }
		require.Equalf(t, c.want, Overlaps(s(c.a[0]), s(c.a[1]), s(c.b[0]), s(c.b[1])), "%v", c)
		require.Equalf(t, c.want, Overlaps(s(c.b[0]), s(c.b[1]), s(c.a[0]), s(c.a[1])), "%v swapped", c)
	}
}

func TestEpochs(t *testing.T) {
	t.Parallel()
	e := func(confVer, version uint64) *metapb.RegionEpoch {
		return &metapb.RegionEpoch{ConfVer: confVer, Version: version}
	}
	for _, c := range []struct {
		req, cur                   *metapb.RegionEpoch
		checkConfVer, checkVersion bool
		want                       bool
	}{
		{req: e(1, 1), cur: e(1, 1), checkConfVer: true, checkVersion: true, want: true},
		{req: e(1, 1), cur: e(2, 1), checkConfVer: true, checkVersion: false, want: false},
		{req: e(1, 1), cur: e(2, 1), checkConfVer: false, checkVersion: true, want: true},
		{req: e(1, 1), cur: e(1, 2), checkConfVer: false, checkVersion: true, want: false},
		{req: e(1, 1), cur: e(1, 2), checkConfVer: true, checkVersion: false, want: true},
		// The request is newer than the current epoch.
		{req: e(1, 3), cur: e(1, 2), checkConfVer: true, checkVersion: true, want: false},
		{req: nil, cur: e(1, 1), checkConfVer: true, checkVersion: true, want: false},
		{req: nil, cur: e(0, 0), checkConfVer: true, checkVersion: true, want: false},
		{req: nil, cur: e(1, 1), checkConfVer: false, checkVersion: false, want: true},
	} {
		require.Equalf(t, c.want, CheckEpoch(c.req, c.cur, c.checkConfVer, c.checkVersion), "%v", c)
	}
	require.True(t, IsEpochStale(e(1, 1), e(2, 1)))
	require.True(t, IsEpochStale(e(1, 1), e(1, 2)))
	require.True(t, IsEpochStale(e(2, 1), e(1, 2)))
	require.True(t, IsEpochStale(nil, e(1, 1)))
	require.False(t, IsEpochStale(e(1, 1), e(1, 1)))
	require.False(t, IsEpochStale(e(2, 2), e(1, 1)))
	require.True(t, SameEpoch(e(2, 2), e(2, 2)))
	require.False(t, SameEpoch(e(2, 2), e(2, 1)))
	require.False(t, SameEpoch(e(2, 2), e(1, 2)))
}

func sampleRegion() *metapb.Region {
	return &metapb.Region{
		Id: 1001, StartKey: []byte("a"), EndKey: []byte("m"),
		RegionEpoch: &metapb.RegionEpoch{ConfVer: 3, Version: 2},
		Peers: []*metapb.Peer{
			{Id: 1002, StoreId: 1}, {Id: 1003, StoreId: 2}, {Id: 1004, StoreId: 3, Role: metapb.PeerRole_Learner},
		},
	}
}

func TestPeers(t *testing.T) {
	t.Parallel()
	r := sampleRegion()
	require.Equal(t, uint64(1003), FindPeer(r, 2).GetId())
	require.Nil(t, FindPeer(r, 9))
	require.Equal(t, uint64(3), FindPeerByID(r, 1004).GetStoreId())
	require.Nil(t, FindPeerByID(r, 2))
	require.Nil(t, FindPeer(nil, 1))

	c := Clone(r)
	require.Nil(t, RemovePeer(c, 9))
	require.Len(t, c.GetPeers(), 3)
	require.Equal(t, uint64(1003), RemovePeer(c, 2).GetId())
	require.Equal(t, "r1001 [a,m) v2 c3 {s1:1002,s3:1004(Learner)}", Format(c))
	require.Equal(t, "r1001 [a,m) v2 c3 {s1:1002,s2:1003,s3:1004(Learner)}", Format(r), "Clone makes a deep copy")
	require.Nil(t, Clone(nil))
}

func TestFormat(t *testing.T) {
	t.Parallel()
	require.Equal(t, "no region", Format(nil))
	require.Equal(t, "no peer", FormatPeer(nil))
	require.Equal(t, "r7 [,) v0 c0 {}", Format(&metapb.Region{Id: 7}))
	require.Equal(t, "user/1:x_2-3.y", FormatKey([]byte("user/1:x_2-3.y")))
	require.Equal(t, `"a,b"`, FormatKey([]byte("a,b")))
	require.Equal(t, `"\x00\xff"`, FormatKey([]byte{0, 0xff}))
	require.Equal(t, "k", FormatKey([]byte("k")))
	long := bytes.Repeat([]byte("k"), MaxKeySize)
	require.Equal(t, string(long[:formatKeyMax])+"..(4096 B)", FormatKey(long))
}

// TestErrors checks the message of each region error, and whether the error is definite, meaning
// that the request was not applied.
func TestErrors(t *testing.T) {
	t.Parallel()
	r := sampleRegion()
	for _, c := range []struct {
		err      *errorpb.Error
		want     string
		definite bool
	}{
		{
			err:      NotLeader(7, r.GetPeers()[1]),
			want:     "not the leader of region 7: leader is s2:1003",
			definite: true,
		},
		{err: NotLeader(7, nil), want: "not the leader of region 7: leader is unknown", definite: true},
		{
			err:      EpochNotMatch(r),
			want:     "region epoch does not match; current regions: " + Format(r),
			definite: true,
		},
		{err: RegionNotFound(7), want: "region 7 has no peer on this store", definite: true},
		{err: KeyNotInRegion([]byte("z"), r), want: "key z is not in " + Format(r), definite: true},
		{err: ServerIsBusy("inbox full"), want: "store is busy: inbox full", definite: true},
		{err: ProposalInMergingMode(7), want: "region 7 is being merged", definite: true},
		{
			err:      StaleCommand(),
			want:     "stale command: the leader changed and the request was not applied",
			definite: true,
		},
		{err: StoreNotMatch(1, 2), want: "request is for store 1, but this is store 2", definite: true},
		{err: MismatchPeerID(1, 2), want: "request is for peer 1, but this store has peer 2", definite: true},
		{
			err:      UndeterminedResult("leader changed"),
			want:     "result is undetermined: leader changed",
			definite: false,
		},
		{err: &errorpb.Error{Message: "an unknown reason"}, want: "an unknown reason", definite: false},
	} {
		require.Equal(t, c.want, c.err.GetMessage())
		require.Equal(t, c.definite, IsDefinite(c.err), c.want)
	}
	require.False(t, IsDefinite(nil))
	both := NotLeader(7, nil)
	both.UndeterminedResult = &errorpb.UndeterminedResult{}
	require.False(t, IsDefinite(both), "UndeterminedResult takes precedence")

	k := KeyNotInRegion([]byte("z"), r).GetKeyNotInRegion()
	require.Equal(t, uint64(1001), k.GetRegionId())
	require.Equal(t, "m", string(k.GetEndKey()))
}
