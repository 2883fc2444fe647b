package workloads

import (
	"context"
	"errors"
)

// deleteRange deletes the keys of [start, end), and checks that it had no effect if that is what the system says: a range
// may be deleted in parts, of which one fails. Whether anybody misses the other keys is luck. One report is enough for all
// clients.
func (c *Ctx) deleteRange(start, end string) (done string, err error) {
	done, err = request(c, writing, func(ctx context.Context, kv Ranges) (string, error) {
		return kv.DeleteRange(ctx, start, end)
	})
	if errors.Is(err, ErrNoEffect) && done > start && !c.Keys.denied {
		c.Keys.denied = true
		c.Fail(rejectedDeletions,
			"a deletion of client %d at %s is reported as not executed, and has deleted the keys in front of %q: %v", c.ID,
			c.Proc.Now(), done, err)
	}
	return done, err
}
