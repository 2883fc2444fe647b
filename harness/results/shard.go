package results

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"ordeal/checker"
	"ordeal/harness/internal/retired"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/harness/search"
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
	// Format is the version of StateFile. ReadShard converts the earlier ones.
	Format = 10
	// ShardsMax bounds the number of shards.
	ShardsMax = 10_000
	// NightlyRunsMax bounds the history of nightly runs in a shard's state and on the page.
	NightlyRunsMax = 30
	// JoinWithin is the time within which shards must begin to belong to one nightly run, unless they have IDs.
	JoinWithin = 12 * time.Hour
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
	// Empty is the status of a shard that has finished the latest nightly run without performing a run.
	Empty = "empty"
	// Stale is the status of a finished shard that is too old for the final merge of a nightly run.
	Stale = "stale"
)

// Shard is the saved state of one shard. Its size does not grow with the number of runs.
type Shard struct {
	// Format is the version of the file.
	Format int `json:"format"`
	// Command is the command line of the runs, without a seed. All shards of a directory must agree on
	// Command, Schedule and Count.
	Command string `json:"command"`
	// Schedule is the text of the faults that the user has chosen, or "".
	Schedule string `json:"schedule,omitempty"`
	// Count is the number of shards.
	Count int `json:"shards"`
	// Index is the number of this shard, from 0 to Count-1.
	Index int `json:"shard"`
	// Base is the first seed of the series.
	Base uint64 `json:"base"`
	// First is the shard's first seed in the current nightly run. Its others follow at a distance of
	// Count.
	First uint64 `json:"first"`
	// Done holds, by workload, the seeds of the current nightly run that need no more runs.
	Done map[string]SeedSet `json:"done"`
	// Preliminary names the other runs that the current nightly run has counted, such as those of failed cases.
	// A shard that resumes performs them again.
	Preliminary []string `json:"preliminary,omitempty"`

	// Status is Running, Interrupted or Finished in the file. Readers may infer another.
	Status string `json:"status"`
	// Updated is when the state was saved.
	Updated time.Time `json:"updated"`
	// NightlyRuns lists the latest nightly runs, oldest first. It is never empty in a saved state.
	NightlyRuns []NightlyRun `json:"nightly_runs"`
	// Seen is the set of states reached in the current nightly run.
	Seen map[string]bool `json:"seen"`
	// Results covers all nightly runs. The directories of its examples are relative to Dir.
	search.Results
	// States describes the states in Tally, by name.
	States map[string]string `json:"states"`

	// Dir is the shard's directory, relative to the one that was loaded.
	Dir string `json:"-"`
	// isMigrated is set if the file has an earlier format.
	isMigrated bool
}

// NightlyRun is one invocation of all shards, typically one night. It may have been interrupted and
// resumed.
type NightlyRun struct {
	// Number counts from 1, and is the same in all shards.
	Number int `json:"number"`
	// ID is the name that the scheduler or the user has given the nightly run, or "".
	ID string `json:"id,omitempty"`
	// IDReused is set if the shard was started with this ID again, long after it had finished.
	IDReused bool `json:"id_reused,omitempty"`
	// Begun is when the nightly run started.
	Begun time.Time `json:"begun"`
	// Elapsed is its duration, without interruptions.
	Elapsed time.Duration `json:"elapsed_ns"`
	// Revision is the version of the system that its last run has tested.
	Revision string `json:"revision,omitempty"`
	// Runs is the number of finished runs.
	Runs int `json:"runs"`
	// States is the number of declared states that were reached.
	States int `json:"states"`
	// FirstFailure is the time until the first run that was neither OK, known nor documented, or 0 if
	// there was none.
	FirstFailure time.Duration `json:"first_failure_ns"`
}

// Latest returns the shard's current nightly run.
func (s *Shard) Latest() *NightlyRun { return &s.NightlyRuns[len(s.NightlyRuns)-1] }

// Flags returns the command line that all shards of a directory share.
func (s *Shard) Flags() string { return fmt.Sprintf("%s (shards: %d)", s.Command, s.Count) }

// Compatible returns an error unless the shard belongs to the same series of nightly runs as o.
func (s *Shard) Compatible(o *Shard) error {
	var difference string
	switch {
	case s.Count != o.Count:
		difference = fmt.Sprintf("%d shards, not %d", s.Count, o.Count)
	case !slices.Equal(s.wordsFor(o), o.wordsFor(s)):
		difference = fmt.Sprintf("%s, not %s", s.wordsMissingFrom(o), o.wordsMissingFrom(s))
	case s.Schedule != o.Schedule:
		difference = "another -schedule"
	default:
		return nil
	}
	return fmt.Errorf("%s belongs to a series of nightly runs with different flags (%s)",
		path.Join(s.Dir, StateFile), difference)
}

// wordsFor returns the words of the shard's command line that can be compared with those of o. A user
// who accepts a gap keeps the series.
func (s *Shard) wordsFor(o *Shard) []string {
	return slices.DeleteFunc(strings.Fields(s.Command), func(word string) bool {
		flag, _, _ := strings.Cut(strings.TrimPrefix(word, "-"), "=")
		return flag == runs.WithoutOption || ((s.isMigrated || o.isMigrated) && retired.IsRespelled(flag))
	})
}

// wordsMissingFrom returns the words of the shard's command line that the one of o lacks, or "the default".
func (s *Shard) wordsMissingFrom(o *Shard) string {
	others := strings.Fields(o.Command)
	own := slices.DeleteFunc(strings.Fields(s.Command), func(word string) bool { return slices.Contains(others, word) })
	return cmp.Or(strings.Join(own, " "), "the default")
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
		return nil, fmt.Errorf("%s %w", file, err)
	}
	s.Dir = dir
	// The lock is tested again, in case the shard has started since the first test.
	if s.Status == Running && !alive && !isLocked(fsys, path.Join(dir, LockFile)) {
		s.Status = Died
	}
	return s, nil
}

// decodeShard parses and checks the text of a StateFile. An unknown key is an error, since the shard's
// next save would drop it. The error completes a sentence about the file.
func decodeShard(text []byte) (*Shard, error) {
	var header struct{ Format int }
	if err := json.Unmarshal(text, &header); err != nil {
		return nil, fmt.Errorf("is corrupt: %w", err)
	}
	if header.Format == 0 {
		return nil, errors.New("is corrupt: missing format")
	}
	if header.Format < formatOldest || header.Format > Format {
		return nil, fmt.Errorf("has format %d, but this version of Ordeal reads the formats %d to %d",
			header.Format, formatOldest, Format)
	}
	text, err := migrateKeys(text)
	if err != nil {
		return nil, fmt.Errorf("is corrupt: %w", err)
	}
	s := &Shard{}
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	if err := cmp.Or(dec.Decode(s), s.check()); err != nil {
		return nil, fmt.Errorf("is corrupt: %w", err)
	}
	if s.Format < Format {
		s.migrate()
	}
	return s, nil
}

// isValidFinding reports whether a shard can use a finding of its saved state.
func isValidFinding(f *search.Finding) bool {
	if f == nil {
		return false
	}
	statuses := []known.Status{known.StatusNew, known.StatusKnown, known.StatusDocumented}
	validVerdict := f.Verdict != checker.OK && slices.Contains(runs.Verdicts, checker.StoredVerdict(f.Verdict))
	// The shard may later remove this directory, so it must not lead outside of RunsDir.
	validDir := path.Dir(f.Example.Dir) == RunsDir && fs.ValidPath(f.Example.Dir)
	return f.History.ByNightlyRun != nil && validVerdict && validDir && slices.Contains(statuses, f.Status)
}

// check returns an error if the state is invalid.
func (s *Shard) check() error {
	hasTally := s.Tally.Runs != nil && s.Tally.Faults != nil && s.Tally.Reached != nil
	switch {
	case s.Index < 0 || s.Index >= s.Count || s.Count > ShardsMax:
		return fmt.Errorf("invalid shard %d/%d", s.Index, s.Count)
	case !slices.Contains([]string{Running, Interrupted, Finished}, s.Status):
		return fmt.Errorf("invalid status %q", s.Status)
	case len(s.NightlyRuns) == 0 || s.Seen == nil || s.Done == nil || !hasTally:
		return errors.New("missing fields")
	case slices.ContainsFunc(s.Findings, func(f *search.Finding) bool { return !isValidFinding(f) }):
		return errors.New("invalid finding")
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
	file, ok := f.(*os.File)
	if !ok {
		return false // not a file of the operating system
	}
	lock := flock.New(file.Name(), flock.SetFlag(os.O_RDONLY))
	defer lock.Close()
	isFree, err := lock.TryRLock()
	return !isFree && err == nil
}
