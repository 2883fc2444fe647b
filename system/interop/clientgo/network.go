package main

import (
	"context"
	"errors"
	"log"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/tikvrpc"
)

const (
	// A late message is delayed by between delayMin and delayMax. That range includes the life
	// times of locks and of old versions.
	delayMin = time.Millisecond
	delayMax = 4 * time.Second
	// lockTTL is the life time of locks. With the library's 3 s and 20 s, one abandoned transaction
	// would block the workload's few keys for much of a run.
	lockTTL = 300 * time.Millisecond
	// abandonedMax bounds the abandoned transactions that a process remembers.
	abandonedMax = 64
	// One in abandonPrimaryOdds commits of a primary key abandons its transaction, whose locks must
	// then expire.
	abandonPrimaryOdds = 15
	// abandonSecondaryOdds is the same for the commits of other keys. That can be frequent, because
	// the locks of a committed transaction block no other.
	abandonSecondaryOdds = 3
)

// errNoResponse is the error for a lost message. The library retries, as after a broken connection.
var errNoResponse = errors.New("injected fault: no response")

// network disturbs single requests of the library to stores. Ordeal's own faults affect whole
// connections, in which no request can overtake another. It is safe for concurrent use.
type network struct {
	tikv.Client
	// One in faultOdds requests is disturbed.
	faultOdds int

	// mu guards the fields below.
	mu sync.Mutex
	// committing is the start timestamp in the latest commit request.
	committing uint64
	// abandoned holds the start timestamps of transactions that send no more requests, oldest
	// first. To the stores, their client has crashed.
	abandoned []uint64
}

// SendRequest implements tikv.Client.
func (n *network) SendRequest(
	ctx context.Context, addr string, req *tikvrpc.Request, timeout time.Duration,
) (*tikvrpc.Response, error) {
	if n.abandons(req) {
		return nil, context.Canceled // the library does not retry this error
	}
	req = copyRequest(req)
	if req.Type == tikvrpc.CmdPrewrite {
		// The library has no option for the locks of optimistic transactions.
		req.Prewrite().LockTtl = min(req.Prewrite().LockTtl, uint64(lockTTL.Milliseconds()))
	}
	send := func(ctx context.Context) (*tikvrpc.Response, error) {
		return n.Client.SendRequest(ctx, addr, req, timeout)
	}
	if !oneIn(n.faultOdds) {
		return send(ctx)
	}
	f := pick(faults...)
	log.Printf("injected %s: %v start_ts=%d", f.name, req.Type, req.GetStartTS())
	return f.inject(ctx, send)
}

// abandons reports whether a request belongs to an abandoned transaction. Any write of a
// transaction may be the first such request.
func (n *network) abandons(req *tikvrpc.Request) bool {
	switch req.Type {
	case tikvrpc.CmdPessimisticLock, tikvrpc.CmdPrewrite, tikvrpc.CmdCommit,
		tikvrpc.CmdBatchRollback, tikvrpc.CmdTxnHeartBeat:
	default:
		return false // other transactions send these requests too, to resolve locks
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	startTS := req.GetStartTS()
	if slices.Contains(n.abandoned, startTS) {
		return true
	}
	isChosen := oneIn(n.abandonOdds(req))
	if isChosen {
		log.Printf("abandoned before %v start_ts=%d", req.Type, startTS)
		n.abandoned = append(n.abandoned, startTS)
		n.abandoned = n.abandoned[max(0, len(n.abandoned)-abandonedMax):]
	}
	return isChosen
}

// abandonOdds returns the n for which one in n such requests abandons its transaction. It takes the
// first commit request of a transaction for that of its primary key. n.mu must be held.
func (n *network) abandonOdds(req *tikvrpc.Request) int {
	if req.Type != tikvrpc.CmdCommit {
		return n.faultOdds
	}
	if n.committing != req.GetStartTS() {
		n.committing = req.GetStartTS()
		return abandonPrimaryOdds
	}
	return abandonSecondaryOdds
}

// copyRequest returns a deep copy. The library changes a request for its retries, and frees the
// values of a transaction at its commit, while a late request may still need them.
func copyRequest(req *tikvrpc.Request) *tikvrpc.Request {
	type message interface {
		Marshal() ([]byte, error)
		Unmarshal([]byte) error
	}
	body := reflect.New(reflect.TypeOf(req.Req).Elem()).Interface().(message)
	encoded, err := req.Req.(message).Marshal()
	if err := errors.Join(err, body.Unmarshal(encoded)); err != nil {
		log.Fatalf("copy a request of type %v: %v", req.Type, err)
	}
	copied := *req
	copied.Req = body
	return &copied
}

// sendFunc delivers one request, and waits for its response.
type sendFunc func(context.Context) (*tikvrpc.Response, error)

// fault is a way to disturb a request.
type fault struct {
	// name identifies the fault in the log.
	name string
	// inject returns the result that the library receives.
	inject func(context.Context, sendFunc) (*tikvrpc.Response, error)
}

var faults = []fault{
	{name: "lost request", inject: loseRequest},
	{name: "lost response", inject: loseResponse},
	{name: "late request", inject: delayRequest},
	{name: "late request behind its retry", inject: overtakeRequest},
	{name: "late response", inject: delayResponse},
}

func loseRequest(context.Context, sendFunc) (*tikvrpc.Response, error) { return nil, errNoResponse }

func loseResponse(ctx context.Context, send sendFunc) (*tikvrpc.Response, error) {
	_, _ = send(ctx) // an error is lost too
	return nil, errNoResponse
}

// delayRequest delivers a request late, even if ctx has ended by then.
func delayRequest(ctx context.Context, send sendFunc) (*tikvrpc.Response, error) {
	return await(ctx, func() (*tikvrpc.Response, error) {
		time.Sleep(logUniform(delayMin, delayMax))
		return send(context.Background())
	})
}

// overtakeRequest fails at once and delivers the request late, so that later requests can overtake
// it.
func overtakeRequest(_ context.Context, send sendFunc) (*tikvrpc.Response, error) {
	time.AfterFunc(logUniform(delayMin, delayMax), func() {
		_, _ = send(context.Background()) // the caller has returned
	})
	return nil, errNoResponse
}

func delayResponse(ctx context.Context, send sendFunc) (*tikvrpc.Response, error) {
	return await(ctx, func() (*tikvrpc.Response, error) {
		defer time.Sleep(logUniform(delayMin, delayMax))
		return send(ctx)
	})
}
