package simtest

import (
	"fmt"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// parityPace is the mean time between operations, across all clients. Regions already split and
	// logs are compacted often enough at this rate.
	parityPace = 4 * time.Millisecond
	// These are the percentages of puts and scans. The remaining operations read any client's key,
	// which TinyKV's clients never do.
	parityPutPct, parityScanPct = 45, 45
	// parityScanLimit exceeds the number of keys that a client writes.
	parityScanLimit = 1 << 20
)

// parityClient writes each of its own keys once, and reads all of them back.
type parityClient struct {
	id  int
	rec *checker.Recorder
	// cl is the client for the current round.
	cl *kvclient.Client
	// written holds the values in key order. A scan must return exactly these.
	written []string
}

func newParityClient(id int) *parityClient {
	return &parityClient{id: id, rec: checker.NewRecorder(id)}
}

func (c *parityClient) key(n int) string { return fmt.Sprintf("%d %08d", c.id, n) }

// work runs random operations until the round is over.
func (c *parityClient) work(p world.Proc, r *parityRun) {
	c.cl = r.c.Client(p)
	for !r.stop {
		switch n := p.Rand().IntN(100); {
		case n < parityPutPct:
			c.put(p)
		case n < parityPutPct+parityScanPct:
			c.scan(p, r)
		default:
			c.get(p, r)
		}
		p.Sleep(time.Duration(p.Rand().Int64N(2 * int64(parityPace) * int64(r.row.clients))))
	}
}

// readBack verifies all of the client's keys after the faults have ended.
func (c *parityClient) readBack(p world.Proc, r *parityRun) {
	c.cl = r.c.Client(p)
	c.scan(p, r)
}

// put writes the next key, retrying until the write is acknowledged. Retries are idempotent because
// the key only ever gets this value, so the history records a single operation.
func (c *parityClient) put(p world.Proc) {
	key, value := c.key(len(c.written)), fmt.Sprintf("x %d %d y", c.id, len(c.written))
	op := c.rec.Begin(checker.Op{Kind: checker.Put, Key: key, Value: value}, p.Now())
	for {
		_, err := c.cl.Put([]byte(key), []byte(value))
		if err == nil {
			break
		}
		p.Sleep(parityTick)
	}
	c.rec.End(op, checker.Ok, p.Now())
	c.written = append(c.written, value)
}

// scan reads all of this client's keys, retrying on errors, and compares them with its writes.
func (c *parityClient) scan(p world.Proc, r *parityRun) {
	start := c.key(0)
	end := fmt.Sprintf("%d 99999999", c.id)
	for {
		op := c.rec.Begin(checker.Op{Kind: checker.Scan, Start: start, End: end}, p.Now())
		pairs, _, err := c.cl.Scan([]byte(start), []byte(end), parityScanLimit)
		if err != nil {
			c.rec.End(op, checker.Failed, p.Now())
			p.Sleep(parityTick)
			continue
		}
		var all strings.Builder
		for _, kv := range pairs {
			all.Write(kv.GetValue())
			op.Pairs = append(op.Pairs, checker.KV{Key: string(kv.GetKey()), Value: string(kv.GetValue())})
		}
		c.rec.End(op, checker.Ok, p.Now())
		require.Equal(r.t, strings.Join(c.written, ""), all.String(), "client %d scans its own keys", c.id)
		return
	}
}

// get reads a key that some client has just written or is about to write. Only the history checker
// can verify the result.
func (c *parityClient) get(p world.Proc, r *parityRun) {
	const recent = 4
	other := r.clients[p.Rand().IntN(len(r.clients))]
	key := other.key(max(0, len(other.written)-p.Rand().IntN(recent)))
	op := c.rec.Begin(checker.Op{Kind: checker.Get, Key: key}, p.Now())
	value, found, _, err := c.cl.Get([]byte(key))
	if err != nil {
		c.rec.End(op, checker.Failed, p.Now())
		return
	}
	op.Found, op.Read = found, string(value)
	c.rec.End(op, checker.Ok, p.Now())
}
