package wal

import "ordeal/internal/kv/audit"

// Audit compares the log's counters with its segments and buffers; see package audit. No append or
// sync may be in progress.
func (l *Log) Audit(r *audit.Report) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for i, s := range l.segs {
		r.About(audit.Segment, s.number)
		audit.Equal(r, "the number", s.number, "the number by position", l.newest-uint64(len(l.segs)-1-i))
		audit.AtMost(r, "the first record", s.first, "the next record of the log", l.next)
	}

	buffered := 0
	for _, c := range l.tail {
		r.About(audit.Segment, c.seg.number)
		audit.Equal(r, "the end of the buffered records", c.off+int64(len(c.data)), "the end of the segment", c.seg.end)
		buffered += len(c.data) - c.recordsStart()
	}
	r.AboutNode()
	audit.Equal(r, "the log's count of buffered bytes", l.bufferedBytes, "the size of its buffers", buffered)
	audit.AtMost(r, "the last synced record", l.synced, "the last record", l.next-1)
}
