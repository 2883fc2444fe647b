package harness

import (
	"slices"

	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/workloads"
	"ordeal/world"
)

// A process that has survived errors of its disk may rightly have shut down a part of itself. It
// need not serve until it has been restarted, so the healing restarts it. But whatever it does
// serve must be correct, and the restart would erase the evidence. Such survivors are therefore
// compared and made to lead before the healing, and only their safety is checked.

// survivorsCheck is the name of that examination among the due checks.
const survivorsCheck = "survivors of disk errors"

// examineSurvivors examines the survivors, if there are any. The clients must be running.
func (p *player) examineSurvivors() {
	processes, ok := target.As[target.Processes](p.env.target)
	if !ok || len(processes.Survivors()) == 0 || p.verdict.violated() {
		return
	}
	p.runCheck(survivorsCheck, func() error {
		compare := p.extension.CompareRunning
		if compare != nil {
			if err := compare(); err != nil {
				return err
			}
		}
		hasRead, err := p.readFromSurvivors(processes.Survivors())
		if err == nil && compare == nil && !hasRead {
			return Inapplicable("the system has no views, and no survivor has served the keys as the leader")
		}
		return err
	})
}

// mayTransferLeaders reports whether the plan allows leader transfers.
func (rec *record) mayTransferLeaders() bool {
	isTransfer := func(v fault.Variant) bool { return v.Name == nemesis.TransferVariant }
	isRotation := func(step *StepRun) bool {
		return step.Name == RotationStepName && step.Allows(nemesis.TransferVariant)
	}
	return slices.ContainsFunc(rec.plan.variants(), isTransfer) || slices.ContainsFunc(rec.steps, isRotation)
}

// readFromSurvivors makes each survivor lead, and lets the clients read the keys once. It reports
// whether any has led. The final reads of other than key-value workloads would disturb their clients.
func (p *player) readFromSurvivors(survivors []world.NodeID) (hasRead bool, err error) {
	if !p.record.mayTransferLeaders() || !p.record.main().Load.IsKeyValue() {
		return false, nil
	}
	// The transfers belong to no step.
	transfers := &StepRun{Step: nemesis.Step{Name: survivorsCheck}, log: &p.record.actions, injector: p.injector}
	for _, survivor := range survivors {
		var led []target.Region
		err := transfers.call(func(proc world.Proc) { led = makeLeaderOfSome(proc, transfers.Injector(), survivor) })
		if err != nil {
			return hasRead, err
		}
		for _, r := range led {
			p.readOnce(r)
			hasRead = true
		}
	}
	return hasRead, nil
}

// makeLeaderOfSome tries to make a store the leader of up to rotatedRegionsMax regions, and returns
// those that it then leads.
func makeLeaderOfSome(p world.Proc, in *nemesis.Injector, store world.NodeID) (led []target.Region) {
	regions := slices.DeleteFunc(slices.Clone(in.Regions()), func(r target.Region) bool {
		return !slices.Contains(r.Voters(), store)
	})
	for _, r := range regions[:min(len(regions), rotatedRegionsMax)] {
		if now := in.MakeLeader(p, r.Start, store); now.Leader == store {
			led = append(led, now)
		}
	}
	return led
}

// readOnce lets the running clients read each key of a region through its leader. It waits for
// at most an election time, and repeats no read.
func (p *player) readOnce(r target.Region) {
	cl, t := p.clients, p.record.main()
	pr := cl.newProbing(p.judge.declared().Promise.Limit, p.env.Now(), nil /* faulty */)
	pr.interval = 0
	for client, keys := range cl.shareAmongClientsOfLeader(t, r) {
		for _, key := range keys {
			pr.add(pr.laneOf(t, client), workloads.Probe{Kind: t.Load.ProbeKinds()[1], Key: key})
		}
	}
	cl.setProbing(pr)
	defer cl.setProbing(nil)
	p.env.waitWhile(func() bool { return pr.unsettled() != nil }, p.injector.electionTime())
}
