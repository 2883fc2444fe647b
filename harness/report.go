package harness

import (
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"ordeal/checker/report"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/secret"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// completePage returns the data of the report: the result of page, the parameters of the run, and
// the additions of a Reporter.
func (res *results) completePage(sum *runs.Summary) report.Data {
	page := res.page()
	page.System = res.loaded.Subject.String()
	page.Warnings = sum.Warnings
	if len(sum.Gaps) > 0 && sum.Kind != known.KindGap {
		page.Warnings = append(slices.Clone(page.Warnings), res.loaded.DescribeGaps(sum.Gaps))
	}
	// No single run is expected to have all families.
	if len(sum.Ineffective) > 0 && res.cfg.Nemesis != runs.DefaultNemesis {
		warning := "requested faults that never took effect: " + strings.Join(sum.Ineffective, ", ")
		page.Warnings = append(slices.Clone(page.Warnings), warning)
	}
	page.NeedsNoFault = len(res.triage.Violations()) > 0 && res.record.hadNoFaults()
	page.Facts = []report.Fact{
		{Name: "flags", Text: strings.Join(sum.Config.Args(), " ")},
		{Name: "excused", Text: runs.FormatCounts(sum.Excused)},
	}
	if res.record.hadClients() {
		page.FaultCounts, _ = sum.FaultCounts()
		changes := xslices.Join(sum.ChangeCounts(), ", ", report.Count.String)
		page.Facts = append(page.Facts, report.Fact{Name: "changes under load", Text: changes})
		page.Facts = append(page.Facts, report.Fact{Name: runs.WaitsTitle, Text: sum.DescribeWaits()})
	}
	if sum.HasOnlyKnownFailures() {
		page.Outcome = sum.Outcome()
	}
	page.Conditions = sum.Conditions
	page.Requests = requestsOf(res.recordedScript())
	page.Outage = sum.Outage
	page.Stages = reportStages(sum, res.record.steps)
	page.Known = sum.Failures.ForReport()
	page.Advice = sum.Advice()
	page.Brief = res.cfg.IsCompact(sum.Verdict)
	page.Seed = res.cfg.Seed
	page.Replay = res.cfg.Replay
	page.Reproduction = sum.Config.Reproduction()
	page.Nodes = res.env.serverNodes(page.Faults)
	if describer, ok := res.cfg.System.(MessageDescriber); ok {
		for i, n := range page.Nodes { // the target no longer knows the nodes that were removed
			if name, isServer := describer.NodeName(n.ID); isServer {
				page.Nodes[i].Name = name
			}
		}
	}
	page.Wall = time.Duration(sum.WallS * float64(time.Second))
	page.Events = sum.Events
	page.TraceHash = sum.TraceHash
	for _, name := range slices.Sorted(maps.Keys(sum.Settings)) {
		if value := sum.Settings[name]; !secret.IsSetting(name, value) {
			page.Settings = append(page.Settings, name+"="+value)
		}
	}
	res.addRegionHistory(&page)
	return page
}

// addRegionHistory adds the additions of a Reporter to a page, with the changes and the nodes of the requests.
func (res *results) addRegionHistory(page *report.Data) {
	if r, ok := res.cfg.System.(Reporter); ok {
		r.AddToReport(page)
	}
	page.ReconcileRoles()
	addCrashWitnesses(page)
	locateRequests(page)
	page.Changes = res.record.reportedChanges(page)
}

// page returns the part of the report that describes the verdict, the history and the faults.
func (res *results) page() report.Data {
	t := res.reported()
	d := report.Data{
		Workload:     t.Load.Name,
		Verdict:      res.verdict.worst,
		Due:          res.verdict.due,
		Checked:      res.verdict.checkCounts(),
		Virtual:      res.env.Now().Sub(0),
		History:      t.history,
		Linearizable: t.Load.HasClients() && res.verdict.histories.guaranteeOf(t.Load) == linearizable,
	}
	d.Violations, d.Reasons = res.reportedFailures()
	if len(d.Violations) > 0 {
		d.Cause = res.triage.Precursor(d.Violations)
		d.DetectedBy = res.triage.DetectedBy(&d.Violations[0])
		d.Sites = res.sites(d.Violations, d.Cause)
	}
	all := res.record.actions.withDeferred(res.record.faults())
	d.Faults = slices.DeleteFunc(all, func(f world.FaultRecord) bool { return f.Skipped != "" })
	d.SkippedFaults = len(all) - len(d.Faults)
	return d
}

// reportStages returns the stages of a run for its report, given the steps of its plan. A step that
// never began has no stage.
func reportStages(sum *runs.Summary, steps []*StepRun) (all []report.Stage) {
	toTime := func(seconds float64) world.Time { return world.Time(math.Round(seconds * float64(time.Second))) }
	isConcurrent := func(step *StepRun) bool { return step.Concurrent }
	for _, s := range sum.Stages {
		var stages []report.Stage // they share the times of s
		switch {
		case s.Step != 0:
			stages = append(stages, stageOfStep(steps[s.Step-1]))
		case s.Name == runs.StartStage:
			stages = append(stages, report.Stage{Kind: report.StartStage, Name: s.Name, About: "the nodes start"})
		case s.Name == faultsStage:
			stages = append(stages, runs.WorkloadStage(sum.Config))
			stages = append(stages, xslices.Select(steps, isConcurrent, stageOfStep)...)
		default:
			stages = append(stages, report.Stage{Kind: report.CheckStage, Name: s.Name})
		}
		for _, stage := range stages {
			stage.From = toTime(s.StartS)
			stage.To = toTime(s.EndS)
			all = append(all, stage)
		}
	}
	return all
}

// stageOfStep returns the stage of a step, without its times.
func stageOfStep(step *StepRun) report.Stage {
	stage := runs.StepStage(step.Step, step.position)
	stage.Name, stage.About = step.label, step.kind.About
	return stage
}
