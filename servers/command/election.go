package command

import (
	"context"
	"fmt"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/setup"
)

// electionSeed is the seed of the measurement. It is fixed, so that all searches of one build get
// the same result in simulated time, and a seed selects the same run in each.
const electionSeed = 1

// measureElection measures the election time of a system that declares none, and records it in
// all later runs. A failure of the measurement is only printed, because the runs judge the system.
func (c layerCheck) measureElection(ctx context.Context) error {
	d, traits := c.searcher, servers.TraitsOf(c.Adapter)
	plan := setup.ElectionPlan(d.Config)
	if traits.ElectionMax > 0 || traits.NoFailover || traits.Voters(c.Nodes) < machines.ReplaceMinNodes || plan == "" {
		return nil
	}
	if !cli.IsSet(c.flags, "duration") {
		d.Measured = []string{"duration"}
	}
	if d.FailedEndsSearch() {
		return nil
	}

	run := c.runOf(plan, d.StartLimit())
	run.Seed = electionSeed
	s, err := d.Run(ctx, run)
	if err != nil {
		return err
	}
	if c.Election = factsOf(s).Election; c.Election == 0 {
		fmt.Fprintf(c.status, "assuming an election time of %v: %s\n", c.ElectionTime(), whyUnmeasured(s))
		return nil
	}
	d.Election = c.Election
	fmt.Fprintf(c.status, "measured an election time of about %v (to declare it instead, set the key `election`)\n",
		c.Election)
	return nil
}

// whyUnmeasured returns the reason why a run has measured no election time.
func whyUnmeasured(s *runs.Summary) string {
	for _, due := range s.Due {
		if due.State == checker.NotExercised {
			return due.Reason
		}
	}
	return fmt.Sprint("the measurement failed: ", s.Err())
}
