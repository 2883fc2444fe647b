package workloads

import "ordeal/checker"

// A system may answer a read of several keys in parts, one for each region. Whatever it reads in one region is of one
// moment: an answer that comes in two parts, although the region had the same range both times, must be of one index of
// its log. Only a scan may go on later in the same region, if its answer had become too large.

// apart returns two of the parts of an answer that are of one region with one range, and of different moments.
func apart(at []LogPosition) (first, second LogPosition, found bool) {
	for i, p := range at {
		for _, q := range at[:i] {
			if p.sameRange(q) && p.Index != q.Index {
				return q, p, true
			}
		}
	}
	return first, second, false
}

// sameRange says whether two answers come from one region that had the same range both times.
func (p LogPosition) sameRange(q LogPosition) bool {
	return p.Region != 0 && p.Region == q.Region && p.Epoch.Version == q.Epoch.Version
}

// oneMoment says whether all parts of an answer are of one moment.
func oneMoment(at []LogPosition) bool {
	for i, p := range at {
		if i > 0 && !(p.sameRange(at[0]) && p.Index == at[0].Index) {
			return false
		}
	}
	return true
}

// checkMoments reports a read that saw one region at two moments. One report is enough for all clients.
func (c *Ctx) checkMoments(what string, err error) {
	at := c.places()
	if err != nil || len(at) < 2 {
		return
	}
	c.Keys.parted++
	if p, q, found := apart(at); found && !c.Keys.apart {
		c.Keys.apart = true
		c.Fail(AtomicRegionReads,
			"%s of client %d at %s saw one region at two moments: region %d, version %d, answered at index %d and "+
				"at %d", what, c.ID, c.Proc.Now(), p.Region, p.Epoch.Version, p.Index, q.Index)
	}
}

// checkScanned is checkMoments for a scan, unless its answer is so large that a region may have cut it.
func (c *Ctx) checkScanned(what string, pairs []checker.KV, err error) {
	size := 0
	for _, p := range pairs {
		size += len(p.Key) + len(p.Value)
	}
	if size < c.Knobs.PageBytes {
		c.checkMoments(what, err)
	}
}
