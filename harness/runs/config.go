package runs

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

// Config describes one run, apart from its system. WithDefaults completes the zero value.
//
// Its own fields determine what happens in the run. [Observers] and [Files] only determine what is
// reported of it. The JSON form, which summary.json contains, suffices to repeat a simulated run.
type Config struct {
	// Subject names the system in summaries and reports. It does not affect the run.
	Subject Subject `json:"-"`
	// Wall selects real time, which is not deterministic. The system must then provide its own
	// nodes, such as processes, and implement target.Target.
	Wall bool `json:"-"`

	// Options maps the names of the system's non-default flags to their values. A Searcher fills it
	// in, and sets the flags from it to replay a run.
	Options map[string]string `json:"options,omitempty"`
	// Settings replaces the values that the seed would choose for the settings of a server, by
	// name; see Summary.Settings. An option that names a setting takes precedence.
	Settings map[string]string `json:"settings,omitempty"`
	// Workload is the name of one of workloads.Names. The default is register.
	Workload string `json:"workload"`
	// GoTest, if not nil, replaces the system and its clients. Workload is then any name for the
	// test.
	GoTest *GoTest `json:"go_test,omitempty"`
	// Companions names workloads that run on the same cluster, each with Clients clients and a
	// history of its own. The faults and the system's settings depend only on Workload.
	Companions []string `json:"companions,omitempty"`
	// Nemesis is a comma-separated list of fault families, "all" or "none". The default is all,
	// which selects the families that the system supports.
	Nemesis string `json:"nemesis"`
	// Seed determines everything in a simulated run. WithDefaults replaces 0 with 1.
	Seed uint64 `json:"seed"`
	// SecondSeed changes all random choices except the plan and the system's settings.
	SecondSeed uint64 `json:"second_seed,omitempty"`
	// Duration is the length of the schedule of faults, which the steps follow. The default is 10
	// s. It does not bound the steps: a step that is cut short loses its check, and omitting steps
	// would test less.
	Duration time.Duration `json:"duration_ns"`
	// Clients is the number of concurrent clients. The default is 5.
	Clients int `json:"clients"`
	// Knobs tune the workload.
	Knobs workloads.Knobs `json:"knobs,omitzero"`
	// Bursts slows clients down between faults. It requires a system that implements nemesis.Pace.
	Bursts bool `json:"bursts,omitempty"`
	// Reads is the guarantee that is checked for reads of registers; "" means linearizable.
	Reads checker.Reads `json:"reads,omitempty"`
	// Consistency is the isolation level that is checked for transactions, as txn.ParseLevel
	// accepts it; "" selects the level that the system declares, or else strict serializability.
	Consistency string `json:"consistency,omitempty"`
	// Checks is HistoryChecks, or "" for all checks.
	Checks string `json:"checks,omitempty"`
	// Schedule is the text of the run's nemesis.Plan; "" generates the plan from the seed and
	// Nemesis. A given plan is complete: the run has no other faults and steps.
	Schedule string `json:"schedule,omitempty"`
	// Script, if not nil, holds the calls that the clients make instead of generated ones. The plan
	// is then that of Schedule, even if that is "".
	Script *workloads.Script `json:"script,omitempty"`
	// LateFaults confines a generated schedule to the last fifth of Duration. The nodes then run for
	// long enough to reach a timer or a threshold that each restart would reset.
	LateFaults bool `json:"late_faults,omitempty"`
	// Unhealed ends the run after the fault phase, without healing or final reads.
	Unhealed bool `json:"unhealed,omitempty"`
	// LastStage, if not "", is the Stage.Name after which the run omits all steps and the checks of
	// the phase Quiet. They count as not exercised. The run is still healed, and has its final
	// reads.
	LastStage string `json:"last_stage,omitempty"`
	// CutAt, if not 0, ends the run at that time of its clock, and changes nothing before it. The
	// history is still checked. Later checks stay unfinished, so a run that passes is INCONCLUSIVE.
	// See also CutAtFailure.
	CutAt world.Time `json:"cut_at_ns,omitempty"`
	// Unprobed omits the probes of the healed system, whose check then counts as not exercised.
	Unprobed bool `json:"unprobed,omitempty"`
	// StartTimeout is how long the system may take to become ready; 0 selects DefaultStartTimeout.
	// If it exceeds harness.RecoveryTimeout, it also replaces that, because a recovery restarts
	// nodes.
	StartTimeout time.Duration `json:"start_timeout_ns,omitempty"`
	// Election, unless it is 0, is the measured election time of a server that declares none. It
	// sets the pace of the faults.
	Election time.Duration `json:"election_ns,omitempty"`
	// Prevention is the Excuse.Flag of a control run, or "". The Executor must apply it.
	Prevention string `json:"-"`

	Observers
	Files `json:"-"`
}

// Observers holds the part of a Config that classifies the failures of a run, or collects more
// evidence about it. None of it affects the trace, so a replay may observe more than the original.
type Observers struct {
	// Known lists known failures. A run with only such failures is still a FAIL, but its cause
	// has known.StatusKnown.
	Known []known.Rule `json:"rules,omitempty"`
	// Gaps lists the unaccepted gaps that were known before the run, such as those of the machine.
	Gaps []Gap `json:"gaps,omitempty"`
	// Refuted lists the symptoms whose excuses a control run has not confirmed. No rule that names a
	// fault applies to them, and no excuse that has a control run.
	Refuted []string `json:"refuted,omitempty"`
	// ConfirmExcuses tests the known and documented failures with control runs; see Runner.Confirm.
	// It is not set in Summary.Config, so shrinking inherits Refuted and performs no control runs.
	ConfirmExcuses bool `json:"-"`
	// LoadKnown, if not nil, is called after the system has stopped, and may set Known, Gaps,
	// Refuted, Options and Subject.
	LoadKnown func(*Config) error `json:"-"`

	// ListUsages fills Summary.Usages.
	ListUsages bool `json:"list_usages,omitempty"`
	// ListNodeEvents fills Summary.NodeEvents if a simulated run fails.
	ListNodeEvents bool `json:"list_node_events,omitempty"`
	// ListMessages fills Summary.Messages in a simulated world of actors.
	ListMessages bool `json:"list_messages,omitempty"`
	// Inspection, if not nil, makes a simulated run collect more evidence.
	Inspection *Inspection `json:"-"`
	// OnProgress, if not nil, is called several times per second of the run's clock.
	OnProgress func(Progress) `json:"-"`
}

// Progress describes the progress of a run.
type Progress struct {
	// VirtualS is the time on the run's clock, in seconds.
	VirtualS float64 `json:"virtual_s"`
	// Ops is the number of operations that have been invoked.
	Ops int `json:"ops"`
	// Faults is the number of faults that have started or been skipped.
	Faults int `json:"faults"`
	// Fault is the most recent fault.
	Fault string `json:"fault,omitempty"`
}

// Files holds the part of a Config that specifies which files a run writes, and where. It does not
// affect the trace. The zero value writes none.
type Files struct {
	// Out is the directory for the run's files; "" writes none. It must be missing, empty, or the
	// directory of an earlier run, whose files are replaced.
	Out string
	// KeepsFailure moves an earlier failure in Out aside, unless the run repeats it. It is not set in
	// Summary.Config.
	KeepsFailure bool
	// FailedOnly removes the directory if the verdict is OK.
	FailedOnly bool
	// Compact saves space if a simulated run is OK: HistoryFile and EventsFile are compressed,
	// SummaryFile is not indented, and the report is brief.
	Compact bool
	// DeferReport writes the data of the report but does not render it. The caller completes the
	// data with UpdateReport.
	DeferReport bool
	// Trace names a file that receives a line for every event of the simulated world; "" for none.
	Trace string
	// DataDir, if not "", is the harness.Testbed.Dir of a run in real time. The run creates it, but
	// leaves it to the caller to keep or remove the files.
	DataDir string
	// Replay is the command that repeats the run, for its report. A Searcher sets it.
	Replay string
	// Program is the command without flags, for the run's issue. A Runner sets it.
	Program string
}

// Subject identifies the system under test.
type Subject struct {
	// Name is a short name, such as etcd.
	Name string `json:"name"`
	// Version is a release, a revision or the checksum of an executable, or "" if it is unknown.
	Version string `json:"version,omitempty"`
}

// String returns the name and the version, such as "etcd v3.5.4".
func (s Subject) String() string { return strings.TrimSpace(s.Name + " " + s.Version) }

// Defaults of a Config.
const (
	// DefaultWorkload reads and writes single keys, which every client can do.
	DefaultWorkload = "register"
	// DefaultNemesis selects every fault family that the system supports.
	DefaultNemesis = "all"
	// DefaultDuration is the length of the fault phase.
	DefaultDuration = 10 * time.Second
	// defaultClients is the number of concurrent clients.
	defaultClients = 5
	// DefaultStartTimeout is how long a system may take to become ready.
	DefaultStartTimeout = 60 * time.Second
	// DefaultOut is the parent directory of the run directories that commands write.
	DefaultOut = "out"
)

// DurationMin is the shortest fault phase that shrinking tries, and the lower bound of -duration.
const DurationMin = 20 * time.Millisecond

// DurationMax bounds Config.Duration.
const DurationMax = 24 * time.Hour

// ClientsMax bounds Config.Clients. It is the number of node IDs reserved for clients.
const ClientsMax = 1000

// HistoryChecks is the value of Config.Checks that mutes everything but the checks of histories and
// of panics. The run then finds only what it would find in a system without invariants. It is also
// the name of the check of the histories in Summary.Due.
const HistoryChecks = "history"

// CutAtFailure is the value of Config.CutAt that lets the run choose the time. It is cut shortly after
// a violation under load that the system does not document, and otherwise not at all. A replay chooses the
// same time, and a build without the bug completes the run. The value is a time that no run reaches, and that
// JSON does not round.
//
// The run does not consult Config.Known, whose rules may need evidence from the end of a run. A run to
// which a rule can apply must therefore not have this value.
const CutAtFailure world.Time = 1 << 53

// WithDefaults returns c with the defaults in place of zero values.
func (c Config) WithDefaults() Config {
	c.Workload = cmp.Or(c.Workload, DefaultWorkload)
	c.Nemesis = cmp.Or(c.Nemesis, DefaultNemesis)
	c.Duration = cmp.Or(c.Duration, DefaultDuration)
	c.Clients = cmp.Or(c.Clients, defaultClients)
	c.Seed = cmp.Or(c.Seed, 1)
	return c
}

// StartLimit returns StartTimeout, or its default.
func (c Config) StartLimit() time.Duration { return cmp.Or(c.StartTimeout, DefaultStartTimeout) }

// WithoutFiles returns the configuration of a run that writes nothing.
func (c Config) WithoutFiles() Config {
	c.Files = Files{}
	c.OnProgress = nil
	return c
}

// Fingerprint returns a hash of all that determines a run.
func (c Config) Fingerprint() uint64 {
	hash := xxhash.New()
	_ = json.NewEncoder(hash).Encode(c) // a Config can always be encoded
	return hash.Sum64()
}

// WithSchedule returns c with exactly the faults and steps of a plan's text, which may be empty.
func (c Config) WithSchedule(text string) Config {
	c.Schedule = cmp.Or(text, nemesis.Plan{}.String())
	return c
}

// HasGivenPlan reports whether the run has exactly the faults and steps of Schedule.
func (c Config) HasGivenPlan() bool { return c.Schedule != "" || c.Script != nil }

// Loads returns the main workload followed by the companions. It returns an error if a name is
// unknown, or if two of the workloads cannot share a cluster.
func (c Config) Loads() (loads []workloads.Workload, err error) {
	for _, name := range append([]string{c.Workload}, c.Companions...) {
		load, err := workloads.ByName(name)
		if err != nil {
			return nil, err
		}
		for _, other := range loads {
			if !load.CanShare(other) {
				return nil, fmt.Errorf("workloads %s and %s cannot share a cluster, because they use the same state",
					other.Name, name)
			}
		}
		loads = append(loads, load)
	}
	return loads, nil
}

// isSelectedByArgs reports whether the flags of Args repeat the run. Searches and shrinking also
// choose values for which there is no flag.
func (c Config) isSelectedByArgs() bool {
	return !c.HasGivenPlan() && len(c.Companions) == 0 && c.SecondSeed == 0 && !c.Unhealed && !c.LateFaults
}

// Args returns the flags of this run, quoted for a shell. The options have their public values; see
// PublicOption.
func (c Config) Args() (args []string) {
	// add appends a flag unless its value equals omit, which must then have the same type. With an
	// omit of nil, the flag is always present.
	add := func(name string, value, omit any) {
		if value != omit {
			args = append(args, "-"+name+"="+ShellQuote(fmt.Sprint(value)))
		}
	}
	add("workload", c.Workload, nil)
	add("seed", c.Seed, nil)
	add("seeds", 1, nil)
	add("nemesis", c.Nemesis, nil)
	add("duration", c.Duration, nil)
	add("clients", c.Clients, nil)
	add("checks", c.Checks, "")
	add("rate", c.Knobs.Rate, 0)
	add("consistency", strings.Trim(string(c.Reads)+","+c.Consistency, ","), "")
	for _, name := range slices.Sorted(maps.Keys(c.Options)) {
		add(name, PublicOption(name, c.Options[name]), nil)
	}
	return args
}

// Validate returns the errors in c that can be found without starting the system.
func (c Config) Validate() error {
	if err := known.Validate(c.Known); err != nil {
		return err
	}
	switch {
	case c.Duration < 0 || c.Duration > DurationMax:
		return fmt.Errorf("invalid duration %v: want 0 to %v", c.Duration, DurationMax)
	case c.Checks != "" && c.Checks != HistoryChecks:
		return fmt.Errorf("unknown checks %q: want %s, or none for all", c.Checks, HistoryChecks)
	case c.Clients < 0 || c.Clients > ClientsMax:
		return fmt.Errorf("invalid number of clients %d: want 1 to %d", c.Clients, ClientsMax)
	}
	if c.GoTest != nil {
		_, err := nemesis.ParsePlan(c.Schedule)
		return err
	}
	loads, err := c.Loads()
	if err != nil {
		return err
	}
	if !loads[0].HasClients() && (c.Unhealed || c.Checks == HistoryChecks || c.Script != nil) {
		return fmt.Errorf("workload %s has no history, so it cannot be unhealed, scripted or limited by -checks",
			c.Workload)
	}
	if _, err := nemesis.ParseSelection(c.Nemesis); err != nil {
		return err
	}
	if _, err := nemesis.ParsePlan(c.Schedule); err != nil {
		return err
	}
	if c.Script != nil {
		if err := c.Script.Validate(c.Clients); err != nil {
			return err
		}
	}
	return workloads.CheckRate(c.Knobs.Rate)
}

// ShrinkPass shrinks a system-specific part of a configuration, such as the number of regions.
type ShrinkPass struct {
	// Parts returns the maximum number of parts that can be removed.
	Parts func(Config) int
	// Smaller returns configurations with n parts removed. It must not modify c.
	Smaller func(c Config, n int) []Config
	// Small, if not nil, returns one or more configurations with the few parts that suffice for
	// most failures, such as three nodes. None has more parts than c, which it must not modify.
	Small func(c Config) []Config
}

// workloadStride is prime, so that choices based on a remainder of the seed also differ between
// workloads.
const workloadStride = 1_000_000_007

// WorkloadSeed returns the seed for a run's faults and settings. It depends on the workload,
// because workloads with the same faults and settings would mostly find the same bugs.
func WorkloadSeed(seed uint64, workload string) uint64 {
	index := max(0, slices.Index(workloads.Names(), workload)) // an unknown workload counts as the first
	return seed + uint64(index)*workloadStride
}

// goldenGamma is 2^64 divided by the golden ratio. Its small multiples are spread evenly over all
// 64-bit values.
const goldenGamma = 0x9e3779b97f4a7c15

// WorldSeed returns the seed of a run's simulated world. A second seed of 0 leaves the seed
// unchanged. Any other is multiplied by goldenGamma, so that small second seeds do not lead to the
// worlds of neighboring seeds.
func WorldSeed(seed, second uint64) uint64 { return seed ^ second*goldenGamma }
