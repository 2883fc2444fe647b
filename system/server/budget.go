package server

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/world/real"
)

// One budget covers a node's calls and HTTP requests, from before a request is read until its
// response has been written to the socket. Only the goroutines of streams and calls wait for it,
// never the node's actor.
//
// Rejecting the excess would not bound the memory, because a rejected request has already been
// read, and comes again. Without memory, the server instead stops reading the stream, and
// flow control stops the client. The fixed window of a stream limits the rate of small messages
// from distant clients.
//
// TiKV's clients take a short response for the end of a region, so a scan cannot be cut to fit. One
// scan at a time may therefore overdraw its pool. A client that does not read its responses keeps
// its share, and is disconnected only if another client is waiting for that memory.
//
// The budget counts encoded sizes, and a fixed amount for each element of a list. It omits copies of
// values, garbage, and the fixed cost of each connection. The port for nodes cannot stop reading
// because it carries Raft, so package real refuses its excess instead.

// poolID identifies a part of the budget. The holder of bytes in one pool waits only for later
// pools, which rules out deadlocks.
type poolID int

const (
	// messagePool covers the long messages of BatchCommands until their calls have started.
	messagePool poolID = iota
	// callPool covers the calls with small requests, including their responses if those are small.
	callPool
	// requestPool covers large requests while they are read and executed.
	requestPool
	// elementPool covers the elements of requests with long lists, which are known only once a
	// request has been read.
	elementPool
	// lockPool replaces the previous three for the calls that may wait for a lock, so that they
	// cannot delay the commit that releases it.
	lockPool
	// pagePool covers the responses to HTTP requests while they are written.
	pagePool
	// responsePool covers the responses that are neither small nor in scanPool.
	responsePool
	// scanPool covers the responses of scans and batch gets beyond mediumResponseBytes.
	scanPool
	numPools
)

// poolConfigs divides the budget; see the fields of pool. The names appear in metrics.
var poolConfigs = [numPools]struct {
	name            string
	capacity        int
	allowsOverdraft bool
}{
	messagePool: {name: "messages", capacity: 8 << 20, allowsOverdraft: true},
	// The store's inbox can hold as many calls as this pool; see real.InboxMaxDefault.
	callPool: {name: "calls", capacity: 32 << 20},
	// Raft's messages queue behind the writes of this pool, and each replica copies them
	// repeatedly.
	requestPool: {name: "requests", capacity: 16 << 20},
	// One turn of the store may have to execute all elements of this pool.
	elementPool:  {name: "elements", capacity: 8 << 20},
	lockPool:     {name: "locks", capacity: 40 << 20},
	pagePool:     {name: "pages", capacity: 16 << 20},
	responsePool: {name: "responses", capacity: 48 << 20},
	scanPool:     {name: "scans", capacity: 48 << 20, allowsOverdraft: true},
}

const (
	// streamWindowBytes is the flow-control window of a stream: the amount that gRPC accepts before
	// the server reads it. It is gRPC's minimum, which would otherwise grow to 16 MiB. Requests and
	// messages up to this size are small.
	streamWindowBytes = 64 << 10
	// connWindowBytes is the window of a connection. gRPC renews it as data arrives, so it bounds
	// no memory.
	connWindowBytes = 16 << 20
	// streamBytes is the memory of an open stream besides its messages.
	streamBytes = 16 << 10
	// unclaimedBytesMax bounds the memory that cannot wait for a claim: that of open streams, and the
	// data that they have received while they are paused or read a small message.
	unclaimedBytesMax = 256 << 20
	// Once half of that is in use, a connection may hold only 1/unclaimedDivisor of the rest, which
	// leaves room for the few streams of ordinary clients.
	unclaimedDivisor = 512
	// memoryWaitMax bounds a wait for memory by a call or message that holds some. It is the
	// longest timeout of TiKV's client.
	memoryWaitMax = time.Minute
	// untilStreamEnds is the timeout of a stream that waits to start its next call.
	untilStreamEnds = time.Duration(math.MaxInt64)
)

// errOverloaded ends a stream that can neither get memory nor wait for it.
var errOverloaded = status.Error(codes.ResourceExhausted,
	"the node has no memory for more calls; retry with fewer concurrent calls")

// budget is the memory for the calls of all connections.
type budget struct {
	pools [numPools]pool
	// unclaimedBytes is the sum of the amounts of connBudget.tryHold.
	unclaimedBytes atomic.Int64
	// evictions counts the connections that were closed because their clients were slow.
	evictions atomic.Int64
}

func newBudget() *budget {
	b := &budget{}
	for id, cfg := range poolConfigs {
		b.pools[id].capacity = cfg.capacity
		b.pools[id].allowsOverdraft = cfg.allowsOverdraft
	}
	return b
}

// BudgetUsage describes the memory for a node's requests and responses.
type BudgetUsage struct {
	// Pools lists the parts of the budget.
	Pools []PoolUsage
	// Evictions is the number of connections that were closed because their clients were slow.
	Evictions int64
}

// PoolUsage describes one part of the budget.
type PoolUsage struct {
	// Name is a word such as "requests".
	Name string
	// Bytes is the memory in use or reserved. The last grant may take it beyond CapacityBytes.
	Bytes int
	// CapacityBytes is the use at which the pool grants no more.
	CapacityBytes int
	// Waiters is the number of streams and calls that wait for the pool.
	Waiters int
}

// BudgetUsage returns the current use of the node's budget. It does not wait for the node's actor.
func (s *Server) BudgetUsage() BudgetUsage {
	usage := BudgetUsage{Evictions: s.budget.evictions.Load()}
	for id, cfg := range poolConfigs {
		one := PoolUsage{Name: cfg.name, CapacityBytes: cfg.capacity}
		one.Bytes, one.Waiters = s.budget.pools[id].usage()
		usage.Pools = append(usage.Pools, one)
	}
	return usage
}

// connBudget is one connection's use of the budget.
type connBudget struct {
	budget   *budget
	accounts [numPools]account
	// unclaimedBytes is the connection's part of budget.unclaimedBytes.
	unclaimedBytes atomic.Int64
	// smallReturns counts the consecutive writes that have returned small values; see
	// host.startReturningValues.
	smallReturns atomic.Int64
	// unaryReads is the window of the unary calls.
	unaryReads *readWindow
	transfers  transfers
}

// connect returns the accounts of a new connection. disconnect must close the connection, and
// whatever closes it must call transfers.close.
func (b *budget) connect(disconnect func()) *connBudget {
	c := &connBudget{budget: b, unaryReads: newReadWindow()}
	for id := range c.accounts {
		c.accounts[id].pool = &b.pools[id]
	}
	c.transfers.conn = c
	c.transfers.disconnect = disconnect
	return c
}

// pause describes how a stream waits for memory.
type pause struct {
	// receivedBytes bounds the data that the stream holds meanwhile, outside of any claim.
	receivedBytes int
	timeout       time.Duration
	// batch, if not nil, holds the calls that the stream has started. It must end before the wait.
	batch *real.Batch
}

// tryHold counts memory outside of any claim, unless there is too much, and reports whether it did.
func (c *connBudget) tryHold(bytes int) bool {
	all, own := c.budget.unclaimedBytes.Add(int64(bytes)), c.unclaimedBytes.Add(int64(bytes))
	if all > unclaimedBytesMax/2 && own*unclaimedDivisor > unclaimedBytesMax-all {
		c.unhold(bytes)
		return false
	}
	return true
}

// unhold undoes tryHold.
func (c *connBudget) unhold(bytes int) {
	c.budget.unclaimedBytes.Add(-int64(bytes))
	c.unclaimedBytes.Add(-int64(bytes))
}

// admit resizes a claim for data that a stream is about to read or decode. The stream is paused
// until then, and flow control stops its client. admit returns ctx's error, or errOverloaded after
// the timeout or if too many streams are paused.
func (c *connBudget) admit(ctx context.Context, memory *claim, bytes int, p pause) error {
	if memory.tryResize(bytes) {
		return nil
	}
	if p.batch != nil {
		p.batch.End()
	}
	if !c.tryHold(p.receivedBytes) {
		return errOverloaded
	}
	defer c.unhold(p.receivedBytes)
	err := memory.resize(ctx, bytes, p.timeout)
	if err != nil && ctx.Err() == nil {
		return errOverloaded
	}
	return err
}

const (
	// readWindowMin is the initial size of a readWindow, in concurrent scans or batch gets.
	readWindowMin = 100
	// getWeight is the part of the window that a get takes. It exceeds that of a scan, which is
	// also bounded by its deposit.
	getWeight = 4
	// readWindowMax exceeds what callPool admits.
	readWindowMax = 1024 * getWeight
	// windowScale converts the size of a window to the capacity of its pool, of which the only
	// account gets a part.
	windowScale = shareDivisor + 1
)

// readWindow bounds the concurrent reads of a stream of BatchCommands, or of a connection's unary
// calls. Without it, the store would produce hundreds of large responses just to drop them, while
// other clients wait. As in TCP's slow start, the window grows with each small response, and starts
// again after a large one.
type readWindow struct {
	pool    pool
	account account
}

func newReadWindow() *readWindow {
	w := &readWindow{pool: pool{capacity: readWindowMin * windowScale}}
	w.account.pool = &w.pool
	return w
}

// readWeight returns the part of a window that a call takes, or 0 if it is not a read of values.
func readWeight(req proto.Message) int {
	switch req.(type) {
	case *kvrpcpb.RawGetRequest, *kvrpcpb.RawGetKeyTTLRequest, *kvrpcpb.GetRequest:
		return getWeight
	case *kvrpcpb.RawBatchGetRequest, *kvrpcpb.RawScanRequest, *kvrpcpb.BatchGetRequest, *kvrpcpb.ScanRequest:
		return 1
	}
	return 0
}

// leave releases the claim of a read, and adjusts the window to the memory of its response.
func (w *readWindow) leave(read *claim, responseBytes int) {
	p := &w.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	p.capacity = min(p.capacity+read.bytes*windowScale, readWindowMax*windowScale)
	if responseBytes > streamWindowBytes {
		p.capacity = readWindowMin * windowScale
	}
	p.set(read, 0)
	p.serveWaiters()
}

// hasGrown reports whether the last response was small.
func (w *readWindow) hasGrown() bool {
	w.pool.mu.Lock()
	defer w.pool.mu.Unlock()
	return w.pool.capacity > readWindowMin*windowScale
}
