package ctl

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dustin/go-humanize"

	"ordeal/harness"
	"ordeal/internal/proto/pdpb"
	"ordeal/system/backup"
	"ordeal/system/kvclient"
)

// pageTimeout is the timeout for one page of a backup. The timeout of a whole operation is pageTries
// times as long.
const (
	pageTimeout = 5 * time.Second
	pageTries   = 4
)

const (
	// barrierTTL is the TTL of a backup's GC barrier, and barrierRenewInterval is the interval at
	// which the backup renews it.
	barrierTTL, barrierRenewInterval = 10 * time.Minute, time.Minute
)

// newJob returns a backup or restore job that reports its progress.
func (s *session) newJob(dir string) (*backup.Job, error) {
	began := time.Now()
	c := s.client(kvclient.Options{CallTimeout: pageTimeout, OpTimeout: pageTries * pageTimeout})
	j := &backup.Job{Proc: s.p, Client: c, Dir: dir, Now: time.Now, Progress: func(t backup.Total, at []byte) {
		fmt.Fprintf(s.Progress, "%s after %v, at %s\n", formatTotal(t), time.Since(began).Round(time.Second), formatBytes(at))
	}}
	txn, err := s.isTransactional()
	j.Cluster, j.ClusterNamed = s.c.ClusterID(), s.Cluster != 0
	if txn {
		j.Client = c.Txn()
	}
	return j, err
}

// pinSnapshot makes a backup of a transactional cluster read at the current timestamp. Calling release
// removes the GC barrier that protects the old versions.
func (s *session) pinSnapshot(j *backup.Job) (release func(), err error) {
	c, txn := j.Client.(*kvclient.TxnClient)
	if !txn {
		return func() {}, nil
	}
	now, err := s.c.Timestamp()
	if err != nil {
		return nil, err
	}
	barrier := &pdpb.GCBarrierInfo{
		BarrierId: fmt.Sprintf("backup %d", now), BarrierTs: now, TtlSeconds: int64(barrierTTL.Seconds()),
	}
	if _, err := s.c.SafePoints(nil, barrier); err != nil {
		return nil, err
	}
	progress, last := j.Progress, time.Now()
	j.Client, j.Progress = c.At(now), func(t backup.Total, at []byte) {
		progress(t, at)
		if time.Since(last) > barrierRenewInterval {
			last = time.Now()
			// retried later; reads fail if versions were collected
			_, _ = s.c.SafePoints(nil, barrier)
		}
	}
	return func() { _, _ = s.c.SafePoints(nil, &pdpb.GCBarrierInfo{BarrierId: barrier.GetBarrierId()}) }, nil // on failure the barrier expires
}

func formatTotal(t backup.Total) string {
	return fmt.Sprintf("keys: %s, size: %s", humanize.Comma(t.Pairs), humanize.IBytes(uint64(t.Bytes)))
}

// withResumeHint replaces a cancellation error with instructions for resuming.
func withResumeHint(err error) error {
	if errors.Is(err, context.Canceled) {
		return errors.New("interrupted: run the same command again to resume")
	}
	return err
}

func backUp(s *session, args []string) error {
	j, err := s.newJob(args[0])
	if err != nil {
		return err
	}
	release, err := s.pinSnapshot(j)
	if err != nil {
		return err
	}
	defer release()
	from, to := keyRange(args[1:])
	m, err := j.Backup(s.ctx, from, to)
	if err != nil {
		return withResumeHint(err)
	}
	return s.print(m, func() { fmt.Fprintf(s.Out, "backed up: %s, in %s\n", formatTotal(m.Total), args[0]) })
}

func restore(s *session, args []string) error {
	replace := len(args) > 1
	if replace && args[1] != "replace" {
		return harness.Usagef("invalid argument %q (valid: replace)", args[1])
	}
	j, err := s.newJob(args[0])
	if err != nil {
		return err
	}
	m, err := j.Restore(s.ctx, replace)
	if err != nil {
		return withResumeHint(err)
	}
	return s.print(m, func() { fmt.Fprintf(s.Out, "restored: %s\n", formatTotal(m.Total)) })
}

func verify(s *session, args []string) error {
	m, err := backup.Verify(args[0])
	if err != nil {
		return err
	}
	return s.print(m, func() {
		fmt.Fprintf(s.Out, "backup is intact: %s, taken between %s and %s\n", formatTotal(m.Total), m.Began.Format(time.DateTime), m.Ended.Format(time.TimeOnly))
	})
}
