package machines

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"path"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/internal/phrase"
	"ordeal/servers"
	"ordeal/servers/internal/serverlog"
	"ordeal/servers/internal/simulated"
	"ordeal/servers/internal/violations"
	"ordeal/servers/internal/wait"
	"ordeal/simproc"
	"ordeal/world"
)

// assertionsVariable names the file to which the Antithesis SDKs of all languages write assertions,
// as lines of JSON. Each process reports an assertion at most once for each outcome.
const assertionsVariable = "ANTITHESIS_SDK_LOCAL_OUTPUT"

// assertionsInterval is the interval for reading that file. It is read while the process runs
// because the file has no times.
const assertionsInterval = 250 * time.Millisecond

// assertion is an assertion in the SDK's output. A line has this form, without the line break:
//
//	{"antithesis_assert":{"message":"term grows","display_type":"Always","assert_type":"always",
//	"hit":true,"condition":false,"location":{"file":"raft.go","begin_line":7},"details":{}}}
type assertion struct {
	// Message identifies the assertion.
	Message string
	// Display is the name of the SDK's function, such as Always.
	Display string `json:"display_type"`
	// Type is the function's class, such as "always" or "sometimes".
	Type string `json:"assert_type"`
	// Hit is false if the line only declares the assertion.
	Hit bool
	// Condition is the value of the asserted expression.
	Condition bool
	// Location is the position of the assertion in the server's source.
	Location struct {
		File string
		Line int `json:"begin_line"`
	}
	// Details holds the values that the server has attached. They are shown verbatim.
	Details json.RawMessage
}

// failed reports whether the assertion is violated. Sometimes and Reachable cannot be violated by a
// single run.
func (a *assertion) failed() bool {
	if !a.Hit {
		return false
	}
	if a.Display == "Unreachable" {
		return true
	}
	return a.Type == "always" && !a.Condition
}

// assertionsFile is the SDK's output of one process. It is not the standard error, because some
// versions of the SDK truncate the file.
type assertionsFile struct {
	// node is the machine that runs the process.
	node *Machine
	// path is next to the node's directory, so that data faults do not hit it and a wipe does not
	// remove it.
	path string
	// offset is the number of bytes that have been read.
	offset int64
	// partial is the incomplete line before offset.
	partial []byte
}

// newAssertionsFile makes the command write its assertions to a new file outside of the node's
// directory. m.mu must be held.
func newAssertionsFile(m *Machine, c *exec.Cmd) *assertionsFile {
	m.starts++
	f := &assertionsFile{node: m, path: fmt.Sprintf("%s.assertions-%d%s", m.Dir, m.starts, simproc.OutputSuffix)}
	c.Env = append(c.Env, assertionsVariable+"="+f.path)
	return f
}

// monitor follows the assertions of a process until ctx ends. It also notices when the node has
// recovered from disk errors.
//
// The file is read once more after ctx ends, because a failed assertion is often the last output
// of a process.
func (f *assertionsFile) monitor(ctx context.Context) {
	m := f.node
	for running := true; running; {
		running = wait.Sleep(ctx, assertionsInterval)
		served := m.served.Load()
		f.read()
		m.causesMu.Lock()
		if running && served && !m.diskFails {
			m.diskError = ""
		}
		m.causesMu.Unlock()
	}
}

// read records the complete lines that are new in f.
func (f *assertionsFile) read() {
	m := f.node
	for more := true; more; {
		text := m.cluster.cfg.Simulation.ReadFileAt(f.path, f.offset)
		f.offset += int64(len(text))
		f.partial = append(f.partial, text...)
		more = len(text) == simulated.ReadMax
	}
	lines := bytes.Split(f.partial, []byte("\n"))
	f.partial = lines[len(lines)-1]

	m.causesMu.Lock()
	defer m.causesMu.Unlock()
	for _, line := range lines[:len(lines)-1] {
		var event struct {
			Assertion assertion `json:"antithesis_assert"`
		}
		if err := json.Unmarshal(line, &event); err != nil {
			m.log.Note("unreadable output of the Antithesis SDK: " + err.Error())
			continue
		}
		// Other events and the SDK's own assertions have no location.
		if event.Assertion.Location.File != "" {
			recordAssertion(m, &event.Assertion)
		}
	}
}

// recordAssertion counts an assertion, and records an incident if it has failed. m.causesMu must be
// held.
//
// A Sometimes assertion counts only when its condition holds, because its purpose is to show that a
// run has reached a state. An Unreachable assertion has no count, because no correct run exercises it.
func recordAssertion(m *Machine, a *assertion) {
	switch {
	case a.Display == "Unreachable":
	case a.Hit && (a.Condition || a.Type != "sometimes"):
		m.assertions[a.Message]++
	default:
		m.assertions[a.Message] += 0 // a declared assertion is listed even if it is never reached
	}
	if !a.failed() {
		return
	}
	details := fmt.Sprintf(", at %s:%d %s", path.Base(a.Location.File), a.Location.Line, a.Details)
	m.log.Note("assertion failed: " + a.Message + details)
	heading := "Failed assertion on " + m.Title()
	headline := heading + ": " + a.Message
	v := checker.Violation{
		Check:     assertionKind(a.Message),
		Guarantee: assertionText,
		Heading:   heading,
		Headline:  headline,
		Message:   headline + phrase.Clip(details, violations.HeadlineMax),
		At:        m.log.Now(),
	}
	m.recordIncident(incident{Violation: v, cause: m.diskCause()})
}

// assertionKind returns the kind of the incidents of an assertion, which is also the title of its
// property.
func assertionKind(message string) string {
	return fmt.Sprintf("%s %q", known.KindAssertion, message)
}

// assertionChecks returns assertions as checked properties, given how often each was reported.
func assertionChecks(reached map[string]uint64) (all []checker.CheckCount) {
	for _, message := range slices.Sorted(maps.Keys(reached)) {
		p := checker.Property{Title: assertionKind(message), Text: "An assertion of the server: " + message}
		all = append(all, checker.CheckCount{Property: p, Times: reached[message]})
	}
	return all
}

// alarms returns a violation for each line of output that raises an alarm.
func (v *Supervisor) alarms() (all []checker.Violation) {
	patterns := servers.TraitsOf(v.cluster.cfg.Adapter).Alarms
	for _, name := range slices.Sorted(maps.Keys(patterns)) {
		for _, m := range v.cluster.nodes {
			for _, line := range m.log.Since(0) {
				if !patterns[name].MatchString(line.Text) {
					continue
				}
				quote := serverlog.Quote(phrase.Clip(line.Text, violations.HeadlineMax))
				heading := "Alarm on " + m.Name
				headline := heading + ": " + name + quote
				all = append(all, checker.Violation{
					Check:     known.KindAssertion + ": " + name,
					Guarantee: assertionText,
					Heading:   heading,
					Headline:  headline,
					Message:   headline,
					Concerns:  world.Objects{Nodes: []world.NodeID{world.NodeID(m.ID)}},
					At:        line.At,
				})
			}
		}
	}
	return all
}
