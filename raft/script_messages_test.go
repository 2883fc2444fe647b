package raft

import (
	"fmt"
	"strings"

	"github.com/cockroachdb/datadriven"
	"go.etcd.io/raft/v3/raftpb"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/wire"
)

// writeInitialState writes the initial state from a peer's input line to its disk: term, vote, commit index, and
// the entries after InitialIndex, given by their terms. Entries with the same index and term are
// identical.
func (s *script) writeInitialState(m *member, lines string) {
	for line := range strings.Lines(lines) {
		id, args, err := datadriven.ParseLine(line)
		if err != nil {
			panic(err)
		}
		if mustParseUint(id) != m.id {
			continue
		}
		eng, err := m.disk.Open()
		if err != nil {
			panic(err)
		}
		b := eng.NewBatch()
		b.Put(engine.HardStateKey(1), wire.Marshal(&raftpb.HardState{
			Term:   new(uintArg(args, "term")),
			Vote:   new(uintArg(args, "vote")),
			Commit: new(max(m.applied.Index, uintArg(args, "commit"))),
		}))
		for _, e := range entriesArg(m.truncated, args, "log") {
			b.Put(engine.RaftLogKey(1, e.GetIndex()), wire.Marshal(e))
		}
		eng.Commit(b)
		m.durable = m.disk.Position()
		m.disk.Crash(m.durable, false)
	}
}

// argValues returns the values of the named argument, or nil if it is absent.
func argValues(args []datadriven.CmdArg, name string) []string {
	for _, a := range args {
		if a.Key == name {
			return a.Vals
		}
	}
	return nil
}

// uintArg returns the named numeric argument, or 0 if it is absent.
func uintArg(args []datadriven.CmdArg, name string) uint64 {
	if v := argValues(args, name); len(v) > 0 {
		return mustParseUint(v[0])
	}
	return 0
}

// positionArg parses an argument of the form INDEX/TERM.
func positionArg(args []datadriven.CmdArg, name string) ID {
	v := argValues(args, name)
	if len(v) == 0 {
		return ID{}
	}
	i, t, _ := strings.Cut(v[0], "/")
	return ID{Index: mustParseUint(i), Term: mustParseUint(t)}
}

// entriesArg builds consecutive entries starting at after.Index+1, with the terms in the named
// argument.
func entriesArg(after ID, args []datadriven.CmdArg, name string) []*Entry {
	var out []*Entry
	for i, v := range argValues(args, name) {
		at := ID{Index: after.Index + uint64(i) + 1, Term: mustParseUint(v)}
		out = append(out, &Entry{
			Index: new(at.Index),
			Term:  new(at.Term),
			Data:  fmt.Appendf(nil, "%d/%d", at.Index, at.Term),
		})
	}
	return out
}

// step delivers a message to a peer:
//
//	step N MsgType from=N term=N [after=INDEX/TERM] [entries=(TERM,...)] [commit=N] [reject]
//	[hint=N] [voters=(N,...)]
//
// voters applies to a snapshot at position after. Responses are printed but not delivered.
func (s *script) step(m *member, d *datadriven.TestData) {
	s.printMessages = true
	args := d.CmdArgs[2:]
	after := positionArg(args, "after")
	msg := &Message{
		Type:    raftpb.MessageType(raftpb.MessageType_value[d.CmdArgs[1].Key]).Enum(),
		To:      new(m.id),
		From:    new(uintArg(args, "from")),
		Term:    new(uintArg(args, "term")),
		Commit:  new(uintArg(args, "commit")),
		Index:   new(after.Index),
		LogTerm: new(after.Term),
		Entries: entriesArg(after, args, "entries"),
		Reject:  new(d.HasArg("reject")),
	}
	msg.RejectHint = new(uintArg(args, "hint"))
	if msg.GetType() == raftpb.MsgSnap {
		conf := &ConfState{}
		for _, v := range argValues(args, "voters") {
			conf.Voters = append(conf.Voters, mustParseUint(v))
		}
		msg.Snapshot = &raftpb.Snapshot{
			Data:     []byte("from a snapshot"),
			Metadata: &raftpb.SnapshotMetadata{Index: new(after.Index), Term: new(after.Term), ConfState: conf},
		}
	}
	m.g.Step(msg)
	s.settle()
}

// formatMessage formats a message.
func formatMessage(m *Message) string {
	out := fmt.Sprintf("%d>%d %s term %d", m.GetFrom(), m.GetTo(), m.GetType(), m.GetTerm())
	switch m.GetType() {
	case raftpb.MsgApp, raftpb.MsgVote, raftpb.MsgPreVote:
		out += fmt.Sprintf(" after %d/%d", m.GetIndex(), m.GetLogTerm())
	case raftpb.MsgAppResp:
		out += fmt.Sprintf(" index %d", m.GetIndex())
	case raftpb.MsgSnap:
		at := m.GetSnapshot().GetMetadata()
		out += fmt.Sprintf(" at %d/%d", at.GetIndex(), at.GetTerm())
	}
	for _, e := range m.GetEntries() {
		out += fmt.Sprintf(" +%d/%d", e.GetIndex(), e.GetTerm())
	}
	if c := m.GetCommit(); c != 0 {
		out += fmt.Sprintf(" commit %d", c)
	}
	if m.GetReject() {
		out += " reject"
	}
	return out
}

// printLogs prints each peer's hard state and the index and term of its log entries.
func (s *script) printLogs() {
	for _, m := range s.peers {
		var out strings.Builder
		list, _ := m.g.Entries(m.g.Truncated().Index, m.g.LastIndex())
		for _, e := range list {
			fmt.Fprintf(&out, " %d/%d", e.GetIndex(), e.GetTerm())
		}
		h := m.g.HardState()
		s.printf("%d: term %d vote %d commit %d log%s", m.id, h.Term, h.Vote, h.Commit, out.String())
	}
}
