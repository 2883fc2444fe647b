package harness

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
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
func (cl *clients) clientPart(generate func(*workloads.Ctx)) func(*workloads.Ctx) {
	if cl.cfg.Script == nil {
		return generate
	}
	origin := cl.env.Now()
	return func(c *workloads.Ctx) {
		cl.activePlayers++
		until := func(at time.Duration) time.Duration { return cl.clock.Until(origin.Add(at), c.Proc.Now()) }
		workloads.Play(c, until, func() { cl.activePlayers-- })
	}
}

// awaitScript waits until the clients have made all calls of the script, if there is one.
func (cl *clients) awaitScript() {
	if cl.activePlayers > 0 {
		cl.env.waitWhile(func() bool { return cl.activePlayers > 0 }, scriptOvertime)
	}
}

// recordedScript returns the calls of a failed run, or nil if it has not failed or had no clients.
func (res *results) recordedScript() *workloads.Script {
	failures := res.triage.Violations()
	if len(failures) == 0 || !res.record.hadClients() || res.record.checksSetup() {
		return nil
	}
	script := &workloads.Script{Version: workloads.ScriptVersion, Origin: res.record.faultsStart}
	for _, t := range res.record.traffic {
		var evidence []checker.Op
		if t == res.record.trafficOf(failures[0]) {
			evidence = failures[0].Ops
		}
		script.Lines = append(script.Lines, t.transcript.Lines(script.Origin, res.env.Now(), evidence)...)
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
			Final:    l.Phase == workloads.FinalPhase,
		}
		if l.Result.Open {
			r.Returned = report.Open
		}
		all = append(all, r)
	}
	return all
}
