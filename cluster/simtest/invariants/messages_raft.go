package invariants

import (
	"ordeal/internal/kv/proto/codec"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/raft"
)

// raftRules covers the Raft messages of regions and of PD's group.
var raftRules = newRaftTable([]messageRule{
	{
		kinds:   []string{"MsgVote"},
		restsOn: "the candidate's term and its vote for itself, or it could win the term again after a crash",
		check:   func(m *sentMessage, _ codec.Field) { m.requireVote(m.raft.From) },
	},
	{
		kinds:   []string{"MsgVoteResp"},
		restsOn: "the voter's term and, unless it rejects, its vote",
		check:   checkVoteResponse,
	},
	{
		kinds:   []string{"MsgAppResp"},
		restsOn: "the follower's term and, unless it rejects, the entries or the snapshot up to the index",
		check:   checkAppendResponse,
	},
	{
		kinds: []string{"MsgApp", "MsgHeartbeat", "MsgSnap", "MsgTimeoutNow"},
		restsOn: "the leader's term and vote, the votes of a majority, and the log on a majority up to the " +
			"commit index or the snapshot. The leader's own copy of new entries need not be durable: it " +
			"does not count before its sync, and a leader that has crashed never leads that term again",
		check: func(m *sentMessage, _ codec.Field) { m.requireLeadership(m.raft.Commit) },
	},
	{
		kinds: []string{"MsgReadIndexResp"},
		restsOn: "the leader's term and vote, and the votes of a majority. The reader waits until the index " +
			"is committed",
		check: func(m *sentMessage, _ codec.Field) { m.requireLeadership(0 /* commit */) },
	},
	{
		kinds: []string{"MsgHeartbeatResp"},
		exempt: "it states that the sender has voted in no later term, which a crash cannot falsify. Its " +
			"promise for a lease is in memory, so a restarted store withholds its votes for that long",
	},
	{
		kinds:  []string{"MsgPreVote", "MsgPreVoteResp"},
		exempt: "a pre-vote binds no peer. A term that a rejection reveals may be adopted by any peer at any time",
	},
	{
		kinds:  []string{"MsgReadIndex"},
		exempt: "its context has the nonce of the incarnation, so a response cannot confirm a read after a crash",
	},
	{
		kinds:  []string{"MsgProp", "MsgTransferLeader"},
		exempt: "it is a request that any peer may make, and peers do not forward proposals",
	},
	{
		kinds: []string{
			"MsgHup", "MsgBeat", "MsgCheckQuorum", "MsgUnreachable", "MsgSnapStatus", "MsgForgetLeader",
			"MsgStorageAppend", "MsgStorageAppendResp", "MsgStorageApply", "MsgStorageApplyResp",
		},
		exempt: "it never leaves its node",
	},
})

// newRaftTable returns the table for the types of Raft messages.
func newRaftTable(rules []messageRule) *messageTable {
	t := &messageTable{name: "Raft", rules: rules}
	values := raft.MessageType(0).Descriptor().Values()
	for i := range values.Len() {
		t.addKind(int(values.Get(i).Number()), values.Get(i).Name())
	}
	return t
}

// checkRaft applies raftRules to an encoded message of a region's group.
func (m *sentMessage) checkRaft(region uint64, data []byte) {
	m.region = region
	m.raft = raft.Summarize(data)
	if number := uint64(m.raft.Type); raftRules.needsCheck(number) {
		m.applyRule(raftRules, number, codec.Field{})
	}
}

// A message may leave with the same sync that makes later changes durable. It is then like a
// message that the network has delayed. The checks therefore also accept a later term, and a peer
// that has ended, which can never contradict its messages.

// requireTerm checks that the term of the Raft message is durable on its sender.
func (m *sentMessage) requireTerm() {
	r := &m.replica(m.region).durable
	if r.term < m.raft.Term && r.endedPeer < m.raft.From {
		m.fail(m.describeHardState(r), phrase.Format("term %d", m.raft.Term))
	}
}

// requireVote checks that the sender's vote for a candidate is durable, in the term of the Raft
// message. It reports whether that is so.
func (m *sentMessage) requireVote(candidate uint64) bool {
	r := &m.replica(m.region).durable
	if r.cannotVoteForOther(m.raft.Term, candidate) || r.endedPeer >= m.raft.From {
		return true
	}
	m.fail(m.describeHardState(r), phrase.Format("term %d with %s", m.raft.Term, describeVote(candidate)))
	return false
}

// describeHardState describes the sender's durable term and vote.
func (m *sentMessage) describeHardState(r *diskReplica) phrase.Text {
	return phrase.Format("%s had synced term %d of %s with %s",
		phrase.Store(m.Store), r.term, phrase.Region(m.region), describeVote(r.vote))
}

// describeVote describes the vote for a peer, or 0 for none.
func describeVote(candidate uint64) phrase.Text {
	if candidate == 0 {
		return phrase.Format("no vote")
	}
	return phrase.Format("a vote for peer %d", candidate)
}

func checkVoteResponse(m *sentMessage, _ codec.Field) {
	if m.raft.Reject {
		m.requireTerm()
		return
	}
	m.requireVote(m.raft.To)
}

func checkAppendResponse(m *sentMessage, _ codec.Field) {
	v := m.replica(m.region)
	if m.raft.Reject || v.durable.term != m.raft.Term || v.durable.endedPeer >= m.raft.From {
		m.requireTerm()
		return
	}
	// Durable entries do not count if the sender is replacing them with those of this leader.
	synced := v.durable.lastIndex()
	for i := range v.unsynced {
		if next := &v.unsynced[i].value; next.firstWritten != 0 && next.term == m.raft.Term {
			synced = min(synced, next.firstWritten-1)
		}
	}
	if synced < m.raft.Index {
		m.fail(
			phrase.Format("%s had synced the log of %s up to %d",
				phrase.Store(m.Store), phrase.Region(m.region), synced),
			phrase.Format("the log up to %d", m.raft.Index))
	}
}

// requireLeadership checks a message of a leader, which states that the log is committed up to an
// index.
func (m *sentMessage) requireLeadership(commit uint64) {
	if m.requireVote(m.raft.From) {
		m.requireElection()
		m.requireMajority(m.region, commit)
	}
}

// requireElection checks, once per term, that the votes for the sender are durable on a majority.
// The vote of a peer that was destroyed, or has lost its disk, counts as durable.
func (m *sentMessage) requireElection() {
	r := m.regionWithMajority(m.region)
	if r == nil || m.raft.Term <= r.majorityTerm {
		return
	}
	r.majorityTerm = m.raft.Term
	have := xslices.Count(r.peers, func(p storePeer) bool {
		voter := &m.ob.replicaOnDisk(p.store, m.region).durable
		return voter.cannotVoteForOther(m.raft.Term, m.raft.From) || voter.endedTerm >= m.raft.Term ||
			m.ob.hasLostDisk(p.store)
	})
	if need := r.majority(); have < need {
		m.fail(
			phrase.Format("%d voters of %s had synced their votes in term %d",
				have, phrase.Region(m.region), m.raft.Term),
			phrase.Format("%d votes", need))
	}
}
