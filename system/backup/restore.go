package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
)

// errStopIteration stops an iteration early.
var errStopIteration = errors.New("stop iteration")

// Verify reads the whole backup in dir and returns its manifest. It returns an error if the backup
// is unfinished or corrupt.
func Verify(dir string) (Manifest, error) {
	return verify(dir, func(Total, []byte) error { return nil })
}

// verify implements Verify. It calls visit with the running total and the key of each pair, and
// stops if visit returns an error. Keys must be strictly increasing across all files and within the
// manifest's range, and the files' totals must add up to the manifest's.
func verify(dir string, visit func(Total, []byte) error) (Manifest, error) {
	m, err := Read(dir)
	if err != nil {
		return m, err
	}
	if m.Unfinished {
		return m, fmt.Errorf("the backup in %s is unfinished; run the backup again with the same range to resume it",
			dir)
	}
	if err := m.checkUnlistedFiles(dir); err != nil {
		return m, err
	}

	var last []byte
	var seen Total
	for _, f := range m.Files {
		err := f.read(dir, func(p pair) error {
			if bytes.Compare(p.Key, last) <= 0 || !region.InRange(p.Key, m.From, m.To) {
				return &corruptionError{
					text: fmt.Sprintf("key %s is out of order or outside the range", region.FormatKey(p.Key)),
				}
			}
			last = append(last[:0], p.Key...)
			seen.add(Total{Pairs: 1, Bytes: p.bytes()})
			return visit(seen, p.Key)
		})
		if err != nil {
			return m, err
		}
	}
	if seen != m.Total {
		return m, fmt.Errorf(
			"the files in %s contain %d pairs, but the manifest lists %d; use another copy of the backup",
			dir, seen.Pairs, m.Pairs)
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
		listed := slices.ContainsFunc(m.Files, func(f File) bool { return f.Name == entry.Name() })
		if entry.Name() != manifestFile && !listed {
			return fmt.Errorf("unexpected file %s in the backup directory; move it elsewhere", entry.Name())
		}
	}
	return nil
}

// Restore verifies the backup in j.Dir and writes it to the cluster, in key order. The key range must
// contain no other data, unless replace is true, in which case the existing data is deleted first.
// Pairs written by an interrupted restore are skipped. Finally, Restore reads the range back.
//
// Restore writes no key twice, and fails if it finds another client's write or deletion in the range.
func (j *Job) Restore(ctx context.Context, replace bool) (Manifest, error) {
	m, err := Read(j.Dir)
	if err != nil {
		return m, err
	}
	j.beginPhase(PhaseVerify, m.Total)
	m, err = verify(j.Dir, func(seen Total, at []byte) error {
		if _, isTxn := j.Client.(*kvclient.TxnClient); isTxn && len(at) > mvcc.KeySizeMax {
			return fmt.Errorf("the backup has a key of %d B, but a transactional cluster allows %d B; "+
				"restore it into a cluster with -api=raw", len(at), mvcc.KeySizeMax)
		}
		j.report(j.CheckProgress, seen, at)
		return ctx.Err()
	})
	if err != nil {
		return m, err
	}

	if replace {
		if j.isOtherCluster(m) && !j.ClusterNamed {
			return m, fmt.Errorf("the backup is from cluster %d, and replace would delete data in cluster %d; "+
				"to confirm, add -cluster=%[2]d", m.Cluster, j.Cluster)
		}
		_ = os.Remove(j.Journal)
		if err := j.clearRange(ctx, m); err != nil {
			return m, err
		}
	}

	text, _ := os.ReadFile(j.Journal)
	written, _ := strconv.ParseInt(string(text), 10, 64) // 0 without a journal
	restored, err := j.restoredPrefix(ctx, m, written)
	if err == nil && restored < m.Pairs {
		if err = j.write(ctx, m, restored); err == nil {
			_, err = j.restoredPrefix(ctx, m, m.Pairs)
		}
	}
	if err == nil {
		_ = os.Remove(j.Journal)
	}
	return m, err
}

// batchBytesMax keeps batches small, so that other clients' requests can run between them.
const batchBytesMax = region.BatchBytesMax / 4

// write writes the backup's pairs to the cluster, skipping the given number of leading pairs. A
// batch has at most region.BatchKeysMax pairs and batchBytesMax bytes, unless a single pair is
// larger.
func (j *Job) write(ctx context.Context, m Manifest, skip int64) error {
	j.beginPhase(PhaseWrite, m.Total)
	var batch []*kvrpcpb.KvPair
	var batchBytes int64
	var written Total // including the skipped pairs
	for _, f := range m.Files {
		if written.Pairs+f.Pairs <= skip {
			written.add(f.Total)
			continue
		}
		err := f.read(j.Dir, func(p pair) error {
			tooLarge := len(batch) > 0 && batchBytes+p.bytes() > batchBytesMax
			if len(batch) == region.BatchKeysMax || tooLarge {
				if err := j.writeBatch(ctx, batch, m.To, &written); err != nil {
					return err
				}
				batch = batch[:0]
				batchBytes = 0
			}
			if written.Pairs < skip {
				written.add(Total{Pairs: 1, Bytes: p.bytes()})
				return nil
			}
			batch = append(batch, &kvrpcpb.KvPair{Key: bytes.Clone(p.Key), Value: bytes.Clone(p.Value)})
			batchBytes += p.bytes()
			return nil
		})
		if err != nil {
			return err
		}
	}
	return j.writeBatch(ctx, batch, m.To, &written)
}

// writeBatch writes those pairs whose keys are absent, one region at a time, and adds them all to
// written. The backup's range ends at the key to.
func (j *Job) writeBatch(ctx context.Context, pairs []*kvrpcpb.KvPair, to []byte, written *Total) error {
	for done := 0; len(pairs) > 0; pairs = pairs[done:] {
		part := j.Client.Part(pairs[0].GetKey(), to)
		err := j.writeOnce(ctx, part, true /* fills */, func() (err error) {
			isInPart := func(p *kvrpcpb.KvPair) bool { return region.InRange(p.GetKey(), part.From, part.To) }
			done, err = j.Client.PutMissingPart(xslices.Filter(pairs, isInPart))
			return err
		})
		if err != nil {
			return err
		}
		size := xslices.Sum(pairs[:done], func(p *kvrpcpb.KvPair) int { return len(p.GetKey()) + len(p.GetValue()) })
		written.add(Total{Pairs: int64(done), Bytes: int64(size)})
		_ = os.WriteFile(j.Journal, strconv.AppendInt(nil, written.Pairs, 10), 0o600)
		j.report(j.Progress, *written, pairs[done-1].GetKey())
	}
	return nil
}

// clearRange deletes all keys in the backup's range.
func (j *Job) clearRange(ctx context.Context, m Manifest) error {
	j.beginPhase(PhaseDelete, Total{})
	for part := j.Client.Part(m.From, m.To); ; part = j.Client.Part(part.To, m.To) {
		if err := j.writeOnce(ctx, part, false /* fills */, part.Delete); err != nil || bytes.Equal(part.To, m.To) {
			return err
		}
	}
}

// errUnsettled indicates that a restore can neither repeat a write nor count it as done.
var errUnsettled = errors.New("a write had no response, and repeating it might undo another client's change; " +
	"stop all other clients, and repeat the restore")

// writeOnce lets write change a part exactly once. The part then has keys if fills is set, and
// otherwise none.
//
// A second effect could undo what another client has done since the first. After a write without a
// response, a fence therefore keeps it from taking effect later, and the write is repeated only if the
// region has applied no write at all.
func (j *Job) writeOnce(ctx context.Context, part *kvclient.Part, fills bool, write func() error) error {
	return j.retry(ctx, part.From, part.To, func() error {
		isEmpty, err := part.Mark()
		if err == nil && (fills || !isEmpty) {
			err = write()
		}
		if !errors.Is(err, kvclient.ErrOutcomeUnknown) {
			return err
		}
		var unwritten bool
		var found []*kvrpcpb.KvPair
		checkErr := j.retry(ctx, part.From, part.To, func() (err error) {
			if unwritten, err = part.Fence(); err == nil && !unwritten {
				found, _, err = j.Client.Scan(part.From, part.To, 1)
			}
			return err
		})
		switch {
		case checkErr == nil && unwritten:
			return err
		case checkErr == nil && (len(found) > 0) == fills:
			return nil
		}
		return fmt.Errorf("%w (%w)", errUnsettled, cmp.Or(checkErr, err))
	})
}

// restoredPrefix returns how many of the backup's leading pairs the cluster already contains. It
// returns an error if the range contains data that is not in the backup. A key whose value differs
// from the backup counts as such data. It also fails if a pair is missing before one that
// exists, or among the given number of written pairs.
func (j *Job) restoredPrefix(ctx context.Context, m Manifest, written int64) (prefix int64, err error) {
	j.beginPhase(PhaseCompare, m.Total)
	var seen Total
	var page []*kvrpcpb.KvPair // the cluster's next pairs
	next := m.From
	last := false
	// fill leaves the page empty only if the cluster has no more keys.
	fill := func() (err error) {
		for len(page) == 0 && !last {
			page, next, last, err = j.readPage(ctx, next, m.To)
			if err != nil {
				return err
			}
		}
		return nil
	}
	for _, f := range m.Files {
		err := f.read(j.Dir, func(p pair) error {
			if err := fill(); err != nil {
				return err
			}
			switch {
			case len(page) == 0:
				return errStopIteration // all remaining pairs are missing
			case bytes.Compare(page[0].GetKey(), p.Key) > 0:
				// The pair is missing. The comparison continues, to find other data.
			case !bytes.Equal(page[0].GetKey(), p.Key) || !bytes.Equal(page[0].GetValue(), p.Value):
				return rangeNotEmptyError(m, page[0].GetKey())
			default:
				page = page[1:]
				prefix++
				written = max(written, seen.Pairs+1) // a restore writes in key order
			}
			seen.add(Total{Pairs: 1, Bytes: p.bytes()})
			j.report(j.CheckProgress, seen, p.Key)
			return nil
		})
		if errors.Is(err, errStopIteration) {
			break
		}
		if err != nil {
			return 0, err
		}
	}

	// Any key that remains sorts after the backup's last key.
	if err := fill(); err != nil {
		return prefix, err
	}
	if len(page) > 0 {
		return prefix, rangeNotEmptyError(m, page[0].GetKey())
	}
	if prefix < written {
		return prefix, fmt.Errorf("another client has deleted restored keys (%d of the first %d); "+
			"stop it, and specify replace to delete all keys in the range and start over", written-prefix, written)
	}
	return prefix, nil
}

func rangeNotEmptyError(m Manifest, key []byte) error {
	return fmt.Errorf("the cluster contains other data in the backup's range (%s), such as key %s; "+
		"specify replace to delete all keys in the range, or restore into an empty cluster",
		formatRange(m.From, m.To), region.FormatKey(key))
}
