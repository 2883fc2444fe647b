package runner

import (
	"bytes"
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"path/filepath"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/simtest"
	"ordeal/harness"
	"ordeal/internal/coverage"
	"ordeal/internal/webstyle"
)

// NightSummary is the result of a night so far.
type NightSummary struct {
	Verdict checker.Verdict
	// Runs counts runs by workload and verdict, Total all of them.
	Runs  []NightRuns
	Total NightRuns
	// From and To are the first seed and the one beyond the last; the shard has its share of these.
	From, To      uint64
	Shard, Shards int
	Nights        int
	Begun         time.Time
	Elapsed       time.Duration
	VirtualS      float64
	Ops           simtest.Ops
	Faults        harness.FaultCounts
	// States are those that runs can come to, the rarest first.
	States []coverage.Row
	// Failures are the groups of runs that were not OK, the worst first. Others counts runs beyond those.
	Failures []NightFailure
	Others   int
	// Trends compare the nights of the folder.
	Trends []NightTrend
	// Flags are the flags of the runs, without workload and seed; Out is the folder of the night.
	Flags string
	Out   string
}

// NightRuns counts the runs of a workload by verdict.
type NightRuns struct {
	Workload                        string
	OK, Inconclusive, Unknown, Fail int
}

// All is all of them.
func (r NightRuns) All() int { return r.OK + r.Inconclusive + r.Unknown + r.Fail }

// NightFailure is a group of runs that failed in the same way, with the fastest of them if it was kept.
type NightFailure struct {
	nightGroup
	nightRun
	// Status is new, known or fixed.
	Status string
	// Replay is the command that repeats the fastest.
	Replay string
	// Nights are the latest ones, Since says when it was found first, and in which revision.
	Nights []NightCell
	Since  string
}

// Class is the verdict as the style sheet has it.
func (s NightSummary) Class() string { return strings.ToLower(string(s.Verdict)) }

// Class is the verdict as the style sheet has it.
func (f NightFailure) Class() string { return strings.ToLower(string(f.Verdict)) }

// Report is the address of the failure's report, relative to the page.
func (f NightFailure) Report() string { return f.Dir + "/" + harness.ReportFile }

// Seeds names the fastest run.
func (f NightFailure) Seeds() string { return seeds(f.Seed, f.SecondSeed) }

// summary sums the night up.
func (u *night) summary() NightSummary {
	u.mu.Lock()
	defer u.mu.Unlock()
	s := u.state
	loads := uint64(len(s.Workloads))
	sum := NightSummary{
		Verdict: checker.OK, From: s.Base + uint64(s.Shard), To: s.Base + (s.Next+loads-1)/loads*uint64(s.Shards),
		Shard: s.Shard, Shards: s.Shards,
		Nights: s.Nights, Begun: s.Begun, Elapsed: u.elapsed(), VirtualS: s.VirtualS, Ops: s.Ops,
		Others: s.Others,
		Flags:  nightFlags(s.Config), Out: u.Out, Total: NightRuns{Workload: "all"},
		Faults: harness.FaultCounts{},
	}
	for _, load := range s.Workloads {
		by := s.Runs[load]
		r := NightRuns{load, by[checker.OK], by[checker.INCONCLUSIVE], by[checker.UNKNOWN], by[checker.FAIL]}
		sum.Runs = append(sum.Runs, r)
		t := &sum.Total
		t.OK, t.Inconclusive, t.Unknown, t.Fail = t.OK+r.OK, t.Inconclusive+r.Inconclusive, t.Unknown+r.Unknown,
			t.Fail+r.Fail
	}
	if sum.Total.All() == 0 {
		sum.Verdict = checker.INCONCLUSIVE
	}
	for family, n := range s.Faults {
		now := *n // the night goes on
		sum.Faults[family] = &now
	}
	for _, g := range s.Groups {
		f := g.failure(u.Out)
		f.Status, f.Nights, f.Since = s.status(g), s.grid(g), s.since(g)
		if sum.Failures = append(sum.Failures, f); f.Status == FailureFixed {
			continue
		}
		sum.Verdict = checker.Worst(sum.Verdict, g.Verdict)
		if g.Run != nil && g.Run.Differs != "" {
			sum.Verdict = checker.Worst(sum.Verdict, checker.UNKNOWN)
		}
	}
	if s.Others > 0 {
		sum.Verdict = checker.FAIL
	}
	for _, state := range cluster.States() {
		sum.States = append(sum.States, coverage.Row{State: state, Runs: s.Reached[state.Name].Runs})
	}
	coverage.Rarest(sum.States)
	worstFirst(sum.Failures)
	sum.Trends = trends(s.Past)
	return sum
}

func (g *nightGroup) failure(out string) NightFailure {
	f := NightFailure{nightGroup: *g}
	if g.Run != nil {
		f.nightRun = *g.Run
		f.Replay = Command() + " replay " + shellQuote(filepath.ToSlash(filepath.Join(out, f.Dir)))
	}
	return f
}

// nightFlags returns the flags that all runs have in common.
func nightFlags(c simtest.Config) string {
	text := ""
	for i, a := range c.Args() {
		if i > 2 { // workload, seed, seeds
			text += " " + a
		}
	}
	return text[min(1, len(text)):]
}

// line is the status while the night lasts.
func (s NightSummary) line(limit time.Duration) string {
	text := fmt.Sprintf("%v of %v  %d runs  %.1f/s", s.Elapsed.Round(time.Second), limit, s.Total.All(),
		float64(s.Total.All())/max(s.Elapsed.Seconds(), 1))
	for _, v := range []struct {
		name string
		n    int
	}{{"OK", s.Total.OK}, {"FAIL", s.Total.Fail}, {"UNKNOWN", s.Total.Unknown},
		{"INCONCLUSIVE", s.Total.Inconclusive}} {
		if v.n > 0 {
			text += fmt.Sprintf("  %s %d", v.name, v.n)
		}
	}
	return text
}

// Print prints the night for a terminal.
func (s NightSummary) Print(w io.Writer) {
	t := newTable(w, usualWidth, "workload", "runs", "OK", "FAIL", "UNKNOWN", "INCONCLUSIVE")
	alignRight(t, 2, 3, 4, 5, 6)
	for _, r := range s.Runs {
		t.AppendRow([]any{r.Workload, r.All(), r.OK, r.Fail, r.Unknown, r.Inconclusive})
	}
	a := s.Total
	t.AppendFooter([]any{a.Workload, a.All(), a.OK, a.Fail, a.Unknown, a.Inconclusive})
	t.Render()
	fmt.Fprintf(w, "%.0f virtual s, %d operations, in %v\nverdict: %s\n", s.VirtualS, s.Ops.All(),
		s.Elapsed.Round(time.Second), harness.Coloured(w, s.Verdict))
	for i, f := range s.Failures {
		if annotated() && i < annotationsMax && f.Status != FailureFixed {
			annotate(w, f.Verdict, f.Kind, f.Reason+"\n"+f.Replay)
		}
		if i == failuresMax {
			fmt.Fprintf(w, "and %d more kinds of failure\n", len(s.Failures)-i)
			break
		}
		fmt.Fprintf(w, "\n%s %d times, %s: %s\n", f.Verdict, f.Count, f.Status, f.Kind)
		if f.Fixed != "" {
			fmt.Fprintf(w, "  %s\n", f.Fixed)
			continue
		}
		if f.Dir != "" {
			fmt.Fprintf(w, "  the fastest: %s seed %s, %.2f s: %s\n  replay: %s\n", f.Workload, f.Seeds(), f.WallS,
				f.Reason, f.Replay)
		}
		if f.Differs != "" {
			fmt.Fprintf(w, "  ITS REPLAY DIFFERS: %s\n", f.Differs)
		}
	}
	fmt.Fprintf(w, "page: %s\n", filepath.Join(s.Out, NightIndexFile))
}

//go:embed nightly.html.tmpl
var nightlyPage string

var nightlyTemplate = template.Must(template.New("nightly").Funcs(template.FuncMap{
	"round": func(d time.Duration) time.Duration { return d.Round(time.Second) },
	"clock": func(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") },
	"css":   func() template.CSS { return template.CSS(webstyle.CSS) },
}).Parse(nightlyPage))

// page renders the night's page: one file that needs nothing but the reports that it links.
func (s NightSummary) page() ([]byte, error) {
	var b bytes.Buffer
	err := nightlyTemplate.Execute(&b, s)
	return b.Bytes(), err
}
