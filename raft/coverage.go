package raft

import "ordeal/internal/coverage"

// state is an index into States.
type state uint8

const (
	stateConflict state = iota
	stateChangeOverwritten
	stateDeposed
	stateDeposedWithTail
	stateReadBeforeOwnTerm
	stateReadRetried
	stateReadExpired
	stateVoteWithheld
	stateLeaseHeldBack
	stateLeaseForbidden
	stateSnapshotOverdue
	stateLongOldLog
)

// States lists the coverage states that a peer can reach.
var States = []coverage.State{
	stateConflict:          {Name: "log-conflict", About: "entries of one leader were replaced by those of another"},
	stateChangeOverwritten: {Name: "conf-change-overwritten", About: "a membership change in the log was replaced by another entry"},
	stateDeposed:           {Name: "leader-deposed", About: "a leader stepped down"},
	stateDeposedWithTail:   {Name: "deposed-with-tail", About: "a leader with uncommitted entries stepped down"},
	stateReadBeforeOwnTerm: {Name: "read-before-own-term", About: "a read waited for its new leader's first entry"},
	stateReadRetried:       {Name: "read-asked-again", About: "a follower repeated a ReadIndex request"},
	stateReadExpired:       {Name: "read-expired", About: "a read expired without confirmation"},
	stateVoteWithheld:      {Name: "vote-withheld", About: "a vote was withheld because of a leader's lease"},
	stateLeaseHeldBack:     {Name: "lease-held-back", About: "a valid lease was not used during a membership change"},
	stateLeaseForbidden:    {Name: "lease-forbidden", About: "a valid lease was given up for a leader transfer"},
	stateLongOldLog:        {Name: "long-old-log", About: "a candidate's log was longer than a voter's but ended in an earlier term"},
	stateSnapshotOverdue:   {Name: "snapshot-overdue", About: "a follower did not confirm a snapshot in time and was probed again"},
}

// recordState reports a state to the owner.
func (g *Group) recordState(s state) {
	if f := g.cfg.Reached; f != nil {
		f(States[s].Name)
	}
}
