package workloads

import (
	"ordeal/checker"
	"ordeal/internal/phrase"
)

// A system may serve a multi-key read in parts, one per region. The keys of one region must be read
// from one snapshot: if two parts come from a region whose range did not change, they must have the
// same log index. The exception is a scan, which may continue later in the same region if its
// response became too large.

// sameRange reports whether two positions belong to the same region with the same range.
func (p LogPosition) sameRange(q LogPosition) bool {
	return p.Region != 0 && p.Region == q.Region && p.Epoch.Version == q.Epoch.Version
}

// sameSnapshot reports whether all parts of a response come from one snapshot.
func sameSnapshot(parts []LogPosition) bool {
	for i := 1; i < len(parts); i++ {
		if !parts[i].sameRange(parts[0]) || parts[i].Index != parts[0].Index {
			return false
		}
	}
	return true
}

// checkSnapshot reports a read that observed two states of one region. At most one violation is
// reported for all clients.
func (c *Ctx) checkSnapshot(label string, err error) {
	parts := c.positions()
	if err != nil || len(parts) < 2 {
		return
	}
	c.Keys.partialReads++
	for i, q := range parts {
		for _, p := range parts[:i] {
			if p.sameRange(q) && p.Index != q.Index && !c.Keys.reportedReadSkew {
				c.Keys.reportedReadSkew = true
				c.Fail(AtomicRegionReads,
					"%s by client %d at %s observed two states of one region: "+
						"%s, version %d, was read at index %d and at %d",
					label, c.ID, c.Proc.Now(), phrase.Region(p.Region), p.Epoch.Version, p.Index, q.Index)
			}
		}
	}
}

// checkScanSnapshot calls checkSnapshot for a scan, unless the response is large enough to have
// been paginated.
func (c *Ctx) checkScanSnapshot(label string, pairs []checker.KV, err error) {
	size := 0
	for _, p := range pairs {
		size += len(p.Key) + len(p.Value)
	}
	if size < c.Knobs.PageBytes {
		c.checkSnapshot(label, err)
	}
}
