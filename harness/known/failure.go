package known

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker/report"
	"ordeal/internal/xslices"
)

// Status states whether a failure was understood before the run.
type Status string

// The statuses of a failure.
const (
	// StatusNew is a failure that neither a rule nor the system's documentation explains. It is also
	// the status of every run whose verdict is INCONCLUSIVE.
	StatusNew Status = "new"
	// StatusKnown is a failure that a written Rule matches.
	StatusKnown Status = "known"
	// StatusDocumented is a failure that the system's authors have documented; see Documenter.
	StatusDocumented Status = "documented"
	// StatusOnBase is a failure that would be new, but that the revision with which a search compares has
	// too. Only that search assigns it.
	StatusOnBase Status = "on base"
)

// Failure describes the violations of a run that have the same name, status, link and symptom.
type Failure struct {
	// Name describes the cause in a few words, such as "stale read". A search groups runs by Name, Status
	// and Link, which therefore omit whatever varies between runs, such as keys, nodes and times.
	Name string `json:"name"`
	// Status is StatusNew unless a rule matches the violations.
	Status Status `json:"status"`
	// Link is the URL or the path of the report of a known failure, or "".
	Link string `json:"link,omitempty"`
	// Symptom is the name of the anomaly or the check. For a panic it includes the function.
	Symptom string `json:"symptom"`
	// Check names the check that has found the most informative of the violations.
	Check string `json:"check"`
	// AtS is the time in seconds at which the earliest of the violations became observable.
	AtS float64 `json:"at_s,omitempty"`
	// Follows is set for a liveness failure, which any other failure may have caused.
	Follows bool `json:"follows,omitempty"`
	// InHistory is set for an anomaly of a history. Those of one run are one finding; see Failures.Cause.
	InHistory bool `json:"in_history,omitempty"`
	// Rules has the labels of the rules that match any of the violations.
	Rules []string `json:"rules,omitempty"`
	// Excuse is nil unless the system documents the failure. A rule may match it too.
	Excuse *Excuse `json:"excuse,omitempty"`
	// Blame is nil unless some of Rules name faults, without which the failure must not occur.
	Blame *Excuse `json:"blame,omitempty"`
	// Refuted is set instead of Excuse and Blame if a control run has refuted them.
	Refuted *Excuse `json:"refuted,omitempty"`
	// Unconfirmed is set if that control run had no result.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// Resembles, unless it is nil, is a rule that would match a new failure in other versions.
	Resembles *Rule `json:"resembles,omitempty"`
	// Suggested has narrow rules that together match the violations of a new failure. The first new
	// anomaly of a history has a single rule, which also matches the others.
	Suggested []Rule `json:"suggested,omitempty"`
}

// Classify returns the failure of a single violation, without suggestions. It has the name of the first
// matching rule that has one, or else that of its excuse.
func Classify(c Circumstances, rules []Rule) Failure {
	f := Failure{Name: c.defaultName(), Status: StatusNew, Symptom: c.Name, Check: c.Check, AtS: c.Seen.Seconds()}
	f.InHistory = len(c.Ops) > 0
	var name string
	var resembles *Rule
	for _, r := range rules {
		switch excuse, matches := r.match(c); {
		case !matches:
		case !r.matchesVersion(c):
			resembles = cmp.Or(resembles, &r)
		case excuse.isTestable() && c.refuted:
			f.Refuted = f.Refuted.join(excuse)
		case r.code != nil:
			c.documented = true
			f.Status = StatusDocumented
			f.Name = cmp.Or(excuse.Name, f.Name)
			f.Excuse = excuse
		default:
			f.Status = StatusKnown
			f.Rules = append(f.Rules, r.Label())
			f.Blame = f.Blame.join(excuse)
			if name == "" {
				name = r.Name
				f.Link = cmp.Or(r.Link, f.Link)
			}
		}
	}
	f.Name = cmp.Or(name, f.Name)
	if f.Status == StatusNew {
		f.Resembles = resembles
	}
	return f
}

// sameAs reports whether two violations of a run belong to one failure.
func (f Failure) sameAs(other Failure) bool {
	return f.Name == other.Name && f.Status == other.Status && f.Link == other.Link && f.Symptom == other.Symptom
}

// Failures lists the failures of a run, the most informative first.
type Failures []Failure

// Cause returns the failure under which the run counts: the earliest new one or, if there is none, the
// earliest one. Later failures are often mere consequences, and differ between the runs with one bug.
// The anomalies of the histories count as one failure, which the first of them in the list represents,
// as it does in the run's headline. The result is zero if the list is empty.
func (all Failures) Cause() Failure {
	if len(all) == 0 {
		return Failure{}
	}
	// Whatever their times, new failures come first. Within both groups, liveness failures come last.
	rank := func(f Failure) int {
		switch isNew := f.Status == StatusNew; {
		case isNew && !f.Follows:
			return 0
		case isNew:
			return 1
		case !f.Follows:
			return 2
		}
		return 3
	}
	earliest := slices.MinFunc(all, func(a, b Failure) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(a.AtS, b.AtS))
	})
	if !earliest.InHistory {
		return earliest
	}
	cause := xslices.Find(all, func(f Failure) bool { return f.InHistory && rank(f) == rank(earliest) })
	cause.AtS = earliest.AtS
	return cause
}

// Rules returns the sorted labels of the rules that match any failure of the run.
func (all Failures) Rules() (labels []string) {
	for _, f := range all {
		labels = sortedUnion(labels, f.Rules)
	}
	return labels
}

// DescribeResemblances returns a line for each new failure that would be known in other versions.
func (all Failures) DescribeResemblances() (lines []string) {
	for _, f := range all {
		if f.Resembles != nil {
			lines = append(lines, fmt.Sprintf("%s resembles the known failure %s, which is listed only for %s",
				f.Symptom, withLink(f.Resembles.Label(), f.Resembles.Link), strings.Join(f.Resembles.Versions, ", ")))
		}
	}
	return slices.Compact(lines)
}

// DescribeKnown returns a line for each known failure that has a name or a link, and for each known
// or documented one that has preceded a new one.
func (all Failures) DescribeKnown() (lines []string) {
	cause := all.Cause()
	for _, f := range all {
		var line string
		switch {
		case f.Status != StatusNew && cause.Status == StatusNew && f.AtS <= cause.AtS:
			line = fmt.Sprintf("may be a consequence of the earlier %s failure %s", f.Status, withLink(f.Name, f.Link))
		case f.Status == StatusKnown && (f.Link != "" || f.Name != f.Symptom):
			line = fmt.Sprintf("%s (%s): %s", f.Status, f.Symptom, withLink(f.Name, f.Link))
		}
		if line != "" && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return lines
}

// withLink returns a quoted name, followed by its link in parentheses unless that is "".
func withLink(name, link string) string {
	if link == "" {
		return fmt.Sprintf("%q", name)
	}
	return fmt.Sprintf("%q (%s)", name, link)
}

// ForReport returns the known failures of a run as its report shows them.
func (all Failures) ForReport() (items []report.Known) {
	for i, f := range all {
		item := report.Known{Name: f.Name, Status: string(f.Status), Other: i > 0, Link: f.Link}
		if f.Excuse != nil {
			item.Note = f.Excuse.String()
		}
		sameName := func(other report.Known) bool { return other.Name == item.Name && other.Status == item.Status }
		if f.Status != StatusNew && !slices.ContainsFunc(items, sameName) {
			items = append(items, item)
		}
	}
	return items
}

// sortedUnion returns the strings that either list has, sorted and without duplicates.
func sortedUnion(a, b []string) []string { return xslices.SortedSet(slices.Concat(a, b)) }
