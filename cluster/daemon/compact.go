package daemon

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"ordeal/pd"
	"ordeal/system/store"
)

// compactPath is the HTTP path at which a store compacts its disk. It accepts only POST, which
// needs the role administer.
const compactPath = "/compact"

// logWaitElections is the number of election timeouts for which a compaction waits until leaders
// have compacted their Raft logs, which they do after one timeout without writes.
const logWaitElections = 3

// Compaction is the result of compacting a store.
type Compaction struct {
	// BeforeBytes is the size of the store's data files when the request arrived.
	BeforeBytes uint64 `json:"before_bytes"`
	// AfterBytes is their size when the compaction ended.
	AfterBytes uint64 `json:"after_bytes"`
}

// Compact makes the store at the given client address free as much disk space as possible. It waits
// until the store has finished or ctx is done. The store finishes in either case.
func (c *StatusClient) Compact(ctx context.Context, addr string) (result Compaction, err error) {
	// The request itself has no timeout, so first make sure that the store responds.
	if _, err := c.get(ctx, addr, "/healthz"); err != nil {
		return result, err
	}
	body, err := c.do(ctx, http.MethodPost, addr, compactPath)
	if err != nil {
		return result, err
	}
	err = json.Unmarshal(body, &result)
	return result, err
}

// serveCompact handles a request for compactPath.
func (n *node) serveCompact(w http.ResponseWriter, r *http.Request) {
	// A large store takes longer than the server allows other requests. If the deadline cannot be
	// removed, the compaction still completes.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Time{})
	result, err := n.compact(r.Context())
	if err != nil {
		n.log.Warn("compaction failed", "error", err)
		writeStatus(w, err)
		return
	}
	n.log.Info("compacted", "bytes_before", result.BeforeBytes, "bytes_after", result.AfterBytes)
	writeJSON(w, result)
}

// compact compacts the store's disk.
func (n *node) compact(ctx context.Context) (result Compaction, err error) {
	disk := n.instance.Disk
	result.BeforeBytes, err = disk.FileBytes()
	if err != nil {
		return result, err
	}
	n.awaitShortLogs(ctx)
	if err := disk.Compact(); err != nil {
		return result, err
	}
	result.AfterBytes, err = disk.FileBytes()
	return result, err
}

// awaitShortLogs waits a bounded time for the Raft logs of recent writes to be compacted.
func (n *node) awaitShortLogs(ctx context.Context) {
	ticks := logWaitElections * store.DefaultConfig().ElectionTicks
	ctx, cancel := context.WithTimeout(ctx, time.Duration(ticks)*n.tick())
	defer cancel()
	for ctx.Err() == nil {
		long := true
		// After an error, the logs count as long.
		_ = n.inspect(ctx, func(s *store.Store, _ *pd.Member) { long = s.HasLongLogs() })
		if !long {
			return
		}
		time.Sleep(n.tick())
	}
}
