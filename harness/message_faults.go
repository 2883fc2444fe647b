package harness

import (
	"errors"

	"ordeal/nemesis"
	"ordeal/world"
	"ordeal/world/sim"
)

// A simulated network loses, duplicates and reorders messages only as the plan specifies. The
// message faults of a plan have their own injector, and the rest of the harness sees the plan
// without them. Thus they neither change the pace of the clients nor wait for other faults.

// checkReliable returns an error if a network would disturb messages outside of the plan.
func checkReliable(net sim.NetConfig) error {
	if net.Loss > 0 || net.Duplicate > 0 || net.Reorder > 0 {
		return errors.New("invalid parameters: World.Net may only set latencies; " +
			"use the faults of the family net instead")
	}
	return nil
}

// armMessageFaults starts the injector of the plan's message faults. They follow the given clock,
// and end with the fault phase, because the time limits of all that follows assume a reliable
// network.
func (rec *record) armMessageFaults(clock *nemesis.Clock) {
	ended := func() world.Time { return rec.faultsEnd }
	rec.messages = nemesis.NewMessageInjector(rec.env.target, rec.plan.whole, clock, ended)
	if rec.cfg.ListMessages {
		rec.messages.ListAffected()
	}
}

// affectedMessages returns Summary.Messages.
func (rec *record) affectedMessages() []nemesis.AffectedMessage {
	if rec.messages == nil {
		return nil
	}
	return rec.messages.Affected()
}
