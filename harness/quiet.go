package harness

import (
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

// Operated is implemented by a Supervised system that makes calls of its own in addition to those of
// the workload, or that has views of its replicated state. It reports violations as incidents.
type Operated interface {
	// StartOperations starts the calls in the background, before the faults. It must not block.
	// Unless script is nil, it makes only the script's calls.
	StartOperations(script *workloads.Script)
	// Operations returns the calls that have ended, with times relative to origin. Those that have
	// violated the property with the given title are involved.
	Operations(origin world.Time, violated string) []workloads.Line
	// HoldOperations suspends the calls to one node, for a fault that needs it idle. 0 resumes them.
	HoldOperations(node world.NodeID)
	// EndOperations is called after healing. It ends the calls, and undoes those of their effects
	// that would keep the system from serving.
	EndOperations() error
	// HasViews reports whether CheckQuiet can compare the state before and after a fault.
	HasViews() bool
	// CheckQuiet is called at the end of a run that has not failed so far. It reports whether it has
	// injected a fault.
	CheckQuiet(allowed QuietFaults) (disturbed bool)
}

// QuietFaults describes the faults that Operated.CheckQuiet may inject. They follow from the
// requested families, because a system need not survive others.
type QuietFaults struct {
	// Restart allows stopping and starting nodes.
	Restart bool
	// Replace allows replacing a member.
	Replace bool
	// Upgrade, unless it is nil, upgrades all nodes. None has been upgraded so far.
	Upgrade func() error
	// Recovery is how long a node may take to serve again.
	Recovery time.Duration
}

const (
	// quietTimeout bounds EndOperations, CompareReplicas and CheckQuiet, whose steps have bounds of
	// their own.
	quietTimeout = 15 * time.Minute
	// One run in quietUpgradeOdds upgrades the quiet system, instead of doing so during the faults.
	quietUpgradeOdds = 3
)

// requests reports whether the fault family with the given name was requested.
func (s *Session) requests(name string) bool {
	families, _ := nemesis.ParseFamilies(s.Nemesis) // check has reported the error
	return slices.ContainsFunc(families, func(f nemesis.Family) bool { return f.Name == name })
}

// canUpgradeQuietly reports whether the run has an upgrade whose effect on views can be checked.
func (s *Session) canUpgradeQuietly() bool {
	system, isOperated := s.System.(Operated)
	_, hasUpgrade := nemesis.As[nemesis.Upgrades](s.Target)
	return isOperated && hasUpgrade && system.HasViews() && s.requests("upgrade") && !s.Unhealed
}

// postponeUpgrade removes the upgrade from some generated schedules, which leaves it to checkQuiet.
func (s *Session) postponeUpgrade() {
	if !s.canUpgradeQuietly() || s.FaultRand.IntN(quietUpgradeOdds) != 0 {
		return
	}
	isUpgrade := func(e nemesis.Entry) bool { return nemesis.Schedule{e}.HasUpgrade() }
	if others := slices.DeleteFunc(slices.Clone(s.Schedule), isUpgrade); len(others) > 0 {
		s.Schedule = others
	}
}

// hasPostponedUpgrade reports whether checkQuiet performs the run's upgrade.
func (s *Session) hasPostponedUpgrade() bool {
	return s.canUpgradeQuietly() && !s.Schedule.HasUpgrade()
}

// startOperations starts the operations of an Operated system.
func (s *Session) startOperations() {
	if system, ok := s.System.(Operated); ok {
		system.StartOperations(s.Script)
	}
}

// endOperations ends them, and reports whether the system is fit for checkQuiet.
func (s *Session) endOperations() (restored bool) {
	system, ok := s.System.(Operated)
	if !ok {
		return false
	}
	s.awaitProc("operations", quietTimeout, func(world.Proc) func() {
		err := system.EndOperations()
		return func() {
			restored = err == nil
			if err != nil {
				s.warnings = append(s.warnings, "the effects of generated operations were not undone: "+err.Error())
			}
		}
	})
	return restored
}

// checkQuiet lets an Operated system check itself, provided that it is restored, and performs a
// postponed upgrade in any case.
func (s *Session) checkQuiet(restored bool) {
	system, ok := s.System.(Operated)
	if !ok || s.verdict == checker.FAIL {
		return
	}
	postponed := s.hasPostponedUpgrade()
	allowed := QuietFaults{
		Restart:  s.requests("kill") || s.requests("restart"),
		Replace:  s.requests("replace-member"),
		Recovery: s.recoveryLimit(),
	}
	var steps []nemesis.Record
	s.awaitProc("quiet", quietTimeout, func(p world.Proc) func() {
		if postponed {
			allowed.Upgrade = func() error {
				record := func(r nemesis.Record) { steps = append(steps, r) }
				return nemesis.FinishUpgrade(p, s.Target, allowed.Recovery, record)
			}
		}
		disturbed := restored && system.CheckQuiet(allowed)
		return func() {
			s.disturbed = disturbed
			for i, r := range steps {
				r.Index = len(s.Schedule) + i
				s.recordFault(r)
			}
		}
	})
	if postponed && !s.disturbed {
		s.finishUpgrade()
	}
}
