package harness

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/report"
)

// A search for new bugs must get past those that are already understood: a rule of Config.Known
// matches them, or the system documents them (see Documenter). Such a run is still a FAIL. Each of
// its violations is classified by itself, and a single new one makes the run new, even if it may be
// the consequence of a known one. docs/decisions/failures.md has the reasons.

// Finding describes the violations of a run that have the same signature and symptom.
type Finding struct {
	Signature
	// Symptom is the name of the anomaly or the check. For a panic it includes the function.
	Symptom string `json:"symptom"`
	// Check names the check that has found the most informative of the violations.
	Check string `json:"check"`
	// AtS is the time in seconds at which the earliest of the violations became observable.
	AtS float64 `json:"at_s,omitempty"`
	// Follows is set for a liveness failure, which any other failure may have caused.
	Follows bool `json:"follows,omitempty"`
	// Rules has the labels of the rules that match any of the violations.
	Rules []string `json:"rules,omitempty"`
	// Excuse is nil unless the system documents the failure. A rule may match it too.
	Excuse *Excuse `json:"excuse,omitempty"`
	// Resembles, unless it is nil, is a rule that would match a new failure in other versions.
	Resembles *Rule `json:"resembles,omitempty"`
	// Suggested has narrow rules that together match the violations of a new finding.
	Suggested []Rule `json:"suggested,omitempty"`
}

// sameAs reports whether two violations of a run belong to one finding.
func (f Finding) sameAs(other Finding) bool {
	return f.Signature == other.Signature && f.Symptom == other.Symptom
}

// signatureName returns the name of a failure that neither a rule nor an excuse has named.
func (o Observation) signatureName() string {
	if o.Part != "" {
		return o.Name + " (" + o.Part + ")"
	}
	return o.Name
}

// classify returns the finding of a single violation. excuse may be nil. circumstances is called
// only if a rule needs its result.
func (c Config) classify(o Observation, excuse *Excuse, circumstances func(Observation) Circumstances) Finding {
	f := Finding{
		Signature: Signature{Verdict: checker.FAIL, Name: o.signatureName(), Status: StatusNew},
		Symptom:   o.Name,
		Check:     o.Check,
		AtS:       o.Seen.Seconds(),
		Excuse:    excuse,
	}
	if excuse != nil {
		o.documented = true
		f.Status = StatusDocumented
		f.Name = cmp.Or(excuse.Name, f.Name)
	}

	candidates := slices.DeleteFunc(slices.Clone(c.Known), func(r Rule) bool { return !r.matchesSymptom(o) })
	if slices.ContainsFunc(candidates, func(r Rule) bool { return r.Pattern == "" }) {
		o.Circumstances = circumstances(o)
	}
	var name string
	var resembles *Rule
	for _, r := range candidates {
		switch {
		case !r.matchesCircumstances(o):
		case !r.matchesVersion(o):
			resembles = cmp.Or(resembles, &r)
		default:
			f.Status = StatusKnown
			f.Rules = append(f.Rules, r.Label())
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

// classify returns the finding of a single violation, without suggestions.
func (tr *triage) classify(v checker.Violation) Finding {
	excuse, refuted := tr.excuse(v)
	if refuted {
		excuse = nil
	}
	f := tr.cfg.classify(tr.observe(v), excuse, tr.circumstances)
	f.Follows = tr.rank(&v) >= rankRecovery
	return f
}

// circumstances returns the circumstances of a failure, as far as the system knows them.
func (tr *triage) circumstances(o Observation) Circumstances {
	if system, ok := tr.cfg.System.(Circumstantial); ok {
		return system.Circumstances(o)
	}
	return Circumstances{}
}

// classifySummary classifies a failed run that has no summary of its own, such as one whose process
// died.
func (c Config) classifySummary(s *Summary) {
	v := checker.Violation{Check: s.Kind, Headline: s.Headline, Message: s.Reason(), Workload: c.Workload}
	o := Observation{Violation: v, Name: s.Kind, Version: c.Subject.Version}
	f := c.classify(o, nil, func(Observation) Circumstances { return Circumstances{Settings: s.Settings} })
	s.Findings = []Finding{f}
}

// isNew reports whether a violation is neither known nor documented.
func (tr *triage) isNew(v checker.Violation) bool { return tr.classify(v).Status == StatusNew }

// findings groups the failures of the run, in the order of failures.
func (tr *triage) findings() (all []Finding) {
	for _, v := range tr.failures() {
		if isUndiagnosed(v) && len(all) > 0 {
			continue // the run is new anyway, and this key would be diagnosed otherwise
		}
		f := tr.classify(v)
		i := slices.IndexFunc(all, f.sameAs)
		if i < 0 {
			i = len(all)
			all = append(all, f)
		}
		group := &all[i]
		group.AtS = min(group.AtS, f.AtS)
		group.Rules = sortedUnion(group.Rules, f.Rules)
		if f.Status == StatusNew {
			tr.suggest(group, v)
		}
	}
	return all
}

// suggest adds a rule for a new violation to its finding, unless an earlier suggestion matches it.
func (tr *triage) suggest(f *Finding, v checker.Violation) {
	o := tr.observe(v)
	o.Circumstances = tr.circumstances(o)
	if !slices.ContainsFunc(f.Suggested, func(r Rule) bool { return r.Matches(o) }) {
		f.Suggested = append(f.Suggested, suggestRule(o))
	}
}

// sortedUnion returns the strings that either list has, sorted and without duplicates.
func sortedUnion(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// describeResemblances returns a line for each new failure that would be known in other versions.
func (s *Summary) describeResemblances() (lines []string) {
	for _, f := range s.Findings {
		if f.Resembles != nil {
			lines = append(lines, fmt.Sprintf("%s resembles the known failure %s, which is listed only for %s",
				f.Symptom, withLink(f.Resembles.Label(), f.Resembles.Link), strings.Join(f.Resembles.Versions, ", ")))
		}
	}
	return slices.Compact(lines)
}

// describeKnown returns a line for each known failure that has a name or a link, and for each known
// or documented one that has preceded a new one.
func (s *Summary) describeKnown() (lines []string) {
	cause := s.cause()
	for _, f := range s.Findings {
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

// knownForReport returns the known failures of a run as its report shows them.
func (s *Summary) knownForReport() (all []report.Known) {
	for i, f := range s.Findings {
		known := report.Known{Name: f.Name, Status: string(f.Status), Other: i > 0, Link: f.Link}
		if f.Excuse != nil {
			known.Note = f.Excuse.String()
		}
		sameName := func(other report.Known) bool { return other.Name == known.Name && other.Status == known.Status }
		if f.Status != StatusNew && !slices.ContainsFunc(all, sameName) {
			all = append(all, known)
		}
	}
	return all
}
