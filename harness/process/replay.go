package process

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"ordeal/harness"
)

// replayFolder is where a replay writes, below the folder of the trial.
const replayFolder = "replay"

// ReplayCommand returns the arguments of this program that repeat the simulated trial of a folder; nil if it has none.
func ReplayCommand(dir string) ([]string, error) {
	r, err := readRecord(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	words := strings.Fields(r.Program)
	if err == nil && (len(words) < 3 || words[1] != "test") {
		err = fmt.Errorf("this trial was made by another program: repeat it with %s -replay=%s", r.Program, dir)
	}
	if err != nil {
		return nil, err
	}
	return append(words[1:], "-replay="+dir), nil
}

func readRecord(dir string) (r simulatedRecord, err error) {
	b, err := os.ReadFile(filepath.Join(dir, recordFile))
	if err != nil {
		return r, err
	}
	return r, json.Unmarshal(b, &r)
}

// replay repeats the trial of a folder and prints what happened, with what the nodes have logged between. It returns the
// exit code.
func (s *simulator) replay(dir string, w io.Writer) int {
	fail := func(err error) int {
		fmt.Fprintln(os.Stderr, err)
		return harness.ExitUsage
	}
	record, err := readRecord(dir)
	if err != nil {
		return fail(fmt.Errorf("%s is not the folder of a simulated trial: %w", dir, err))
	}
	var was harness.Result
	if err := harness.ReadSummary(dir, &was); err != nil {
		return fail(err)
	}
	p := record.Plan
	p.Settings.Bin = s.Settings.Bin
	s.Settings, s.Nodes, s.Timeout, s.pauses = p.Settings, p.Nodes, p.Timeout, p.Pauses
	out := filepath.Join(dir, replayFolder)
	r, err := s.run(context.Background(), p, harness.Trial{Out: out, Again: was.Again})
	if err != nil {
		return fail(err)
	}
	events, err := harness.ReadLogs(os.DirFS(out))
	if err != nil {
		return fail(err)
	}
	for _, e := range events {
		fmt.Fprintln(w, e)
	}
	fmt.Fprintln(w, r)
	for _, why := range r.Reasons {
		fmt.Fprintln(w, why)
	}
	if r.TraceHash != was.TraceHash {
		fmt.Fprintf(w, "THIS IS ANOTHER RUN: the trace was %s. The programs, or Go, have changed since\n", was.TraceHash)
		harness.PrintDifference(w, dir, out)
		return harness.ExitUnknown
	}
	fmt.Fprintln(w, "the traces agree: this is the same run, event by event")
	return harness.ExitCode(r.Verdict)
}
