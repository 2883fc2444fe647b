package cases

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"ordeal/checker"
	"ordeal/harness/runs"
)

// The runs of an answer depend only on its case, and a simulated run only on its build. So an answer that was
// stopped resumes by asking the same question, and taking the runs that have passed from a file.

// passedRuns holds the summaries of such runs, by the result of keyOf. Its file is a cache: whatever cannot be
// read is performed again.
type passedRuns map[string]*runs.Summary

// keyOf identifies a run within a build.
func keyOf(c runs.Config) string {
	text, _ := json.Marshal(c) // every summary contains a Config
	return fmt.Sprintf("%x", sha256.Sum256(text))
}

// readPassedRuns returns the runs in a file, which may be absent.
func readPassedRuns(path string) passedRuns {
	passed := passedRuns{}
	if text, err := os.ReadFile(path); err != nil || json.Unmarshal(text, &passed) != nil {
		return passedRuns{}
	}
	return passed
}

// add keeps the result of a run if it has passed in simulated time.
func (p passedRuns) add(c runs.Config, s *runs.Summary) {
	if s != nil && s.Verdict == checker.OK && !c.Wall {
		p[keyOf(c)] = s
	}
}

// save writes the runs to a file, or removes it if there are none. It does nothing if path is "".
func (p passedRuns) save(path string) error {
	if path == "" {
		return nil
	}
	if len(p) == 0 {
		if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return runs.ReplaceFile(path, func(w io.Writer) error { return json.NewEncoder(w).Encode(p) })
}

// stoppedAnswer returns the evidence of a verification that has been stopped, and saves it for the next one.
func (v *verification) stoppedAnswer(why error) (Answer, error) {
	a := v.answer()
	a.Outcome, a.Run, a.Caveat = CannotTell, nil, ""
	switch passes, _ := v.evidence(); {
	case v.whyUnmeasured != nil && v.attempts == 0:
		a.Reason = fmt.Sprintf("%v before the run had a case; making one cannot resume, so allow more time", why)
		return a, nil
	case v.attempts == 0:
		a.Reason = fmt.Sprintf("%v before the first attempt", why)
	case v.Rate.Failures == 0:
		a.Reason = fmt.Sprintf("%v after %s", why, v.describePassed())
	case passes < v.needed:
		a.Reason = fmt.Sprintf("%v after %s, of %d that are needed; the unfixed build failed %v",
			why, v.describePassed(), v.needed, v.Rate)
	default:
		a.Reason = fmt.Sprintf("%v after %s, which suffices, but before the end of the fresh search", why, v.describePassed())
	}
	if v.Progress != "" && len(v.passed) > 0 {
		a.Reason += "; the same command continues"
	}
	return a, v.passed.save(v.Progress)
}
