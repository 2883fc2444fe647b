package raft

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/engine/simdisk"
)

// TestScripts runs the datadriven scripts in testdata. See script.run for the commands.
func TestScripts(t *testing.T) {
	t.Parallel()
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if filepath.Ext(path) != ".txt" {
			return // fuzz corpus file
		}
		t.Parallel()
		s := &script{isolated: map[uint64]bool{}}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string { return s.run(t, d) })
	})
}

// script is a group of peers connected by a network that delivers messages in rounds. A crash loses
// unsynced writes, and the "stall" command prevents a peer's disk from syncing.
type script struct {
	peers []*member
	// isolated is the set of peers whose messages, in either direction, are dropped.
	isolated map[uint64]bool
	// printMessages causes messages to be printed instead of delivered.
	printMessages bool
	out           strings.Builder
	// token identifies the latest proposal or read.
	token uint64
}

// member is one peer of a script, with its disk and state machine.
type member struct {
	id    uint64
	disk  *simdisk.Disk
	eng   *engine.Engine
	g     *Group
	inbox []*Message
	// waiting holds the work that is blocked on the next sync.
	waiting []*Persisted
	// durable is the disk position at the last sync. A crash loses later commits.
	durable uint64
	// stalled prevents the disk from syncing.
	stalled bool
	// held prevents committed entries from being applied.
	held bool
	down bool
	// data is the state machine: the payloads in order.
	data      []string
	applied   ID
	truncated ID
	conf      *ConfState
	isLeader  bool
	leases    Leases
}

// run executes one command and returns its output. N is a peer ID. The commands are:
//
//	group voters=(N,...) [empty=(N,...)] [leases]
//	                      start a new group; input lines give the peers' initial disk state,
//	                      such as "2 term=7 vote=1 commit=6 log=(6,7)"
//	campaign N            start an election
//	tick N [n=TIMES]      advance the peer's clock by one tick of 1s
//	step N                deliver a handwritten message; see script.step
//	propose N DATA...     propose one entry per argument
//	read N [any-replica]  request a read index
//	transfer N to=N       transfer leadership
//	change N [explicit] [add|add-learner|remove=N]...
//	                      propose a membership change
//	cut N..., heal N...   isolate or reconnect peers
//	stall N, sync N       block or resume disk syncs
//	hold N, release N     block or resume the application of committed entries
//	crash N, restart N    stop a peer, losing unsynced writes, or load it from its disk
//	compact N to=INDEX    truncate the log
//	logs, status          print the log or the state of each peer
//
// With the argument "mail", any command prints messages instead of delivering them. With "leases",
// leases last 8s and promises last 10 ticks.
func (s *script) run(t *testing.T, d *datadriven.TestData) string {
	s.out.Reset()
	s.printMessages = d.HasArg("mail")
	if s.printMessages {
		d.CmdArgs = slices.DeleteFunc(d.CmdArgs, func(a datadriven.CmdArg) bool { return a.Key == "mail" })
	}
	switch d.Cmd {
	case "group":
		s.newGroup(d)
	case "campaign":
		s.peer(d).g.Campaign()
		s.settle()
	case "tick":
		n := 1
		d.MaybeScanArgs(t, "n", &n)
		for range n {
			s.peer(d).leases.Now = s.peer(d).leases.Now.Add(time.Second)
			s.peer(d).leases.Ticks++
			s.peer(d).g.Tick()
			s.settle()
		}
	case "step":
		s.step(s.peer(d), d)
	case "logs":
		s.printLogs()
	case "propose":
		s.propose(s.peer(d), d.CmdArgs[1:])
	case "read":
		s.token++
		s.printf("read %d: %v", s.token, s.peer(d).g.Read(s.token, d.HasArg("any-replica")))
		s.settle()
	case "transfer":
		var to uint64
		d.ScanArgs(t, "to", &to)
		s.printf("transfer: %v", s.peer(d).g.TransferLeader(to))
		s.settle()
	case "change":
		s.proposeConfChange(s.peer(d), d.CmdArgs[1:])
	case "cut", "heal":
		for _, a := range d.CmdArgs {
			s.isolated[mustParseUint(a.Key)] = d.Cmd == "cut"
		}
	case "stall":
		s.peer(d).stalled = true
	case "sync":
		s.peer(d).stalled = false
		s.settle()
	case "hold", "release":
		s.peer(d).held = d.Cmd == "hold"
		s.settle()
	case "crash":
		s.crash(s.peer(d))
	case "restart":
		s.start(s.peer(d))
		s.settle()
	case "compact":
		var to uint64
		d.ScanArgs(t, "to", &to)
		m := s.peer(d)
		b := m.eng.NewBatch()
		if at, ok := m.g.Compact(b, to); ok {
			m.truncated = at
		} else {
			s.printf("not compacted")
		}
		m.eng.Commit(b)
	case "status":
		s.printStatus()
	default:
		d.Fatalf(t, "unknown command %s", d.Cmd)
	}
	return s.out.String()
}

func (s *script) printf(format string, args ...any) { fmt.Fprintf(&s.out, format+"\n", args...) }

func mustParseUint(s string) uint64 {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		panic("script: invalid number: " + s)
	}
	return n
}

// peer returns the member named by the first argument of a command.
func (s *script) peer(d *datadriven.TestData) *member { return s.byID(mustParseUint(d.CmdArgs[0].Key)) }

func (s *script) byID(id uint64) *member {
	for _, m := range s.peers {
		if m.id == id {
			return m
		}
	}
	return nil
}

// newGroup starts voters with an empty state machine, and uninitialized peers as if created by a
// message.
func (s *script) newGroup(d *datadriven.TestData) {
	conf := &ConfState{}
	s.peers = nil
	clear(s.isolated)
	for _, a := range d.CmdArgs {
		for _, v := range a.Vals {
			m := &member{id: mustParseUint(v), disk: simdisk.New(), conf: &ConfState{}}
			if d.HasArg("leases") {
				m.leases = Leases{Length: 8 * time.Second, Promise: 10}
			}
			if a.Key == "voters" {
				conf.Voters = append(conf.Voters, m.id)
				m.conf = conf
				m.applied = ID{Index: InitialIndex, Term: InitialTerm}
				m.truncated = m.applied
			}
			s.peers = append(s.peers, m)
		}
	}
	for _, m := range s.peers {
		m.conf = proto.CloneOf(m.conf)
		s.writeInitialState(m, d.Input)
		s.start(m)
	}
}

// start loads a peer from its disk.
func (s *script) start(m *member) {
	var err error
	m.eng, err = m.disk.Open()
	if err != nil {
		panic(err)
	}
	m.down = false
	m.inbox = nil
	m.waiting = nil
	m.leases.NoVotesUntil = m.leases.Ticks + max(m.leases.Promise, 1) - 1
	m.g, err = Open(Config{
		Region:         1,
		Peer:           m.id,
		ElectionTicks:  10,
		HeartbeatTicks: 1,
		Nonce:          m.disk.Position() + 1,
		Leases:         &m.leases,
		Jitter:         func(term uint64) int { return int((m.id + term) % 10) },
		Conf:           m.conf,
		Applied:        m.applied,
		Truncated:      m.truncated,
		Snapshot:       func() []byte { return []byte(strings.Join(m.data, " ")) },
		HoldsApply:     func(int) bool { return m.held },
		Diverged: func(leader uint64, evidence error) {
			s.printf("%d has diverged from %d: %v", m.id, leader, evidence)
			s.isolated[m.id] = true
		},
	}, m.eng)
	if err != nil {
		panic(err)
	}
}

func (s *script) crash(m *member) {
	lost := m.disk.Crash(m.durable, false)
	m.down = true
	s.printf("peer %d is down, %d commits lost", m.id, lost)
}

func (s *script) propose(m *member, args []datadriven.CmdArg) {
	for _, a := range args {
		s.token++
		if err := m.g.Propose(s.token, []byte(a.Key)); err != nil {
			s.printf("%s: %v", a.Key, err)
		}
	}
	s.settle()
}

// proposeConfChange proposes a membership change. With no changes, it leaves the joint configuration.
func (s *script) proposeConfChange(m *member, args []datadriven.CmdArg) {
	kinds := map[string]Change{"add": AddVoter, "add-learner": AddLearner, "remove": Remove}
	cc := ConfChange{Context: []byte("made by a script")}
	for _, a := range args {
		if a.Key == "explicit" {
			cc.ExplicitLeave = true
			continue
		}
		cc.Changes = append(cc.Changes, PeerChange{Change: kinds[a.Key], Peer: mustParseUint(a.Vals[0])})
	}
	s.token++
	if err := m.g.ProposeConfChange(s.token, cc); err != nil {
		s.printf("%s: %v", formatConfChange(cc), err)
	}
	s.settle()
}

// formatConfChange formats a conf change.
func formatConfChange(cc ConfChange) string {
	if cc.LeavesJoint() {
		if cc.Context == nil {
			return "auto-leave"
		}
		return "leave"
	}
	var words []string
	if cc.EntersJoint() {
		words = append(words, "joint")
	}
	names := map[Change]string{AddVoter: "add", AddLearner: "add-learner", Remove: "remove"}
	for _, c := range cc.Changes {
		words = append(words, fmt.Sprintf("%s %d", names[c.Change], c.Peer))
	}
	return strings.Join(words, " ")
}

// settle runs all peers and delivers messages until the group is quiescent.
func (s *script) settle() {
	for busy := true; busy; {
		busy = false
		for _, m := range s.peers {
			if !m.down && s.runIteration(m) {
				busy = true
			}
		}
	}
}

// runIteration runs one iteration of an owner's event loop: step, ready, write, apply, sync and send.
func (s *script) runIteration(m *member) bool {
	in := m.inbox
	m.inbox = nil
	for _, msg := range in {
		m.g.Step(msg)
	}
	busy := len(in) > 0
	for m.g.HasReady() {
		busy = true
		b := m.eng.NewBatch()
		rd := m.g.Ready(b)
		s.handleReady(m, &rd)
		m.eng.Commit(b)
	}
	if !m.stalled && len(m.waiting) > 0 {
		busy = true
		m.durable = m.disk.Position()
		for _, p := range m.waiting {
			s.send(m, p.Send)
			m.g.Persisted(p)
		}
		m.waiting = nil
	}
	return busy
}

// handleReady sends the messages of rd, applies its snapshot and committed entries, and prints the
// results of proposals and reads.
func (s *script) handleReady(m *member, rd *Ready) {
	if m.isLeader != m.g.IsLeader() {
		m.isLeader = m.g.IsLeader()
		s.printf("%d is leader: %v, term %d", m.id, m.isLeader, m.g.Term())
		for _, tok := range m.g.DropReads(false) {
			s.printf("%d dropped read %d", m.id, tok)
		}
	}
	if rd.Snapshot != nil {
		m.data = strings.Fields(string(rd.Snapshot.GetData()))
		m.applied = ID{Index: rd.Snapshot.GetMetadata().GetIndex(), Term: rd.Snapshot.GetMetadata().GetTerm()}
		m.truncated = m.applied
		m.conf = rd.Snapshot.GetMetadata().GetConfState()
		s.printf("%d applied snapshot at %d", m.id, m.applied.Index)
	}
	s.send(m, rd.Send)
	if rd.Persisted != nil {
		m.waiting = append(m.waiting, rd.Persisted)
	}
	for _, e := range rd.Committed {
		m.applied = ID{Index: e.GetIndex(), Term: e.GetTerm()}
		m.g.AppliedTo(m.applied)
		if IsConfChange(e) {
			cc := DecodeConfChange(e)
			m.conf = m.g.ApplyConfChange(cc)
			s.printf("%d applied %s", m.id, formatConfChange(cc))
		} else if len(e.GetData()) > 0 {
			m.data = append(m.data, string(e.GetData()))
		}
	}
	m.g.Applied(rd)
	for _, p := range rd.Proposed {
		s.printf("%d appended proposal %d at %d, term %d", m.id, p.Token, p.At.Index, p.At.Term)
	}
	for _, tok := range rd.Lost {
		s.printf("%d lost proposal %d", m.id, tok)
	}
	for _, r := range rd.Reads {
		s.printf("%d confirmed read %d at %d", m.id, r.Token, r.Index)
	}
	for _, tok := range rd.ExpiredReads {
		s.printf("%d expired read %d", m.id, tok)
	}
}

func (s *script) send(from *member, msgs []*Message) {
	for _, msg := range msgs {
		to := s.byID(msg.GetTo())
		if s.printMessages {
			s.printf("%s", formatMessage(msg))
			continue
		}
		if to == nil || to.down || s.isolated[from.id] || s.isolated[to.id] {
			continue
		}
		to.inbox = append(to.inbox, proto.CloneOf(msg))
	}
}

func (s *script) printStatus() {
	for _, m := range s.peers {
		if m.down {
			s.printf("%d: down", m.id)
			continue
		}
		s.printf("%d: term %d leader %d log (%d,%d] applied %d %s data [%s]", m.id, m.g.Term(), m.g.Leader(),
			m.g.Truncated().Index, m.g.LastIndex(), m.applied.Index, FormatConf(m.conf), strings.Join(m.data, " "))
	}
}
