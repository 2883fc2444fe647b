package runner

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/internal/cputime"
)

// stopTimeout is how long a worker may take to exit.
const stopTimeout = 3 * time.Second

// crashError reports that the store has crashed a worker.
type crashError struct {
	// reason is one line for the summary.
	reason string
	// stderr is the worker's output during the job.
	stderr string
	// processorS is the processor time in seconds that the worker has used, apart from earlier
	// runs.
	processorS float64
}

func (e *crashError) Error() string { return e.reason }

// process is a worker process. It is not safe for concurrent use.
type process struct {
	cmd *exec.Cmd
	// stdin carries the jobs. Closing it tells the worker to exit.
	stdin io.WriteCloser
	// stderr holds the worker's output during the current job.
	stderr *capture
	// reports is closed when the worker closes its output, usually by exiting.
	reports chan report
	// started is the time at which the worker was started.
	started time.Time
	// stopped is true once stop has been called.
	stopped bool
	// jobs counts the jobs sent to the worker, and so is the current job's ID.
	jobs int
	// processorS is the sum of Summary.ProcessorS over the finished jobs.
	processorS float64
}

// startProcess starts a worker. An instrumented worker writes its coverage to the directory
// counters.
func startProcess(path, counters string) (*process, error) {
	p := &process{
		cmd:     exec.Command(path),
		stderr:  &capture{},
		reports: make(chan report),
		started: time.Now(),
	}
	p.cmd.Args[0] = os.Args[0] // for ps
	// The user's environment comes later and takes precedence. This makes it possible to test that
	// runs do not depend on the settings.
	p.cmd.Env = slices.Concat(workerSettings, os.Environ(), []string{workerVariable + "=1", "GOCOVERDIR=" + counters})
	p.cmd.Stderr = p.stderr
	p.cmd.WaitDelay = stopTimeout

	stdin, inErr := p.cmd.StdinPipe()
	stdout, outErr := p.cmd.StdoutPipe()
	if err := cmp.Or(inErr, outErr); err != nil {
		return nil, fmt.Errorf("start worker: %w", err)
	}
	if err := p.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start worker: %w", err)
	}
	p.stdin = stdin
	go p.read(stdout)
	return p, nil
}

// read forwards the worker's reports to p.reports until its output ends. A read error, or a line
// that is not a report, becomes an error with an ID that no job has, which fails the current job.
func (p *process) read(stdout io.Reader) {
	defer close(p.reports)
	lines := bufio.NewScanner(stdout)
	lines.Buffer(nil, lineMax)
	for lines.Scan() {
		var r report
		if err := json.Unmarshal(lines.Bytes(), &r); err != nil {
			r = report{ID: -1, Err: fmt.Sprintf("invalid report from the worker: %.100q", lines.Bytes())}
		}
		p.reports <- r // stop drains the reports that run has not received
	}
	if err := lines.Err(); err != nil {
		p.reports <- report{ID: -1, Err: fmt.Sprintf("read the worker's output: %v", err)}
	}
}

// run executes one job on the worker. After an error, the worker must be stopped.
func (p *process) run(ctx context.Context, c runs.Config, stallTimeout time.Duration) (*runs.Summary, error) {
	p.jobs++
	p.stderr.reset()
	j := job{ID: p.jobs, Config: c, Files: c.Files, Subject: c.Subject, Inspection: c.Inspection}
	if err := json.NewEncoder(p.stdin).Encode(j); err != nil {
		return nil, p.waitForCrash("before accepting the job")
	}

	// A ticker drops the ticks that this process misses, so the time of a suspension counts as one.
	const stallTicks = 10
	stuck, silentTicks := time.NewTicker(stallTimeout/stallTicks), 0
	defer stuck.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-stuck.C:
			if silentTicks++; silentTicks == stallTicks {
				return nil, p.killWithStacks(stallTimeout)
			}
		case r, ok := <-p.reports:
			switch {
			case !ok:
				return nil, p.waitForCrash("during the run")
			case r.ID != p.jobs:
				return nil, p.internalError(r.Err)
			case r.Held:
				stuck.Stop() // the user may stay at a breakpoint for any time
				held := runs.HeldProcess{PID: p.cmd.Process.Pid, Entries: stepFunctions}
				if err := c.Inspection.Attach(held); err != nil {
					return nil, err
				}
			case r.Progress != nil:
				silentTicks = 0
				if c.OnProgress != nil {
					c.OnProgress(*r.Progress)
				}
			case r.Summary != nil:
				r.Summary.Script = r.Script
				p.processorS += r.Summary.ProcessorS
				return r.Summary, nil
			case r.Usage:
				return nil, runs.Usagef("%s", r.Err)
			default:
				return nil, p.internalError("execute run: " + r.Err)
			}
		}
	}
}

// waitForCrash waits for a dead worker and returns an error that describes the cause. It is a
// *crashError only if the worker's output blames the store. The user or the OOM killer may also
// have killed the worker, or the harness may have crashed it.
func (p *process) waitForCrash(phase string) error {
	p.stdin.Close()
	_ = p.cmd.Wait() // ProcessState has the exit status
	stderr := p.stderr.String()
	cause := cmp.Or(panicLine(stderr), p.cmd.ProcessState.String())
	reason := fmt.Sprintf("the worker process died %s: %s", phase, cause)
	if strings.Contains(cause, stuckStepMessage) || harness.SystemCrashed(stderr) {
		processorS := cputime.Of(p.cmd.ProcessState).Seconds() - p.processorS
		return &crashError{reason: reason, stderr: stderr, processorS: processorS}
	}
	return p.internalError(reason)
}

// killWithStacks kills a hung worker in a way that makes it print its stacks.
func (p *process) killWithStacks(stallTimeout time.Duration) error {
	// If the signal fails, stop kills the worker without stack traces.
	_ = p.cmd.Process.Signal(syscall.SIGQUIT)
	// Wait for the stacks first, because the stop method closes the worker's input, which makes the
	// worker exit immediately.
	p.discardReports(stopTimeout)
	p.stop()
	return p.internalError(fmt.Sprintf("the run made no progress for %v and was killed", stallTimeout))
}

// discardReports discards the worker's reports until its output ends or the timeout expires.
func (p *process) discardReports(timeout time.Duration) {
	expired := time.After(timeout)
	for {
		select {
		case _, ok := <-p.reports:
			if !ok {
				return
			}
		case <-expired:
			return
		}
	}
}

// internalError returns the error for a job whose end is no evidence against the store. The
// worker's output follows the reason.
func (p *process) internalError(reason string) error {
	return fmt.Errorf("%s\n%s", reason, p.stderr)
}

// stop terminates the worker and waits for it to exit. It does nothing if p is nil or already
// stopped.
func (p *process) stop() {
	if p == nil || p.stopped {
		return
	}
	p.stopped = true
	p.stdin.Close()
	kill := time.AfterFunc(stopTimeout, func() {
		if err := p.cmd.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
			panic(fmt.Sprintf("kill worker %d: %v", p.cmd.Process.Pid, err))
		}
	})
	defer kill.Stop()
	// Wait closes the pipe, so all output must be read first.
	for range p.reports {
	}
	// The exit status is irrelevant at this point.
	_ = p.cmd.Wait()
}

// panicLine returns the line of stderr that gives the cause of a Go program's crash, or "".
func panicLine(stderr string) string {
	return strings.TrimSpace(panicPattern.FindString(stderr))
}

// panicPattern matches the first line that Go's runtime prints for a crash.
var panicPattern = regexp.MustCompile(`(?m)^\s*(panic: |fatal error: |runtime: out of memory|SIGQUIT).*`)
