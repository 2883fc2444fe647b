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
	// Unless script is nil, it makes only the script's calls. It returns false if the run has none.
	StartOperations(script *workloads.Script) (started bool)
	// Operations returns the calls that have ended, with times relative to origin. Those that have
	// violated the property with the given title are involved.
	Operations(origin world.Time, violated string) []workloads.Line
	// HoldOperations suspends the calls to one node, for a fault that needs it idle. 0 resumes them.
	HoldOperations(node world.NodeID)
	// EndOperations is called after healing. It ends the calls, audits their effects, and undoes
	// those that would keep the system from serving. Its result is that of a check; see
	// Session.EndCheck.
	EndOperations() error
	// HasViews reports whether QuietChecks can compare the state before and after a fault.
	HasViews() bool
	// QuietChecks is called after StartOperations, and must not block. It returns the checks that
	// are due at the end of the run. They run in order, as long as all return nil and the run has not
	// failed.
	QuietChecks(allowed QuietFaults) []QuietCheck
	// Disturbed reports whether those checks have injected a fault.
	Disturbed() bool
}

// QuietCheck is a check of a system without faults and clients.
type QuietCheck struct {
	// Name identifies the check among those of the run.
	Name string
	// Run performs the check, and may block. Its result is passed to Session.EndCheck.
	Run func() error
}

// QuietFaults describes the faults that Operated.QuietChecks may inject. They follow from the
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
	// quietTimeout bounds EndOperations, CompareReplicas and each QuietCheck, whose steps have
	// bounds of their own.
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

// startOperations starts the operations of an Operated system, and reports whether there are any.
func (s *Session) startOperations() bool {
	system, ok := s.System.(Operated)
	return ok && system.StartOperations(s.Script)
}

// endOperations ends them, and reports whether the system is fit for checkQuiet.
func (s *Session) endOperations() (restored bool) {
	s.awaitCheck(auditCheck, "operations", quietTimeout, func(world.Proc) func() error {
		err := s.System.(Operated).EndOperations()
		return func() error {
			restored = err == nil
			return err
		}
	})
	return restored
}

// quietPlan holds the quiet checks of a run. While a check runs, only its proc may access the plan.
type quietPlan struct {
	// checks lists the checks that are due.
	checks []QuietCheck
	// proc is the proc of the current check.
	proc world.Proc
	// upgraded is set once a check has begun the postponed upgrade.
	upgraded bool
	// steps holds the steps of that upgrade.
	steps []nemesis.Record
}

// planQuietChecks declares the quiet checks of an Operated system.
func (s *Session) planQuietChecks() {
	system, ok := s.System.(Operated)
	if !ok {
		return
	}
	q := &s.quiet
	allowed := QuietFaults{
		Restart:  s.requests("kill") || s.requests("restart"),
		Replace:  s.requests("replace-member"),
		Recovery: s.recoveryLimit(),
	}
	if s.hasPostponedUpgrade() {
		allowed.Upgrade = func() error {
			q.upgraded = true
			record := func(r nemesis.Record) { q.steps = append(q.steps, r) }
			return nemesis.FinishUpgrade(q.proc, s.Target, allowed.Recovery, record)
		}
	}
	q.checks = system.QuietChecks(allowed)
	for _, c := range q.checks {
		s.Expect(c.Name)
	}
}

// checkQuiet lets an Operated system check itself, provided that it is restored, and performs a
// postponed upgrade in any case.
func (s *Session) checkQuiet(restored bool) {
	if s.verdict == checker.FAIL {
		return
	}
	upgraded := false
	passed := restored
	for _, c := range s.quiet.checks {
		if !passed {
			break
		}
		passed = false
		s.awaitCheck(c.Name, "quiet", quietTimeout, func(p world.Proc) func() error {
			s.quiet.proc = p
			err := c.Run()
			return func() error {
				passed = err == nil
				upgraded = s.quiet.upgraded
				s.recordQuietFaults()
				return err
			}
		})
	}
	if upgraded {
		s.EndCheck(upgradeCheck, nil) // the quiet check has reported any error
	} else if s.hasPostponedUpgrade() {
		s.finishUpgrade()
	}
}

// recordQuietFaults records the faults that the quiet checks have injected so far.
func (s *Session) recordQuietFaults() {
	s.disturbed = s.System.(Operated).Disturbed()
	for i, r := range s.quiet.steps {
		r.Index = len(s.Schedule) + i
		s.recordFault(r)
	}
}
