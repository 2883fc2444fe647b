package results

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"io/fs"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/internal/webstyle"
)

var (
	//go:embed page.html.tmpl
	pageText string
	//go:embed page.css
	pageCSS string
)

var pageTemplate = template.Must(template.New("page").Funcs(template.FuncMap{
	"css":      func() template.CSS { return template.CSS(webstyle.CSS + pageCSS) },
	"class":    search.BadgeClass,
	"slug":     func(label string) string { return strings.ReplaceAll(label, " ", "-") },
	"isURL":    func(link string) bool { return strings.Contains(link, "://") },
	"round":    func(d time.Duration) time.Duration { return d.Round(time.Second) },
	"clock":    func(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") },
	"verdicts": func() []checker.Verdict { return runs.Verdicts },
}).Parse(pageText))

// Page is the index of a directory: the merged nightly run, if there is one, and a list of runs.
type Page struct {
	// Title names the directory.
	Title string
	// Nightly is nil if the directory has no shards.
	Nightly *Report
	// Problems describes the state files that Nightly leaves out.
	Problems []error
	// Replay returns the command that repeats the run in a directory below the page's.
	Replay func(dir string) string
	// Served is set for a page that a server shows. It has a filter form, and its links to runs
	// begin with /run/.
	Served bool
	// Query holds the values of the filter form. If it is nil, all runs are listed.
	Query url.Values

	// fsys is the directory.
	fsys fs.FS
}

// NewPage reads and merges the shards in a directory.
func NewPage(fsys fs.FS, title string, replay func(dir string) string) *Page {
	shards, unreadable := FindShards(fsys)
	merged, problems := Merge(shards...)
	return &Page{
		Title:    title,
		Nightly:  merged,
		Problems: append(unreadable, problems...),
		Replay:   replay,
		fsys:     fsys,
	}
}

// Write lists the runs and renders the page. Unless it is served, the page is a single file that
// needs only the reports to which it links.
func (p *Page) Write(w io.Writer) error {
	all, broken, err := findRuns(p.fsys)
	if err != nil {
		return err
	}
	found := slices.DeleteFunc(slices.Clone(all), func(r Run) bool { return !r.matches(p.Query) })
	outsideShards := slices.DeleteFunc(slices.Clone(found), p.isInShard)
	findings := findingsOf(outsideShards)
	return pageTemplate.Execute(w, map[string]any{
		"P":        p,
		"All":      len(all),
		"Found":    len(found),
		"Broken":   broken,
		"Filters":  filterNames,
		"ValuesOf": func(filter string) map[string]int { return countValues(filter, all) },
		"Runs":     found[:min(len(found), rowsMax)],
		"Findings": findings[:min(len(findings), rowsMax)],
	})
}

// isInShard reports whether a run belongs to a shard, whose state has counted it.
func (p *Page) isInShard(r Run) bool {
	return p.Nightly != nil && slices.ContainsFunc(p.Nightly.Shards, func(s *Shard) bool {
		return s.Dir == "." || strings.HasPrefix(r.Path, s.Dir+"/")
	})
}

// Link returns the address of the most informative file of the run in dir. That is the report if
// there is one, else the crash file, else the summary.
func (p *Page) Link(dir string) string {
	link := url.URL{Path: dir + "/" + runs.SummaryFile}
	for _, name := range []string{runs.ReportFile, runs.CrashFile} {
		if _, err := fs.Stat(p.fsys, dir+"/"+name); err == nil {
			link.Path = dir + "/" + name
			break
		}
	}
	if p.Served {
		link.Path = "/run/" + link.Path
	}
	return link.String()
}

// Smallest returns the directory of the shrunk form of a run, or dir if it has none with a report.
func (p *Page) Smallest(dir string) string {
	shrunk := path.Join(dir, runs.ShrunkDir)
	if _, err := fs.Stat(p.fsys, path.Join(shrunk, runs.ReportFile)); err != nil {
		return dir
	}
	return shrunk
}

// Trend is a bar chart with one value per nightly run.
type Trend struct {
	// Name is the caption of the chart.
	Name string
	// Bars has at least one element, the oldest first.
	Bars []Bar
}

// Bar is one nightly run of a Trend.
type Bar struct {
	// Height is a percentage of the highest bar.
	Height float64
	// Day is the date on which the nightly run began, in UTC.
	Day string
	// Text is the value as it is displayed.
	Text string
}

// Last returns the value of the latest nightly run.
func (t Trend) Last() string { return t.Bars[len(t.Bars)-1].Text }

// Trends returns the charts of the page.
func (r *Report) Trends() []Trend {
	// trend builds one chart. measure returns the value of a bar, and that value as it is
	// displayed.
	trend := func(name string, measure func(NightlyRun) (float64, any)) Trend {
		t := Trend{Name: name}
		highest := 1.0 // avoids a division by zero
		for _, n := range r.NightlyRuns {
			value, text := measure(n)
			day := n.Begun.UTC().Format(time.DateOnly)
			t.Bars = append(t.Bars, Bar{Height: value, Day: day, Text: fmt.Sprint(text)})
			highest = max(highest, value)
		}
		for i := range t.Bars {
			t.Bars[i].Height *= 100 / highest
		}
		return t
	}
	return []Trend{
		trend("runs", func(n NightlyRun) (float64, any) { return float64(n.Runs), n.Runs }),
		trend("states reached", func(n NightlyRun) (float64, any) { return float64(n.States), n.States }),
		trend("time to the first failure", func(n NightlyRun) (float64, any) {
			if n.FirstFailure == 0 {
				return 0, "none found"
			}
			return n.FirstFailure.Seconds(), n.FirstFailure.Round(time.Second)
		}),
	}
}
