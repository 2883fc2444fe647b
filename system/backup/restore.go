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

// errFound ends a search.
var errFound = errors.New("found")

// Verify reads a whole backup, and fails with what is wrong with it.
func Verify(dir string) (Manifest, error) {
	m, err := Read(dir)
	if err != nil {
		return m, err
	}
	if m.Unfinished {
		return m, fmt.Errorf("the backup in %s is not finished: make it again, with the same range, and it goes on", dir)
	}
	if err := m.strangers(dir); err != nil {
		return m, err
	}
	var last []byte
	var total Total
	for _, f := range m.Files {
		if err := f.read(dir, func(p pair) error {
			if bytes.Compare(p.Key, last) <= 0 || bytes.Compare(p.Key, m.From) < 0 || len(m.To) > 0 && bytes.Compare(p.Key, m.To) >= 0 {
				return &damage{fmt.Sprintf("key %s is not in its place", region.FormatKey(p.Key))}
			}
			last = p.Key
			return nil
		}); err != nil {
			return m, err
		}
		total.add(f.Total)
	}
	if total != m.Total {
		return m, fmt.Errorf("the files in %s have %d pairs, and the manifest says %d: take another copy", dir, total.Pairs, m.Pairs)
	}
	return m, nil
}

// strangers fails if there are files of pairs that the manifest does not name.
func (m Manifest) strangers(dir string) error {
	found, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, one := range found {
		if one.Name() != manifestFile && !slices.ContainsFunc(m.Files, func(f File) bool { return f.Name == one.Name() }) {
			return fmt.Errorf("%s is in the folder of the backup and does not belong to it: move it away", one.Name())
		}
	}
	return nil
}

// roundsMax is how often a restore looks whether all is there, and writes what is not.
const roundsMax = 5

// Restore writes a backup into the cluster, once all of it has been checked. The range must hold nothing else, unless
// replace says that it is to be emptied before. What an interrupted restore has written is not written again. In the end
// all is read back, as a deletion whose answer was lost may take effect late.
//
// Nobody else should write to the range meanwhile.
func (j *Job) Restore(ctx context.Context, replace bool) (Manifest, error) {
	m, err := Verify(j.Dir)
	if err == nil && replace && j.isOtherCluster(m) && !j.ClusterNamed {
		err = fmt.Errorf("the backup is of cluster %d, and replace would delete data of cluster %d: if that is meant, add -cluster=%[2]d",
			m.Cluster, j.Cluster)
	}
	if err == nil && replace {
		err = j.empty(ctx, m)
	}
	for range roundsMax {
		if err != nil {
			return m, err
		}
		var from int64
		if from, err = j.there(ctx, m); err != nil || from == m.Pairs {
			return m, err
		}
		err = j.write(ctx, m, from)
	}
	return m, errors.Join(err, errors.New("what was restored is gone again: somebody deletes keys of this range. Have that end first"))
}

// write writes all pairs but the first ones.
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

// empty deletes what is in the range. Each step forwards shows that the cluster answers, so patience begins anew.
func (j *Job) empty(ctx context.Context, m Manifest) error {
	for next, further := m.From, true; further; {
		if err := j.insist(ctx, func() error {
			done, _, err := j.Client.DeleteRange(next, m.To)
			if further = err != nil && bytes.Compare(done, next) > 0; further {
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

// there returns how many pairs, from the first one on, are in the cluster already. It fails if the cluster has anything in
// the range that the backup does not have.
func (j *Job) there(ctx context.Context, m Manifest) (int64, error) {
	c := &cursor{job: j, ctx: ctx, next: m.From, to: m.To}
	var count, prefix int64
	gap := false
	for _, f := range m.Files {
		err := f.read(j.Dir, func(p pair) error {
			has, err := c.peek()
			switch {
			case err != nil:
				return err
			case has == nil:
				return errFound // the cluster has no more
			case bytes.Compare(has.GetKey(), p.Key) > 0:
				gap = true
			case !bytes.Equal(has.GetKey(), p.Key) || !bytes.Equal(has.GetValue(), p.Value):
				return occupied(m, has.GetKey())
			default:
				c.pairs = c.pairs[1:]
			}
			if count++; !gap {
				prefix = count
			}
			return nil
		})
		if errors.Is(err, errFound) {
			return prefix, nil
		}
		if err != nil {
			return 0, err
		}
	}
	has, err := c.peek()
	if err == nil && has != nil {
		err = occupied(m, has.GetKey())
	}
	return prefix, err
}

func occupied(m Manifest, key []byte) error {
	return fmt.Errorf("the cluster holds something else in the range of the backup, %s, such as key %s: say replace to delete all that "+
		"is there, or restore into an empty cluster", rangeText(m.From, m.To), region.FormatKey(key))
}

// cursor reads what the cluster holds, pair by pair.
type cursor struct {
	job      *Job
	ctx      context.Context
	pairs    []*kvrpcpb.KvPair
	next, to []byte
	last     bool
}

// peek returns the next pair, or nil.
func (c *cursor) peek() (*kvrpcpb.KvPair, error) {
	for len(c.pairs) == 0 && !c.last {
		var err error
		if c.pairs, c.next, c.last, err = c.job.read(c.ctx, c.next, c.to); err != nil {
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

// batchBytesMax leaves others room between two batches.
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

// flush writes all of it. That a batch may be written twice changes nothing.
func (b *batch) flush() error {
	for rest := b.pairs; len(rest) > 0; {
		if err := b.job.insist(b.ctx, func() error {
			n, err := b.job.Client.BatchPutPart(rest)
			rest = rest[n:]
			return err
		}); err != nil {
			return err
		}
	}
	b.done.add(Total{int64(len(b.pairs)), b.bytes})
	if len(b.pairs) > 0 {
		b.job.tell(b.done, b.pairs[len(b.pairs)-1].GetKey())
	}
	b.pairs, b.bytes = b.pairs[:0], 0
	return nil
}
