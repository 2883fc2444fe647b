package harness

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/known"
)

// A search for new bugs must get past those that are already understood: a rule of Config.Known
// matches them, or the system documents them (see Documenter). Such a run is still a FAIL. Each of
// its violations is classified by itself, and a single new one makes the run new, even if it may be
// the consequence of a known one. docs/decisions/failures.md has the reasons.

// Failure describes the violations of a run that have the same signature and symptom.
type Failure struct {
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
	Resembles *known.Rule `json:"resembles,omitempty"`
	// Suggested has narrow rules that together match the violations of a new failure.
	Suggested []known.Rule `json:"suggested,omitempty"`
}

// sameAs reports whether two violations of a run belong to one failure.
func (f Failure) sameAs(other Failure) bool {
	return f.Signature == other.Signature && f.Symptom == other.Symptom
}

// signatureName returns the name of a failure that neither a rule nor an excuse has named.
func (o Observation) signatureName() string {
	if o.Part != "" {
		return o.Name + " (" + o.Part + ")"
	}
	return o.Name
}

// Circumstantial is implemented by a System that knows more about the circumstances of a failure
// than the schedule shows.
type Circumstantial interface {
	// Circumstances returns the circumstances of a failure. The system has stopped.
	Circumstances(o Observation) known.Circumstances
}

// Facts returns the part of the observation to which rules can refer.
func (o Observation) Facts() known.Facts {
	facts := known.Facts{
		Violation:     o.Violation,
		Name:          o.Name,
		Documented:    o.documented,
		Version:       o.Version,
		Circumstances: o.Circumstances,
	}
	if site, ok := strings.CutPrefix(o.Check, panicCheck+" in "); ok {
		facts.CrashSite = site
	}
	from, to := report.Span(&o.Violation)
	for _, f := range o.Faults {
		if f.During(from, to) {
			facts.Faults = append(facts.Faults, known.ActiveFault{Text: f.Fault, Nodes: f.Nodes})
		}
	}
	return facts
}

// classify returns the failure of a single violation. excuse may be nil. circumstances is called
// only if a rule needs its result.
func (c Config) classify(o Observation, excuse *Excuse, circumstances func(Observation) known.Circumstances) Failure {
	f := Failure{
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

	facts := o.Facts()
	candidates := slices.DeleteFunc(slices.Clone(c.Known), func(r known.Rule) bool { return !r.MatchesSymptom(facts) })
	if slices.ContainsFunc(candidates, func(r known.Rule) bool { return r.Pattern == "" }) {
		facts.Circumstances = circumstances(o)
	}
	var name string
	var resembles *known.Rule
	for _, r := range candidates {
		switch {
		case !r.MatchesCircumstances(facts):
		case !r.MatchesVersion(facts):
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

// classify returns the failure of a single violation, without suggestions.
func (tr *triage) classify(v checker.Violation) Failure {
	excuse, refuted := tr.excuse(v)
	if refuted {
		excuse = nil
	}
	f := tr.cfg.classify(tr.observe(v), excuse, tr.circumstances)
	f.Follows = tr.rank(&v) >= rankRecovery
	return f
}

// circumstances returns the circumstances of a failure, as far as the system knows them.
func (tr *triage) circumstances(o Observation) known.Circumstances {
	if system, ok := tr.cfg.System.(Circumstantial); ok {
		return system.Circumstances(o)
	}
	return known.Circumstances{}
}

// classifySummary classifies a failed run that has no summary of its own, such as one whose process
// died.
func (c Config) classifySummary(s *Summary) {
	v := checker.Violation{Check: s.Kind, Headline: s.Headline, Message: s.Reason(), Workload: c.Workload}
	o := Observation{Violation: v, Name: s.Kind, Version: c.Subject.Version}
	f := c.classify(o, nil, func(Observation) known.Circumstances { return known.Circumstances{Settings: s.Settings} })
	s.Failures = []Failure{f}
}

// isNew reports whether a violation is neither known nor documented.
func (tr *triage) isNew(v checker.Violation) bool { return tr.classify(v).Status == StatusNew }

// failures groups the violations of the run, and keeps their order.
func (tr *triage) failures() (all []Failure) {
	for _, v := range tr.violations() {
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

// suggest adds a rule for a new violation to its failure, unless an earlier suggestion matches it.
func (tr *triage) suggest(f *Failure, v checker.Violation) {
	o := tr.observe(v)
	o.Circumstances = tr.circumstances(o)
	if !slices.ContainsFunc(f.Suggested, func(r known.Rule) bool { return r.Matches(o.Facts()) }) {
		f.Suggested = append(f.Suggested, known.Suggest(o.signatureName(), o.Facts()))
	}
}

// sortedUnion returns the strings that either list has, sorted and without duplicates.
func sortedUnion(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// describeResemblances returns a line for each new failure that would be known in other versions.
func (s *Summary) describeResemblances() (lines []string) {
	for _, f := range s.Failures {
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
	for _, f := range s.Failures {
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
	for i, f := range s.Failures {
		item := report.Known{Name: f.Name, Status: string(f.Status), Other: i > 0, Link: f.Link}
		if f.Excuse != nil {
			item.Note = f.Excuse.String()
		}
		sameName := func(other report.Known) bool { return other.Name == item.Name && other.Status == item.Status }
		if f.Status != StatusNew && !slices.ContainsFunc(all, sameName) {
			all = append(all, item)
		}
	}
	return all
}
