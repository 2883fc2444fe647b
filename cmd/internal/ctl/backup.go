package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dustin/go-humanize"

	"ordeal/harness"
	"ordeal/internal/proto/pdpb"
	"ordeal/system/backup"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
)

const (
	// pageTimeout is the timeout for one page of a backup.
	pageTimeout = 5 * time.Second
	// pageTries is the timeout of a whole operation, in units of pageTimeout. The job retries the
	// operation after that.
	pageTries = 2
)

const (
	// barrierTTL is the TTL of a backup's GC barrier, which bounds how long a killed backup holds
	// up GC.
	barrierTTL = 10 * time.Minute
	// barrierRenewInterval is the interval at which the backup renews the barrier.
	barrierRenewInterval = time.Minute
)

// newJob returns a backup or restore job that reports its progress, and that fails once it has
// waited blockedTimeout for a region without a quorum.
func (inv *invocation) newJob(dir string, report *progress) (*backup.Job, error) {
	txn, err := inv.isTransactional()
	if err != nil {
		return nil, fmt.Errorf("%w; %s", err, doctorHint)
	}
	c := inv.client(kvclient.Options{CallTimeout: pageTimeout, OpTimeout: pageTries * pageTimeout})
	j := &backup.Job{
		Proc:         inv.p,
		Client:       c,
		Dir:          dir,
		Now:          time.Now,
		Cluster:      inv.c.ClusterID(),
		ClusterNamed: inv.Cluster != 0,
	}
	if txn {
		j.Client = c.Txn()
	}

	var phaseTotal backup.Total // the size of the current phase, or zero if it is unknown
	j.OnPhase = func(phase backup.Phase, total backup.Total) {
		phaseTotal = total
		report.note(string(phase))
	}
	j.Progress = func(done backup.Total, key []byte) {
		percent := ""
		if phaseTotal.Bytes > 0 {
			percent = fmt.Sprintf("%d%%, ", 100*done.Bytes/phaseTotal.Bytes)
		}
		report.update(fmt.Sprintf("%s%s, at %s", percent, formatTotal(done), formatBytes(key)))
	}
	j.CheckProgress = j.Progress
	j.OnRetry = func(stall backup.Stall) error {
		reason := inv.explainStall(stall, txn)
		if reason != "" && stall.Duration >= blockedTimeout {
			return fmt.Errorf("no progress for %v: %s; %s", stall.Duration.Round(time.Second), reason, doctorHint)
		}
		report.note("waiting: " + cmp.Or(reason, stall.Err.Error()))
		return nil
	}
	return j, nil
}

// explainStall returns the reason why a stalled job cannot finish, or "" if PD's view shows none.
func (inv *invocation) explainStall(stall backup.Stall, txn bool) string {
	v, err := inv.status.View(inv.ctx, inv.Topology.PD, "")
	if err != nil {
		return "" // the client may not need PD, and its own error tells whether it does
	}
	// An empty key stands for an unbounded end, and must stay empty.
	boundary := func(key []byte) []byte {
		if txn && len(key) > 0 {
			return mvcc.Encode(key)
		}
		return key
	}
	return explainLostQuorum(v, boundary(stall.From), boundary(stall.To))
}

// pinSnapshot makes a backup of a transactional cluster read at the current timestamp. Calling
// release removes the GC barrier that protects the old versions. It does nothing in a raw cluster.
// Each invocation pins a new timestamp, so a resumed backup is not a single snapshot.
func (inv *invocation) pinSnapshot(j *backup.Job) (release func(), err error) {
	c, txn := j.Client.(*kvclient.TxnClient)
	if !txn {
		return func() {}, nil
	}
	now, err := inv.c.Timestamp()
	if err != nil {
		return nil, err
	}
	barrier := &pdpb.GCBarrierInfo{
		BarrierId:  fmt.Sprintf("backup %d", now),
		BarrierTs:  now,
		TtlSeconds: int64(barrierTTL.Seconds()),
	}
	if _, err := inv.c.SafePoints(nil, barrier); err != nil {
		return nil, err
	}
	j.Client = c.At(now)

	// The barrier is renewed only while the backup makes progress.
	reportProgress := j.Progress
	renewed := time.Now()
	j.Progress = func(t backup.Total, key []byte) {
		reportProgress(t, key)
		if time.Since(renewed) > barrierRenewInterval {
			renewed = time.Now()
			// A failure is retried at the next renewal. If the barrier expires and versions are
			// collected meanwhile, the reads of the backup fail.
			_, _ = inv.c.SafePoints(nil, barrier)
		}
	}

	release = func() {
		// If this fails, the barrier expires.
		_, _ = inv.c.SafePoints(nil, &pdpb.GCBarrierInfo{BarrierId: barrier.GetBarrierId()})
	}
	return release, nil
}

// formatTotal returns a text such as "keys: 1,200, size: 3.4 MiB".
func formatTotal(t backup.Total) string {
	return fmt.Sprintf("keys: %s, size: %s", humanize.Comma(t.Pairs), humanize.IBytes(uint64(t.Bytes)))
}

// withResumeHint adds instructions for resuming to the error of a job that was interrupted or
// stalled.
func withResumeHint(err error) error {
	if errors.Is(err, context.Canceled) {
		return errors.New("interrupted: run the same command again to resume")
	}
	if errors.Is(err, backup.ErrStalled) {
		return fmt.Errorf("%w; %s", err, doctorHint)
	}
	return err
}

// backUp writes the pairs in a range to the directory args[0], or resumes doing so, and prints the
// manifest.
func backUp(inv *invocation, args []string) error {
	report := newProgress(inv.Progress)
	j, err := inv.newJob(args[0], report)
	if err != nil {
		return err
	}
	release, err := inv.pinSnapshot(j)
	if err != nil {
		return err
	}
	defer release()

	from, to := keyRange(args[1:])
	m, err := j.Backup(inv.ctx, from, to)
	report.erase()
	if err != nil {
		return withResumeHint(err)
	}
	return inv.print(m, func() { fmt.Fprintf(inv.Out, "backed up: %s, in %s\n", formatTotal(m.Total), args[0]) })
}

// restore writes the backup in the directory args[0] to the cluster, or resumes doing so. With the
// argument "replace", it first deletes all keys in the backup's range.
func restore(inv *invocation, args []string) error {
	replace := len(args) > 1
	if replace && args[1] != "replace" {
		return harness.Usagef("invalid argument %q (valid: replace)", args[1])
	}
	report := newProgress(inv.Progress)
	j, err := inv.newJob(args[0], report)
	if err != nil {
		return err
	}
	m, err := j.Restore(inv.ctx, replace)
	report.erase()
	if err != nil {
		return withResumeHint(err)
	}
	return inv.print(m, func() { fmt.Fprintf(inv.Out, "restored: %s\n", formatTotal(m.Total)) })
}

// verify checks the files of the backup in the directory args[0]. It must not use the cluster.
func verify(inv *invocation, args []string) error {
	m, err := backup.Verify(args[0])
	if err != nil {
		return err
	}
	return inv.print(m, func() {
		fmt.Fprintf(inv.Out, "backup is intact: %s, taken between %s and %s\n",
			formatTotal(m.Total), m.Began.Format(time.DateTime), m.Ended.Format(time.TimeOnly))
	})
}
