package server

import (
	"sync"
	"sync/atomic"
	"time"
)

// A slow client keeps its share of the budget for as long as other clients do not need it. Many
// such clients can exhaust a pool together, however, and only closing their connections frees it.

const (
	// transferCheckInterval is the interval at which a connection's transfers are checked. Their
	// times count these checks, so a pause of the server's process is not blamed on its clients.
	transferCheckInterval = 250 * time.Millisecond
	// transferRateMin is the rate below which a transfer falls behind, in bytes per second of its
	// connection.
	transferRateMin = 256 << 10
	// transferLagMax is how far a transfer may fall behind while it delays other connections.
	transferLagMax = 2 * time.Second
	// transferTimeMax is how long a transfer may take at any rate, if it delays other connections
	// or its connection has an overdraft.
	transferTimeMax = 30 * time.Second
)

// direction is that of a transfer, as the server sees it.
type direction int

const (
	receiving direction = iota
	sending
	numDirections
)

// transfer is a message that holds memory until the client has sent or read it.
type transfer struct {
	direction direction
	// calls holds the calls whose responses are sent. They are released when the transfer ends.
	calls []*call
	// lag is the time by which the transfer has fallen behind transferRateMin.
	lag time.Duration
	// age is the time for which it has been open.
	age time.Duration
}

// transfers watches the open transfers of one connection.
type transfers struct {
	conn *connBudget
	// disconnect closes the connection.
	disconnect func()
	// moved counts the bytes of the connection's socket since the last check.
	moved [numDirections]atomic.Int64

	// mu guards the following fields, and those of the open transfers.
	mu   sync.Mutex
	open map[*transfer]struct{}
	// checking is set while a check is scheduled.
	checking bool
	// closed is set once the connection has ended.
	closed bool
}

// begin opens a transfer. One that was open before continues with its lag and age.
func (ts *transfers) begin(t *transfer) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if ts.closed {
		t.releaseCalls()
		return
	}
	if ts.open == nil {
		ts.open = map[*transfer]struct{}{}
	}
	ts.open[t] = struct{}{}
	if !ts.checking {
		ts.checking = true
		time.AfterFunc(transferCheckInterval, ts.check)
	}
}

// end closes a transfer, and releases its calls. It is idempotent.
func (ts *transfers) end(t *transfer) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	delete(ts.open, t)
	t.releaseCalls()
}

// close ends all present and future transfers. gRPC does not report the messages that it drops with
// a connection.
func (ts *transfers) close() {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for t := range ts.open {
		t.releaseCalls()
	}
	ts.open = nil
	ts.closed = true
}

func (t *transfer) releaseCalls() {
	for _, c := range t.calls {
		c.release()
	}
	t.calls = nil
}

// check closes the connection if it is slow at the expense of others.
func (ts *transfers) check() {
	lag, age := ts.advance()
	isOverdue := age >= transferTimeMax
	isSlow := isOverdue || lag >= transferLagMax
	for id := range ts.conn.accounts {
		a := &ts.conn.accounts[id]
		// A lag of one interval means only that a transfer was open during a check.
		a.setLagging(lag > transferCheckInterval)
		if (isSlow && a.delaysOthers()) || (isOverdue && a.isOverdrawn()) {
			ts.conn.budget.evictions.Add(1)
			ts.disconnect()
			return
		}
	}
}

// advance adds one interval to the open transfers, and returns their highest lag and age. It
// schedules the next check unless none is open.
func (ts *transfers) advance() (lag, age time.Duration) {
	var earned [numDirections]time.Duration
	for d := range earned {
		earned[d] = time.Duration(ts.moved[d].Swap(0)) * (time.Second / transferRateMin)
	}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for t := range ts.open {
		t.lag = max(t.lag+transferCheckInterval-earned[t.direction], 0)
		t.age += transferCheckInterval
		lag, age = max(lag, t.lag), max(age, t.age)
	}
	ts.checking = len(ts.open) > 0
	if ts.checking {
		time.AfterFunc(transferCheckInterval, ts.check)
	}
	return lag, age
}
