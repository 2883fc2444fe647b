package harness

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"ordeal/checker/report"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Rule describes a known failure. It matches a violation if all of its fields that are set match.
// A List matches if any of its items does. Regular expressions ignore case.
//
// A rule needs a symptom: Check, Crash, Message or Pattern. Circumstances alone, such as a
// partition, would match every bug that they bring out.
//
// A circumstance counts only if it has preceded the failure on a node of the failure. Those are the nodes
// that have served its operations or that its message names, the recent leaders, and the services.
type Rule struct {
	// Name names the bug. Ordeal reports all runs that match rules of one name together.
	//
	// Default: each failure keeps its own name
	// Example: a torn record crashes the recovery
	Name string `json:"name,omitempty" yaml:"name"`
	// Link is the URL or the path of the bug's report, which is shown with the failure.
	//
	// Example: https://example.com/issues/71
	Link string `json:"link,omitempty" yaml:"link"`
	// Versions lists the affected versions of the system. An item is a version, or an inclusive
	// range of releases, which may omit one end. A range contains neither prereleases nor commits
	// nor modified checkouts. Once an upgrade has begun, the new version counts.
	//
	// Default: all versions
	// Example: v1.4.0..v1.4.2
	Versions List `json:"versions,omitempty" yaml:"versions"`

	// Check lists whole names of checks or anomalies, as a failure's report shows them.
	//
	// Example: stale read
	Check List `json:"check,omitempty" yaml:"check"`
	// Crash lists functions in which a node panics. An item is the function's name, optionally
	// after its file and directory: apply, apply.go:apply or store/apply.go:apply.
	//
	// Example: wal.go:read
	Crash List `json:"crash,omitempty" yaml:"crash"`
	// Message is a regular expression for the headline or the message of the failure.
	//
	// Example: index out of range
	Message string `json:"message,omitempty" yaml:"message"`
	// Pattern is the regular expression of the flag -known. It is matched against these lines: the
	// check, the name of the failure, "NAME in WORKLOAD", the headline, the message and, if the
	// system documents the failure, "documented".
	Pattern string `json:"pattern,omitempty" yaml:"-"`

	// Error is a regular expression for an error that a client received in one of the operations
	// that demonstrate the failure.
	//
	// Example: deadline exceeded
	Error string `json:"error,omitempty" yaml:"error"`
	// Workload lists workloads. The rule matches if the clients of one of them observed the failure
	// or, for a failure that no client observed, if it was running.
	//
	// Example: [register, set]
	Workload List `json:"workload,omitempty" yaml:"workload"`
	// Fault is a regular expression for a fault that was active on a node of the failure at the time, as
	// the run's schedule.txt spells it. If no fault was active anywhere, it is matched against the word none.
	//
	// Example: partition
	Fault string `json:"fault,omitempty" yaml:"fault"`
	// Setting lists the values of settings with which the bug occurs, by the setting's name. A changeable
	// setting matches if the run began with one of them, or a node of the failure has had one since.
	//
	// Example: {sync_interval: [default, 2s]}
	Setting map[string]List `json:"setting,omitempty" yaml:"setting"`
	// Changed lists changeable settings, of which a fault must have changed one on a node of the failure
	// before it.
	//
	// Example: compression
	Changed List `json:"changed,omitempty" yaml:"changed"`
	// Log is a regular expression for a line that a node of the failure logged during it, or up to 10 s
	// before it.
	//
	// Example: snapshot is out of date
	Log string `json:"log,omitempty" yaml:"log"`
	// LogBeforePowerLoss is a regular expression for a line that a node involved in the failure
	// logged up to 2 s before a power loss reverted its writes.
	//
	// Example: compacting
	LogBeforePowerLoss string `json:"log_before_power_loss,omitempty" yaml:"log_before_power_loss"`
	// Operation is a regular expression for an earlier administrative operation on an object that
	// the failure names. Rejected operations do not count.
	//
	// Example: purge
	Operation string `json:"operation,omitempty" yaml:"operation"`
	// MajorityLostPower restricts the rule to runs in which one power loss reverted writes on a
	// majority of the nodes.
	//
	// Example: true
	MajorityLostPower bool `json:"majority_lost_power,omitempty" yaml:"majority_lost_power"`
}

// Circumstances distinguishes bugs that have the same symptom.
type Circumstances struct {
	// UpgradedTo is the new version if an upgrade had begun before the failure, and otherwise "".
	UpgradedTo string
	// Bystanders lists the nodes that are not those of the failure.
	Bystanders []world.NodeID
	// Settings holds the settings with which the run started, by name.
	Settings map[string]string
	// ChangedSettings holds the values that faults had given to a node of the failure before it, by name.
	ChangedSettings map[string][]string
	// Log holds the lines that the nodes of the failure logged during it or shortly before it.
	Log []string
	// LogBeforePowerLoss holds the lines that a node of the failure logged just before a power loss
	// reverted its writes.
	LogBeforePowerLoss []string
	// Operations describes the earlier generated operations on the objects that the failure names.
	Operations []string
	// MajorityLostPower is set if a power loss has reverted writes of a majority at once.
	MajorityLostPower bool
}

// Circumstantial is implemented by a System that knows more about the circumstances of a failure
// than the schedule shows.
type Circumstantial interface {
	// Circumstances returns the circumstances of a failure. The system has stopped.
	Circumstances(o Observation) Circumstances
}

// Label identifies the rule in messages: by its name, or else as the flag -known spells it.
func (r Rule) Label() string { return cmp.Or(r.Name, r.String()) }

// validate returns an error if the rule has no symptom, or if a field is malformed.
func (r Rule) validate() error {
	if len(r.Check) == 0 && len(r.Crash) == 0 && r.Message == "" && r.Pattern == "" {
		return errors.New("missing check, crash or message")
	}
	for _, text := range []string{r.Message, r.Pattern, r.Error, r.Fault, r.Log, r.LogBeforePowerLoss, r.Operation} {
		if _, err := regexp.Compile(text); err != nil {
			return err
		}
	}
	for _, item := range r.Versions {
		if err := checkVersions(item); err != nil {
			return err
		}
	}
	return nil
}

// Matches reports whether the rule, which must be valid, matches an observation.
func (r Rule) Matches(o Observation) bool {
	return r.matchesSymptom(o) && r.matchesCircumstances(o) && r.matchesVersion(o)
}

// matchesSymptom does not read o.Circumstances, which are costly to collect.
func (r Rule) matchesSymptom(o Observation) bool {
	isCheck := func(name string) bool { return strings.EqualFold(name, o.Check) || strings.EqualFold(name, o.Name) }
	if !r.Check.allows(isCheck) || !r.Crash.allows(o.crashedIn) {
		return false
	}
	lines := []string{o.Check, o.Name, o.Name + " in " + o.Workload, o.Title(), o.Message}
	if o.documented {
		lines = append(lines, string(StatusDocumented))
	}
	return matchesAny(r.Message, o.Title(), o.Message) && matchesAny(r.Pattern, strings.Join(lines, "\n"))
}

// matchesCircumstances checks the fields other than the symptom and the versions.
func (r Rule) matchesCircumstances(o Observation) bool {
	c := o.Circumstances
	for _, name := range slices.Sorted(maps.Keys(r.Setting)) {
		isListed := func(value string) bool { return slices.Contains(r.Setting[name], value) }
		first, ok := c.Settings[name]
		if !(ok && isListed(first)) && !slices.ContainsFunc(c.ChangedSettings[name], isListed) {
			return false
		}
	}
	return r.Workload.allows(func(name string) bool { return name == o.Workload }) &&
		r.Changed.allows(func(name string) bool { return len(c.ChangedSettings[name]) > 0 }) &&
		(c.MajorityLostPower || !r.MajorityLostPower) &&
		matchesAny(r.Error, o.errors()...) &&
		matchesAny(r.Fault, o.activeFaults()...) &&
		matchesAny(r.Log, c.Log...) &&
		matchesAny(r.LogBeforePowerLoss, c.LogBeforePowerLoss...) &&
		matchesAny(r.Operation, c.Operations...)
}

// matchesVersion reports whether the rule covers the version that has failed.
func (r Rule) matchesVersion(o Observation) bool {
	return r.Versions.allows(func(item string) bool { return includesVersion(item, o.testedVersion()) })
}

// testedVersion returns the version to which a failure is attributed. During an upgrade that is the
// new one, because a rule for the old version must not hide a regression.
func (o Observation) testedVersion() string { return cmp.Or(o.Circumstances.UpgradedTo, o.Version) }

// crashSite returns the function that has panicked, or "" for other failures.
func (o Observation) crashSite() string {
	if site, ok := strings.CutPrefix(o.Check, panicCheck+" in "); ok {
		return site
	}
	return ""
}

// crashedIn reports whether the failure is a panic whose site ends with the given elements.
func (o Observation) crashedIn(suffix string) bool {
	site := "/" + o.crashSite()
	return strings.HasSuffix(site, "/"+suffix) || strings.HasSuffix(site, ":"+suffix)
}

// errors returns the errors of the operations in the counterexample.
func (o Observation) errors() (texts []string) {
	for _, op := range o.Ops {
		if op.Err != "" {
			texts = append(texts, op.Err)
		}
	}
	return texts
}

// activeFaults returns the texts of the faults that were active during the violation, except those that
// have disturbed only bystanders. It returns "none" if no fault was active at all.
func (o Observation) activeFaults() (texts []string) {
	from, to := report.Span(&o.Violation)
	active := xslices.Filter(o.Faults, func(f Fault) bool { return f.During(from, to) })
	if len(active) == 0 {
		return []string{noFaults}
	}
	isConcerned := func(n world.NodeID) bool { return !slices.Contains(o.Circumstances.Bystanders, n) }
	for _, f := range active {
		if len(f.Nodes) == 0 || slices.ContainsFunc(f.Nodes, isConcerned) {
			texts = append(texts, f.Fault)
		}
	}
	return texts
}

// matchesAny reports whether the valid regular expression is empty or matches any of the texts. It
// ignores case, and ^ and $ match at each line.
func matchesAny(pattern string, texts ...string) bool {
	return pattern == "" || slices.ContainsFunc(texts, regexp.MustCompile("(?im)"+pattern).MatchString)
}

// checkRules returns an error for the first invalid rule.
func checkRules(rules []Rule) error {
	for _, r := range rules {
		if err := r.validate(); err != nil {
			return fmt.Errorf("invalid known failure %q: %w", r.Label(), err)
		}
	}
	return nil
}
