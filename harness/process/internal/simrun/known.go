package simrun

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/process/internal/simulated"
	"ordeal/harness/process/internal/tuning"
)

// knownFile holds the knownFailures of a simulated run. Unlike the plan, the guest reads it only
// after the nodes have stopped and the trace has ended, so that it cannot change the run.
const knownFile = "known.json"

// knownFailures holds the fields of harness.Config that only classify failures.
type knownFailures struct {
	Known   []known.Rule
	Refuted []string
	Subject harness.Subject
}

// applyTo replaces the fields of c.
func (k knownFailures) applyTo(c *harness.Config) {
	c.Known = k.Known
	c.Refuted = k.Refuted
	c.Subject = k.Subject
}

// writeKnown writes the knownFile of a run to its working directory.
func writeKnown(dir string, c harness.Config) error {
	k := knownFailures{Known: c.Known, Refuted: c.Refuted, Subject: c.Subject}
	data, _ := json.Marshal(k) // cannot fail
	return os.WriteFile(filepath.Join(dir, knownFile), data, 0o644)
}

// loadKnown ends the trace, and then reads the knownFile into c. It is called in the guest.
func loadKnown(host *simulated.Conn, c *harness.Config) error {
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
	k.applyTo(c)
	return nil
}

// applyPrevention applies the flag of a control run, which overrides the user's flags. It returns an
// error for an invalid flag, or one other than -set, -read-mode, -args and -nodes.
func (p *runPlan) applyPrevention() (err error) {
	switch name, value, _ := strings.Cut(p.Prevention, "="); name {
	case "":
	case "-" + tuning.Option:
		var names []string
		for _, t := range p.Settings.Tunables {
			names = append(names, t.Name)
		}
		err = tuning.ApplyPins(p.Settings.Tunables, names, tuning.SplitPins(value))
	case "-" + ReadModeOption:
		p.Settings.Read = value
	case "-args":
		p.Settings.Args = slices.Concat(p.Settings.Args, strings.Fields(value))
	case "-" + NodesOption:
		p.Nodes, err = strconv.Atoi(value)
	default:
		err = fmt.Errorf("unsupported flag %s in a control run", name)
	}
	return err
}
