package workloads_test

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/formats"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/internal/xrand"
	"ordeal/workloads"
	"ordeal/world"
)

// feedService is a service with revisions. The changes of revision r are in log[r-1].
type feedService struct {
	service
	log [][]checker.Change
	// keys holds the last put of each existing key.
	keys map[string]*checker.Change
}

func (s *feedService) Client(p world.Proc, i int) workloads.KV {
	return &feedServiceClient{serviceClient: serviceClient{service: &s.service, p: p, id: i}, store: s}
}

// feedServiceClient is a client of a feedService. It polls the log when it has no notifications
// left to deliver.
type feedServiceClient struct {
	serviceClient
	store *feedService
	// watches holds the open watches, with From at their next revision.
	watches []checker.Watch
	queue   []queuedNotification
}

// queuedNotification is an undelivered notification for the watch with the given ID.
type queuedNotification struct {
	id int64
	checker.Notification
}

func (c *feedServiceClient) revision() int64 { return int64(len(c.store.log)) }

func (c *feedServiceClient) Commit(_ context.Context, writes []checker.Change) (changes []checker.Change, err error) {
	s := c.store
	err = c.do(func() error {
		revision := c.revision() + 1
		for _, w := range writes {
			if !w.Deleted {
				w.Revision = revision
				w.Created = revision
				w.Version = 1
				w.Prev = s.keys[w.Key]
				if w.Prev != nil {
					w.Created = w.Prev.Created
					w.Version = w.Prev.Version + 1
				}
				changes = append(changes, w)
				w.Prev = nil
				s.keys[w.Key] = &w
				continue
			}
			for _, key := range slices.Sorted(maps.Keys(s.keys)) {
				if w.Contains(key) {
					changes = append(changes, checker.Change{
						Span:     checker.Span{Key: key},
						Deleted:  true,
						Revision: revision,
						Prev:     s.keys[key],
					})
					delete(s.keys, key)
				}
			}
		}
		if len(changes) > 0 {
			s.log = append(s.log, changes)
		}
		return nil
	})
	return changes, err
}

func (c *feedServiceClient) Compact(_ context.Context, revision int64) error {
	return c.do(func() error { c.compacted = max(c.compacted, revision); return nil })
}

func (c *feedServiceClient) StartWatch(_ context.Context, w checker.Watch) error {
	if w.From == 0 {
		w.From = c.revision() + 1
	}
	c.watches = append(c.watches, w)
	c.queue = append(c.queue, queuedNotification{w.ID, checker.Notification{Started: true, Revision: c.revision()}})
	return nil
}

func (c *feedServiceClient) CancelWatch(_ context.Context, id int64) error {
	c.watches = slices.DeleteFunc(c.watches, func(w checker.Watch) bool { return w.ID == id })
	return nil
}

func (c *feedServiceClient) RequestProgress(context.Context) error {
	behind := func(w checker.Watch) bool { return w.From != c.revision()+1 }
	if c.bug == "early progress" || !slices.ContainsFunc(c.watches, behind) {
		progress := checker.Notification{Revision: c.revision()}
		c.queue = append(c.queue, queuedNotification{workloads.AllWatches, progress})
	}
	return nil
}

func (c *feedServiceClient) CloseWatches() { c.watches, c.queue = nil, nil }

func (c *feedServiceClient) NextNotification(context.Context) (int64, *checker.Notification, error) {
	if xrand.OneIn(c.p.Rand(), 500) {
		return 0, nil, errTimeout
	}
	if len(c.queue) == 0 {
		c.p.Sleep(100 * time.Millisecond)
		for i := range c.watches {
			c.advance(&c.watches[i])
		}
		return 0, nil, nil
	}
	next := c.queue[0]
	c.queue = c.queue[1:]
	return next.id, &next.Notification, nil
}

// advance queues the outstanding events of a watch.
func (c *feedServiceClient) advance(w *checker.Watch) {
	var n checker.Notification
	if w.From < c.compacted {
		n = checker.Notification{Canceled: true, Compacted: c.compacted}
	}
	for ; !n.Canceled && w.From <= c.revision() && (c.bug != "falls silent" || w.From < 20); w.From++ {
		for _, e := range c.store.log[w.From-1] {
			if w.Matches(e) && (c.bug != "compacts too much" || e.Revision != c.compacted || !e.Deleted) {
				n.Events = append(n.Events, e)
			}
		}
	}
	if !n.IsProgress() {
		c.queue = append(c.queue, queuedNotification{w.ID, n})
	}
}

// runFeeds runs the watch workload against a service with the given bug, or a correct service if
// bug is empty. It writes the files of the run to out, if set.
func runFeeds(t *testing.T, bug string, seed uint64, out string) *runs.Summary {
	system := &feedService{service: service{bug: bug}, keys: map[string]*checker.Change{}}
	r, err := harness.Run(harness.Config{
		System:   system,
		Workload: "watch",
		Nemesis:  "none",
		Seed:     seed,
		Duration: 8 * time.Second,
		Files:    runs.Files{Out: out},
	})
	require.NoError(t, err)
	return r
}

// TestFeeds checks that a correct store passes despite indeterminate commits, and that some mix of
// operations exposes each bug.
func TestFeeds(t *testing.T) {
	t.Parallel()
	const seeds = 30
	for seed := range uint64(seeds) {
		r := runFeeds(t, "", seed+1, "")
		require.Equal(t, checker.OK, r.Verdict, "seed %d: %v", seed+1, r.Reasons)
	}
	for bug, want := range map[string]string{
		"early progress":    "Progress notification ahead of events",
		"compacts too much": "Missing delete at the start of a watch",
		"falls silent":      "received no records",
	} {
		seed := uint64(1)
		for ; !strings.Contains(strings.Join(runFeeds(t, bug, seed, "").Reasons, "\n"), want); seed++ {
			require.Less(t, seed, uint64(seeds), bug)
		}
		if bug != "compacts too much" {
			continue
		}
		// The history file shows the same anomaly.
		out := filepath.Join(t.TempDir(), "run")
		runFeeds(t, bug, seed, out)
		f, err := formats.ReadFiles([]string{filepath.Join(out, runs.HistoryFile)}, nil, formats.Options{})
		require.NoError(t, err)
		r, err := formats.Check(f, formats.ModelFor(f), checker.Options{})
		require.NoError(t, err)
		require.Equal(t, checker.FAIL, r.Verdict, r.Reasons)
		require.Equal(t, want, checker.Capitalize(r.Violations[0].Anomaly))
	}
}
