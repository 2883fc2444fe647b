package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/region"
)

// errStopIteration stops an iteration early.
var errStopIteration = errors.New("found")

// Verify reads the whole backup in dir and returns its manifest. It returns an error if the backup
// is unfinished or corrupt.
func Verify(dir string) (Manifest, error) {
	m, err := Read(dir)
	if err != nil {
		return m, err
	}
	if m.Unfinished {
		return m, fmt.Errorf("the backup in %s is unfinished; run the backup again with the same range to resume it", dir)
	}
	if err := m.checkUnlistedFiles(dir); err != nil {
		return m, err
	}
	var last []byte
	var total Total
	for _, f := range m.Files {
		if err := f.read(dir, func(p pair) error {
			if bytes.Compare(p.Key, last) <= 0 || bytes.Compare(p.Key, m.From) < 0 || len(m.To) > 0 && bytes.Compare(p.Key, m.To) >= 0 {
				return &corruptionError{fmt.Sprintf("key %s is out of order or outside the range", region.FormatKey(p.Key))}
			}
			last = p.Key
			return nil
		}); err != nil {
			return m, err
		}
		total.add(f.Total)
	}
	if total != m.Total {
		return m, fmt.Errorf("the files in %s contain %d pairs, but the manifest lists %d; use another copy of the backup", dir, total.Pairs, m.Pairs)
	}
	return m, nil
}

// checkUnlistedFiles returns an error if dir contains a file that the manifest does not list.
func (m Manifest) checkUnlistedFiles(dir string) error {
	found, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range found {
		if entry.Name() != manifestFile && !slices.ContainsFunc(m.Files, func(f File) bool { return f.Name == entry.Name() }) {
			return fmt.Errorf("unexpected file %s in the backup directory; move it elsewhere", entry.Name())
		}
	}
	return nil
}

// restoreRoundsMax is the number of times that a restore checks the cluster and writes the missing pairs.
const restoreRoundsMax = 5

// Restore verifies the backup in j.Dir and writes it to the cluster. The key range must contain no
// other data, unless replace is true, in which case the existing data is deleted first. Pairs
// written by an interrupted restore are skipped. Finally, Restore reads the range back, since a
// deletion whose response was lost may take effect late.
//
// No other client should write to the range during the restore.
func (j *Job) Restore(ctx context.Context, replace bool) (Manifest, error) {
	m, err := Verify(j.Dir)
	if err == nil && replace && j.isOtherCluster(m) && !j.ClusterNamed {
		err = fmt.Errorf("the backup is from cluster %d, and replace would delete data in cluster %d; to confirm, add -cluster=%[2]d",
			m.Cluster, j.Cluster)
	}
	if err == nil && replace {
		err = j.clearRange(ctx, m)
	}
	for range restoreRoundsMax {
		if err != nil {
			return m, err
		}
		var from int64
		if from, err = j.restoredPrefix(ctx, m); err != nil || from == m.Pairs {
			return m, err
		}
		err = j.write(ctx, m, from)
	}
	return m, errors.Join(err, errors.New("restored keys keep disappearing; stop the client that deletes keys in this range"))
}

// write writes the backup's pairs to the cluster, skipping the given number of leading pairs.
func (j *Job) write(ctx context.Context, m Manifest, from int64) error {
	b := &batch{job: j, ctx: ctx}
	for _, f := range m.Files {
		if b.done.Pairs+f.Pairs <= from {
			b.done.add(f.Total)
			continue
		}
		if err := f.read(j.Dir, func(p pair) error {
			if b.done.Pairs < from {
				b.done.add(Total{1, p.bytes()})
				return nil
			}
			return b.add(p)
		}); err != nil {
			return err
		}
	}
	return b.flush()
}

// clearRange deletes all keys in the backup's range. Any progress resets the retry timeout.
func (j *Job) clearRange(ctx context.Context, m Manifest) error {
	for next, progressed := m.From, true; progressed; {
		if err := j.retry(ctx, func() error {
			done, _, err := j.Client.DeleteRange(next, m.To)
			if progressed = err != nil && bytes.Compare(done, next) > 0; progressed {
				next = done
				return nil
			}
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

// restoredPrefix returns how many of the backup's leading pairs the cluster already contains. It
// returns an error if the range contains data that is not in the backup.
func (j *Job) restoredPrefix(ctx context.Context, m Manifest) (int64, error) {
	c := &cursor{job: j, ctx: ctx, next: m.From, to: m.To}
	var count, prefix int64
	gap := false
	for _, f := range m.Files {
		err := f.read(j.Dir, func(p pair) error {
			existing, err := c.peek()
			switch {
			case err != nil:
				return err
			case existing == nil:
				return errStopIteration // the cluster has no more keys
			case bytes.Compare(existing.GetKey(), p.Key) > 0:
				gap = true
			case !bytes.Equal(existing.GetKey(), p.Key) || !bytes.Equal(existing.GetValue(), p.Value):
				return rangeNotEmptyError(m, existing.GetKey())
			default:
				c.pairs = c.pairs[1:]
			}
			if count++; !gap {
				prefix = count
			}
			return nil
		})
		if errors.Is(err, errStopIteration) {
			return prefix, nil
		}
		if err != nil {
			return 0, err
		}
	}
	existing, err := c.peek()
	if err == nil && existing != nil {
		err = rangeNotEmptyError(m, existing.GetKey())
	}
	return prefix, err
}

func rangeNotEmptyError(m Manifest, key []byte) error {
	return fmt.Errorf("the cluster contains other data in the backup's range (%s), such as key %s; specify replace to delete all keys "+
		"in the range, or restore into an empty cluster", formatRange(m.From, m.To), region.FormatKey(key))
}

// cursor iterates over the cluster's pairs.
type cursor struct {
	job      *Job
	ctx      context.Context
	pairs    []*kvrpcpb.KvPair
	next, to []byte
	last     bool
}

// peek returns the next pair without consuming it, or nil at the end.
func (c *cursor) peek() (*kvrpcpb.KvPair, error) {
	for len(c.pairs) == 0 && !c.last {
		var err error
		if c.pairs, c.next, c.last, err = c.job.readPage(c.ctx, c.next, c.to); err != nil {
			return nil, err
		}
	}
	if len(c.pairs) == 0 {
		return nil, nil
	}
	return c.pairs[0], nil
}

// batch collects pairs to write together.
type batch struct {
	job   *Job
	ctx   context.Context
	pairs []*kvrpcpb.KvPair
	bytes int64
	done  Total
}

// batchBytesMax keeps batches small, so that other clients' requests can run between them.
const batchBytesMax = region.BatchBytesMax / 4

func (b *batch) add(p pair) error {
	if len(b.pairs) == region.BatchKeysMax || len(b.pairs) > 0 && b.bytes+p.bytes() > batchBytesMax {
		if err := b.flush(); err != nil {
			return err
		}
	}
	b.pairs = append(b.pairs, &kvrpcpb.KvPair{Key: p.Key, Value: p.Value})
	b.bytes += p.bytes()
	return nil
}

// flush writes the batch. Retries are safe because the write is idempotent.
func (b *batch) flush() error {
	for rest := b.pairs; len(rest) > 0; {
		if err := b.job.retry(b.ctx, func() error {
			n, err := b.job.Client.BatchPutPart(rest)
			rest = rest[n:]
			return err
		}); err != nil {
			return err
		}
	}
	b.done.add(Total{int64(len(b.pairs)), b.bytes})
	if len(b.pairs) > 0 {
		b.job.reportProgress(b.done, b.pairs[len(b.pairs)-1].GetKey())
	}
	b.pairs, b.bytes = b.pairs[:0], 0
	return nil
}
