package machines

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"ordeal/harness/process/internal/serverlog"
	"ordeal/nemesis/target"
)

// SlowStart is how long the check waits for the nodes before it prints why they are not ready.
const SlowStart = 10 * time.Second

// ExplainWait prints the reason why the system has not become ready yet, if there is one.
func (u *Startup) ExplainWait(w io.Writer) {
	reason := u.notReady.Load()
	if reason == nil || *reason == nil || u.cluster.ready.Load() {
		return
	}
	fmt.Fprintf(w, "waiting at most %v for the nodes: %v\n", u.cluster.params.StartTimeout, *reason)
	if d := u.ports.Load(); d != nil && d.text != "" && !d.isFinal {
		fmt.Fprintln(w, d.text)
	}
}

// startAdvice returns lines that help to correct the setup of a system that has stopped without
// becoming ready. It returns "" if the cluster has run no command. isMistake reports whether the setup is
// evidently wrong, so that no layer of Ordeal can be the cause.
func (u *Startup) startAdvice() (advice string, isMistake bool) {
	if slices.ContainsFunc(u.cluster.nodes, func(m *Machine) bool { return m.lacksCommand }) {
		return "", true // the adapter's error has the remedy
	}
	if len(u.cluster.nodes) == 0 || u.cluster.nodes[0].args == nil {
		return "", false
	}
	if m := u.firstFailedStart(); m != nil {
		e := m.Exits()
		advice = serverlog.QuoteErrors(m.Name, e.errors) + fmt.Sprintf("\nthe command of %s was %q", m.Name, m.args)
		if remedy := serverlog.RemedyFor(e.errors); remedy != "" && !e.hadServed {
			return advice + "\n" + remedy, true
		}
		return advice, false
	}

	// The nodes ran, so the readiness probe is what failed.
	m := u.cluster.nodes[max(0, slices.IndexFunc(u.cluster.nodes, func(m *Machine) bool { return !m.served.Load() }))]
	advice = serverlog.QuoteErrors(m.Name, serverlog.ErrorLines(m.recentOutput())) +
		fmt.Sprintf("\nthe command of %s was %q", m.Name, m.args)
	if d := u.ports.Load(); d != nil && d.text != "" {
		advice += "\n" + d.text
		if d.isMistake {
			return advice, true
		}
	}
	if reason := u.notReady.Load(); reason != nil && strings.Contains(fmt.Sprint(*reason), "connection refused") {
		return advice + "\nthe server must listen on $HOST instead of localhost, and on the client's port" +
			"\nif the nodes are merely slow, raise start_timeout", false
	}
	return advice + "\nby default, each node, even a follower, must answer a read of an absent key without an error" +
		"\nif the error comes from the server, check its configuration, " +
		"and whether the client should report it as an absent key" +
		"\nif the client cannot connect, check that the node listens on its own address and the client's port" +
		"\nif only the leader serves, the client must report the others' responses as rejections" +
		"\nif the nodes are merely slow, raise start_timeout", false
}

// firstFailedStart returns a node that has exited and not served since, or nil. It prefers one whose
// log shows a mistake in the setup, because the others may have failed as a consequence.
func (u *Startup) firstFailedStart() (first *Machine) {
	for _, m := range u.cluster.nodes {
		e := m.Exits()
		if e.consecutive > 0 && serverlog.RemedyFor(e.errors) != "" {
			return m
		}
		if e.consecutive > 0 && first == nil {
			first = m
		}
	}
	return first
}

// StartFacts shows who may be at fault if the nodes do not become ready.
type StartFacts struct {
	// Served is set if a store has passed its readiness probe.
	Served bool `json:"served"`
	// Exited is set if a node has exited by itself, and has not served since or has done so
	// repeatedly.
	Exited bool `json:"exited"`
	// Advice is the result of startAdvice for a system that has not become ready.
	Advice string `json:"advice,omitempty"`
	// Mistake is set if the system has not become ready because its setup is evidently wrong.
	Mistake bool `json:"mistake,omitempty"`
}

// Facts returns the facts about a system that has stopped.
func (u *Startup) Facts() (facts StartFacts) {
	facts.Served = u.cluster.ready.Load() // the nodes may have exited since
	for _, m := range u.cluster.nodes {
		if m.Role == target.RoleStore && m.served.Load() {
			facts.Served = true
		}
		if e := m.Exits(); e.consecutive > 0 || (e.recent > 1 && e.isRecent()) {
			facts.Exited = true
		}
	}
	if !u.cluster.ready.Load() {
		facts.Advice, facts.Mistake = u.startAdvice()
	}
	return facts
}
