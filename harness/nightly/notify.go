package nightly

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"ordeal/harness"
	"ordeal/harness/driver"
	"ordeal/harness/known"
	"ordeal/harness/results"
	"ordeal/internal/phrase"
)

// Notifications are derived from the saved state instead of from the runs themselves. The runs may
// be performed by an inner process without network access (see Main), and a failure is announced
// only once its record is safely stored.

const (
	// notifyInterval is the interval for checking the state for new failures.
	notifyInterval = 2 * time.Second
	// notifyTimeout is the timeout of the command.
	notifyTimeout = 30 * time.Second
	// outputMax is the maximum number of characters shown of a failed command's output.
	outputMax = 300
)

// startNotifier runs the -notify command for each finding that appears in the shard's saved state,
// unless it is known or documented, or another shard found it earlier. stop performs a final check and
// waits for it. Findings that were found before the call, as in a resumed run, are not announced.
// stop must be called exactly once.
func (c *command) startNotifier() (stop func()) {
	if c.notify == "" {
		return func() {}
	}
	since := time.Now()
	stopped := make(chan struct{})
	done := make(chan struct{})
	go func() {
		defer close(done)
		for last := false; !last; {
			select {
			case <-stopped:
				last = true
			case <-time.After(notifyInterval):
			}
			since = c.notifyAfter(since)
		}
	}()
	return func() {
		close(stopped)
		<-done
	}
}

// notifyAfter announces the failures that were found after since, and returns the time of the
// latest. It returns since if there are none or the state cannot be read, so the next check covers
// the same period.
func (c *command) notifyAfter(since time.Time) (latest time.Time) {
	latest = since
	s, err := results.ReadShard(os.DirFS(c.root), c.name)
	if err != nil {
		return latest // the state is missing, or corrupt and reported elsewhere
	}
	for _, f := range s.Findings {
		found := f.History.Found
		if !found.After(since) || f.Status != known.StatusNew {
			continue
		}
		if found.After(latest) {
			latest = found
		}
		if !c.foundEarlier(f) {
			c.announce(f)
		}
	}
	return latest
}

// foundEarlier reports whether another visible shard has had the same finding before f. It
// returns false if there are no merged results, since a duplicate notification is better than a
// lost one.
func (c *command) foundEarlier(f *driver.Finding) bool {
	merged := c.page().Nightly
	if merged == nil {
		return false
	}
	first := merged.Findings.Find(f)
	return first != nil && first.History.Found.Before(f.History.Found)
}

// announce runs the -notify command. A failure is printed and does not end the nightly run. The
// command gets a JSON object on stdin with the keys verdict, kind, regression, reason, workload, seed,
// replay and report. The kind and the replay command are also in the environment variables ORDEAL_KIND and
// ORDEAL_REPLAY. The command is killed after notifyTimeout.
func (c *command) announce(f *driver.Finding) {
	dir := filepath.Join(c.name, f.Example.Dir)
	input, _ := json.Marshal(map[string]any{ // cannot fail
		"verdict":    f.Verdict,
		"kind":       f.Name,
		"regression": f.History.Regressed,
		"reason":     f.Example.Reason,
		"workload":   f.Example.Workload,
		"seed":       f.Example.Seed,
		"replay":     c.replayCommand(dir),
		"report":     filepath.Join(c.root, dir, harness.ReportFile),
	})

	ctx, cancel := context.WithTimeout(context.Background(), notifyTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", c.notify)
	cmd.Stdin = bytes.NewReader(input)
	cmd.WaitDelay = time.Second // a child of the shell may keep the output open
	cmd.Env = append(os.Environ(), "ORDEAL_KIND="+f.Name, "ORDEAL_REPLAY="+c.replayCommand(dir))
	if out, err := cmd.CombinedOutput(); err != nil {
		c.Console.Line("-notify failed: %v: %s", err, phrase.Clip(string(out), outputMax))
	}
}
