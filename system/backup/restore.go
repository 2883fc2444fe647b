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
	var total, seen Total
	for _, f := range m.Files {
		err := f.read(dir, func(p pair) error {
			if bytes.Compare(p.Key, last) <= 0 || !region.InRange(p.Key, m.From, m.To) {
				return &corruptionError{
					text: fmt.Sprintf("key %s is out of order or outside the range", region.FormatKey(p.Key)),
				}
			}
			last = p.Key
			seen.add(Total{Pairs: 1, Bytes: p.bytes()})
			return visit(seen, p.Key)
		})
		if err != nil {
			return m, err
		}
		total.add(f.Total)
	}
	if total != m.Total {
		return m, fmt.Errorf(
			"the files in %s contain %d pairs, but the manifest lists %d; use another copy of the backup",
			dir, total.Pairs, m.Pairs)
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

// restoreRoundsMax is the number of times that a restore checks the cluster and writes the missing
// pairs.
const restoreRoundsMax = 5

// Restore verifies the backup in j.Dir and writes it to the cluster. The key range must contain no
// other data, unless replace is true, in which case the existing data is deleted first. Pairs
// written by an interrupted restore are skipped. Finally, Restore reads the range back, since a
// deletion whose response was lost may take effect late.
//
// Restore overwrites nothing, and fails if it finds another client's write in the range.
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

	mayDeleteLate := false
	if replace {
		if j.isOtherCluster(m) && !j.ClusterNamed {
			return m, fmt.Errorf("the backup is from cluster %d, and replace would delete data in cluster %d; "+
				"to confirm, add -cluster=%[2]d", m.Cluster, j.Cluster)
		}
		if mayDeleteLate, err = j.clearRange(ctx, m); err != nil {
			return m, err
		}
	}

	// Every write is followed by a comparison, so success means that the cluster had all pairs.
	for writes := 0; ; writes++ {
		restored, err := j.restoredPrefix(ctx, m)
		if err != nil || restored == m.Pairs {
			return m, err
		}
		// Writing again would undo another client's deletion.
		if writes == restoreRoundsMax || (writes > 0 && !mayDeleteLate) {
			return m, errors.New("another client has deleted restored keys; stop it, and repeat the restore")
		}
		if err := j.write(ctx, m, restored); err != nil {
			return m, err
		}
	}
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
	var seen Total // the pairs that were skipped, written or added to the batch
	for _, f := range m.Files {
		if seen.Pairs+f.Pairs <= skip {
			seen.add(f.Total)
			continue
		}
		err := f.read(j.Dir, func(p pair) error {
			tooLarge := len(batch) > 0 && batchBytes+p.bytes() > batchBytesMax
			if len(batch) == region.BatchKeysMax || tooLarge {
				if err := j.writeBatch(ctx, batch, m.To, seen); err != nil {
					return err
				}
				batch = batch[:0]
				batchBytes = 0
			}
			seen.add(Total{Pairs: 1, Bytes: p.bytes()})
			if seen.Pairs > skip {
				batch = append(batch, &kvrpcpb.KvPair{Key: p.Key, Value: p.Value})
				batchBytes += p.bytes()
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return j.writeBatch(ctx, batch, m.To, seen)
}

// rawClient is the Client of a raw cluster.
type rawClient interface {
	PutMissingPart(pairs []*kvrpcpb.KvPair) (done int, err error)
}

// writeBatch writes those pairs whose keys are absent, and then reports the total as progress. Retries
// are safe because the write is idempotent. The backup's range ends at the key to.
func (j *Job) writeBatch(ctx context.Context, pairs []*kvrpcpb.KvPair, to []byte, total Total) error {
	if len(pairs) == 0 {
		return nil
	}
	for rest := pairs; len(rest) > 0; {
		err := j.retry(ctx, rest[0].GetKey(), to, func() error {
			if txn, ok := j.Client.(*kvclient.TxnClient); ok {
				rest = nil
				return txn.PutMissing(pairs) // the next comparison reports another client's value
			}
			n, err := j.Client.(rawClient).PutMissingPart(rest)
			rest = rest[n:]
			return err
		})
		if err != nil {
			return err
		}
	}
	j.report(j.Progress, total, pairs[len(pairs)-1].GetKey())
	return nil
}

// clearRange deletes all keys in the backup's range. Any progress resets the retry timeout. mayDeleteLate
// is set if an attempt may still take effect.
func (j *Job) clearRange(ctx context.Context, m Manifest) (mayDeleteLate bool, err error) {
	j.beginPhase(PhaseDelete, Total{})
	for next, progressed := m.From, true; progressed; {
		err := j.retry(ctx, next, m.To, func() error {
			done, _, err := j.Client.DeleteRange(next, m.To)
			_, isTxn := j.Client.(*kvclient.TxnClient) // which repeats lost calls by itself
			mayDeleteLate = mayDeleteLate || err != nil || isTxn
			// After a partial deletion, start a new retry loop for the rest of the range.
			progressed = err != nil && bytes.Compare(done, next) > 0
			if progressed {
				next = done
				return nil
			}
			return err
		})
		if err != nil {
			return mayDeleteLate, err
		}
	}
	return mayDeleteLate, nil
}

// restoredPrefix returns how many of the backup's leading pairs the cluster already contains. It
// returns an error if the range contains data that is not in the backup. A key whose value differs
// from the backup counts as such data.
func (j *Job) restoredPrefix(ctx context.Context, m Manifest) (prefix int64, err error) {
	j.beginPhase(PhaseCompare, m.Total)
	var seen Total
	var page []*kvrpcpb.KvPair // the cluster's next pairs
	next := m.From
	last := false
	// gap is set once a pair of the backup is missing. The comparison still continues, to find
	// foreign data.
	gap := false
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
				gap = true
			case !bytes.Equal(page[0].GetKey(), p.Key) || !bytes.Equal(page[0].GetValue(), p.Value):
				return rangeNotEmptyError(m, page[0].GetKey())
			default:
				page = page[1:]
			}
			if !gap {
				prefix++
			}
			seen.add(Total{Pairs: 1, Bytes: p.bytes()})
			j.report(j.CheckProgress, seen, p.Key)
			return nil
		})
		if errors.Is(err, errStopIteration) {
			return prefix, nil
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
	return prefix, nil
}

func rangeNotEmptyError(m Manifest, key []byte) error {
	return fmt.Errorf("the cluster contains other data in the backup's range (%s), such as key %s; "+
		"specify replace to delete all keys in the range, or restore into an empty cluster",
		formatRange(m.From, m.To), region.FormatKey(key))
}
