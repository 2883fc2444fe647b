package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/dustin/go-humanize"

	"ordeal/harness/runs"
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

// newJob returns a backup or restore job that reports its progress, and that fails once it has
// waited blockedTimeout for a region without a quorum.
func (inv *invocation) newJob(dir string, report *progress) (*backup.Job, error) {
	txn, err := inv.isTransactional()
	if err != nil {
		return nil, fmt.Errorf("%w; %s", err, doctorHint)
	}
	c := inv.client(kvclient.Options{CallTimeout: pageTimeout, OpTimeout: pageTries * pageTimeout})
	j := &backup.Job{
		Proc:         inv.proc,
		Client:       c,
		Dir:          dir,
		Now:          time.Now,
		Cluster:      inv.kv.ClusterID(),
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
		return "" // the client may not need PD, and its own error shows whether it does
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

// warnOfBrokenTransactions prints a warning if a backup cannot be shown to hold whole transactions.
func (inv *invocation) warnOfBrokenTransactions(m backup.Manifest) {
	if m.MayBreakTransactions() {
		fmt.Fprintln(inv.Progress, "warning: an older program wrote this backup, without a timestamp. If it is "+
			"from a transactional cluster and was resumed, it may hold parts of transactions; take a new backup")
	}
}

// formatTime returns the time of a backup's data, and whether the data is one snapshot.
func formatTime(m backup.Manifest) string {
	if m.Timestamp != 0 {
		return fmt.Sprintf("one snapshot of %s (timestamp %d)", m.Began.Format(time.DateTime), m.Timestamp)
	}
	if m.IsCut() {
		return "one snapshot of " + m.Began.Format(time.DateTime)
	}
	return fmt.Sprintf("no snapshot: taken between %s and %s", m.Began.Format(time.DateTime), m.Ended.Format(time.TimeOnly))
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
		return runs.Usagef("invalid argument %q (valid: replace)", args[1])
	}
	report := newProgress(inv.Progress)
	j, err := inv.newJob(args[0], report)
	if err != nil {
		return err
	}
	if _, isTxn := j.Client.(*kvclient.TxnClient); isTxn && replace {
		if err := inv.checkMayDeleteRange(); err != nil {
			return err
		}
	}
	// Warn before anything is changed. Restore reports an unreadable manifest.
	if m, err := backup.Read(args[0]); err == nil {
		inv.warnOfBrokenTransactions(m)
		// The backup's directory may be read-only, and must hold no other files.
		if cache, err := os.UserCacheDir(); err == nil && os.MkdirAll(filepath.Join(cache, "ordeal"), 0o777) == nil {
			j.Journal = filepath.Join(cache, "ordeal", fmt.Sprintf("restore-%d-%s", j.Cluster, m.Sum))
		}
		if replace {
			if err := inv.confirmReplacement(j, m); err != nil {
				return err
			}
		}
	}
	m, err := j.Restore(inv.ctx, replace)
	report.erase()
	if err != nil {
		return withResumeHint(err)
	}
	return inv.print(m, func() { fmt.Fprintf(inv.Out, "restored: %s\n", formatTotal(m.Total)) })
}

// confirmReplacement requires -yes if the range of a backup has any key.
func (inv *invocation) confirmReplacement(j *backup.Job, m backup.Manifest) error {
	for next, last := m.From, inv.Yes; !last; {
		pairs, after, isLast, err := j.Client.ScanPart(next, m.To, 1)
		if err != nil {
			return fmt.Errorf("%w; %s", err, doctorHint)
		}
		if len(pairs) > 0 {
			from, to := formatBounds(m.From, m.To)
			return inv.requireYes(fmt.Sprintf("This deletes all keys from %s to %s in cluster %d, such as %s, and then "+
				"writes the backup (%s).", from, to, j.Cluster, formatBytes(pairs[0].GetKey()), formatTotal(m.Total)))
		}
		next, last = after, isLast
	}
	return nil
}

// verify checks the files of the backup in the directory args[0]. It must not use the cluster.
func verify(inv *invocation, args []string) error {
	m, err := backup.Verify(args[0])
	if err != nil {
		return err
	}
	inv.warnOfBrokenTransactions(m)
	verdict := "backup is intact"
	if m.MayBreakTransactions() {
		verdict = "checksums match, but consistency is unknown"
	}
	return inv.print(m, func() { fmt.Fprintf(inv.Out, "%s: %s, %s\n", verdict, formatTotal(m.Total), formatTime(m)) })
}
