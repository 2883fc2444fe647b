package driver

import (
	_ "embed"
	"html/template"
	"io"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
)

const (
	// searchPageFile is the page of the latest search, in the directory of -out.
	searchPageFile = "runs.html"
	// pageRunsMax bounds the runs that the page lists.
	pageRunsMax = 1000
)

//go:embed search_page.html.tmpl
var searchPageText string

// keptRun is a run whose directory remains, as the page of a search lists it.
type keptRun struct {
	Example
	Verdict checker.Verdict
	// Operations counts the operations of all clients.
	Operations int
	// Faults counts the faults that took effect.
	Faults int
}

// keep records that the directory of a run remains.
func (s *search) keep(sum *harness.Summary) {
	if len(s.kept) < pageRunsMax {
		run := keptRun{Example: exampleOf(sum), Verdict: sum.Verdict, Operations: sum.Ops.All(), Faults: sum.TookEffect()}
		s.kept = append(s.kept, run)
	}
}

// writePage writes the page of the search, which has its results and links to the reports of its
// runs. It returns the path of the page, or "" if the search needs none, because it has kept no run
// or has performed only one.
func (s *search) writePage(verdict checker.Verdict, notes []string) (path string, err error) {
	if len(s.kept) == 0 || s.verdicts.Count() == 1 {
		return "", nil
	}
	page := template.Must(template.New("").Funcs(template.FuncMap{
		"class": func(v checker.Verdict) string { return strings.ToLower(string(v)) },
		"link": func(e Example) string {
			address := url.URL{Path: filepath.Base(e.Dir) + "/" + pageOf(e.Dir, e.Kind)}
			return address.String()
		},
	}).Parse(searchPageText))

	tally := &s.results.Tally
	var details strings.Builder
	s.printer().printDetails(&details, tally)
	path = filepath.Join(s.Out, searchPageFile)
	err = harness.ReplaceFile(path, func(w io.Writer) error {
		return page.Execute(w, map[string]any{
			"CSS":         template.CSS(report.BaseCSS()),
			"Verdict":     verdict,
			"Headline":    tally.Headline(time.Since(s.began)),
			"Began":       s.began.UTC().Format("2006-01-02 15:04 UTC"),
			"Lines":       append(s.printer().describeTally(tally), notes...),
			"Findings":    s.results.Findings.Sorted(),
			"Runs":        s.kept,
			"Unlisted":    s.verdicts.Count() - len(s.kept),
			"Details":     strings.TrimSpace(details.String()),
			"Unavailable": s.unavailable,
		})
	})
	if err != nil {
		return "", err
	}
	return path, nil
}
