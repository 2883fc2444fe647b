package known

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"ordeal/checker"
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

// Facts describes one violation, as far as rules can refer to it.
type Facts struct {
	checker.Violation
	// Name is the name of the anomaly or the check in lower case, such as "lost write".
	Name string
	// CrashSite is the function that has panicked, such as "store/apply.go:apply", or "".
	CrashSite string
	// Documented is set if the system has an excuse that no control run has refuted.
	Documented bool
	// Version is the version of the system at the start of the run, or "" if it is unknown.
	Version string
	// Faults lists the faults that were active during the violation.
	Faults []world.FaultRecord
	// Circumstances need not be set for Rule.MatchesSymptom.
	Circumstances Circumstances
}

// Words that a rule can match, although no violation contains them.
const (
	// noFaultWord stands for the active faults if there are none.
	noFaultWord = "none"
	// documentedWord marks a failure that the system's authors have documented.
	documentedWord = "documented"
)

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

// Matches reports whether the rule, which must be valid, matches a violation.
func (r Rule) Matches(f Facts) bool {
	return r.MatchesSymptom(f) && r.MatchesCircumstances(f) && r.MatchesVersion(f)
}

// MatchesSymptom checks the fields that describe the failure itself. It does not read Circumstances,
// which are costly to collect.
func (r Rule) MatchesSymptom(f Facts) bool {
	isCheck := func(name string) bool { return strings.EqualFold(name, f.Check) || strings.EqualFold(name, f.Name) }
	if !r.Check.allows(isCheck) || !r.Crash.allows(f.crashedIn) {
		return false
	}
	lines := []string{f.Check, f.Name, f.Name + " in " + f.Workload, f.Title(), f.Message}
	if f.Documented {
		lines = append(lines, documentedWord)
	}
	return matchesAny(r.Message, f.Title(), f.Message) && matchesAny(r.Pattern, strings.Join(lines, "\n"))
}

// MatchesCircumstances checks the fields other than the symptom and the versions.
func (r Rule) MatchesCircumstances(f Facts) bool {
	c := f.Circumstances
	for _, name := range slices.Sorted(maps.Keys(r.Setting)) {
		isListed := func(value string) bool { return slices.Contains(r.Setting[name], value) }
		first, ok := c.Settings[name]
		if !(ok && isListed(first)) && !slices.ContainsFunc(c.ChangedSettings[name], isListed) {
			return false
		}
	}
	return r.Workload.allows(func(name string) bool { return name == f.Workload }) &&
		r.Changed.allows(func(name string) bool { return len(c.ChangedSettings[name]) > 0 }) &&
		(c.MajorityLostPower || !r.MajorityLostPower) &&
		matchesAny(r.Error, f.errors()...) &&
		matchesAny(r.Fault, f.activeFaults()...) &&
		matchesAny(r.Log, c.Log...) &&
		matchesAny(r.LogBeforePowerLoss, c.LogBeforePowerLoss...) &&
		matchesAny(r.Operation, c.Operations...)
}

// MatchesVersion reports whether the rule covers the version that has failed.
func (r Rule) MatchesVersion(f Facts) bool {
	return r.Versions.allows(func(item string) bool { return includesVersion(item, f.testedVersion()) })
}

// testedVersion returns the version to which a failure is attributed. During an upgrade that is the
// new one, because a rule for the old version must not hide a regression.
func (f Facts) testedVersion() string { return cmp.Or(f.Circumstances.UpgradedTo, f.Version) }

// crashedIn reports whether the failure is a panic whose site ends with the given elements.
func (f Facts) crashedIn(suffix string) bool {
	site := "/" + f.CrashSite
	return strings.HasSuffix(site, "/"+suffix) || strings.HasSuffix(site, ":"+suffix)
}

// errors returns the errors of the operations in the counterexample.
func (f Facts) errors() (texts []string) {
	for _, op := range f.Ops {
		if op.Err != "" {
			texts = append(texts, op.Err)
		}
	}
	return texts
}

// activeFaults returns the texts of the faults that were active during the violation, except those that
// have disturbed only bystanders. It returns noFaultWord if no fault was active at all.
func (f Facts) activeFaults() (texts []string) {
	if len(f.Faults) == 0 {
		return []string{noFaultWord}
	}
	isConcerned := func(n world.NodeID) bool { return !slices.Contains(f.Circumstances.Bystanders, n) }
	for _, fault := range f.Faults {
		if fault.HasSource() && (len(fault.Nodes) == 0 || slices.ContainsFunc(fault.Nodes, isConcerned)) {
			texts = append(texts, fault.Fault)
		}
	}
	return texts
}

// matchesAny reports whether the valid regular expression is empty or matches any of the texts. It
// ignores case, and ^ and $ match at each line.
func matchesAny(pattern string, texts ...string) bool {
	return pattern == "" || slices.ContainsFunc(texts, regexp.MustCompile("(?im)"+pattern).MatchString)
}

// Validate returns an error for the first invalid rule.
func Validate(rules []Rule) error {
	for _, r := range rules {
		if err := r.validate(); err != nil {
			return fmt.Errorf("invalid known failure %q: %w", r.Label(), err)
		}
	}
	return nil
}
