package kvclient

import "time"

// OpStats describes the requests made by one operation.
type OpStats struct {
	// Attempts is the total number of attempts.
	Attempts int
	// Parts is the number of sub-operations, such as the regions of a scan.
	Parts int
	Took  time.Duration
}

// LastOpStats returns the statistics of the most recent operation. Took is measured up to now, so
// call it right after the operation.
func (c *Client) LastOpStats() OpStats {
	o := c.last
	if o == nil {
		return OpStats{}
	}
	return OpStats{Attempts: o.attempts, Parts: o.parts, Took: c.p.Now().Sub(o.start)}
}

// TriesMax returns an upper bound on the number of attempts that an operation with the given number
// of parts and duration makes, regardless of the errors it gets. A client that is redirected back
// and forth must not overload the stores. Each part may retry ImmediateRetriesMax times without
// backoff. After that, the delay doubles up to BackoffMax, and jitter reduces each delay by up to
// half.
func (o Options) TriesMax(parts int, took time.Duration) int {
	o = o.withDefaults()
	perPart := 1 + o.ImmediateRetriesMax
	for delay := o.BackoffMin; delay < o.BackoffMax; delay *= 2 {
		perPart++
	}
	return parts*perPart + int(took/(o.BackoffMax/2)) + 1
}
