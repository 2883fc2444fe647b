package simrun

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/checker/report"
	"ordeal/harness/runs"
	"ordeal/internal/secret"
	"ordeal/servers/internal/simulated"
	"ordeal/servers/internal/traffic"
	"ordeal/simproc"
)

// inspector collects the results of a runs.Inspection. Its methods do nothing if it is nil.
type inspector struct {
	*runs.Inspection
	packets traffic.Recorder
}

// newInspector returns the inspector of a run, or nil if the run has no inspection.
func newInspector(in *runs.Inspection) *inspector {
	if in == nil {
		return nil
	}
	return &inspector{Inspection: in}
}

// tap returns the simproc.Config.Tap of the run.
func (in *inspector) tap() simproc.Tap {
	if in == nil {
		return nil
	}
	return &in.packets
}

// warnOfMissingPackets adds a warning to the run r if some of its packets were not recorded.
func (in *inspector) warnOfMissingPackets(r *runs.Summary) {
	if in == nil {
		return
	}
	if full := in.packets.FullAt(); full != 0 {
		warning := fmt.Sprintf("the packets after %v were too many to record", full-r.Times.Origin)
		r.Warnings = append(r.Warnings, warning)
	}
}

// addTo adds the messages and the goroutines of the run r to its report, and to its directory dir.
func (in *inspector) addTo(page *report.Data, host *simulated.Host, dir string, r *runs.Summary) error {
	if in == nil {
		return nil
	}
	messages, calls := in.packets.Messages(r.Times.Origin, host.Party)
	messages = slices.DeleteFunc(messages, func(m report.Message) bool { return !in.KeepsMessagesAt(m.Sent) })
	page.Inspected = &report.Inspected{Attempts: traffic.Attempts(page, calls)}
	if err := runs.AddMessages(dir, page, messages); err != nil {
		return err
	}
	dumps := host.Goroutines()
	if r.Times.Failure != in.FailedAt || len(dumps) == 0 {
		return nil // the dumps are useful only if they were taken at the time of the failure
	}
	page.Inspected.Waiting = runs.GroupWaiting(dumps)
	r.Locations = page.Locations()
	var text strings.Builder
	for _, dump := range dumps {
		fmt.Fprintf(&text, "# %s at %.3f s\n\n%s", dump.Node, in.FailedAt.Seconds(), secret.Text(dump.Text))
	}
	return os.WriteFile(filepath.Join(dir, runs.GoroutinesFile), []byte(text.String()), 0o644)
}
