package harness

import (
	"cmp"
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
	if site, ok := strings.CutPrefix(o.Check, known.KindPanic+" in "); ok {
		facts.CrashSite = site
	}
	from, to := report.Span(&o.Violation)
	for _, f := range o.Faults {
		if f.IsFault() && f.During(from, to) {
			facts.Faults = append(facts.Faults, f)
		}
	}
	return facts
}

// classify returns the failure of a single violation. excuse may be nil. circumstances is called
// only if a rule needs its result.
func (c Config) classify(o Observation, excuse *known.Excuse, circumstances func(Observation) known.Circumstances) known.Failure {
	f := known.Failure{
		Name: o.signatureName(), Status: known.StatusNew,
		Symptom: o.Name,
		Check:   o.Check,
		AtS:     o.Seen.Seconds(),
		Excuse:  excuse,
	}
	if excuse != nil {
		o.documented = true
		f.Status = known.StatusDocumented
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
			f.Status = known.StatusKnown
			f.Rules = append(f.Rules, r.Label())
			if name == "" {
				name = r.Name
				f.Link = cmp.Or(r.Link, f.Link)
			}
		}
	}
	f.Name = cmp.Or(name, f.Name)
	if f.Status == known.StatusNew {
		f.Resembles = resembles
	}
	return f
}

// classify returns the failure of a single violation, without suggestions.
func (tr *triage) classify(v checker.Violation) known.Failure {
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
	s.Failures = []known.Failure{f}
}

// isNew reports whether a violation is neither known nor documented.
func (tr *triage) isNew(v checker.Violation) bool { return tr.classify(v).Status == known.StatusNew }

// failures groups the violations of the run, and keeps their order.
func (tr *triage) failures() (all []known.Failure) {
	for _, v := range tr.violations() {
		if isUndiagnosed(v) && len(all) > 0 {
			continue // the run is new anyway, and this key would be diagnosed otherwise
		}
		f := tr.classify(v)
		i := slices.IndexFunc(all, f.SameAs)
		if i < 0 {
			i = len(all)
			all = append(all, f)
		}
		group := &all[i]
		group.AtS = min(group.AtS, f.AtS)
		group.Rules = sortedUnion(group.Rules, f.Rules)
		if f.Status == known.StatusNew {
			tr.suggest(group, v)
		}
	}
	return all
}

// suggest adds a rule for a new violation to its failure, unless an earlier suggestion matches it.
func (tr *triage) suggest(f *known.Failure, v checker.Violation) {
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
