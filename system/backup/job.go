package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// fileBytesMax is the default approximate size of a file, in bytes of keys and values. An
	// interrupted job resumes at the first incomplete file.
	fileBytesMax = 256 << 20
	// retryTimeout is how long a backup or restore retries without progress before it fails.
	retryTimeout = time.Minute
	// retryDelay is the delay between two attempts, each of which includes the client's own
	// retries.
	retryDelay = 100 * time.Millisecond
	// progressInterval is the interval between progress reports.
	progressInterval = 2 * time.Second
)

// Client is the subset of the methods of kvclient.Client and kvclient.TxnClient that backup and
// restore use.
type Client interface {
	// ScanPart returns one page of at most limit pairs from [start, end). Unless last is set, the
	// scan continues at next, even if the page is empty.
	ScanPart(start, end []byte, limit int) (pairs []*kvrpcpb.KvPair, next []byte, last bool, err error)
	// Scan returns the first pairs in [start, end), up to limit.
	Scan(start, end []byte, limit int) ([]*kvrpcpb.KvPair, []*ordealpb.ServedAt, error)
	// Part returns the beginning of [from, to).
	Part(from, to []byte) *kvclient.Part
	// PutMissingPart writes the absent keys of a prefix of pairs, and returns its length.
	PutMissingPart(pairs []*kvrpcpb.KvPair) (done int, err error)
}

// Phase names a part of a job.
type Phase string

// These are the phases. A backup has only PhaseBackUp. A restore has PhaseCompare before and
// after PhaseWrite.
const (
	// PhaseBackUp scans the cluster and writes the data files. Its total is unknown.
	PhaseBackUp Phase = "backing up"
	// PhaseVerify reads all files before a restore changes anything.
	PhaseVerify Phase = "verifying the backup"
	// PhaseDelete clears the backup's range. Only a restore with replace has it.
	PhaseDelete Phase = "deleting the range"
	// PhaseCompare finds out how much of the backup the cluster already has.
	PhaseCompare Phase = "comparing the cluster with the backup"
	// PhaseWrite writes the pairs from the first missing one on.
	PhaseWrite Phase = "restoring"
)

// Stall describes a job whose attempts to access the cluster are failing.
type Stall struct {
	// From is the key at which the job is stalled.
	From []byte
	// To is the end of the job's range, or empty if it has no end. The job cannot finish without
	// all regions in [From, To).
	To []byte
	// Duration is the time since the job last made progress.
	Duration time.Duration
	// Err is the error of the last attempt.
	Err error
}

// ErrStalled indicates that a job made no progress for a minute. Running it again resumes it.
var ErrStalled = fmt.Errorf("no progress for %v", retryTimeout)

// Job is a backup or a restore. It must be used only from the function that runs Proc.
type Job struct {
	// Proc provides the clock for retries and progress reports.
	Proc world.Proc
	// Client is a *kvclient.Client or a *kvclient.TxnClient. The job retries its errors, except for kvclient.ErrInvalid.
	Client Client
	// Cluster is the ID of Client's cluster.
	Cluster uint64
	// ClusterNamed indicates that the user selected the cluster explicitly by that ID. Only then
	// may a restore replace data with a backup of another cluster.
	ClusterNamed bool
	// Dir is the backup directory.
	Dir string
	// Journal is the file in which a restore counts the pairs that it has written, until it succeeds.
	// The name must be specific to the backup and the cluster. If that file cannot be written, a resumed
	// restore does not notice a deletion of only the last restored keys.
	Journal string
	// Progress, if not nil, is called periodically with the totals copied so far and the current
	// key.
	Progress func(Total, []byte)
	// CheckProgress is like Progress, for PhaseVerify and PhaseCompare, which copy nothing.
	CheckProgress func(Total, []byte)
	// OnPhase, if not nil, is called when a phase begins, with the total at which that phase is
	// complete, or with zero if the total is unknown.
	OnPhase func(phase Phase, total Total)
	// OnRetry, if not nil, is called after each failed attempt to access the cluster. If it returns
	// an error, the job stops with that error.
	OnRetry func(Stall) error
	// Now returns the wall-clock time, which the manifest records for information only.
	Now func() time.Time
	// FileBytesMax is the approximate size of a file, in bytes of keys and values. Zero means 256
	// MiB.
	FileBytesMax int64
	// ImportBytesMax limits the keys and values that a restore ingests at once. Zero means 48 MiB.
	ImportBytesMax int64

	// lastProgress is the time of the last progress report.
	lastProgress world.Time
}

// report calls progress, unless it is nil or the last report was less than progressInterval ago.
func (j *Job) report(progress func(Total, []byte), t Total, at []byte) {
	if progress == nil {
		return
	}
	if now := j.Proc.Now(); now.Sub(j.lastProgress) >= progressInterval {
		j.lastProgress = now
		progress(t, at)
	}
}

func (j *Job) beginPhase(phase Phase, total Total) {
	if j.OnPhase != nil {
		j.OnPhase(phase, total)
	}
}

// retry calls f until it succeeds, fails for good, ctx is done, OnRetry returns an error, or
// the retry timeout expires. f must be idempotent. The keys are Stall.From and Stall.To.
func (j *Job) retry(ctx context.Context, from, to []byte, f func() error) error {
	began := j.Proc.Now()
	for {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		err := f()
		if err == nil || errors.Is(err, kvclient.ErrInvalid) || errors.Is(err, kvclient.ErrOlderBuild) ||
			errors.Is(err, errCutLost) || errors.Is(err, errUnsettled) {
			return err
		}
		if j.OnRetry != nil {
			stall := Stall{From: from, To: to, Duration: j.Proc.Now().Sub(began), Err: err}
			if err := j.OnRetry(stall); err != nil {
				return err
			}
		}
		if j.Proc.Now().Sub(began) > retryTimeout {
			return fmt.Errorf("%w: %w", ErrStalled, err)
		}
		j.Proc.Sleep(retryDelay)
	}
}

// readPage returns one page of a scan; see kvclient.Client.ScanPart.
func (j *Job) readPage(
	ctx context.Context, from, to []byte,
) (pairs []*kvrpcpb.KvPair, next []byte, last bool, err error) {
	err = j.retry(ctx, from, to, func() (err error) {
		pairs, next, last, err = j.Client.ScanPart(from, to, region.ScanLimitMax)
		return err
	})
	return pairs, next, last, err
}
