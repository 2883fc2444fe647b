package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
)

// errStopIteration stops an iteration early.
var errStopIteration = errors.New("stop iteration")

// Verify reads the whole backup in dir and returns its manifest. It returns an error if the backup
// is unfinished or corrupt.
func Verify(dir string) (Manifest, error) {
	return verify(dir, func(Total, pair) error { return nil })
}

// verify implements Verify. It calls visit with the running total and each pair, and
// stops if visit returns an error. Keys must be strictly increasing across all files and within the
// manifest's range, and the files' totals must add up to the manifest's.
func verify(dir string, visit func(Total, pair) error) (Manifest, error) {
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
			return visit(seen, p)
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
// Pairs written by an interrupted restore are skipped. Finally, Restore compares the range with the backup.
//
// Restore writes no key twice, and fails if it finds another client's write or deletion in the range.
func (j *Job) Restore(ctx context.Context, replace bool) (Manifest, error) {
	m, err := Read(j.Dir)
	if err != nil {
		return m, err
	}
	j.beginPhase(PhaseVerify, m.Total)
	var checksum uint64
	m, err = verify(j.Dir, func(seen Total, p pair) error {
		if _, isTxn := j.Client.(*kvclient.TxnClient); isTxn && len(p.Key) > mvcc.KeySizeMax {
			return fmt.Errorf("the backup has a key of %d B, but a transactional cluster allows %d B; "+
				"restore it into a cluster with -api=raw", len(p.Key), mvcc.KeySizeMax)
		}
		checksum += region.PairChecksum(p.Key, p.Value)
		j.report(j.CheckProgress, seen, p.Key)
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

	j.beginPhase(PhaseCompare, m.Total)
	text, _ := os.ReadFile(j.Journal)
	written, _ := strconv.ParseInt(string(text), 10, 64) // 0 without a journal
	restored, err := j.restoredPrefix(ctx, m, written)
	if err == nil && restored < m.Pairs {
		if err = j.write(ctx, m, restored); err == nil {
			err = j.compare(ctx, m, checksum)
		}
	}
	if err == nil {
		_ = os.Remove(j.Journal)
	}
	return m, err
}

// compare returns an error unless the range holds exactly the backup, whose pairs have the given checksum.
// It reads the range back only if the stores cannot confirm that checksum.
func (j *Job) compare(ctx context.Context, m Manifest, checksum uint64) error {
	j.beginPhase(PhaseCompare, m.Total)
	if raw, isRaw := j.Client.(*kvclient.Client); isRaw {
		if found, err := raw.Checksum(m.From, m.To, ctx.Err); err == nil && found == checksum {
			return nil
		}
	}
	_, err := j.restoredPrefix(ctx, m, m.Pairs)
	return err
}

// restoredPrefix returns how many of the backup's leading pairs the cluster already contains. It
// returns an error if the range contains data that is not in the backup. A key whose value differs
// from the backup counts as such data. It also fails if a pair is missing before one that
// exists, or among the given number of written pairs.
func (j *Job) restoredPrefix(ctx context.Context, m Manifest, written int64) (prefix int64, err error) {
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
