package fault

import (
	"cmp"
	"slices"

	"ordeal/internal/phrase"
	"ordeal/world"
)

// Evidence records the observable effect of a fault. A run whose faults had no effect has tested
// nothing.
type Evidence struct {
	// TookEffect is true if the fault affected the cluster.
	TookEffect bool
	// Unknown is set if a request has failed that may still have had an effect.
	Unknown bool
	// Text describes the effect, for example "412 messages dropped" or "s2 paused".
	Text string
	// Regions lists the regions that Text mentions. An ID may be repeated.
	Regions []uint64
	// Skipped is the reason why the fault was not injected, or empty if it was attempted.
	Skipped string
}

// Merge combines the evidence from two phases of one fault.
func (e Evidence) Merge(o Evidence) Evidence {
	e.TookEffect = e.TookEffect || o.TookEffect
	e.Unknown = e.Unknown || o.Unknown
	if e.Text != "" && o.Text != "" {
		e.Text += "; "
	}
	e.Text += o.Text
	e.Regions = slices.Concat(e.Regions, o.Regions)
	e.Skipped = cmp.Or(e.Skipped, o.Skipped)
	return e
}

// WithEffect returns the evidence that a fault has affected the system. An argument may be a phrase.Region.
func WithEffect(format string, args ...any) Evidence {
	e := WithoutEffect(format, args...)
	e.TookEffect = true
	return e
}

// WithoutEffect is like WithEffect, for a fault that has not mattered so far.
func WithoutEffect(format string, args ...any) Evidence {
	text := phrase.Format(format, args...)
	return Evidence{Text: text.String(), Regions: text.Objects().Regions}
}

// OnlyIf returns e if the condition holds, and empty evidence otherwise.
func (e Evidence) OnlyIf(condition bool) Evidence {
	if !condition {
		return Evidence{}
	}
	return e
}

// AddEvidence adds evidence, and an error that may be nil, to a record.
func AddEvidence(r *world.FaultRecord, e Evidence, err error) {
	if err != nil {
		e = e.Merge(Evidence{Text: err.Error()})
	}
	e = Evidence{TookEffect: r.TookEffect, Text: r.Evidence, Regions: r.Regions, Skipped: r.Skipped}.Merge(e)
	r.TookEffect, r.Evidence, r.Regions, r.Skipped = e.TookEffect, e.Text, e.Regions, e.Skipped
	r.Unknown = (r.Unknown || e.Unknown) && !r.TookEffect
}
