package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/wait"
	"ordeal/world"
)

// electionStep is the name of the step that measures the election time.
const electionStep = "measure-election"

const (
	// electionSamples is the number of outages after which the measurement ends.
	electionSamples = 3
	// outageMax is the time after which the system is taken to have no failover.
	outageMax = 15 * time.Second
	// A write is abandoned after attemptLatencies times its usual latency, but not before attemptMin. It may
	// be waiting for the old leader.
	attemptLatencies = 4
	attemptMin       = 200 * time.Millisecond
	// electionUnit is the unit to which the result is rounded up. That adds a margin, as a declaration has,
	// and hides most of the noise.
	electionUnit = 500 * time.Millisecond
)

// ElectionPlan returns the text of the plan that measures the election time for runs like c. It returns ""
// if those runs have a given plan, or may neither pause nor kill a node.
func ElectionPlan(c runs.Config) string {
	allowed := faultsOf(c).Intersect(nemesis.Selection{machines.PauseVariant, machines.KillVariant})
	if c.Schedule != "" || c.Unhealed || len(allowed) == 0 {
		return ""
	}
	return nemesis.Plan{Steps: []nemesis.Step{{Name: electionStep, Nemesis: allowed}}}.String()
}

// ElectionStep declares the step that sets Facts.Election.
func (c *Check) ElectionStep(run *harness.Handle) harness.StepKind {
	return harness.StepKind{
		Name:  electionStep,
		About: "single nodes are paused or killed, to measure for how long writes stop",
		Uses:  []string{machines.KillVariant, machines.PauseVariant},
		Run: func(step *harness.StepRun) error {
			c.step = step
			return run.Await("election", setupCheckStarts*c.timeUnit(), func(p world.Proc) error {
				c.proc, c.began = p, time.Now()
				election, err := c.measureElection()
				if err != nil {
					return harness.Inapplicable(err.Error())
				}
				c.election.Store(int64(election))
				return nil
			})
		},
	}
}

// measureElection returns the typical time for which writes stop after the loss of a leader. If the leader
// is unknown, it stops each store in turn, one of which must lead.
func (c *Check) measureElection() (time.Duration, error) {
	if !c.hasKeys() {
		return 0, errors.New("the client cannot write keys")
	}
	key := c.newKey() // another key may have another leader
	var outages []time.Duration
	for _, store := range c.stores() {
		outage, err := c.measureOutage(key, store)
		if err != nil {
			return 0, err
		}
		if outage > 0 {
			outages = append(outages, outage)
		}
		if len(outages) == electionSamples {
			break
		}
	}
	if len(outages) == 0 {
		return 0, errors.New("writes continued without any one node")
	}
	slices.Sort(outages)
	return outages[len(outages)/2].Truncate(electionUnit) + electionUnit, nil
}

// measureOutage stops the leader, or else the given store, and returns the time until a write succeeds. It
// returns 0 if the first attempt does.
func (c *Check) measureOutage(key string, victim *servers.Node) (outage time.Duration, err error) {
	if err := c.awaitReady(); err != nil {
		return 0, err
	}
	latency, _, err := c.awaitWrite(key, c.stores(), c.callTimeout())
	if err != nil {
		return 0, err
	}
	if leader := c.cluster.AwaitLeader(); leader != 0 {
		victim = c.cluster.Machines()[leader-1].Node
	}
	// The peers of a paused node need their timeouts, whereas a kill resets their connections.
	fault := fmt.Sprintf("pause store(%d)", victim.ID)
	if !c.step.Allows(machines.PauseVariant) {
		fault = fmt.Sprintf("kill store(%d) process", victim.ID)
	}
	err = c.during(fault, func() (err error) {
		others := xslices.Without(c.stores(), victim)
		if _, outage, err = c.awaitWrite(key, others, max(attemptMin, attemptLatencies*latency)); err != nil {
			return fmt.Errorf("without %s, %w", victim.Name, err)
		}
		return nil
	})
	return outage, err
}

// awaitWrite writes a key through new clients of all the stores, until one succeeds. It returns the latency
// of that write, and the time until its end, which is 0 if it was a first attempt.
func (c *Check) awaitWrite(
	key string, stores []*servers.Node, timeout time.Duration,
) (latency, outage time.Duration, _ error) {
	type success struct{ latency, outage time.Duration }
	successes := make(chan success, len(stores))
	began := time.Now()
	_ = wait.Each(stores, func(n *servers.Node) error {
		for attempt := 0; len(successes) == 0 && time.Since(began) < outageMax; attempt++ {
			invoked := time.Now()
			err := callWithin(timeout, func(ctx context.Context) error { return c.putThrough(ctx, n, key) })
			switch {
			case err != nil:
				time.Sleep(checkRetryInterval)
			case attempt == 0:
				successes <- success{latency: time.Since(invoked)}
			default:
				successes <- success{latency: time.Since(invoked), outage: time.Since(began)}
			}
		}
		return nil
	})
	if len(successes) == 0 {
		return 0, 0, fmt.Errorf("no write succeeded within %v", outageMax)
	}
	first := <-successes
	return first.latency, first.outage, nil
}
