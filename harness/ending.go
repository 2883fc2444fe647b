package harness

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/generate"
	"ordeal/workloads"
	"ordeal/world"
)

// Every run has the same ending. A restart erases whatever a bug has done to a node's memory, and a
// follower hides its data, so the ending looks at each node before it restarts any:
//
//  1. The faults end. The final reads and probes continue until no request is pending; see
//     player.healed.
//  2. The system compares its replicas; see Extension.Quiet.
//  3. Each voter leads, accepts a write and serves the keys; see rotation.go.
//  4. All stores lose power, and the keys are read again.
//
// The last two parts are faults, and therefore steps of the plan. Only a process that has survived
// errors of its disk needs a restart earlier; see survivors.go.

// The names of the steps of the ending.
const (
	RotationStepName  = "leader-rotation"
	PowerLossStepName = "power-loss"
)

// IsEndingStep reports whether the named kind of step belongs to the ending of every run.
func IsEndingStep(name string) bool { return name == RotationStepName || name == PowerLossStepName }

// rotationKind declares the step leader-rotation.
func (p *player) rotationKind() StepKind {
	kind := StepKind{
		Name:   RotationStepName,
		About:  "each voter becomes the leader, accepts a write, and serves the keys",
		Needs:  []string{nemesis.TransferVariant},
		PerRun: 1,
		Once:   true,
		Run:    p.rotateLeaders,
	}
	if fault.Missing(catalog.TransferLeader{}, p.env.target) != "" {
		kind.Unavailable = "the system cannot transfer its leadership"
	}
	return kind
}

// powerLossKind declares the step power-loss.
func (p *player) powerLossKind() StepKind {
	return StepKind{
		Name:   PowerLossStepName,
		About:  "all stores lose power while clients write, and the keys are read again",
		Needs:  []string{nemesis.PowerLossVariant},
		PerRun: 1,
		Once:   true,
		Run:    p.cutPowerAndRead,
	}
}

// declareEnding appends the steps of the ending to the phase Quiet, unless the system has given them
// other places.
func (p *player) declareEnding() {
	if !p.record.main().Load.HasClients() {
		return
	}
	for _, kind := range []StepKind{p.rotationKind(), p.powerLossKind()} {
		if kindIndex(kind.Name, p.extension.Quiet.kinds()) < 0 {
			p.extension.Quiet = append(slices.Clip(p.extension.Quiet), Steps{kind})
		}
	}
}

// WithEnding returns a plan that also has those steps of the ending whose faults it contains: the
// rotation if it transfers a leader, and the power loss if it cuts the power of all stores. A user who
// writes a plan thus gets the ending of a generated one, but no fault that the system may not tolerate.
func WithEnding(plan nemesis.Plan) nemesis.Plan {
	addIfAny := func(name string, implies func(fault.Entry) bool) {
		isStep := func(step nemesis.Step) bool { return step.Name == name }
		if slices.ContainsFunc(plan.Entries(), implies) && !slices.ContainsFunc(plan.Steps, isStep) {
			plan.Steps = append(slices.Clip(plan.Steps), nemesis.Step{Name: name})
		}
	}
	addIfAny(RotationStepName, func(e fault.Entry) bool {
		return fault.VariantOf(e.Fault) == nemesis.TransferVariant
	})
	addIfAny(PowerLossStepName, func(e fault.Entry) bool {
		return fault.Text(e.Fault) == fault.Text(catalog.Blackout())
	})
	return plan
}

// placeEnding moves the steps of the ending to their places among the others, which depend on the
// system.
func placeEnding(steps []nemesis.Step, kinds []StepKind) []nemesis.Step {
	place := func(step nemesis.Step) int {
		if i := kindIndex(step.Name, kinds); i >= 0 {
			return kinds[i].place
		}
		return 0 // checkPlan reports the step
	}
	placed := slices.DeleteFunc(slices.Clone(steps), func(step nemesis.Step) bool { return IsEndingStep(step.Name) })
	for _, step := range steps {
		if !IsEndingStep(step.Name) {
			continue
		}
		i := slices.IndexFunc(placed, func(other nemesis.Step) bool { return place(other) > place(step) })
		if i < 0 {
			i = len(placed)
		}
		placed = slices.Insert(placed, i, step)
	}
	return placed
}

// listOmittedEnding records the steps of the ending that the plan lacks as not exercised.
func (p *player) listOmittedEnding(quiet Phase) {
	for _, kind := range quiet.kinds() {
		if !IsEndingStep(kind.Name) || len(p.record.stepsOf([]StepKind{kind})) > 0 {
			continue
		}
		reason := fmt.Sprintf("-nemesis does not include %s", kind.Needs[0])
		if p.record.plan.given {
			reason = fmt.Sprintf("the plan lacks the line \"then %s\"", kind.Name)
		}
		p.verdict.endCheck(kind.Name, Inapplicable(cmp.Or(kind.Unavailable, reason)))
	}
}

// checkClientsStopped returns an error if a step of the ending cannot use the clients.
func (cl *clients) checkClientsStopped() error {
	if cl.activeProcs > 0 {
		return errClientsActive
	}
	return nil
}

// The actions of the step power-loss on a server. Concurrent writes share their syncs, which is hard to get right.
// But each of those syncs also completes what an earlier write has left unsynced, such as the rename of a file.
const (
	lossWithAllWriters = iota + 1
	lossWithOneWriter
)

// cutPowerAndRead performs the step power-loss.
func (p *player) cutPowerAndRead(step *StepRun) error {
	if err := p.clients.checkClientsStopped(); err != nil {
		return err
	}
	actions := []int{0}
	if p.cfg.Wall {
		actions = xslices.Filter([]int{lossWithAllWriters, lossWithOneWriter}, step.Performs)
	}
	for _, action := range actions {
		w := p.clients.startWriters(p.judge.outageMax(), action == lossWithOneWriter)
		if err := p.cutPowerDuring(w, step, action); err != nil {
			return err
		}
		if w.first == nil { // a lone writer would never be found
			break
		}
	}
	readErr := p.finalReads()
	return firstConclusive(p.judge.probeQuietSystem(), readErr)
}

// cutPowerDuring performs one action of that step, and stops its writers. They write until the power fails, because
// only recent writes can be unsynced.
func (p *player) cutPowerDuring(w *writers, step *StepRun, action int) error {
	err := step.Perform(func(proc world.Proc) string {
		blackout := step.Injector().Inject(proc, action, catalog.Blackout())
		p.env.Locked(w.stop)
		proc.Sleep(generate.BlackoutDuration)
		return blackout.Skipped
	})
	w.stop()
	if err != nil {
		return err
	}
	if err := p.injector.healAll(step.label); err != nil {
		return err
	}
	p.env.waitWhile(func() bool { return p.clients.activeProcs > 0 }, drainTimeout)
	return p.clients.checkClientsStopped()
}

// firstConclusive returns the first of the results of checks that is neither nil nor Inapplicable.
func firstConclusive(results ...error) error {
	return xslices.Find(results, func(result error) bool {
		_, isInapplicable := result.(Inapplicable)
		return result != nil && !isInapplicable
	})
}

// writerPause is the time between two writes of a client before the power loss.
const writerPause = 50 * time.Millisecond

// writers is the state of the clients that write before a power loss.
type writers struct {
	// first is the client of the first successful write, or nil.
	first    *workloads.Ctx
	stopping bool
}

func (w *writers) stop() { w.stopping = true }

// startWriters starts clients that write new keys, which overwrite no evidence, and waits for at most limit until
// each has tried its keys once. If isAlone is set, it also waits for a successful write, after which only that
// client continues, with that key. A workload with leases has no writers, because their holders would block the
// final reads.
func (cl *clients) startWriters(limit time.Duration, isAlone bool) *writers {
	w, inFirstRound := new(writers), 0
	cl.probeGeneration++
	for _, t := range cl.record.traffic {
		if t.Load.Lease > 0 || len(t.Load.ProbeKinds()) == 0 || cl.cfg.Unprobed {
			continue
		}
		keys := cl.probeKeys(t, nil /* regions */)
		for i := range cl.cfg.Clients {
			own := workloads.Share(keys, i%len(keys), min(len(keys), cl.cfg.Clients))
			inFirstRound++
			cl.startClient(t, i, func(c *workloads.Ctx) {
				var served string
				writeAll := func() {
					for _, key := range own {
						probe := workloads.Probe{Kind: t.Load.ProbeKinds()[0], Key: key, Stays: true}
						if t.Load.SendProbe(c, probe) == workloads.ProbeServed && w.first == nil {
							w.first, served = c, key
						}
					}
				}
				writeAll()
				inFirstRound--
				for c.Proc.Sleep(writerPause); !w.stopping; c.Proc.Sleep(writerPause) {
					if isAlone && w.first == c {
						own = []string{served}
					} else if isAlone && w.first != nil {
						return
					}
					writeAll()
				}
			})
		}
	}
	cl.probeGeneration++
	cl.env.waitWhile(func() bool { return inFirstRound > 0 || (isAlone && cl.activeProcs > 1) }, limit)
	return w
}
