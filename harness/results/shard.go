package results

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/driver"
)

// Files and directories of a nightly run.
const (
	// StateFile, LockFile and RunsDir are in the directory of a shard. The process of the shard
	// holds an exclusive flock on LockFile.
	StateFile = "nightly.json"
	LockFile  = "lock"
	RunsDir   = "runs"

	// IndexFile and JUnitFile describe all shards. They are in the shards' parent directory.
	IndexFile = "index.html"
	JUnitFile = "junit.xml"
)

const (
	// Format is the version of StateFile.
	Format = 2
	// ShardsMax bounds the number of shards.
	ShardsMax = 10_000
	// SessionsMax bounds the history of nightly runs in a shard's state and on the page.
	SessionsMax = 30
)

// Statuses of a shard. It saves one of the first three; the others are inferred.
const (
	Running     = "running"
	Interrupted = "interrupted"
	Finished    = "finished"
	// Died is the status of a running shard whose lock is not held.
	Died = "died"
	// Missing is the status of a shard that has no state or has not started the latest session.
	Missing = "missing"
	// Stale is the status of a finished shard that is too old for the final merge of a session.
	Stale = "stale"
)

// Shard is the saved state of one shard. Its size does not grow with the number of runs.
type Shard struct {
	Format int `json:"format"`
	// Program and Config describe the runs, and Count is the number of shards. All shards of a
	// directory must agree on them. Config has a list of workloads and no seed.
	Program string         `json:"program"`
	Config  harness.Config `json:"config"`
	Count   int            `json:"shards"`
	Index   int            `json:"shard"`
	// Base is the first seed. The shard's runs are numbered from 0; those below Next and those in
	// Ahead have finished.
	Base  uint64   `json:"base"`
	Next  uint64   `json:"next"`
	Ahead []uint64 `json:"ahead"`

	Status  string    `json:"status"`
	Updated time.Time `json:"updated"`
	// Sessions lists the latest sessions, oldest first. Seen is the set of states reached in the
	// current one.
	Sessions []Session       `json:"nights"`
	Seen     map[string]bool `json:"seen"`
	// Tally and Failures cover all sessions. Others counts the failed runs of new kinds after
	// Failures became full. States describes the states in the tally.
	Tally    driver.Tally      `json:"tally"`
	Failures []*Failure        `json:"failures"`
	Others   int               `json:"others"`
	States   map[string]string `json:"states"`

	// Dir is the shard's directory, relative to the one that was loaded.
	Dir string `json:"-"`
}

// Session is one session of a nightly run. It may have been interrupted and resumed.
type Session struct {
	// Number counts from 1, and is the same in all shards.
	Number   int           `json:"number"`
	Begun    time.Time     `json:"begun"`
	Elapsed  time.Duration `json:"elapsed_ns"`
	Revision string        `json:"revision,omitempty"`
	Runs     int           `json:"runs"`
	// States is the number of declared states that were reached.
	States int `json:"states"`
	// FirstFailure is the time until the first run that was not OK; 0 if there was none.
	FirstFailure time.Duration `json:"first_failure_ns"`
}

// Failure describes the runs with the same verdict and kind.
type Failure struct {
	Verdict checker.Verdict `json:"verdict"`
	Kind    string          `json:"kind"`
	Count   int             `json:"count"`
	// BySession counts the runs in each of the latest sessions, by session number.
	BySession map[int]int `json:"by_night"`
	// Found, Session and Revision record when the failure first appeared, or reappeared after a fix.
	Found    time.Time `json:"found"`
	Session  int       `json:"night"`
	Revision string    `json:"revision,omitempty"`
	// Confirmed is the latest session in which the failure occurred or its saved run still failed.
	Confirmed int `json:"confirmed"`
	// Last is the shard's run count at the latest occurrence of the failure. Gap is the largest
	// number of runs between two occurrences.
	Last int `json:"last"`
	Gap  int `json:"gap"`
	// Fixed is the reason why the failure counts as fixed; "" if it does not.
	Fixed string `json:"fixed,omitempty"`
	// Run is the fastest of the runs, and the only one whose directory is kept.
	Run KeptRun `json:"run"`
}

// KeptRun describes a run whose directory is kept.
type KeptRun struct {
	Workload   string  `json:"workload"`
	Seed       uint64  `json:"seed"`
	WallS      float64 `json:"wall_s"`
	Reason     string  `json:"reason"`
	DetectedBy string  `json:"detected_by,omitempty"`
	// Dir is relative to the directory of the shard; in a Report, to the one that was loaded.
	Dir string `json:"dir"`
	// Differs describes how a repetition of the run differed; "" if it did not.
	Differs string `json:"differs,omitempty"`
}

// Latest returns the shard's current session.
func (s *Shard) Latest() *Session { return &s.Sessions[len(s.Sessions)-1] }

// Flags returns the command line that all shards of a directory share.
func (s *Shard) Flags() string {
	args := slices.Delete(s.Config.Args(), 1, 3) // the seed and the number of seeds
	return fmt.Sprintf("%s %s (shards: %d)", s.Program, strings.Join(args, " "), s.Count)
}

// Compatible returns an error unless the shard belongs to the same nightly run as o.
func (s *Shard) Compatible(o *Shard) error {
	if s.Flags() != o.Flags() || s.Config.Schedule != o.Config.Schedule {
		return fmt.Errorf("%s belongs to a nightly run with different flags (%s, not %s)", path.Join(s.Dir, StateFile), s.Flags(), o.Flags())
	}
	return nil
}

// ReadShard reads the state of the shard in dir. The error wraps fs.ErrNotExist if there is none.
func ReadShard(fsys fs.FS, dir string) (*Shard, error) {
	// The lock is tested first: a shard saves its final status before it releases the lock.
	alive, file := isLocked(fsys, path.Join(dir, LockFile)), path.Join(dir, StateFile)
	text, err := fs.ReadFile(fsys, file)
	if err != nil {
		return nil, err
	}
	s, dec := &Shard{Dir: dir}, json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	if err = dec.Decode(s); err == nil && dec.More() {
		err = errors.New("unexpected data after the shard state")
	} else if err == nil {
		err = s.check()
	}
	if err != nil {
		return nil, fmt.Errorf("%s is corrupt or from another version of Ordeal: %w", file, err)
	}
	if s.Status == Running && !alive && !isLocked(fsys, path.Join(dir, LockFile)) {
		s.Status = Died
	}
	return s, nil
}

// check returns an error if the state is invalid.
func (s *Shard) check() error {
	invalid := func(f *Failure) bool {
		return f == nil || f.BySession == nil || f.Verdict == checker.OK || !slices.Contains(harness.Verdicts, f.Verdict) ||
			path.Dir(f.Run.Dir) != RunsDir || !fs.ValidPath(f.Run.Dir)
	}
	switch {
	case s.Format != Format:
		return fmt.Errorf("unsupported format version %d, want %d", s.Format, Format)
	case s.Index < 0 || s.Index >= s.Count || s.Count > ShardsMax:
		return fmt.Errorf("invalid shard %d/%d", s.Index, s.Count)
	case !slices.Contains([]string{Running, Interrupted, Finished}, s.Status):
		return fmt.Errorf("invalid status %q", s.Status)
	case len(s.Sessions) == 0 || s.Seen == nil || s.Tally.Runs == nil || s.Tally.Faults == nil || s.Tally.Reached == nil:
		return errors.New("missing fields")
	case slices.ContainsFunc(s.Failures, invalid):
		return errors.New("invalid failure record")
	}
	return nil
}

// isLocked reports whether a process holds an exclusive lock on a file.
func isLocked(fsys fs.FS, name string) bool {
	f, err := fsys.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	file, ok := f.(interface{ Fd() uintptr })
	return ok && syscall.Flock(int(file.Fd()), syscall.LOCK_SH|syscall.LOCK_NB) == syscall.EWOULDBLOCK
}
