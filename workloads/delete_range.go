package workloads

import (
	"context"
	"errors"

	"ordeal/checker"
)

// deleteRange deletes the keys in [start, end). A range may be deleted in parts, of which one can
// fail, so deleteRange checks that a deletion reported as having no effect deleted nothing. The
// history would reveal that only if a client happened to read the keys. At most one violation is
// reported for all clients.
func (c *Ctx) deleteRange(start, end string) (done string, err error) {
	done, err = request(c, writing, func(ctx context.Context, kv Ranges) (string, error) {
		return kv.DeleteRange(ctx, start, end)
	})
	if errors.Is(err, ErrNoEffect) && done > start && !c.Keys.reportedRejectedDelete {
		c.Keys.reportedRejectedDelete = true
		c.Fail(rejectedDeletions,
			"range deletion by client %d at %s was reported as not executed, but deleted the keys before %q: %v",
			c.ID, c.Proc.Now(), done, err)
	}
	return done, err
}

// deleteKeys deletes the range [keys[0], end), which holds no other keys. It reports whether it
// succeeded.
func (c *Ctx) deleteKeys(keys []string, end string) bool {
	defer c.endCall(c.beginCall(Call{Kind: callDeleteRange, Key: keys[0], End: end, Keys: keys}))
	ops := c.beginAll(keys, checker.Op{Kind: checker.Delete})
	done, err := c.deleteRange(keys[0], end)
	indeterminate := err != nil && !errors.Is(err, ErrNoEffect)
	for _, op := range ops {
		if indeterminate && op.Key < done {
			c.endAs(op, nil) // this part was deleted
			continue
		}
		c.end(op, err)
	}
	return err == nil
}
