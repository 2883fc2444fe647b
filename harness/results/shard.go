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
	// StateFile holds a Shard as JSON, in the directory of the shard.
	StateFile = "nightly.json"
	// LockFile is next to StateFile. The process of the shard holds an exclusive flock on it.
	LockFile = "lock"
	// RunsDir is the subdirectory of a shard that holds its runs.
	RunsDir = "runs"

	// IndexFile is the page of all shards, in their parent directory.
	IndexFile = "index.html"
	// JUnitFile is the JUnit report of all shards, next to IndexFile.
	JUnitFile = "junit.xml"
)

const (
	// Format is the version of StateFile.
	Format = 3
	// formerFormat differs from Format only in the names of three keys; see decodeShard.
	formerFormat = 2
	// ShardsMax bounds the number of shards.
	ShardsMax = 10_000
	// NightlyRunsMax bounds the history of nightly runs in a shard's state and on the page.
	NightlyRunsMax = 30
)

// Statuses of a shard. It saves one of the first three; the others are inferred.
const (
	// Running is the status from the start of a shard until it stops.
	Running = "running"
	// Interrupted is the status after a signal or an error. The shard can resume.
	Interrupted = "interrupted"
	// Finished is the status of a shard that has used up its time or its runs.
	Finished = "finished"
	// Died is the status of a running shard whose lock is not held.
	Died = "died"
	// Missing is the status of a shard that has no state or has not started the latest nightly run.
	Missing = "missing"
	// Stale is the status of a finished shard that is too old for the final merge of a nightly run.
	Stale = "stale"
)

// Shard is the saved state of one shard. Its size does not grow with the number of runs.
type Shard struct {
	// Format is the version of the file.
	Format int `json:"format"`
	// Program is the command without flags. All shards of a directory must agree on Program, Config
	// and Count.
	Program string `json:"program"`
	// Config is the template of the runs. It has a list of workloads and no seed.
	Config harness.Config `json:"config"`
	// Count is the number of shards.
	Count int `json:"shards"`
	// Index is the number of this shard, from 0 to Count-1.
	Index int `json:"shard"`
	// Base is the first seed of the series.
	Base uint64 `json:"base"`
	// Next is the number of the shard's first unfinished run. Runs are numbered from 0.
	Next uint64 `json:"next"`
	// Ahead lists the finished runs above Next, in ascending order.
	Ahead []uint64 `json:"ahead"`

	// Status is Running, Interrupted or Finished in the file. Readers may infer another.
	Status string `json:"status"`
	// Updated is when the state was saved.
	Updated time.Time `json:"updated"`
	// NightlyRuns lists the latest nightly runs, oldest first. It is never empty in a saved state.
	NightlyRuns []NightlyRun `json:"nightly_runs"`
	// Seen is the set of states reached in the current nightly run.
	Seen map[string]bool `json:"seen"`
	// Tally covers all nightly runs.
	Tally driver.Tally `json:"tally"`
	// Failures has each kind of failure of all nightly runs.
	Failures []*Failure `json:"failures"`
	// Others counts the failed runs of new kinds after Failures became full.
	Others int `json:"others"`
	// States describes the states in Tally, by name.
	States map[string]string `json:"states"`

	// Dir is the shard's directory, relative to the one that was loaded.
	Dir string `json:"-"`
}

// NightlyRun is one invocation of all shards, typically one night. It may have been interrupted and
// resumed.
type NightlyRun struct {
	// Number counts from 1, and is the same in all shards.
	Number int `json:"number"`
	// Begun is when the nightly run started.
	Begun time.Time `json:"begun"`
	// Elapsed is its duration, without interruptions.
	Elapsed time.Duration `json:"elapsed_ns"`
	// Revision is the version of the code that performed its last run.
	Revision string `json:"revision,omitempty"`
	// Runs is the number of finished runs.
	Runs int `json:"runs"`
	// States is the number of declared states that were reached.
	States int `json:"states"`
	// FirstFailure is the time until the first run that was not OK; 0 if there was none.
	FirstFailure time.Duration `json:"first_failure_ns"`
}

// Failure describes the runs with the same verdict and kind.
type Failure struct {
	// Verdict is any verdict but OK.
	Verdict checker.Verdict `json:"verdict"`
	// Kind is the Summary.Kind of the runs.
	Kind string `json:"kind"`
	// Count is the number of such runs in all nightly runs.
	Count int `json:"count"`
	// ByNightlyRun counts the runs in each of the latest nightly runs, by nightly run number.
	ByNightlyRun map[int]int `json:"by_nightly_run"`
	// Found is when the failure first appeared, or reappeared after a fix.
	Found time.Time `json:"found"`
	// NightlyRun is the number of the nightly run at the time of Found.
	NightlyRun int `json:"nightly_run"`
	// Revision is the version of the code at the time of Found.
	Revision string `json:"revision,omitempty"`
	// Confirmed is the latest nightly run in which the failure occurred or its saved run still
	// failed.
	Confirmed int `json:"confirmed"`
	// Last is the shard's run count at the latest occurrence of the failure.
	Last int `json:"last"`
	// Gap is the largest number of runs between two occurrences.
	Gap int `json:"gap"`
	// Fixed is the reason why the failure counts as fixed; "" if it does not.
	Fixed string `json:"fixed,omitempty"`
	// Run is the fastest of the runs, and the only one whose directory is kept.
	Run KeptRun `json:"run"`
}

// KeptRun describes a run whose directory is kept.
type KeptRun struct {
	// Workload is the name of the run's workload.
	Workload string `json:"workload"`
	// Seed is the run's seed.
	Seed uint64 `json:"seed"`
	// WallS is its real duration in seconds, by which the fastest run is chosen.
	WallS float64 `json:"wall_s"`
	// Reason is its headline, or else its first reasons.
	Reason string `json:"reason"`
	// DetectedBy names the check that found the failure, or is "".
	DetectedBy string `json:"detected_by,omitempty"`
	// Dir is relative to the directory of the shard; in a Report, to the one that was loaded.
	Dir string `json:"dir"`
	// Differs describes how a repetition of the run differed; "" if it did not.
	Differs string `json:"differs,omitempty"`
}

// Latest returns the shard's current nightly run.
func (s *Shard) Latest() *NightlyRun { return &s.NightlyRuns[len(s.NightlyRuns)-1] }

// Flags returns the command line that all shards of a directory share.
func (s *Shard) Flags() string {
	args := slices.Delete(s.Config.Args(), 1, 3) // the seed and the number of seeds
	return fmt.Sprintf("%s %s (shards: %d)", s.Program, strings.Join(args, " "), s.Count)
}

// Compatible returns an error unless the shard belongs to the same series of nightly runs as o.
func (s *Shard) Compatible(o *Shard) error {
	if s.Flags() != o.Flags() || s.Config.Schedule != o.Config.Schedule {
		return fmt.Errorf("%s belongs to a series of nightly runs with different flags (%s, not %s)",
			path.Join(s.Dir, StateFile), s.Flags(), o.Flags())
	}
	return nil
}

// ReadShard reads the state of the shard in dir. The error wraps fs.ErrNotExist if there is none.
func ReadShard(fsys fs.FS, dir string) (*Shard, error) {
	// The lock is tested first: a shard saves its final status before it releases the lock.
	alive := isLocked(fsys, path.Join(dir, LockFile))
	file := path.Join(dir, StateFile)
	text, err := fs.ReadFile(fsys, file)
	if err != nil {
		return nil, err
	}
	s, err := decodeShard(text)
	if err != nil {
		return nil, fmt.Errorf("%s is corrupt or from another version of Ordeal: %w", file, err)
	}
	s.Dir = dir
	// The lock is tested again, in case the shard has started since the first test.
	if s.Status == Running && !alive && !isLocked(fsys, path.Join(dir, LockFile)) {
		s.Status = Died
	}
	return s, nil
}

// storedShard is a Shard with the additional keys of formerFormat.
type storedShard struct {
	Shard
	// FormerRuns is Shard.NightlyRuns in formerFormat.
	FormerRuns []NightlyRun `json:"nights"`
	// Failures hides Shard.Failures.
	Failures []*storedFailure `json:"failures"`
}

// storedFailure is a Failure with the additional keys of formerFormat.
type storedFailure struct {
	Failure
	// FormerCounts is Failure.ByNightlyRun in formerFormat.
	FormerCounts map[int]int `json:"by_night"`
	// FormerRun is Failure.NightlyRun in formerFormat.
	FormerRun int `json:"night"`
}

// decodeShard parses and checks the text of a StateFile. It converts formerFormat to Format, so the
// shard's next save upgrades the file. An unknown key is an error, since that save would drop it.
func decodeShard(text []byte) (*Shard, error) {
	var stored storedShard
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&stored); err != nil {
		return nil, err
	}
	if dec.More() {
		return nil, errors.New("unexpected data after the shard state")
	}
	s := &stored.Shard
	former := s.Format == formerFormat
	if former {
		s.Format = Format
		s.NightlyRuns = stored.FormerRuns
	}
	for _, f := range stored.Failures {
		if f == nil {
			return nil, errors.New("invalid failure record")
		}
		if former {
			f.ByNightlyRun = f.FormerCounts
			f.NightlyRun = f.FormerRun
		}
		s.Failures = append(s.Failures, &f.Failure)
	}
	return s, s.check()
}

// check returns an error if the state is invalid.
func (s *Shard) check() error {
	invalid := func(f *Failure) bool {
		validVerdict := f.Verdict != checker.OK && slices.Contains(harness.Verdicts, f.Verdict)
		// The shard may later remove this directory, so it must not lead outside of RunsDir.
		validDir := path.Dir(f.Run.Dir) == RunsDir && fs.ValidPath(f.Run.Dir)
		return f.ByNightlyRun == nil || !validVerdict || !validDir
	}
	hasTally := s.Tally.Runs != nil && s.Tally.Faults != nil && s.Tally.Reached != nil
	switch {
	case s.Format != Format:
		return fmt.Errorf("unsupported format version %d, want %d", s.Format, Format)
	case s.Index < 0 || s.Index >= s.Count || s.Count > ShardsMax:
		return fmt.Errorf("invalid shard %d/%d", s.Index, s.Count)
	case !slices.Contains([]string{Running, Interrupted, Finished}, s.Status):
		return fmt.Errorf("invalid status %q", s.Status)
	case len(s.NightlyRuns) == 0 || s.Seen == nil || !hasTally:
		return errors.New("missing fields")
	case slices.ContainsFunc(s.Failures, invalid):
		return errors.New("invalid failure record")
	}
	return nil
}

// isLocked reports whether a process holds an exclusive lock on a file. It tests this by taking a
// shared lock for a moment, so a shard that is starting must retry.
func isLocked(fsys fs.FS, name string) bool {
	f, err := fsys.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	file, ok := f.(interface{ Fd() uintptr })
	if !ok {
		return false // not a file of the operating system
	}
	err = syscall.Flock(int(file.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
	return err == syscall.EWOULDBLOCK
}
