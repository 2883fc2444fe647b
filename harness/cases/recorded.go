package cases

import (
	"cmp"
	"maps"
	"slices"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/workloads"
)

// Recorded is a run that has had the failure of a case. Unlike a Timeline, it is complete, and
// repeats exactly on a build that behaves like its own.
type Recorded struct {
	// Config has the run's plan and settings, because a seed may generate others on another build.
	Config runs.Config `json:"config"`
	// Requests is the result of requestsOf.
	Requests []string `json:"requests,omitempty"`
	// LastStage is the result of lastStageOf.
	LastStage string `json:"last_stage,omitempty"`
	// TraceHash, HistoryHash and Kind are those of the run's summary.
	TraceHash   string `json:"trace_hash,omitempty"`
	HistoryHash string `json:"history_hash,omitempty"`
	Kind        string `json:"kind,omitempty"`
}

// RecordOf returns the record of a failed run.
func RecordOf(s *runs.Summary) Recorded {
	c := s.Config.WithoutFiles()
	if s.Schedule != "" { // a process that has died may leave none
		c = c.WithSchedule(s.Schedule)
	}
	c.Known = nil
	c.ListNodeEvents = false
	c.ListMessages = false
	pinChoices(&c, s)
	if c.Script != nil {
		script := *c.Script
		script.Lines = slices.Clone(script.Lines)
		for i := range script.Lines {
			script.Lines[i].Result = workloads.CallResult{}
		}
		c.Script = &script
	}
	return Recorded{
		Config:      c,
		Requests:    requestsOf(s),
		LastStage:   lastStageOf(s),
		TraceHash:   s.TraceHash,
		HistoryHash: s.HistoryHash,
		Kind:        s.Kind,
	}
}

// pinChoices adds to c what the run s has left to its system. Another build may offer other settings,
// or declare a weaker isolation level.
func pinChoices(c *runs.Config, s *runs.Summary) {
	c.Settings = s.Settings
	c.Consistency = cmp.Or(c.Consistency, s.Consistency)
}

// requestsOf names the kinds of operations that a run has sent, and those that have succeeded.
func requestsOf(s *runs.Summary) (names []string) {
	for _, kind := range slices.Sorted(maps.Keys(s.Successes)) {
		names = append(names, string(kind))
		if s.Successes[kind] > 0 {
			names = append(names, "successful "+string(kind))
		}
	}
	return names
}

// lastStageOf returns the name of the last stage that a failed run has needed to show its failure, or ""
// if that is unknown. A passing run spends most of its time on the later ones.
func lastStageOf(s *runs.Summary) string {
	violated := checkOf(s, IDOf(s)).Due
	for _, stage := range slices.Backward(s.Stages) {
		if stage.StartS <= s.FailureTime().Seconds() || slices.Contains(violated, stage.Name) {
			return stage.Name
		}
	}
	return ""
}

// countUnfinished returns the number of checks without a result.
func countUnfinished(s *runs.Summary) int {
	return xslices.Count(s.Due, func(c checker.DueCheck) bool { return c.State == checker.Unfinished })
}

// isRepeatedBy reports whether s has taken the same course as the recorded run, and has failed.
func (r Recorded) isRepeatedBy(s *runs.Summary) bool {
	recorded := runs.Summary{Verdict: checker.FAIL, TraceHash: r.TraceHash, HistoryHash: r.HistoryHash, Kind: r.Kind}
	return s.TraceHash != "" && s.Reproduces(&recorded)
}

// Include appends a run to c.Recorded, unless it is there.
func (c *Case) Include(r Recorded) {
	isSame := func(other Recorded) bool { return other.Config.Fingerprint() == r.Config.Fingerprint() }
	if !slices.ContainsFunc(c.Recorded, isSame) {
		c.Recorded = append(slices.Clip(c.Recorded), r)
	}
}
