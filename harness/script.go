package harness

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/internal/xslices"
	"ordeal/workloads"
)

const (
	// scriptLinesMax bounds Summary.Script, which is passed between processes.
	scriptLinesMax = 100_000
	// scriptOvertime bounds the wait for the last calls of a script. They may be late, because
	// responses take longer than in the recorded run.
	scriptOvertime = 3 * time.Second
)

// clientPart returns the function that the clients run in the current phase: generate, unless the
// run has a script.
func (s *Session) clientPart(generate func(*workloads.Ctx)) func(*workloads.Ctx) {
	if s.Script == nil {
		return generate
	}
	origin := s.Runtime.Now()
	return func(c *workloads.Ctx) {
		s.activePlayers++
		workloads.Play(c, origin, func() { s.activePlayers-- })
	}
}

// setPhase sets the phase of the clients' next calls.
func (s *Session) setPhase(p workloads.Phase) {
	for _, t := range s.allTraffic() {
		t.transcript.Phase = p
	}
}

// awaitScript waits until the clients have made all calls of the script, if there is one.
func (s *Session) awaitScript() {
	if s.activePlayers > 0 {
		s.WaitWhile(func() bool { return s.activePlayers > 0 }, scriptOvertime)
	}
}

// recordedScript returns the calls of a failed run, or nil if it has not failed or had no clients.
func (s *Session) recordedScript() *workloads.Script {
	failures := s.Failures()
	if len(failures) == 0 || len(s.recs) == 0 {
		return nil
	}
	script := &workloads.Script{Version: workloads.ScriptVersion, Origin: s.faultsStart}
	for _, t := range s.allTraffic() {
		var evidence []checker.Op
		if t == s.trafficOf(failures[0]) {
			evidence = failures[0].Ops
		}
		script.Lines = append(script.Lines, t.transcript.Lines(script.Origin, s.Runtime.Now(), evidence)...)
	}
	if system, ok := s.System.(Operated); ok {
		script.Lines = append(script.Lines, system.Operations(script.Origin, failures[0].Check)...)
	}
	slices.SortStableFunc(script.Lines, func(a, b workloads.Line) int { return cmp.Compare(a.At, b.At) })
	return script
}

// requestsOf returns the calls of a script, which may be nil, for a report.
func requestsOf(script *workloads.Script) (all []report.Request) {
	if script == nil {
		return nil
	}
	for _, l := range script.Lines {
		r := report.Request{
			Client:   fmt.Sprint("c", l.Client),
			Node:     l.Result.Node,
			Sent:     script.Origin.Add(l.At),
			Returned: script.Origin.Add(l.End()),
			Text:     l.Result.Request,
			Keys:     l.Result.Keys,
			Response: l.Result.Response,
			Involved: l.Result.Involved,
			Final:    l.Phase == workloads.FinalPhase || l.Phase == workloads.QuietPhase,
		}
		if l.Kind == workloads.CallGenerated {
			r.Client = fmt.Sprint("g", l.Client)
		}
		if l.Result.Open {
			r.Returned = report.Open
		}
		all = append(all, r)
	}
	return all
}

// addRequests sets Violation.Requests.
func (t *traffic) addRequests(violations []checker.Violation) {
	for i := range violations {
		violations[i].Requests = xslices.Map(violations[i].Ops, t.transcript.Enclosing)
	}
}
