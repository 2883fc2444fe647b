// Package raft runs one peer of a Raft group. Each replica of a region is such a peer, and so is
// each member of the placement driver.
//
// The consensus algorithm is that of go.etcd.io/raft/v3, which these comments call "the library".
// This package adds what the library leaves to its user: a log on the store's engine, the order of
// writes and messages, batched reads, leader leases and hibernation.
//
// # Driving a group
//
// A [Group] has no goroutine, clock or socket, so that a store can run thousands of groups in one
// event loop, and a simulator can replay that loop exactly. The code that drives a group is its
// owner. In each iteration, the owner passes in events with [Group.Tick], [Group.Step],
// [Group.Propose] and [Group.Read], and then collects the resulting work:
//
//	for g.HasReady() {
//		rd := g.Ready(batch) // adds new entries and the hard state to the batch
//		send(rd.Send)
//		if rd.Snapshot != nil {
//			restore(batch, rd.Snapshot)
//		}
//		for _, e := range rd.Committed {
//			apply(batch, e)
//			g.AppliedTo(raft.ID{Index: e.GetIndex(), Term: e.GetTerm()})
//		}
//		g.Applied(&rd)
//		serveOnceApplied(rd.Reads)
//		if p := rd.Persisted; p != nil {
//			onceDurable(batch, func() {
//				send(p.Send)
//				g.Persisted(p)
//			})
//		}
//	}
//
// All groups of an owner share the batch, and thus one sync. The owner does not wait for that sync.
// Only the messages that promise something about the disk do: votes, vote requests and
// acknowledgments of entries. A leader therefore replicates an entry while it is still writing it
// (Ongaro's thesis, section 10.2.1), and a slow disk delays no heartbeat.
//
// # What survives a crash
//
// The term, the vote and the entries are durable before any peer relies on them. Ready returns an
// entry for application only once it is durable here, so the owner need not sync what it applies.
// The commit index is not synced on its own, because a restarted peer learns it again from the
// leader. [Open] takes the rest from the owner, which must store the applied position, the
// truncated position and the membership in the same batch as the data that they describe.
//
// Raft is unsafe if a disk loses what it has synced. A peer that notices such a loss panics with
// [ErrEntriesLost]. Package watermark detects further cases, such as a disk that was restored from
// a backup. A loss that goes unnoticed makes logs differ, which [Config.Diverged] reports.
//
// # Reads
//
// A read writes nothing to the log. The leader notes its commit index, and confirms with a round of
// heartbeats that it still leads (ReadIndex, section 6.4). The owner serves the read once it has
// applied that index. All reads of one iteration share a round, and a follower may request the
// index from its leader. With [Leases], a round also confirms the reads that arrive shortly after
// it; that type has the safety argument.
//
// A new leader confirms no read until it has applied an entry of its own term, because its commit
// index may be lower than one that its predecessor has acknowledged.
//
// # Elections and membership
//
// Groups use PreVote, so that a peer which returns from a partition does not depose the leader, and
// CheckQuorum, so that a leader without a majority steps down. [Group.TransferLeader] moves the
// leadership without waiting for an election timeout.
//
// A [ConfChange] takes effect when it is applied, and not when it is appended as in the thesis.
// Peers can therefore disagree about who votes. Two rules keep such a group able to elect a leader:
// each change is stored together with the commit index, and vote requests tell a peer that is no
// voter which entries are committed (commit_hint.go).
//
// # Idle groups
//
// Most regions of a large store are idle, and their heartbeats would be most of its work. Once
// [Group.CanHibernate] holds, the owner may stop ticking a group. It must then watch the leader's
// store by other means, and call [Group.LeaderSilent] if that store fails.
package raft
