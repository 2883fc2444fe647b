package process

import (
	"fmt"
	"io"
	"slices"
	"time"

	"ordeal/harness"
)

// slowStart is how long the check waits for the nodes before it prints why they are not ready.
const slowStart = 10 * time.Second

// explainWait prints the reason why the system has not become ready yet, if there is one.
func (s *System) explainWait(w io.Writer) {
	reason := s.notReady.Load()
	if reason == nil || *reason == nil || s.ready.Load() {
		return
	}
	fmt.Fprintf(w, "waiting at most %v for the nodes: %v\n", harness.StartTimeout, *reason)
}

// startAdvice returns lines that help to correct the setup of a system that has stopped without
// becoming ready. It returns "" if s is nil or has run no command.
func (s *System) startAdvice() string {
	if s == nil || len(s.nodes) == 0 || s.nodes[0].args == nil {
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
			"\nsee \"The client\" in docs/your-system.md"
	}
	return advice
}
