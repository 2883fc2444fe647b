package raft

import "ordeal/internal/kv/coverage"

// States lists the states of a peer that faults can wait for.
var States coverage.Table

var (
	stateLogConflict = States.Declare("log-conflict",
		"entries of one leader were replaced by those of another")
	stateLeaderDeposed = States.Declare("leader-deposed",
		"a leader stepped down")
	stateDeposedWithTail = States.Declare("deposed-with-tail",
		"a leader with uncommitted entries stepped down")
	stateReadBeforeOwnTerm = States.Declare("read-before-own-term",
		"a read waited for its new leader's first entry")
	stateVoteWithheld = States.Declare("vote-withheld",
		"a vote was withheld because of a leader's lease")
	stateLeaseRevoked = States.Declare("lease-revoked",
		"a valid lease was given up for a leader transfer")
	stateLongerStaleLog = States.Declare("longer-stale-log",
		"a candidate's log was longer than a voter's but ended in an earlier term")
)

// recordState reports a state to the owner.
func (g *Group) recordState(s coverage.State) {
	if f := g.cfg.Reached; f != nil {
		f(s.Name)
	}
}

// recordDeposed records the coverage states of a leader stepping down.
func (g *Group) recordDeposed() {
	g.recordState(stateLeaderDeposed)
	if g.log.lastIndex() > g.CommitIndex() {
		g.recordState(stateDeposedWithTail)
	}
}
