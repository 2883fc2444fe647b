package workloads_test

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"os"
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
	"ordeal/internal/testutil"
	"ordeal/internal/xrand"
	"ordeal/workloads"
	"ordeal/world"
)

// versionedStore is an in-memory store with revisions. It drops requests and responses, performs
// some requests after their timeout, and may have a bug.
type versionedStore struct {
	service
	// states holds the state at each revision, from revision 1 on.
	states []map[string]leasedEntry
	// leases is true for each lease that is granted and not revoked.
	leases map[int64]bool
	// late holds the requests that have timed out and may still be applied.
	late []workloads.Request
}

// leasedEntry is an entry with the ID of its lease, or 0 if it has none.
type leasedEntry struct {
	workloads.Entry
	lease int64
}

func newVersionedStore(bug string) *versionedStore {
	return &versionedStore{service: service{bug: bug}, states: []map[string]leasedEntry{{}}, leases: map[int64]bool{}}
}

func (s *versionedStore) Client(p world.Proc, i int) workloads.KV {
	return versionedClient{serviceClient{service: &s.service, p: p, id: i}, s}
}

// versionedClient is a client of a versionedStore.
type versionedClient struct {
	serviceClient
	store *versionedStore
}

func (c versionedClient) Execute(_ context.Context, r workloads.Request) (resp workloads.Response, err error) {
	s := c.store
	c.p.Sleep(time.Duration(1+c.p.Rand().IntN(10)) * time.Millisecond)
	if len(s.late) > 0 && xrand.OneIn(c.p.Rand(), 100) {
		i := c.p.Rand().IntN(len(s.late))
		_, _ = c.apply(s.late[i]) // no client waits for the response
		s.late = slices.Delete(s.late, i, i+1)
	}
	if xrand.OneIn(c.p.Rand(), 30) {
		s.late = append(s.late, r)
		return resp, errTimeout
	}
	resp, err = c.apply(r)
	c.p.Sleep(time.Duration(1+c.p.Rand().IntN(10)) * time.Millisecond)
	if xrand.OneIn(c.p.Rand(), 30) {
		return workloads.Response{}, errTimeout
	}
	return resp, workloads.NoEffect(err)
}

// apply executes r atomically, and adds a revision if r changes the state.
func (c versionedClient) apply(r workloads.Request) (resp workloads.Response, err error) {
	s := c.store
	steps := r.Then
	if len(s.states) > 20 && c.triggers("forgets the last change") {
		s.states = s.states[:len(s.states)-1]
	}
	now := int64(len(s.states))
	state := maps.Clone(s.states[now-1])
	for _, e := range r.If {
		has := state[e.Key]
		fails := (e.Version > 0 && e.Version != has.Version) || (e.Version == 0 && e.Modified != has.Modified)
		if fails && !c.triggers("ignores conditions") {
			resp.TookElse = true
			steps = r.Else
		}
	}
	for _, step := range steps {
		switch {
		case step.Revision > now:
			err = workloads.ErrFutureRevision
		case step.Revision != 0 && step.Revision < s.compacted:
			err = workloads.ErrCompacted
		case step.Kind == checker.Put && step.Lease != 0 && !s.leases[step.Lease]:
			err = errors.New("unknown lease")
		}
	}
	if err != nil && (c.bug != "applies refused transactions" || !r.Txn) {
		return resp, err
	}
	for _, step := range steps {
		if err == nil || step.Kind != checker.Get {
			resp.Results = append(resp.Results, c.applyStep(step, state))
		}
	}
	if !maps.Equal(state, s.states[now-1]) {
		s.states = append(s.states, state)
	}
	resp.Revision = int64(len(s.states))
	return resp, err
}

// applyStep executes one step of a request, modifying state in place.
func (c versionedClient) applyStep(step workloads.RequestStep, state map[string]leasedEntry) (result workloads.Result) {
	s := c.store
	from := state
	if step.Revision != 0 && !c.triggers("reads the present") {
		from = s.states[step.Revision-1]
	}
	for _, key := range slices.Sorted(maps.Keys(from)) {
		if step.Kind == workloads.Revoke && from[key].lease == step.Lease && c.bug != "keeps leased keys" {
			delete(state, key)
		}
		if key == step.Key || key > step.Key && key < step.End {
			result.Count++
			if step.Previous || step.Kind == checker.Get && !step.CountOnly {
				result.Entries = append(result.Entries, from[key].Entry)
			}
			if step.Kind == checker.Delete {
				delete(state, key)
			}
		}
	}
	if step.Descend {
		slices.Reverse(result.Entries)
	}
	if step.Limit > 0 {
		result.Entries = result.Entries[:min(len(result.Entries), int(step.Limit))]
	}
	if step.CountOnly && c.triggers("miscounts") {
		result.Count++
	}
	switch step.Kind {
	case checker.Put:
		entry := workloads.Entry{
			KV:        checker.KV{Key: step.Key, Value: step.Value},
			Condition: checker.Condition{Modified: int64(len(s.states)) + 1, Version: state[step.Key].Version + 1},
		}
		state[step.Key] = leasedEntry{entry, step.Lease}
	case checker.Compact:
		if c.bug != "ignores compactions" {
			s.compacted = step.Revision
		}
	case workloads.Grant, workloads.Revoke:
		s.leases[step.Lease] = step.Kind == workloads.Grant
	}
	return result
}

// runRevisions runs the revisions workload against a store with the given bug, or a correct store
// if bug is empty. It writes the files of the run to out, if set.
func runRevisions(t *testing.T, bug string, seed uint64, out string) *runs.Summary {
	r, err := harness.Run(harness.Config{
		System:   newVersionedStore(bug),
		Workload: "revisions",
		Nemesis:  "none",
		Seed:     seed,
		Duration: 2 * time.Second,
		Files:    runs.Files{Out: out},
	})
	require.NoError(t, err)
	return r
}

// TestRevisionsPass checks that a correct store passes despite many unknown outcomes.
func TestRevisionsPass(t *testing.T) {
	t.Parallel()
	for seed := range uint64(testutil.Size(30, 1000)) {
		r := runRevisions(t, "", seed+1, "")
		require.Equal(t, checker.OK, r.Verdict, "seed %d: %v", seed+1, r.Reasons)
	}
}

// TestRevisionsFail checks that each bug is detected and named, and that the history file gives the
// same verdict.
func TestRevisionsFail(t *testing.T) {
	t.Parallel()
	for bug, want := range map[string]string{
		"forgets the last change":      "Revision decreased",
		"applies refused transactions": "Aborted read",
		"ignores compactions":          "Read of a compacted revision",
		"ignores conditions":           "with the condition",
		"reads the present":            "as of revision",
		"keeps leased keys":            "the last known change is",
		"miscounts":                    "counted",
	} {
		t.Run(bug, func(t *testing.T) {
			t.Parallel()
			seed := uint64(1)
			for ; !strings.Contains(strings.Join(runRevisions(t, bug, seed, "").Reasons, "\n"), want); seed++ {
				require.Less(t, seed, uint64(30), "no run reports %q", want)
			}
			for bug, verdict := range map[string]checker.Verdict{bug: checker.FAIL, "": checker.OK} {
				out := filepath.Join(t.TempDir(), "run")
				runRevisions(t, bug, seed, out)
				text, err := os.ReadFile(filepath.Join(out, runs.HistoryFile))
				require.NoError(t, err)
				f, err := formats.Read(bytes.NewReader(text), "")
				require.NoError(t, err)
				r, err := formats.Check(f, formats.ModelFor(f), checker.Options{})
				require.NoError(t, err)
				require.Equal(t, verdict, r.Verdict, r.Reasons)
			}
		})
	}
}
