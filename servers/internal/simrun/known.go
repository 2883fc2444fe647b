package simrun

import (
	"encoding/json"
	"os"
	"path/filepath"

	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/servers/internal/simulated"
)

// knownFile holds the knownFailures of a simulated run. Unlike the plan, the guest reads it only
// after the nodes have stopped and the trace has ended, so that it cannot change the run.
const knownFile = "known.json"

// knownFailures holds the fields of harness.Config that only judge the finished run.
type knownFailures struct {
	Known   []known.Rule
	Gaps    []runs.Gap
	Refuted []string
	Without string
	Subject runs.Subject
}

// writeKnown writes the knownFile of a run to its working directory.
func writeKnown(dir string, c runs.Config) error {
	k := knownFailures{Known: c.Known, Gaps: c.Gaps, Without: c.Options[WithoutOption], Refuted: c.Refuted, Subject: c.Subject}
	data, _ := json.Marshal(k) // cannot fail
	return os.WriteFile(filepath.Join(dir, knownFile), data, 0o644)
}

// loadKnown ends the trace, and then reads the knownFile into c. It is called in the guest.
func loadKnown(host *simulated.Conn, c *runs.Config) error {
	if err := host.EndTrace(); err != nil {
		return err
	}
	data, err := os.ReadFile(knownFile)
	if err != nil {
		return err
	}
	var k knownFailures
	if err := json.Unmarshal(data, &k); err != nil {
		return err
	}
	c.Known, c.Gaps, c.Refuted, c.Subject = k.Known, k.Gaps, k.Refuted, k.Subject
	c.Options = map[string]string{WithoutOption: k.Without}
	return nil
}
