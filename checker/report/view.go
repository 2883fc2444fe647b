package report

import (
	"cmp"
	"fmt"
	"html/template"
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Limits on the contents of a page. Each list reports how many entries it omits.
const (
	// faultRowsMax bounds the table of faults.
	faultRowsMax = 400
	// regionRowsMax bounds the table of regions.
	regionRowsMax = 400
	// sentenceMax bounds the sentence above the picture to three lines, in characters.
	sentenceMax = 330
	// reasonsMax bounds the reasons below the headline.
	reasonsMax = 20
	// regionChoicesMax is the maximum number of regions in the filter.
	regionChoicesMax = 500
	// paletteSize is the number of colors that the style sheet defines for stores and fault kinds.
	paletteSize = 9
)

// view is the input of the template. Its lists are truncated, and hide those of the same name in
// Data. A field whose name starts with More is the number of omitted entries, if it is positive.
type view struct {
	*Data
	// CSS holds the style sheets.
	CSS template.CSS
	// JS holds the page's own scripts.
	JS template.JS

	// Class is the CSS class of the verdict.
	Class string
	// Headline summarizes the outcome in one line.
	Headline string
	// Sentence states the first violation, and Drawing is its picture.
	Sentence string
	// Summary is the result of summarize.
	Summary string
	// Path shows the messages of the counterexample, or is nil.
	Path    *diagram
	Drawing *drawing
	// Explanation explains the first violation, or is nil.
	Explanation *explanation
	// Story is nil unless a run has failed.
	Story *story
	// Waiting lists the goroutines that were blocked at a failure of progress.
	Waiting []WaitingGroup
	// DebugCommand and StoryCommand are the commands for this run, or "" if it has none.
	DebugCommand, StoryCommand string
	// DetectedBy names the check that found the failure. It is "" if the headline does.
	DetectedBy string
	Reasons    []string
	// Replay is the command that reproduces the run.
	Replay string
	// Chips holds the few facts about the run that appear with the headline.
	Chips []Fact
	// Violations holds the first violation of each property.
	Violations []violation
	// Further holds the violations after the first.
	Further        []violation
	MoreViolations int

	// Timeline is the packed timeline, or "" if there is nothing to draw.
	Timeline string
	// Drawn is a note on sampling, if operations were omitted.
	Drawn string
	// NotDrawn is a note on the faults, changes and leaderships that the plots omit, if any.
	NotDrawn string
	// Clients holds the choices of the timeline's client filter.
	Clients []int
	// Regions holds the choices of the timeline's region filter.
	Regions []uint64
	// HasOps is set if the timeline has operations.
	HasOps bool
	// LogsKept is a note on the omitted log lines, if any.
	LogsKept string

	// Kinds summarizes the operations by kind.
	Kinds []kindRow
	// OperatorKinds summarizes PD's operators by kind.
	OperatorKinds []operatorRow
	// Steps lists the steps of the plan with their actions.
	Steps      []stepRow
	Faults     []faultRow
	MoreFaults int
	// Outage is nil unless a healthy majority has had one.
	Outage *outageView
	// FinalRegions lists the regions at the end of the run.
	FinalRegions     []Region
	MoreFinalRegions int
	// Run lists the parameters that identify the run.
	Run []Fact
	// Checks lists the checked properties.
	Checks []checkRow
	// Idle is the number of those properties that were never exercised.
	Idle int
	// Order is a sample linearization.
	Order     []opRow
	MoreOrder int
}

// faultRow is a fault and the index of the color of its kind.
type faultRow struct {
	world.FaultRecord
	Color int
	// Removed is set if shrinking has removed the fault.
	Removed bool
	// Stage names the step of the plan that has the fault, or is "".
	Stage string
}

// checkRow is a property, the number of times it was checked, and whether it was violated.
type checkRow struct {
	checker.CheckCount
	Broken bool
}

// NodeName returns the name by which the page calls a node.
func (v *view) NodeName(id world.NodeID) string { return v.nodeName(id) }

// newView prepares everything that the template shows, within the given limits.
func newView(d *Data, size pageLimits) (*view, error) {
	v := &view{
		Data:             d,
		CSS:              template.CSS(styles),
		JS:               template.JS(scripts),
		Class:            strings.ToLower(string(d.Verdict)),
		Headline:         headline(d),
		Reasons:          xslices.Map(head(d.Reasons, reasonsMax), clip),
		Replay:           strings.TrimSpace(d.Replay),
		Order:            opRows(d, &checker.Violation{Ops: d.Order}),
		MoreOrder:        len(d.Order) - opsMax,
		Kinds:            kindRows(d.ops()),
		OperatorKinds:    operatorRows(d.Operators),
		Faults:           faultRows(d, faultRowsMax),
		Steps:            stepRows(d, size.actions),
		MoreFaults:       len(d.countedFaults()) - faultRowsMax,
		Outage:           newOutageView(d),
		FinalRegions:     head(d.Regions, regionRowsMax),
		MoreFinalRegions: len(d.Regions) - regionRowsMax,
	}

	v.addFailure(d)
	v.addDiagnosis(d, size)
	v.addChecks(d)
	v.addViolations(d, size)
	v.addRunSummary(d)
	err := v.addTimeline(d, size)
	return v, err
}

// addFailure fills in the top of the page: the explanation of the first violation, and the check
// that detected it.
func (v *view) addFailure(d *Data) {
	if len(d.Violations) == 0 {
		return
	}
	v.Explanation = newExplanation(d)
	v.Sentence = phrase.Clip(d.Violations[0].Sentence(), sentenceMax)
	v.Summary = summarize(d, v.Explanation.Steps)
	v.Drawing = newDrawing(d, v.Explanation.Steps)
	if check := cmp.Or(d.DetectedBy, d.Violations[0].Check); !strings.EqualFold(check, v.Headline) {
		v.DetectedBy = check
	}
}

// addDiagnosis adds what leads from the failure of a run to its cause.
func (v *view) addDiagnosis(d *Data, size pageLimits) {
	if len(d.Violations) == 0 || d.Source != "" {
		return
	}
	v.Story = newStory(d)
	v.Waiting = d.waiting(waitingShownMax)
	v.Path = newPathDiagram(d, v.Explanation.Steps)
	steps := tail(v.Explanation.Steps, size.diagrams)
	for i := range steps {
		steps[i].Diagram = newDiagram(d, steps[i])
	}
	if program, dir, ok := strings.Cut(v.Replay, " replay "); ok {
		v.StoryCommand = program + " story " + dir
		if d.Events > 0 {
			v.DebugCommand = program + " debug " + dir
		}
	}
}

// spanMin is the minimum duration of an imported history for which a timeline is drawn. The time
// axis has microsecond resolution.
const spanMin = 100 * time.Microsecond

// addTimeline packs the timeline data, if there is any.
func (v *view) addTimeline(d *Data, size pageLimits) (err error) {
	all := len(d.ops())
	s := spanOfOps(d.ops())
	// File positions, or times that are too close together, would give a meaningless time axis.
	if _, timeless := checker.FilePosition(s.to); d.Source != "" && (timeless || s.to.Sub(s.from) < spanMin) {
		return nil
	}
	if all+len(d.Faults)+len(d.Leaders)+len(d.Ranges)+len(d.Operators)+len(d.Logs) == 0 {
		return nil
	}

	p := newTimeline(d, size)
	v.HasOps = all > 0
	v.Clients = p.Ops.Clients
	v.Regions = head(p.regions, regionChoicesMax)
	if logged := len(p.Logs.At); logged < len(d.Logs) {
		v.LogsKept = fmt.Sprintf(
			"Showing %s of %s lines (those nearest to the violations, or the most recent if there are none).",
			formatCount(logged), formatCount(len(d.Logs)))
	}
	if drawn := len(p.Ops.At); drawn < all {
		v.Drawn = fmt.Sprintf("%s of %s operations are shown: all unsuccessful ones, those in counterexamples, "+
			"those near the first violation, and a sample of the others.", formatCount(drawn), formatCount(all))
	}
	if p.omitted > 0 {
		v.NotDrawn = fmt.Sprintf("The plots omit %s later faults, changes and leaderships.", formatCount(p.omitted))
	}
	v.Timeline, err = p.pack()
	return err
}

// addChecks lists the checked properties: first the violated ones, then those that were never
// exercised, and finally those that held.
func (v *view) addChecks(d *Data) {
	var broken, idle, held []checkRow
	for _, check := range d.Checked {
		violates := func(found checker.Violation) bool { return found.Check == check.Title }
		row := checkRow{CheckCount: check, Broken: slices.ContainsFunc(d.Violations, violates)}
		switch {
		case row.Broken:
			broken = append(broken, row)
		case check.Times == 0:
			idle = append(idle, row)
		default:
			held = append(held, row)
		}
	}
	v.Checks = slices.Concat(broken, idle, held)
	v.Idle = len(idle)
}

// faultRows returns the limit faults that are nearest to the failure. Each family gets a color, in
// the order of their first occurrence.
func faultRows(d *Data, limit int) (rows []faultRow) {
	kinds := distinct(d.countedFaults(), func(f *world.FaultRecord) string { return f.Kind })
	for i, f := range d.Faults {
		if f.IsFault() {
			rows = append(rows, faultRow{
				FaultRecord: f,
				Color:       slices.Index(kinds, f.Kind) % paletteSize,
				Removed:     d.isRemoved(i),
				Stage:       d.stageOfStep(f.Step).Name,
			})
		}
	}
	return nearestToFailure(d, rows, limit, func(row faultRow) timeRange { return intervalOf(row.FaultRecord) })
}

// addRunSummary fills in v.Run and v.Chips. An imported history has no seed or clock, and its
// faults have no measured effects.
func (v *view) addRunSummary(d *Data) {
	var counts []Fact
	if d.History != nil {
		c := d.History.Count()
		counts = []Fact{
			{Name: "operations", Text: formatCount(c.Total())},
			{Name: "unknown", Text: formatCount(c.Unknown)},
		}
	}
	if d.Source != "" {
		v.Run = []Fact{{Name: "history", Text: clip(d.Source)}, {Name: "checked as", Text: d.Workload}}
		v.Chips = slices.Concat(v.Run, counts)
		if len(d.Nodes) > 0 {
			names := xslices.Join(d.Nodes, ", ", func(n Node) string { return n.Name })
			v.Chips = append(v.Chips, Fact{Name: "nodes", Text: clip(names)})
		}
		if n := len(d.countedFaults()); n > 0 {
			v.Chips = append(v.Chips, Fact{Name: "faults", Text: formatCount(n)})
		}
		return
	}

	faults := xslices.Filter(d.Faults, world.FaultRecord.WasAttempted)
	tookEffect := xslices.Count(faults, func(f world.FaultRecord) bool { return f.TookEffect })
	clock := "virtual time"
	if d.Events == 0 {
		clock = "time" // the run was not simulated
	}
	effective := fmt.Sprintf("%d of %d", tookEffect, len(faults))
	if d.SkippedFaults > 0 {
		effective += fmt.Sprintf(" (%d more skipped)", d.SkippedFaults)
	}

	v.Run = []Fact{{Name: "workload", Text: d.Workload}, {Name: "seed", Text: strconv.FormatUint(d.Seed, 10)}}
	if d.System != "" {
		v.Run = slices.Insert(v.Run, 0, Fact{Name: "system", Text: d.System})
	}
	v.Chips = slices.Clone(v.Run)
	v.Chips = append(v.Chips, Fact{Name: clock, Text: fmt.Sprintf("%.1f s", d.Virtual.Seconds())})
	v.Chips = append(v.Chips, counts...)
	for _, c := range d.FaultCounts {
		v.Chips = append(v.Chips, Fact{Name: c.Many, Text: formatCount(c.N)})
	}

	v.Run = append(v.Run, Fact{Name: clock, Text: fmt.Sprintf("%.3f s", d.Virtual.Seconds())})
	v.Run = append(v.Run, Fact{Name: "faults and requests that took effect", Text: effective})
	add := func(known bool, name, text string) {
		if known {
			v.Run = append(v.Run, Fact{Name: name, Text: clip(text)})
		}
	}

	add(len(d.Settings) > 0, "settings", strings.Join(d.Settings, " "))
	add(d.Events > 0, "trace hash", d.TraceHash)
	add(d.Events > 0, "events", formatCount(d.Events))
	add(d.Wall > 0 && d.Events > 0, "wall time",
		fmt.Sprintf("%.3f s (%.0f times faster than real time)",
			d.Wall.Seconds(), d.Virtual.Seconds()/d.Wall.Seconds()))
	for _, f := range d.Facts {
		add(f.Text != "", f.Name, f.Text)
	}
}
