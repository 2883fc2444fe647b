package machines

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/serverlog"
	"ordeal/world"
)

// Faults can wait for these states of a store:
//
//   - The harness has started a process there, or has sent it a request; see Cluster.Request.
//   - The store logs a line that matches a milestone; see servers.Traits.
//   - The store logs a message that mentions a topic. A milestone usually marks the end of an
//     activity, when it is too late to interrupt it. The first word of its name is therefore a topic:
//     "compaction finished" yields the state mentions-compaction, which "compacting index" reaches.
//   - The store becomes the leader; see leaderTracker.
//   - The store performs a file operation that it seldom does; see stateRareFileOp.
const (
	stateStart        = "start"
	StateOperation    = "operation"
	StateTransfer     = target.Transfer
	stateMemberChange = target.MemberChange
	// commandPrefix precedes the name of an admin command, and topicPrefix a topic.
	commandPrefix = "command-"
	topicPrefix   = "mentions-"
	// All servers have these two topics.
	stateElection = topicPrefix + "election"
	stateSnapshot = target.MentionsSnapshot
)

// stemLength is the number of leading letters in which the forms of a word agree. A shorter word is
// too common to be a topic.
const stemLength = 6

// stateWordPattern matches a word of a state's name, which a schedule must be able to contain.
var stateWordPattern = regexp.MustCompile(`\w+`)

// loggedState is a state that is recognized in a store's output.
type loggedState struct {
	name string
	// matches reports whether a line shows the state.
	matches func(line string) bool
	// excludesLeader is set if the leader cannot reach the state, although it may log similar lines.
	excludesLeader bool
}

// stateWaiter is a wait for one state.
type stateWaiter struct {
	state string
	// node restricts the wait to one store, unless it is nil.
	node *Machine
	// notify is called at most once, and must not block.
	notify func(target.Match)
}

// states implements target.StateWatch. It is safe for concurrent use.
type states struct {
	cluster *Cluster
	// logged does not change after newStates.
	logged []loggedState
	// leaders is Cluster.leaders, which is set only after the nodes have begun to log.
	leaders atomic.Pointer[leaderTracker]
	// onElection is the argument of watchLeaders.
	onElection atomic.Pointer[func(world.NodeID)]

	// mu guards the fields below.
	mu sync.Mutex
	// waiters holds the current waits, oldest first.
	waiters []*stateWaiter
	// counts holds how often each state, and each kind of operation, has been observed.
	counts map[string]int
}

// newStates returns the states of one run.
func newStates(sys *Cluster) *states {
	s := &states{cluster: sys, counts: map[string]int{}}
	s.addLogged(stateElection, mentions("elect", "candidate", "leader", "failover"))
	s.addLogged(stateSnapshot, mentions("snapshot", "checkpoint", "catchup", "resync"))
	isOfSnapshot, isOfReceiver := mentions("snapshot"), mentions("install", "restor", "receiv", "apply", "copied")
	s.logged = append(s.logged, loggedState{
		name:           target.InstallsSnapshot,
		matches:        func(line string) bool { return isOfSnapshot(line) && isOfReceiver(line) },
		excludesLeader: true, // it is the sender that logs "failed to install snapshot"
	})
	milestones := servers.TraitsOf(sys.cfg.Adapter).Milestones
	for _, name := range slices.Sorted(maps.Keys(milestones)) {
		words := stateWordPattern.FindAllString(strings.ToLower(name), -1)
		// Files are examined only after the run. The crash-on fault aims at them instead.
		if isPath := strings.HasPrefix(milestones[name].String(), "/"); isPath || len(words) == 0 {
			continue
		}
		s.addLogged(strings.Join(words, "-"), milestones[name].MatchString)
		if topic := words[0]; len(topic) >= stemLength {
			s.addLogged(topicPrefix+topic, mentions(topic[:stemLength]))
		}
	}
	return s
}

// addLogged adds a state, unless one has that name.
func (s *states) addLogged(name string, matches func(line string) bool) {
	if !slices.ContainsFunc(s.logged, func(l loggedState) bool { return l.name == name }) {
		s.logged = append(s.logged, loggedState{name: name, matches: matches})
	}
}

// mentions returns a function that reports whether a word of a line's message starts with one of the
// stems, which must be in lower case. The fields of a structured line do not count.
func mentions(stems ...string) func(line string) bool {
	return func(line string) bool {
		line = strings.ToLower(line)
		return slices.ContainsFunc(stems, func(stem string) bool {
			// The first test spares most lines the cost of the second.
			return strings.Contains(line, stem) && strings.Contains(" "+serverlog.PlainWords(line), " "+stem)
		})
	}
}

// Triggers implements target.Traits.Triggers.
func (s *states) Triggers() []target.TriggerState {
	a := s.cluster.cfg.Adapter
	all := []target.TriggerState{{State: stateStart, By: KillVariant}}
	if _, ok := servers.As[servers.Generated](a); ok {
		all = append(all, target.TriggerState{State: StateOperation})
	}
	if s.cluster.shards != nil {
		all = append(all, s.cluster.shards.Triggers()...)
	} else if _, ok := servers.As[servers.Transfer](a); ok {
		all = append(all, target.TriggerState{State: StateTransfer, By: servers.TransferVariant, HasPeer: true})
	}
	if _, ok := servers.As[servers.Members](a); ok {
		all = append(all, target.TriggerState{State: stateMemberChange, By: servers.ReplaceVariant, HasPeer: true})
	}
	if s.hasElections() {
		all = append(all, target.TriggerState{State: target.Elected, By: "partition/store isolate(leader"})
	}
	var commands []string
	if admin, ok := servers.As[servers.Maintenance](a); ok {
		commands = admin.AdminCommands()
	}
	for _, name := range commands {
		all = append(all, target.TriggerState{State: commandPrefix + name, By: commandCause(name)})
	}
	if s.cluster.cfg.Disks {
		all = append(all, target.TriggerState{State: stateRareFileOp})
		for _, name := range commands {
			all = append(all, target.TriggerState{State: stateRareFileOp, By: commandCause(name)})
		}
	}
	for _, l := range s.logged {
		// The isolation of a store leads to an election, or to catching up. A command probably causes
		// the states that are named after it.
		all = append(all, target.TriggerState{State: l.name, By: "partition/store isolate"})
		for _, name := range commands {
			if strings.Contains(l.name, name) {
				all = append(all, target.TriggerState{State: l.name, By: commandCause(name)})
			}
		}
	}
	return all
}

// commandCause describes the faults that run an admin command at once.
func commandCause(name string) string { return "admin/command " + name + " store" }

// States implements target.StateWatch.
func (s *states) States() []string {
	names := []string{target.AnyState}
	if s.cluster.cfg.Simulation != nil {
		names = append(names, target.GoroutinePaused, target.GoroutineHeld)
	}
	if s.hasElections() {
		names = append(names, target.Leading)
	}
	for _, t := range s.Triggers() {
		names = append(names, t.State)
	}
	return xslices.SortedSet(names)
}

// Await implements target.StateWatch.
func (s *states) Await(c target.Condition, _ uint64, then func(world.Proc, target.Match)) (func(), error) {
	if c.AtFailpoint {
		return nil, errors.New("a server's failpoints cannot trigger other faults: use crash-at or delay-at")
	}
	if c.SingleRegion {
		return nil, errors.New("a server's states belong to no region: omit region(N)")
	}
	// Some states need traps on all stores. A match ends the wait too, and must leave none of them behind.
	traps, removeTraps := context.WithCancel(context.Background())
	notify := func(seen target.Match) {
		removeTraps()
		s.cluster.run.GoFault(func(p world.Proc) { then(p, seen) })
	}
	stopWaiting := s.watch(&stateWaiter{state: c.State, notify: notify})
	if l := s.leaders.Load(); l != nil && c.State == target.Leading {
		if leader := l.likelyLeader(); leader != 0 {
			s.notify(s.cluster.node(leader), target.Leading, target.Match{Store: leader})
		}
	}
	if c.State == stateRareFileOp {
		s.watchFileOps(traps)
	}
	return func() {
		stopWaiting()
		removeTraps()
	}, nil
}

// notify ends the waits for exactly one state, which a node has reached.
func (s *states) notify(m *Machine, state string, seen target.Match) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiters = slices.DeleteFunc(s.waiters, func(w *stateWaiter) bool {
		matches := w.state == state && (w.node == nil || w.node == m)
		if matches {
			w.notify(seen)
		}
		return matches
	})
}

// watch begins a wait, and returns a function that cancels it.
func (s *states) watch(w *stateWaiter) (cancel func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiters = append(s.waiters, w)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.waiters = slices.DeleteFunc(s.waiters, func(other *stateWaiter) bool { return other == w })
	}
}

// observeLine looks for states in a line of a node's output. To save time, it looks only for those
// that are awaited.
func (s *states) observeLine(m *Machine, line string) {
	s.leaders.Load().observeLine(m, line)
	for _, l := range s.logged {
		if l.excludesLeader && s.isSoleLeader(m) {
			continue
		}
		if s.isAwaited(l.name) && l.matches(line) {
			s.observe(m, l.name)
		}
	}
}

// isSoleLeader reports whether the node is known to lead a system that has a single group.
func (s *states) isSoleLeader(m *Machine) bool {
	l := s.leaders.Load()
	return l != nil && s.cluster.shards == nil && l.current.Load() == int64(m.ID)
}

// hasElections reports whether the system is a single group that reports its leader.
func (s *states) hasElections() bool {
	_, hasLeader := servers.As[servers.LeaderReporter](s.cluster.cfg.Adapter)
	return hasLeader && s.cluster.shards == nil
}

// observeElection notifies the faults and the clients of a new leader.
func (s *states) observeElection(m *Machine) {
	s.reportLeader(world.NodeID(m.ID))
	s.observe(m, target.Elected)
	s.notify(m, target.Leading, target.Match{Store: world.NodeID(m.ID)})
}

// watchLeaders implements target.Traits.WatchLeaders.
func (s *states) watchLeaders(notify func(world.NodeID)) {
	s.onElection.Store(&notify)
	if l := s.leaders.Load(); l != nil {
		s.reportLeader(l.likelyLeader())
	}
}

// reportLeader passes a leader, unless it is 0, to the argument of watchLeaders.
func (s *states) reportLeader(leader world.NodeID) {
	if notify := s.onElection.Load(); notify != nil && leader != 0 {
		s.cluster.run.GoFault(func(world.Proc) { (*notify)(leader) })
	}
}

// isAwaited reports whether reaching a state could end a wait.
func (s *states) isAwaited(state string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.waiters, func(w *stateWaiter) bool {
		return w.state == state || w.state == target.AnyState
	})
}

// observe notifies the waiters that a node has reached a state. It does not block.
func (s *states) observe(m *Machine, state string) {
	if m.Role == target.RoleStore {
		s.observeMatch(state, target.Match{Store: world.NodeID(m.ID)})
	}
}

// observeMatch is like observe for the store seen.Store. seen.Detail is the name of an
// operation, or "". Frequent operations are mostly passed over, so that they do not hide the others.
func (s *states) observeMatch(state string, seen target.Match) {
	s.mu.Lock()
	defer s.mu.Unlock()
	detailed := strings.TrimSpace(state + " " + seen.Detail)
	if seen.Detail != "" && !s.sample(detailed) {
		return
	}
	isRare := s.sample(state)
	var remaining []*stateWaiter
	for _, w := range s.waiters {
		switch onNode := w.node == nil || world.NodeID(w.node.ID) == seen.Store; {
		case onNode && w.state == state:
			w.notify(seen)
		case onNode && w.state == target.AnyState && isRare:
			named := seen
			named.Detail = detailed
			w.notify(named)
		default:
			remaining = append(remaining, w)
		}
	}
	s.waiters = remaining
}

// sample counts an event, and returns true with probability 1/n for its nth occurrence. s.mu must be
// held.
func (s *states) sample(event string) bool {
	s.counts[event]++
	return rand.IntN(s.counts[event]) == 0
}
