package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ordeal/internal/dirlock"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// Backup writes the key-value pairs in [from, to), as of one instant, to j.Dir, which must be empty or
// missing, or hold an interrupted backup of the same range and cluster. It fails at once if another
// backup is writing to that directory.
//
// If j.Client is a *kvclient.TxnClient, Backup resumes such a backup at the manifest's timestamp, and
// fails if there is none or garbage collection has passed it. Otherwise it starts over.
func (j *Job) Backup(ctx context.Context, from, to []byte) (Manifest, error) {
	if err := region.CheckRange(from, to); err != nil {
		return Manifest{}, err
	}
	if err := os.MkdirAll(j.Dir, 0o700); err != nil {
		return Manifest{}, err
	}
	release, err := dirlock.Lock(j.Dir)
	if err != nil {
		return Manifest{}, fmt.Errorf("%w; use another directory", err)
	}
	defer release()
	m, err := j.begin(from, to)
	if err != nil {
		return m, err
	}

	txn, isTxn := j.Client.(*kvclient.TxnClient)
	if !isTxn {
		return j.backUpRaw(ctx, j.Client.(*kvclient.Client), m)
	}
	snapshot, err := j.openSnapshot(txn, m)
	if err != nil {
		return m, err
	}
	pinned := *j
	pinned.Client = snapshot
	m, err = pinned.writeFiles(ctx, m)
	if err != nil {
		return m, err // the barrier remains, so that the backup can be resumed
	}
	_ = snapshot.setBarrier(0) // if this fails, the barrier expires
	return m, nil
}

// cutsMax is the number of cuts that a backup may lose before it fails.
const cutsMax = 20

// backUpRaw replaces the files of the unfinished backup m by those of a new cut.
func (j *Job) backUpRaw(ctx context.Context, client *kvclient.Client, m Manifest) (_ Manifest, err error) {
	for range cutsMax {
		if m, err = j.startOver(m); err != nil {
			return m, err
		}
		var c *cut
		err = j.retry(ctx, m.From, m.To, func() (err error) {
			m.Began = j.Now().UTC()
			c, err = newCut(j.Proc, client, m.From, m.To)
			return err
		})
		if err != nil {
			return m, err
		}
		pinned := *j
		pinned.Client = c
		m, err = pinned.writeFiles(ctx, m)
		j.lastProgress = pinned.lastProgress
		c.close()
		if !errors.Is(err, errCutLost) {
			break
		}
	}
	return m, err
}

// startOver removes the files of the unfinished raw backup m, and returns its new manifest.
func (j *Job) startOver(m Manifest) (Manifest, error) {
	m.Version, m.Consistency = version, rawConsistency
	m.Files, m.Total, m.Next = nil, Total{}, m.From
	if err := m.write(j.Dir); err != nil {
		return m, err
	}
	return m, errors.Join(removeFiles(j.Dir, dataSuffix), removeFiles(j.Dir, linesSuffix))
}

// writeFiles writes the files that m lacks, and returns the updated manifest.
func (j *Job) writeFiles(ctx context.Context, m Manifest) (Manifest, error) {
	j.beginPhase(PhaseBackUp, Total{})
	for m.Unfinished {
		// The manifest lists a file only once that file is durable, so a crash loses at most one
		// file.
		if err := j.writeNextFile(ctx, &m); err != nil {
			return m, err
		}
		if err := m.write(j.Dir); err != nil {
			return m, err
		}
	}
	return m, nil
}

// begin prepares the directory and returns the manifest from which to continue.
func (j *Job) begin(from, to []byte) (Manifest, error) {
	fresh := Manifest{
		Kind:        kind,
		Version:     version,
		Consistency: rawConsistency,
		From:        from,
		To:          to,
		Began:       j.Now().UTC(),
		Unfinished:  true,
		Next:        from,
		Cluster:     j.Cluster,
	}

	m, err := Read(j.Dir)
	switch {
	case errors.Is(err, ErrNotFound):
		found, err := os.ReadDir(j.Dir)
		if err != nil {
			return fresh, err
		}
		// A crash may have interrupted the first write of the manifest.
		found = slices.DeleteFunc(found, func(e os.DirEntry) bool { return e.Name() == manifestFile+tempSuffix })
		if len(found) > 0 {
			return fresh, fmt.Errorf("%s is not empty (it contains %s); use an empty or new directory",
				j.Dir, found[0].Name())
		}
		_ = os.Chmod(j.Dir, 0o700) // it may be a mount point; the files are private in any case
		if txn, ok := j.Client.(*kvclient.TxnClient); ok {
			fresh.Consistency = txnConsistency
			fresh.Timestamp, err = txn.Client().Timestamp()
			if err != nil {
				return fresh, err
			}
		}
		return fresh, fresh.write(j.Dir)
	case err != nil:
		return m, err
	case !m.Unfinished:
		return m, fmt.Errorf("%s already contains a backup from %s; use another directory",
			j.Dir, m.Ended.Format(time.DateTime))
	case j.isOtherCluster(m):
		return m, fmt.Errorf("%s contains an unfinished backup of cluster %d, not %d; "+
			"resume it on that cluster or use another directory", j.Dir, m.Cluster, j.Cluster)
	case !bytes.Equal(m.From, from) || !bytes.Equal(m.To, to):
		return m, fmt.Errorf("%s contains an unfinished backup of another range, %s; "+
			"specify that range or use another directory", j.Dir, formatRange(m.From, m.To))
	}
	return m, removeFiles(j.Dir, tempSuffix)
}

// isOtherCluster reports whether m describes a backup of a cluster other than the job's.
func (j *Job) isOtherCluster(m Manifest) bool { return m.Cluster != 0 && m.Cluster != j.Cluster }

// tempSuffix ends the name of a file until it is complete.
const tempSuffix = ".new"

// removeFiles removes those files of an interrupted backup whose names have a suffix.
func removeFiles(dir, suffix string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), suffix) {
			err = errors.Join(err, os.Remove(filepath.Join(dir, e.Name())))
		}
	}
	return err
}

// formatRange formats a key range for messages.
func formatRange(from, to []byte) string {
	begin, end := "the beginning", "the end"
	if len(from) > 0 {
		begin = region.FormatKey(from)
	}
	if len(to) > 0 {
		end = region.FormatKey(to)
	}
	return begin + " to " + end
}

// writeNextFile writes the next file and adds it to m. It changes m only in memory, and only on
// success. A file ends with the page that reaches the size limit. After the last page, m is marked
// as finished.
func (j *Job) writeNextFile(ctx context.Context, m *Manifest) (err error) {
	w, err := newFileWriter(j.Dir, len(m.Files))
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			w.abort()
		}
	}()

	limit := cmp.Or(j.FileBytesMax, fileBytesMax)
	next := m.Next
	last := false
	for !last && w.file.Bytes < limit {
		var pairs []*kvrpcpb.KvPair
		pairs, next, last, err = j.readPage(ctx, next, m.To)
		if err != nil {
			return err
		}
		if err := w.write(pairs); err != nil {
			return err
		}
		total := m.Total
		total.add(w.file.Total)
		j.report(j.Progress, total, next)
	}

	f, err := w.finish()
	if err != nil {
		return err
	}
	m.Version, m.Files = version, append(m.Files, f)
	m.add(f.Total)
	m.Next = next
	if last {
		m.Unfinished = false
		m.Next = nil
		m.Ended = j.Now().UTC()
	}
	return nil
}

const (
	// barrierTTL is the TTL of a backup's GC barrier. It bounds how long an interrupted backup
	// holds up garbage collection, and so how long it is sure to be resumable.
	barrierTTL = 10 * time.Minute
	// barrierRenewInterval is the interval at which a running backup renews its barrier.
	barrierRenewInterval = time.Minute
)

// snapshot is a Client that scans a transactional cluster at one timestamp, and protects the
// versions of that timestamp with a GC barrier.
type snapshot struct {
	*kvclient.TxnClient
	proc      world.Proc
	timestamp uint64
	// renewed is the time at which the barrier was last set.
	renewed world.Time
}

// openSnapshot returns the snapshot of the unfinished backup m. It fails if m has no timestamp, or
// if the versions of that timestamp may have been collected.
func (j *Job) openSnapshot(c *kvclient.TxnClient, m Manifest) (*snapshot, error) {
	const remedy = "delete the directory or use another one, and start a new backup"
	if m.Timestamp == 0 {
		return nil, fmt.Errorf("cannot resume the backup in %s: it has no timestamp, "+
			"because an older program began it; %s", j.Dir, remedy)
	}
	s := &snapshot{TxnClient: c.At(m.Timestamp), proc: j.Proc, timestamp: m.Timestamp}
	if err := s.setBarrier(barrierTTL); err != nil {
		points, _ := c.Client().SafePoints(nil, nil) // if this fails too, report the first error
		if safePoint := points.GetTxnSafePoint(); safePoint > m.Timestamp {
			return nil, fmt.Errorf("cannot resume the backup in %s: garbage collection has passed its "+
				"timestamp %d (safe point: %d); %s", j.Dir, m.Timestamp, safePoint, remedy)
		}
		return nil, err
	}
	return s, nil
}

// setBarrier sets the snapshot's barrier, or deletes it if ttl is 0.
func (s *snapshot) setBarrier(ttl time.Duration) error {
	s.renewed = s.proc.Now()
	_, err := s.Client().SafePoints(nil, &pdpb.GCBarrierInfo{
		BarrierId:  fmt.Sprintf("backup %d", s.timestamp),
		BarrierTs:  s.timestamp,
		TtlSeconds: int64(ttl / time.Second),
	})
	return err
}

// ScanPart implements Client.
func (s *snapshot) ScanPart(start, end []byte, limit int) (pairs []*kvrpcpb.KvPair, next []byte, last bool, err error) {
	if s.proc.Now().Sub(s.renewed) > barrierRenewInterval {
		// A failure is retried at the next renewal. If the barrier expires and versions are
		// collected meanwhile, the stores reject the scans.
		_ = s.setBarrier(barrierTTL)
	}
	return s.TxnClient.ScanPart(start, end, limit)
}
