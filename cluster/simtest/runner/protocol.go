package runner

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"ordeal/cluster/simtest"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/ballast"
	"ordeal/workloads"
)

// The searcher writes one job per line to a worker's standard input, and the worker writes one
// report per line to its standard output. A worker has at most one job at a time:
//
//	searcher: {"id":1,"config":{...}}
//	worker: {"id":1,"progress":{...}}
//	worker: {"id":1,"summary":{...}}
//
// The protocol has no version. A worker is usually the searcher's own binary or built from the
// source tree on demand. One of another revision may reject a job, which never counts as a pass.

const (
	// lineMax bounds the length of a worker's report. It fits a summary with the longest script.
	lineMax = 512 << 20
	// progressEvery is the minimum interval between a worker's progress reports.
	progressEvery = 100 * time.Millisecond
)

// job is a request for a worker to execute one run.
type job struct {
	// ID numbers the jobs of one worker, starting at 1.
	ID int `json:"id"`
	// Config describes the run.
	Config runs.Config `json:"config"`

	// The JSON of a Config omits its fields with these names.
	Files      runs.Files
	Subject    runs.Subject
	Inspection *runs.Inspection
}

// report is a worker's message about a job. A job yields any number of progress reports, followed
// by a summary or an error.
type report struct {
	// ID is the job's ID.
	ID int `json:"id"`
	// Progress is set while the run continues. It also shows that the worker is not stuck.
	Progress *runs.Progress `json:"progress,omitempty"`
	// Held is set if the worker waits for a debugger; see runs.Hold.
	Held bool `json:"held,omitempty"`
	// Summary is set if the run has ended with a verdict.
	Summary *runs.Summary `json:"summary,omitempty"`
	// Script is Summary.Script, which the JSON of a summary omits.
	Script *workloads.Script `json:"script,omitempty"`
	// Err is set if the run could not be executed.
	Err string `json:"err,omitempty"`
	// Usage is true if Err is a usage error.
	Usage bool `json:"usage,omitempty"`
}

// workerVariable is set in the environment of a worker.
const workerVariable = "ORDEAL_WORKER"

// Child turns this process into a worker if it was started as one, and then does not return. It
// must be called first in main or TestMain of a program that uses a Pool.
func Child() { child(simtest.Execute) }

// executeFunc performs one run.
type executeFunc func(runs.Config) (*runs.Summary, error)

// child is Child with a replaceable function for the runs, so that tests can make a worker crash or
// hang.
func child(execute executeFunc) {
	if os.Getenv(workerVariable) == "" {
		return
	}
	// A terminal signals its whole process group, but the searcher stops its workers itself.
	signal.Ignore(os.Interrupt, syscall.SIGTERM)
	// Redirect standard output, so that a run cannot corrupt the stream of reports.
	out := os.Stdout
	os.Stdout = os.Stderr
	err := serve(os.Stdin, out, execute, func() { os.Exit(cli.ExitOK) })
	fmt.Fprintln(os.Stderr, err)
	os.Exit(cli.ExitInconclusive)
}

// serve is the worker's main loop. It reads jobs from its input, runs them sequentially and writes
// reports to its output. It returns on a read or write error. The end of the input means that the
// searcher has exited. serve then calls onEOF, which should exit the process.
func serve(in io.Reader, out io.Writer, run executeFunc, onEOF func()) error {
	jobs := make(chan job)
	var readErr error // may be read once jobs is closed
	// A separate goroutine reads the jobs, so that it notices the searcher's exit during a run.
	go func() {
		defer close(jobs)
		dec := json.NewDecoder(in)
		for {
			var j job
			readErr = dec.Decode(&j)
			if readErr != nil {
				break
			}
			jobs <- j
		}
		if errors.Is(readErr, io.EOF) {
			onEOF()
		}
	}()

	runtime.MemProfileRate = 0 // Pebble links the profiler, which otherwise samples allocations
	ballast.Install(ballastBytes)
	go watchSteps()
	enc := json.NewEncoder(out)
	for j := range jobs {
		// Little is live between two runs, so this is cheap. The run then reuses the pages of its
		// predecessor, and the kernel need not clear new ones.
		runtime.GC()
		result := runJob(j, run, enc)
		if err := enc.Encode(result); err != nil {
			return fmt.Errorf("report job %d: %w", j.ID, err)
		}
	}
	return fmt.Errorf("read job: %w", readErr)
}

// runJob runs one job and returns its last report.
func runJob(j job, run executeFunc, enc *json.Encoder) report {
	c := j.Config
	c.Files = j.Files
	c.Subject = j.Subject
	c.Inspection = j.Inspection
	if c.Inspection != nil {
		c.Inspection.Attach = func(runs.HeldProcess) error {
			return awaitDebugger(func() error { return enc.Encode(report{ID: j.ID, Held: true}) })
		}
	}
	var last time.Time // the time of the last progress report
	c.OnProgress = func(p runs.Progress) {
		if now := time.Now(); now.Sub(last) >= progressEvery {
			last = now
			// If the searcher has exited, the job reader detects it.
			_ = enc.Encode(report{ID: j.ID, Progress: &p})
		}
	}

	summary, err := run(c)
	if err != nil {
		return report{ID: j.ID, Err: err.Error(), Usage: runs.IsUsage(err)}
	}
	if summary == nil {
		return report{ID: j.ID, Err: "no summary returned"}
	}
	if c.OnlyInspects() {
		summary.Script = nil // the searcher has that of the recorded run
	}
	return report{ID: j.ID, Summary: summary, Script: summary.Script}
}
