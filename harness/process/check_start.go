package process

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"ordeal/nemesis"
)

// slowStart is how long the check waits for the nodes before it prints why they are not ready.
const slowStart = 10 * time.Second

// explainWait prints the reason why the system has not become ready yet, if there is one.
func (s *System) explainWait(w io.Writer) {
	reason := s.notReady.Load()
	if reason == nil || *reason == nil || s.ready.Load() {
		return
	}
	fmt.Fprintf(w, "waiting at most %v for the nodes: %v\n", s.startTimeout, *reason)
	if d := s.ports.Load(); d != nil && d.text != "" && !d.isFinal {
		fmt.Fprintln(w, d.text)
	}
}

// startAdvice returns lines that help to correct the setup of a system that has stopped without
// becoming ready. It returns "" if s has run no command. isMistake reports whether the setup is
// evidently wrong, so that no layer of Ordeal can be the cause.
func (s *System) startAdvice() (advice string, isMistake bool) {
	if slices.ContainsFunc(s.nodes, func(m *machine) bool { return m.lacksCommand }) {
		return "", true // the adapter's error has the remedy
	}
	if len(s.nodes) == 0 || s.nodes[0].args == nil {
		return "", false
	}
	if m := s.firstFailedStart(); m != nil {
		e := m.exits()
		advice = quoteErrors(m.Name, e.errors) + fmt.Sprintf("\nthe command of %s was %q", m.Name, m.args)
		if remedy := remedyFor(e.errors); remedy != "" && !e.crashed {
			return advice + "\n" + remedy, true
		}
		return advice, false
	}

	// The nodes ran, so the readiness probe is what failed.
	m := s.nodes[max(0, slices.IndexFunc(s.nodes, func(m *machine) bool { return !m.served.Load() }))]
	advice = quoteErrors(m.Name, errorLines(m.recentOutput())) +
		fmt.Sprintf("\nthe command of %s was %q", m.Name, m.args)
	if d := s.ports.Load(); d != nil && d.text != "" {
		advice += "\n" + d.text
		if d.isMistake {
			return advice, true
		}
	}
	if reason := s.notReady.Load(); reason != nil && strings.Contains(fmt.Sprint(*reason), "connection refused") {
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
func (s *System) firstFailedStart() (first *machine) {
	for _, m := range s.nodes {
		e := m.exits()
		if e.consecutive > 0 && remedyFor(e.errors) != "" {
			return m
		}
		if e.consecutive > 0 && first == nil {
			first = m
		}
	}
	return first
}

// startFacts is Summary.Details of a run. It shows who may be at fault if the check fails.
type startFacts struct {
	// Served is set if a store has passed its readiness probe.
	Served bool `json:"served"`
	// Exited is set if a node has exited by itself, and has not served since or has done so
	// repeatedly.
	Exited bool `json:"exited"`
	// Advice is the result of startAdvice for a system that has not become ready.
	Advice string `json:"advice,omitempty"`
	// Mistake is set if the system has not become ready because its setup is evidently wrong.
	Mistake bool `json:"mistake,omitempty"`
	// Passed is set if the system became ready, and CheckSetup found no error.
	Passed bool `json:"passed,omitempty"`
	// Incomplete is set together with Passed if the system did not recover from a fault of the check.
	Incomplete bool `json:"incomplete,omitempty"`
	// Lacks has the reason for each workload whose writes have always failed in the check.
	Lacks map[string]string `json:"lacks,omitempty"`
}

// startFacts returns the facts about a system that has stopped.
func (s *System) startFacts() (facts startFacts) {
	facts.Served = s.ready.Load() // the nodes may have exited since
	for _, m := range s.nodes {
		if m.Role == nemesis.RoleStore && m.served.Load() {
			facts.Served = true
		}
		if e := m.exits(); e.consecutive > 0 || (e.recent > 1 && e.isRecent()) {
			facts.Exited = true
		}
	}
	if !s.ready.Load() {
		facts.Advice, facts.Mistake = s.startAdvice()
	}
	facts.Passed = s.passedCheck.Load()
	facts.Incomplete = s.incompleteCheck.Load()
	facts.Lacks = map[string]string{}
	for workload, reason := range s.unusable.Range {
		facts.Lacks[workload.(string)] = reason.(string)
	}
	return facts
}

// diskWarnings returns a warning if the power losses of a run could not undo some writes.
func (s *System) diskWarnings() []string {
	var notes []string
	for _, m := range s.nodes {
		if b, ok := m.backend.(*localBackend); ok && b.disk != nil {
			notes = append(notes, b.disk.Notes()...)
		}
	}
	if notes == nil {
		return nil
	}
	slices.Sort(notes)
	notes = slices.Compact(notes)
	if more := len(notes) - diskNotesMax; more > 0 {
		notes = append(notes[:diskNotesMax], fmt.Sprintf("and %d more", more))
	}
	return []string{"a power loss cannot undo some writes: " + strings.Join(notes, "; ")}
}

// diskNotesMax bounds the notes in that warning. The nodes' logs have all of them.
const diskNotesMax = 3
