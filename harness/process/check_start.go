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
}

// startAdvice returns lines that help to correct the setup of a system that has stopped without
// becoming ready. It returns "" if s has run no command.
func (s *System) startAdvice() string {
	if len(s.nodes) == 0 || s.nodes[0].args == nil {
		return ""
	}
	advice := fmt.Sprintf("\nthe command of n1 was %q", s.nodes[0].args)
	exited := func(m *machine) bool { return m.exits().consecutive > 0 }
	if !slices.ContainsFunc(s.nodes, exited) {
		// The nodes ran, so the readiness probe is what failed.
		advice += "\nby default, each node, even a follower, must answer a read of an absent key without an error" +
			"\nif the error comes from the server, check its configuration, " +
			"and whether the client should report it as an absent key" +
			"\nif the client cannot connect, check that the node listens on its own address and the client's port" +
			"\nif only the leader serves, the client must report the others' responses as rejections" +
			"\nif the nodes are merely slow, raise start_timeout"
	}
	return advice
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
	// Passed is set if the system became ready, and CheckSetup found no error.
	Passed bool `json:"passed,omitempty"`
	// Lacks has the reason for each workload whose writes have always failed in the check.
	Lacks map[string]string `json:"lacks,omitempty"`
}

// startFacts returns the facts about a system that has stopped.
func (s *System) startFacts() (facts startFacts) {
	for _, m := range s.nodes {
		if m.Role == nemesis.RoleStore && m.served.Load() {
			facts.Served = true
		}
		if e := m.exits(); e.consecutive > 0 || (e.recent > 1 && e.isRecent()) {
			facts.Exited = true
		}
	}
	if !s.ready.Load() {
		facts.Advice = s.startAdvice()
	}
	facts.Passed = s.passedCheck.Load()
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
