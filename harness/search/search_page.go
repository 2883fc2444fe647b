package search

import (
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/internal/webstyle"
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
	// Outcome is Summary.Outcome.
	Outcome string
	// Operations counts the operations of all clients.
	Operations int
	// Counts holds the numbers of faults and changes under load, by their names in the plural.
	Counts map[string]int
}

// rank is 0 for a new failure, 2 for a run that is OK, and 1 for any other.
func (r keptRun) rank() int {
	switch checker.Verdict(r.Outcome) {
	case checker.FAIL:
		return 0
	case checker.OK:
		return 2
	}
	return 1
}

// keep records that the directory of a run remains.
func (s *search) keep(sum *runs.Summary) {
	if len(s.kept) == pageRunsMax {
		return
	}
	run := keptRun{Example: exampleOf(sum), Outcome: sum.Outcome(), Operations: sum.Ops.Total()}
	run.Counts = map[string]int{}
	faults, _ := sum.FaultCounts()
	for _, c := range append(faults, sum.ChangeCounts()...) {
		run.Counts[c.Many] = c.N
	}
	s.kept = append(s.kept, run)
}

// keptInOrder returns the kept runs by workload and seed. Failures come first. Those without operations
// come last, because their reports show the least.
func (s *search) keptInOrder() []keptRun {
	return slices.SortedStableFunc(slices.Values(s.kept), func(a, b keptRun) int {
		return cmp.Or(
			cmp.Compare(a.rank(), b.rank()),
			cmp.Compare(min(b.Operations, 1), min(a.Operations, 1)),
			cmp.Compare(a.Workload, b.Workload),
			cmp.Compare(a.Seed, b.Seed),
		)
	})
}

// BadgeClass returns the CSS class for a verdict, or for a result of Summary.Outcome or Finding.Outcome. A
// known failure has none, and so does not get the color of FAIL.
func BadgeClass(outcome any) string {
	verdict := checker.Verdict(fmt.Sprint(outcome))
	if !slices.Contains(runs.Verdicts, verdict) {
		return ""
	}
	return strings.ToLower(string(verdict))
}

// writePage writes the page of the search, which has its results and links to the reports of its
// runs. It returns the path of the page, or "" if the search needs none, because it has kept no run
// or has performed only one. A search that is out of time always needs one.
func (s *search) writePage(
	verdict checker.Verdict, elapsed time.Duration, notes []string, isOutOfTime bool,
) (path string, err error) {
	if s.Out == "" || (!isOutOfTime && (len(s.kept) == 0 || s.verdicts.Count() == 1)) {
		return "", nil
	}
	if err := os.MkdirAll(s.Out, 0o755); err != nil {
		return "", err
	}
	page := template.Must(template.New("").Funcs(template.FuncMap{
		"class":      BadgeClass,
		"hasClients": hasClients,
		"link": func(e Example) string {
			address := url.URL{Path: filepath.Base(e.Dir) + "/" + pageOf(e.Dir, e.Kind)}
			return address.String()
		},
	}).Parse(searchPageText))

	tally := &s.results.Tally
	faults, _ := tally.FaultCounts()
	var details strings.Builder
	s.printer().printDetails(&details, tally)
	path = filepath.Join(s.Out, searchPageFile)
	err = runs.ReplaceFile(path, func(w io.Writer) error {
		return page.Execute(w, map[string]any{
			"CSS":         template.CSS(webstyle.CSS),
			"Verdict":     verdict,
			"Headline":    tally.Headline(elapsed),
			"Began":       s.began.UTC().Format("2006-01-02 15:04 UTC"),
			"Lines":       append(s.suite().Describe(tally), notes...),
			"Findings":    s.results.Findings.Grouped(),
			"Tally":       tally,
			"Columns":     append(faults, tally.ChangeCounts()...),
			"Runs":        s.keptInOrder(),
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
