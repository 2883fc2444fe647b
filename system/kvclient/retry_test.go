package kvclient

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/world"
)

var pdAddr = world.Addr{Node: 100}

// handler is a scripted store's reaction to one request.
type handler func(*ordealpb.Request) (*ordealpb.Response, error)

// script is a fake Proc whose stores return the scripted responses, and then succeed. Time advances
// only during sleeps and timeouts.
type script struct {
	now  world.Time
	rand *rand.Rand
	// region is the result of every region lookup at PD.
	region *metapb.Region
	// handlers holds the reactions to the next store requests, in order.
	handlers []handler
	// called lists the stores that were called, in order.
	called []uint64
	// pdCalls counts the calls to PD.
	pdCalls int
	// waited is the total time spent in Sleep.
	waited time.Duration
	// actor is the part of each store's address that changes when the stores move.
	actor uint16
}

func newScript(handlers ...handler) *script {
	return &script{rand: rand.New(rand.NewPCG(1, 2)), region: testRegion(1, "", "", 1, 1), handlers: handlers}
}

// testRegion returns a region with peers on stores 1 to 3. A peer's ID is 10 * region + store.
func testRegion(id uint64, start, end string, version, confVer uint64) *metapb.Region {
	return &metapb.Region{
		Id:          id,
		StartKey:    []byte(start),
		EndKey:      []byte(end),
		RegionEpoch: &metapb.RegionEpoch{Version: version, ConfVer: confVer},
		Peers: []*metapb.Peer{
			{Id: id*10 + 1, StoreId: 1},
			{Id: id*10 + 2, StoreId: 2},
			{Id: id*10 + 3, StoreId: 3},
		},
	}
}

func (s *script) Now() world.Time  { return s.now }
func (s *script) Rand() *rand.Rand { return s.rand }

func (s *script) Sleep(d time.Duration) {
	s.now = s.now.Add(d)
	s.waited += d
}

func (s *script) Call(to world.Addr, request []byte, timeout time.Duration) ([]byte, error) {
	if to == pdAddr {
		s.pdCalls++
		return s.servePD(request)
	}
	req := &ordealpb.Request{}
	if err := proto.Unmarshal(request, req); err != nil {
		return nil, err
	}
	s.called = append(s.called, uint64(to.Node))
	if to.Actor != s.actor {
		return nil, world.ErrRefused
	}
	do := handler(succeed)
	if len(s.handlers) > 0 {
		do = s.handlers[0]
		s.handlers = s.handlers[1:]
	}
	resp, err := do(req)
	if err != nil {
		if err == world.ErrTimeout {
			s.now = s.now.Add(timeout)
		}
		return nil, err
	}
	return proto.Marshal(resp)
}

func (s *script) servePD(request []byte) ([]byte, error) {
	req := &ordealpb.PDRequest{}
	if err := proto.Unmarshal(request, req); err != nil {
		return nil, err
	}
	resp := &ordealpb.PDResponse{}
	if get := req.GetGetStore(); get != nil {
		store := &metapb.Store{
			Id:      get.GetStoreId(),
			Address: world.Addr{Node: world.NodeID(get.GetStoreId()), Actor: s.actor}.String(),
		}
		resp.Body = &ordealpb.PDResponse_GetStore{GetStore: &pdpb.GetStoreResponse{Store: store}}
	} else {
		got := &pdpb.GetRegionResponse{Region: s.region, Leader: s.region.GetPeers()[0]}
		resp.Body = &ordealpb.PDResponse_GetRegion{GetRegion: got}
	}
	return proto.Marshal(resp)
}

func succeed(req *ordealpb.Request) (*ordealpb.Response, error) {
	return errorHandler(nil, "")(req)
}

// errorHandler returns a handler that responds with the region error e or the error text reason. If
// both are empty, it succeeds.
func errorHandler(e *errorpb.Error, reason string) handler {
	return func(req *ordealpb.Request) (*ordealpb.Response, error) {
		resp := &ordealpb.Response{}
		switch req.GetBody().(type) {
		case *ordealpb.Request_Get:
			resp.Body = &ordealpb.Response_Get{Get: &kvrpcpb.RawGetResponse{RegionError: e, Error: reason}}
		case *ordealpb.Request_Put:
			resp.Body = &ordealpb.Response_Put{Put: &kvrpcpb.RawPutResponse{RegionError: e, Error: reason}}
		case *ordealpb.Request_Cas:
			resp.Body = &ordealpb.Response_Cas{
				Cas: &kvrpcpb.RawCASResponse{RegionError: e, Error: reason, Succeed: true},
			}
		case *ordealpb.Request_Admin:
			resp.Body = &ordealpb.Response_Admin{Admin: &ordealpb.AdminResponse{RegionError: e}}
		}
		return resp, nil
	}
}

func transportErrorHandler(err error) handler {
	return func(*ordealpb.Request) (*ordealpb.Response, error) { return nil, err }
}

// ops holds one operation of each class.
var ops = [4]func(*Client) error{
	readOp: func(c *Client) error {
		_, _, _, err := c.Get([]byte("k"))
		return err
	},
	writeOp: func(c *Client) error {
		_, _, _, _, err := c.CompareAndSwap([]byte("k"), []byte("a"), false, []byte("b"))
		return err
	},
	splitOp: func(c *Client) error {
		_, err := c.Split([]byte("k"))
		return err
	},
	adminOp: func(c *Client) error {
		r := testRegion(1, "", "", 1, 1)
		_, err := c.ChangePeer(r, pdpb.ConfChangeType_RemoveNode, r.GetPeers()[2])
		return err
	},
}

// Outcomes of an operation whose first attempt fails and whose second would succeed.
const (
	retried        = "retried"
	notExecuted    = "not executed"
	outcomeUnknown = "outcome unknown"
)

// TestPolicy checks the retry policy. Each row fails the first attempt in one way, and lists the
// expected outcome for each class of operation. Only a read may be retried if the first attempt may
// have been executed.
func TestPolicy(t *testing.T) {
	t.Parallel()
	newer := testRegion(1, "", "", 2, 1)
	wrongKind := func(*ordealpb.Request) (*ordealpb.Response, error) { return &ordealpb.Response{}, nil }
	for _, tc := range []struct {
		name                      string
		first                     handler
		read, write, split, admin string
	}{
		{
			name:  "NotLeader with a hint",
			first: errorHandler(region.NotLeader(1, &metapb.Peer{Id: 12, StoreId: 2}), ""),
			read:  retried,
			write: retried,
			split: retried,
			admin: retried,
		},
		{
			name:  "NotLeader",
			first: errorHandler(region.NotLeader(1, nil), ""),
			read:  retried,
			write: retried,
			split: retried,
			admin: retried,
		},
		{
			name:  "NotLeader with a hint to itself",
			first: errorHandler(region.NotLeader(1, &metapb.Peer{Id: 11, StoreId: 1}), ""),
			read:  retried,
			write: retried,
			split: retried,
			admin: retried,
		},
		{
			name:  "EpochNotMatch with a newer region",
			first: errorHandler(region.EpochNotMatch(newer), ""),
			read:  retried,
			write: retried,
			split: retried,
			admin: notExecuted,
		},
		{
			name:  "EpochNotMatch",
			first: errorHandler(region.EpochNotMatch(), ""),
			read:  retried,
			write: retried,
			split: retried,
			admin: notExecuted,
		},
		{
			name:  "RegionNotFound",
			first: errorHandler(region.RegionNotFound(1), ""),
			read:  retried,
			write: retried,
			split: retried,
			admin: retried,
		},
		{
			name:  "RegionNotInitialized",
			first: errorHandler(&errorpb.Error{RegionNotInitialized: &errorpb.RegionNotInitialized{}}, ""),
			read:  retried,
			write: retried,
			split: retried,
			admin: retried,
		},
		{
			name:  "KeyNotInRegion",
			first: errorHandler(region.KeyNotInRegion([]byte("k"), newer), ""),
			read:  retried,
			write: retried,
			split: retried,
			admin: notExecuted,
		},
		{
			name:  "StoreNotMatch",
			first: errorHandler(region.StoreNotMatch(1, 2), ""),
			read:  retried,
			write: retried,
			split: retried,
			admin: retried,
		},
		{
			name:  "MismatchPeerId",
			first: errorHandler(region.MismatchPeerID(1, 2), ""),
			read:  retried,
			write: retried,
			split: retried,
			admin: retried,
		},
		{
			name:  "ServerIsBusy",
			first: errorHandler(region.ServerIsBusy("x"), ""),
			read:  retried,
			write: retried,
			split: retried,
			admin: retried,
		},
		{
			name:  "StaleCommand",
			first: errorHandler(region.StaleCommand(), ""),
			read:  retried,
			write: retried,
			split: retried,
			admin: retried,
		},
		{
			name:  "RaftEntryTooLarge",
			first: errorHandler(&errorpb.Error{RaftEntryTooLarge: &errorpb.RaftEntryTooLarge{}}, ""),
			read:  notExecuted,
			write: notExecuted,
			split: notExecuted,
			admin: notExecuted,
		},
		{
			name:  "ReadIndexNotReady",
			first: errorHandler(&errorpb.Error{ReadIndexNotReady: &errorpb.ReadIndexNotReady{}}, ""),
			read:  retried,
			write: retried,
			split: retried,
			admin: retried,
		},
		{
			name:  "ProposalInMergingMode",
			first: errorHandler(&errorpb.Error{ProposalInMergingMode: &errorpb.ProposalInMergingMode{}}, ""),
			read:  retried,
			write: retried,
			split: retried,
			admin: retried,
		},
		{
			name:  "DiskFull",
			first: errorHandler(&errorpb.Error{DiskFull: &errorpb.DiskFull{}}, ""),
			read:  retried,
			write: retried,
			split: retried,
			admin: retried,
		},
		{
			name:  "UndeterminedResult",
			first: errorHandler(region.UndeterminedResult("x"), ""),
			read:  retried,
			write: outcomeUnknown,
			split: outcomeUnknown,
			admin: outcomeUnknown,
		},
		{
			name: "UndeterminedResult with another error",
			first: errorHandler(&errorpb.Error{
				UndeterminedResult: &errorpb.UndeterminedResult{},
				StaleCommand:       &errorpb.StaleCommand{},
			}, ""),
			read:  retried,
			write: outcomeUnknown,
			split: outcomeUnknown,
			admin: outcomeUnknown,
		},
		{
			name:  "unknown region error",
			first: errorHandler(&errorpb.Error{Message: "x"}, ""),
			read:  retried,
			write: outcomeUnknown,
			split: outcomeUnknown,
			admin: outcomeUnknown,
		},
		{
			name:  "refused",
			first: transportErrorHandler(world.ErrRefused),
			read:  retried,
			write: retried,
			split: retried,
			admin: retried,
		},
		{
			name:  "timeout",
			first: transportErrorHandler(world.ErrTimeout),
			read:  retried,
			write: outcomeUnknown,
			split: outcomeUnknown,
			admin: outcomeUnknown,
		},
		{
			name:  "reset",
			first: transportErrorHandler(world.ErrReset),
			read:  retried,
			write: outcomeUnknown,
			split: outcomeUnknown,
			admin: outcomeUnknown,
		},
		{
			name:  "unknown transport error",
			first: transportErrorHandler(errors.New("network is unreachable")),
			read:  retried,
			write: outcomeUnknown,
			split: outcomeUnknown,
			admin: outcomeUnknown,
		},
		{
			name:  "response of the wrong kind",
			first: wrongKind,
			read:  retried,
			write: outcomeUnknown,
			split: outcomeUnknown,
			admin: outcomeUnknown,
		},
	} {
		want := [4]string{readOp: tc.read, writeOp: tc.write, splitOp: tc.split, adminOp: tc.admin}
		for class, do := range ops {
			s := newScript(tc.first)
			err := do(New(s, []world.Addr{pdAddr}, Options{}))
			got := outcome(err)
			require.Equal(t, want[class], got, "%s, class %d: %v", tc.name, class, err)
			calls := 1
			if got == retried {
				calls = 2
			}
			require.Len(t, s.called, calls, "%s, class %d: %v", tc.name, class, err)
		}
	}
}

// outcome maps an error to one of the outcomes above.
func outcome(err error) string {
	switch {
	case err == nil:
		return retried
	case strings.Contains(err.Error(), ErrOutcomeUnknown.Error()):
		return outcomeUnknown
	default:
		return notExecuted
	}
}

func TestRejectedRequest(t *testing.T) {
	t.Parallel()
	s := newScript(errorHandler(nil, "ttl is not supported"))
	_, err := New(s, []world.Addr{pdAddr}, Options{}).Put([]byte("k"), []byte("v"))
	require.ErrorIs(t, err, ErrNotExecuted)
	require.ErrorContains(t, err, "ttl is not supported")
	require.Len(t, s.called, 1)
}

// TestOnlyReadsAreRetried checks that only reads are retried after an indeterminate failure.
func TestOnlyReadsAreRetried(t *testing.T) {
	t.Parallel()
	for i, c := range []*failureCause{undetermined, unknownReason, timedOut, reset, malformed} {
		require.Equal(t, [4]retryAction{nextPeer, unknown, unknown, unknown}, c.actions, "cause %d", i)
	}
}

func TestGiveUpAtTheDeadline(t *testing.T) {
	t.Parallel()
	for class, do := range ops {
		s := newScript()
		for range 10_000 {
			s.handlers = append(s.handlers, errorHandler(region.ServerIsBusy("full"), ""))
		}
		err := do(New(s, []world.Addr{pdAddr}, Options{OpTimeout: 3 * time.Second}))
		require.ErrorIs(t, err, ErrNotExecuted)
		require.ErrorContains(t, err, "full")
		require.LessOrEqual(t, s.waited, 3*time.Second)
		require.Greater(t, s.waited, 2*time.Second)
		require.InDelta(t, 25, len(s.called), 15, "the backoff must grow, class %d", class)
	}
}

// TestScanTimesOutBetweenPages checks the error of a scan whose first page leaves no time for the
// next.
func TestScanTimesOutBetweenPages(t *testing.T) {
	t.Parallel()
	s := newScript()
	s.handlers = []handler{func(*ordealpb.Request) (*ordealpb.Response, error) {
		s.now = s.now.Add(3*time.Second - time.Millisecond)
		full := &kvrpcpb.KvPair{Key: []byte("a"), Value: make([]byte, region.ScanBytesMax)}
		return &ordealpb.Response{
			Body: &ordealpb.Response_Scan{Scan: &kvrpcpb.RawScanResponse{Kvs: []*kvrpcpb.KvPair{full}}},
			More: true,
		}, nil
	}}
	_, _, err := New(s, []world.Addr{pdAddr}, Options{OpTimeout: 3 * time.Second}).Scan(nil, nil, 10)
	require.ErrorIs(t, err, ErrNotExecuted)
	require.ErrorContains(t, err, "after 1 attempts in 2.999s; last error: only 1ms left for the next request")
	require.Len(t, s.called, 1)
}

// TestStoreRedirectLoop checks that two stores that redirect to each other do not cause a busy loop.
func TestStoreRedirectLoop(t *testing.T) {
	t.Parallel()
	s := newScript()
	for range 10_000 {
		s.handlers = append(s.handlers,
			errorHandler(region.NotLeader(1, &metapb.Peer{Id: 12, StoreId: 2}), ""),
			errorHandler(region.NotLeader(1, &metapb.Peer{Id: 11, StoreId: 1}), ""))
	}
	_, _, _, err := New(s, []world.Addr{pdAddr}, Options{}).Get([]byte("k"))
	require.ErrorIs(t, err, ErrNotExecuted)
	require.Less(t, len(s.called), 100)
}

// TestNextPeer checks that without a leader hint, the client tries all peers and then queries PD.
func TestNextPeer(t *testing.T) {
	t.Parallel()
	none := errorHandler(region.NotLeader(1, nil), "")
	s := newScript(none, none, none, none)
	_, err := New(s, []world.Addr{pdAddr}, Options{}).Put([]byte("k"), []byte("v"))
	require.NoError(t, err)
	require.Equal(t, []uint64{1, 2, 3, 1, 2}, s.called)
	require.Equal(t, 2+3, s.pdCalls, "want two region lookups and one address lookup per store")
}

// TestSuccessResetsFailedPeers checks that a successful response resets the count of failed peers.
func TestSuccessResetsFailedPeers(t *testing.T) {
	t.Parallel()
	none := errorHandler(region.NotLeader(1, nil), "")
	s := newScript(none, succeed, none, none)
	c := New(s, []world.Addr{pdAddr}, Options{})
	for range 2 {
		_, err := c.Put([]byte("k"), []byte("v"))
		require.NoError(t, err)
	}
	require.Equal(t, []uint64{1, 2, 2, 3, 1}, s.called)
	require.Equal(t, 1+3, s.pdCalls, "want one region lookup and one address lookup per store")
}

// TestMovedStores checks that store addresses are looked up again once all peers have failed, but
// not earlier: the failure of a single store must not require PD.
func TestMovedStores(t *testing.T) {
	t.Parallel()
	none := errorHandler(region.NotLeader(1, nil), "")
	s := newScript(none, none)
	c := New(s, []world.Addr{pdAddr}, Options{})
	for _, actor := range []uint16{1, 0} {
		s.actor = actor
		_, err := c.Put([]byte("k"), []byte("v"))
		require.NoError(t, err)
	}
	require.Equal(t, []uint64{1, 2, 3, 3, 1, 2, 1}, s.called)
}

// withoutPD is a script whose PD may be down.
type withoutPD struct {
	*script
	down bool
}

func (s *withoutPD) Call(to world.Addr, request []byte, timeout time.Duration) ([]byte, error) {
	if s.down && to == pdAddr {
		return nil, world.ErrRefused
	}
	return s.script.Call(to, request, timeout)
}

// TestRecoveredStoreAddressStaysCached checks that the address of a store that has recovered stays cached
// when another region fails, since PD may be down.
func TestRecoveredStoreAddressStaysCached(t *testing.T) {
	t.Parallel()
	s := &withoutPD{script: newScript(transportErrorHandler(world.ErrTimeout))}
	c := New(s, []world.Addr{pdAddr}, Options{OpTimeout: 5 * time.Second})
	get := func(key string) error {
		_, _, _, err := c.Get([]byte(key))
		return err
	}
	s.region = testRegion(1, "", "m", 1, 1)
	require.NoError(t, get("a"))
	s.region = testRegion(2, "m", "", 1, 1)
	require.NoError(t, get("z"))
	require.Equal(t, []uint64{1, 2, 1}, s.called)

	s.down = true
	s.handlers = slices.Repeat([]handler{errorHandler(region.NotLeader(1, nil), "")}, 100)
	require.ErrorIs(t, get("a"), ErrNotExecuted)
	s.handlers = nil
	require.NoError(t, get("z"))
}

// TestLostWriteSwitchesPeer checks that a write whose response is lost is not retried, and that the
// next write goes to another peer.
func TestLostWriteSwitchesPeer(t *testing.T) {
	t.Parallel()
	s := newScript(transportErrorHandler(world.ErrTimeout))
	c := New(s, []world.Addr{pdAddr}, Options{})
	_, err := c.Put([]byte("k"), []byte("1"))
	require.ErrorIs(t, err, ErrOutcomeUnknown)
	require.ErrorIs(t, err, world.ErrTimeout)
	_, err = c.Put([]byte("k"), []byte("2"))
	require.NoError(t, err)
	require.Equal(t, []uint64{1, 2}, s.called)
}

// TestSplitAtRegionBoundary checks that a split at a region boundary fails without retries, which
// could never succeed.
func TestSplitAtRegionBoundary(t *testing.T) {
	t.Parallel()
	s := newScript()
	s.region = testRegion(1, "k", "", 1, 1)
	for range 10 {
		s.handlers = append(s.handlers, errorHandler(region.KeyNotInRegion([]byte("k"), s.region), ""))
	}
	_, err := New(s, []world.Addr{pdAddr}, Options{}).Split([]byte("k"))
	require.ErrorIs(t, err, ErrNotExecuted)
	require.Len(t, s.called, 1)
}

// TestBusyStoreSwitchesPeer checks that the client moves on from a store with a stalled disk, which
// rejects everything as busy and never learns of the new leader.
func TestBusyStoreSwitchesPeer(t *testing.T) {
	t.Parallel()
	for name, refusal := range map[string]*errorpb.Error{
		"stalled disk":       region.BusyWithBackoff("disk is stalled", 20*time.Millisecond),
		"deaf frozen leader": {ProposalInMergingMode: &errorpb.ProposalInMergingMode{}},
	} {
		t.Run(name, func(t *testing.T) {
			busy := func(req *ordealpb.Request) (*ordealpb.Response, error) {
				if req.GetPut().GetContext().GetPeer().GetStoreId() == 1 {
					return errorHandler(refusal, "")(req)
				}
				return succeed(req)
			}
			s := newScript(slices.Repeat([]handler{busy}, 1000)...)
			c := New(s, []world.Addr{pdAddr}, Options{})
			for range 2 {
				_, err := c.Put([]byte("k"), []byte("v"))
				require.NoError(t, err)
			}
			require.Less(t, s.waited, time.Second)
			require.Equal(t, []uint64{2, 2}, s.called[len(s.called)-2:],
				"the next operation must start at the store that responded")
		})
	}
}

// TestBusyErrorsAccumulateAcrossOperations checks that busy errors accumulate across operations that are
// each too short to switch peers.
func TestBusyErrorsAccumulateAcrossOperations(t *testing.T) {
	t.Parallel()
	s := newScript(slices.Repeat([]handler{
		errorHandler(region.BusyWithBackoff("disk is stalled", 20*time.Millisecond), ""),
	}, busyTriesMax)...)
	c := New(s, []world.Addr{pdAddr}, Options{OpTimeout: 50 * time.Millisecond})
	for tries := 0; ; tries++ {
		require.Less(t, tries, busyTriesMax)
		if _, err := c.Put([]byte("k"), []byte("v")); err == nil {
			break
		}
	}
	require.Equal(t, uint64(2), s.called[len(s.called)-1])
}

func TestBusyStoreBackoffHint(t *testing.T) {
	t.Parallel()
	s := newScript(errorHandler(&errorpb.Error{ServerIsBusy: &errorpb.ServerIsBusy{BackoffMs: 120}}, ""))
	_, err := New(s, []world.Addr{pdAddr}, Options{}).Put([]byte("k"), []byte("v"))
	require.NoError(t, err)
	require.Equal(t, 120*time.Millisecond, s.waited)
}

// TestPDNamesARemovedPeer checks that the client tries the other peers if PD keeps naming a store
// that has no peer of the region. A new PD leader does so until the region reports again.
func TestPDNamesARemovedPeer(t *testing.T) {
	t.Parallel()
	notFound := errorHandler(region.RegionNotFound(1), "")
	s := newScript(slices.Repeat([]handler{notFound}, notFoundMax+1)...)
	_, err := New(s, []world.Addr{pdAddr}, Options{}).Put([]byte("k"), []byte("v"))
	require.NoError(t, err)
	require.Equal(t, slices.Repeat([]uint64{1}, notFoundMax+1), s.called[:notFoundMax+1])
	require.NotEqual(t, uint64(1), s.called[notFoundMax+1])
}

// TestInvalidArguments checks that the client rejects invalid arguments without calling a store.
func TestInvalidArguments(t *testing.T) {
	t.Parallel()
	s := newScript()
	c := New(s, []world.Addr{pdAddr}, Options{})
	long := make([]byte, region.MaxKeySize+1)
	large := make([]byte, region.MaxValueSize+1)
	k, v := []byte("k"), []byte("v")
	get := func(key []byte) error {
		_, _, _, err := c.Get(key)
		return err
	}
	put := func(key, value []byte) error {
		_, err := c.Put(key, value)
		return err
	}
	del := func(key []byte) error {
		_, err := c.Delete(key)
		return err
	}
	cas := func(key, expect, value []byte) error {
		_, _, _, _, err := c.CompareAndSwap(key, expect, false, value)
		return err
	}
	cad := func(key, expect []byte) error {
		_, _, _, _, err := c.CompareAndDelete(key, expect)
		return err
	}
	scan := func(start, end string, limit int) error {
		_, _, err := c.Scan([]byte(start), []byte(end), limit)
		return err
	}
	splitAt := func(key []byte) error {
		_, err := c.Split(key)
		return err
	}
	for want, errs := range map[string][]error{
		"empty": {
			get(nil),
			put(nil, v),
			del(nil),
			cas(nil, v, v),
			cad(nil, v),
			splitAt(nil),
			scan("b", "a", 1),
			scan("a", "a", 1),
		},
		"at most": {
			get(long), put(long, v), put(k, large), del(long), cas(long, v, v), cas(k, large, v), cas(k, v, large),
			cad(long, v), cad(k, large), splitAt(long),
		},
		"limit":       {scan("a", "b", 0), scan("a", "b", -1)},
		"longer than": {scan("a", string(long)+"a", 1)},
	} {
		for i, err := range errs {
			require.ErrorIs(t, err, ErrInvalid, "%s %d", want, i)
			if want != "longer than" {
				require.ErrorContains(t, err, want, "%s %d", want, i)
			}
		}
	}
	require.Empty(t, s.called)
	require.NoError(t, put(k, nil), "empty values")
}

func TestBatchSplitKeys(t *testing.T) {
	t.Parallel()
	s := newScript()
	c := New(s, []world.Addr{pdAddr}, Options{})
	for _, keys := range [][][]byte{
		nil,
		{[]byte("b"), []byte("a")},
		{[]byte("a"), []byte("a")},
		{nil},
		make([][]byte, region.SplitKeysMax+1),
	} {
		_, err := c.BatchSplit(keys, false)
		require.ErrorIs(t, err, ErrInvalid, "%q", keys)
	}
	require.Empty(t, s.called)

	// A split at keys in two regions can never succeed, so it is not retried.
	s = newScript()
	s.region = testRegion(1, "k", "p", 1, 1)
	s.handlers = append(s.handlers, errorHandler(region.KeyNotInRegion([]byte("q"), s.region), ""))
	_, err := New(s, []world.Addr{pdAddr}, Options{}).BatchSplit([][]byte{[]byte("m"), []byte("q")}, true)
	require.ErrorIs(t, err, ErrNotExecuted)
	require.Len(t, s.called, 1)
}
