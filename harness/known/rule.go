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
	"ordeal/checker/anomaly"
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
// Except for EarlierFault, a circumstance counts only if it has preceded the failure on a node of the
// failure. Those are the nodes that have served its operations or that its message names, the recent
// leaders, and the services.
//
// A rule that names a fault applies only if the run, repeated without that fault, no longer fails in the
// same way. The fields Fault, EarlierFault, Changed, LogBeforePowerLoss and MajorityLostPower name one.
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
	// EarlierFault is a regular expression for a fault that took effect on any node, at any time before the
	// failure. It is matched against the fault as schedule.txt spells it, and against its effect as the
	// report shows it, which names the functions of a held goroutine. Use it for damage that appears late.
	// A transfer or an admin command with an unknown outcome counts too.
	//
	// Example: held in .*becomeLeader
	EarlierFault string `json:"earlier_fault,omitempty" yaml:"earlier_fault"`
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
	// LogRepeats is the minimum number of lines that match `log`. It distinguishes an endless loop from a
	// step that healthy nodes take too.
	//
	// Default: 1
	// Example: 20
	LogRepeats int `json:"log_repeats,omitempty" yaml:"log_repeats"`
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

	// code is nil unless the rule is that of a documented failure.
	code Documenter `yaml:"-"`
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
	if r.LogRepeats < 0 || (r.LogRepeats > 0 && r.Log == "") {
		return errors.New("log_repeats must be positive, and needs log")
	}
	patterns := []string{
		r.Message, r.Pattern, r.Error, r.Fault, r.EarlierFault, r.Log, r.LogBeforePowerLoss, r.Operation,
	}
	for _, text := range patterns {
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
func (r Rule) Matches(c Circumstances) bool {
	_, matches := r.match(c)
	return matches && r.matchesVersion(c)
}

// match reports whether the rule would match a violation in a suitable version. A rule that is code,
// or that names a fault, also returns its excuse.
func (r Rule) match(c Circumstances) (excuse *Excuse, matches bool) {
	if r.code != nil {
		excuse = r.code.Documented(c)
		return excuse, excuse != nil
	}
	if !r.matchesSymptom(c) || !r.matchesCircumstances(c) {
		return nil, false
	}
	isNamed := func(fault world.FaultRecord) bool { return fault.HasSource() && r.names(c, fault) }
	texts := xslices.Select(c.Faults, isNamed, textOf)
	if len(texts) == 0 {
		return nil, true
	}
	return &Excuse{Faults: xslices.SortedSet(texts), Rules: []string{r.Label()}}, true
}

// reconfigureVariant names the fault that changes settings.
const reconfigureVariant = "restart/reconfigure"

// names reports whether a fault that has preceded a violation is one that the rule requires.
func (r Rule) names(c Circumstances, fault world.FaultRecord) bool {
	isActive := r.Fault != "" && matchesAny(r.Fault, fault.Fault) && slices.Contains(c.activeFaults(), fault.Fault)
	isEarlier := r.EarlierFault != "" && !fault.Inert() && matchesAny(r.EarlierFault, fault.Fault, fault.Evidence)
	hasChanged := len(r.Changed) > 0 && fault.Variant == reconfigureVariant
	needsPowerLoss := r.MajorityLostPower || r.LogBeforePowerLoss != ""
	return isActive || isEarlier || hasChanged || (needsPowerLoss && c.hasCutPower(fault))
}

// hasCutPower reports whether a fault was active on a node when a power loss reverted its writes.
func (c Circumstances) hasCutPower(fault world.FaultRecord) bool {
	return slices.ContainsFunc(c.Faults, func(loss world.FaultRecord) bool {
		stopsNode := func(i world.Impairment) bool { return i.Kind == world.NodeDown && i.Node == loss.Nodes[0] }
		return IsPowerLoss(loss) && fault.During(loss.From(), loss.From().Add(simultaneousWindow)) &&
			slices.ContainsFunc(fault.Impairments, stopsNode)
	})
}

// matchesSymptom checks the fields that describe the failure itself.
func (r Rule) matchesSymptom(c Circumstances) bool {
	isCheck := func(name string) bool {
		// Which of its two names a stale read gets depends only on the operations that follow it.
		mayBeStale := c.IsStaleRead() && strings.EqualFold(name, anomaly.StaleRead)
		return strings.EqualFold(name, c.Check) || strings.EqualFold(name, c.Name) || mayBeStale
	}
	if !r.Check.allows(isCheck) || !r.Crash.allows(c.crashedIn) {
		return false
	}
	// A rule may also cite the details that the title omits.
	texts := []string{c.Title(), c.Message}
	if c.Headline == "" && c.Brief != "" {
		texts = slices.Insert(texts, 1, checker.Capitalize(c.Check)+": "+c.Detail())
	}
	lines := append([]string{c.Check, c.Name, c.Name + " in " + c.Workload}, texts...)
	if c.documented {
		lines = append(lines, documentedWord)
	}
	return matchesAny(r.Message, texts...) && matchesAny(r.Pattern, strings.Join(lines, "\n"))
}

// matchesCircumstances checks the fields other than the symptom and the versions.
func (r Rule) matchesCircumstances(c Circumstances) bool {
	for _, name := range slices.Sorted(maps.Keys(r.Setting)) {
		isListed := func(value string) bool { return slices.Contains(r.Setting[name], value) }
		first, ok := c.Settings[name]
		if !(ok && isListed(first)) && !slices.ContainsFunc(c.ChangedSettings[name], isListed) {
			return false
		}
	}
	_, majorityLostPower := c.LostData(IsPowerLoss)
	return r.Workload.allows(func(name string) bool { return name == c.Workload }) &&
		r.Changed.allows(func(name string) bool { return len(c.ChangedSettings[name]) > 0 }) &&
		(majorityLostPower || !r.MajorityLostPower) &&
		matchesAny(r.Error, c.errors()...) &&
		matchesAny(r.Fault, c.activeFaults()...) &&
		matchesAny(r.EarlierFault, c.earlierFaults()...) &&
		matchesAtLeast(max(1, r.LogRepeats), r.Log, c.recentLog()) &&
		matchesAny(r.LogBeforePowerLoss, c.logBeforePowerLoss()...) &&
		matchesAny(r.Operation, c.Operations...)
}

// matchesVersion reports whether the rule covers the version that has failed.
func (r Rule) matchesVersion(c Circumstances) bool { return r.AppliesTo(c.testedVersion()) }

// AppliesTo reports whether the rule can match failures of the given version of the system.
func (r Rule) AppliesTo(version string) bool {
	return r.Versions.allows(func(item string) bool { return includesVersion(item, version) })
}

// testedVersion returns the version to which a failure is attributed. During an upgrade that is the
// new one, because a rule for the old version must not hide a regression.
func (c Circumstances) testedVersion() string { return cmp.Or(c.UpgradedTo, c.Version) }

// crashedIn reports whether the failure is a panic whose site ends with the given elements.
func (c Circumstances) crashedIn(suffix string) bool {
	site := "/" + c.crashSite()
	return strings.HasSuffix(site, "/"+suffix) || strings.HasSuffix(site, ":"+suffix)
}

// errors returns the errors of the operations in the counterexample.
func (c Circumstances) errors() []string {
	texts := xslices.Map(c.Ops, func(op checker.Op) string { return op.Err })
	return xslices.Difference(texts, []string{""})
}

// activeFaults returns the texts of the faults that were active during the violation, except those that
// have disturbed only bystanders. It returns noFaultWord if no fault was active at all.
func (c Circumstances) activeFaults() []string {
	from, to := report.Span(&c.Violation)
	active := xslices.Filter(c.Faults, func(fault world.FaultRecord) bool {
		return fault.IsFault() && fault.During(from, to)
	})
	// A node may stay down after the end of its fault, as during a repair.
	isImpairing := func(fault world.FaultRecord) bool {
		return slices.ContainsFunc(fault.Impairments, func(i world.Impairment) bool {
			return !i.Mild && i.During(from, to)
		})
	}
	if len(active) == 0 && !slices.ContainsFunc(c.Faults, isImpairing) {
		return []string{noFaultWord}
	}
	hasImpaired := func(fault world.FaultRecord) bool { return fault.HasSource() && c.wasImpairedBy(fault, from, to) }
	return xslices.Select(active, hasImpaired, textOf)
}

// textOf returns the text of a fault, as a schedule has it.
func textOf(fault world.FaultRecord) string { return fault.Fault }

// earlierFaults returns the texts and the effects of the faults that took effect before the failure was
// seen. Bystanders count, because an earlier leader may have passed its damage on to the other nodes.
func (c Circumstances) earlierFaults() (texts []string) {
	for _, fault := range c.Faults {
		if fault.HasSource() && !fault.Inert() && fault.From() <= c.Seen {
			texts = append(texts, fault.Fault, fault.Evidence)
		}
	}
	return texts
}

// wasImpairedBy reports whether a fault that was active in [from, to] has then affected a node of the
// failure. A rolling restart, for example, affects each node only during its turn.
func (c Circumstances) wasImpairedBy(fault world.FaultRecord, from, to world.Time) bool {
	if len(fault.Nodes) > 0 && !slices.ContainsFunc(fault.Nodes, c.concerns) {
		return false
	}
	return len(fault.Impairments) == 0 || slices.ContainsFunc(fault.Impairments, func(i world.Impairment) bool {
		return i.During(from, to) && (i.Node == 0 || c.concerns(i.Node) || slices.ContainsFunc(i.Peers, c.concerns))
	})
}

// matchesAny reports whether the valid regular expression is empty or matches any of the texts. It
// ignores case, and ^ and $ match at each line.
func matchesAny(pattern string, texts ...string) bool { return matchesAtLeast(1, pattern, texts) }

// matchesAtLeast is like matchesAny, but requires n matching texts.
func matchesAtLeast(n int, pattern string, texts []string) bool {
	return pattern == "" || xslices.Count(texts, regexp.MustCompile("(?im)"+pattern).MatchString) >= n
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
