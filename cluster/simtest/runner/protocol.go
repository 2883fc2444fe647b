package runner

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"ordeal/cluster/simtest"
)

const (
	// lineMax bounds a line between driver and worker: a schedule or summary of ten thousand faults fits.
	lineMax = 64 << 20
	// progressEvery is how often a worker reports at most.
	progressEvery = 100 * time.Millisecond
)

// job is what a worker is asked to run.
type job struct {
	ID     int            `json:"id"`
	Config simtest.Config `json:"config"`
}

// report is a worker's message about a job: progress any number of times, then a summary or an error.
type report struct {
	ID       int               `json:"id"`
	Progress *simtest.Progress `json:"progress,omitempty"`
	Summary  *simtest.Summary  `json:"summary,omitempty"`
	Err      string            `json:"err,omitempty"`
	// Usage says that the error is a mistake of the person who asked.
	Usage bool `json:"usage,omitempty"`
}

// Runner makes one run, as runs.Run does.
type Runner func(simtest.Config, func(simtest.Progress)) (*simtest.Summary, error)

// Work is the worker's side: it reads jobs from in, runs them one after another and reports to out. It returns when
// it can't report any more. When in ends, the driver has exited or died and wants no more results: then Work calls
// gone, which should end the process.
func Work(in io.Reader, out io.Writer, run Runner, gone func()) error {
	jobs := make(chan job)
	broken := make(chan error, 1)
	go func() {
		lines := newLines(in)
		for lines.Scan() {
			var j job
			if err := json.Unmarshal(lines.Bytes(), &j); err != nil {
				broken <- fmt.Errorf("read a job: %w", err)
				return
			}
			jobs <- j
		}
		if err := lines.Err(); err != nil {
			broken <- fmt.Errorf("read a job: %w", err)
			return
		}
		gone()
	}()
	prepareHeap()
	go watchTurns()
	enc := json.NewEncoder(out)
	for {
		select {
		case err := <-broken:
			return err
		case j := <-jobs:
			if err := enc.Encode(work(j, run, enc)); err != nil {
				return fmt.Errorf("report job %d: %w", j.ID, err)
			}
		}
	}
}

// work runs one job and returns its last report.
func work(j job, run Runner, enc *json.Encoder) report {
	var last time.Time
	summary, err := run(j.Config, func(p simtest.Progress) {
		if now := time.Now(); now.Sub(last) >= progressEvery {
			last = now
			// If the driver has exited, the reader of jobs notices.
			_ = enc.Encode(report{ID: j.ID, Progress: &p})
		}
	})
	if err == nil && summary == nil {
		err = errors.New("the run ended without a summary")
	}
	if err != nil {
		return report{ID: j.ID, Err: err.Error(), Usage: simtest.IsUsage(err)}
	}
	return report{ID: j.ID, Summary: summary}
}

func newLines(r io.Reader) *bufio.Scanner {
	s := bufio.NewScanner(r)
	s.Buffer(make([]byte, 0, 64<<10), lineMax)
	return s
}
