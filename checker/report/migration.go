package report

import (
	"bytes"
	"cmp"
	"encoding/gob"
	"errors"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/world"
)

// earlierData holds the fields of the encodings 1 and 2 that Data has in another form.
type earlierData struct {
	Flags, Explained, Excused string
	Totals, Hibernating       []string
	Outages                   []struct {
		From, To        world.Time
		What            string
		HealthyMajority bool
	}
	// Only the encoding 1 keeps the remaining fields apart from the faults.
	FaultDescriptions []string
	Actions           []earlierAction
}

// earlierAction is a request of a step, which is now a world.FaultRecord.
type earlierAction struct {
	At, Ended                      world.Time
	Step, Number                   int
	StepName, Family, Text, Result string
	Objects                        world.Objects
	Inert, Unknown                 bool
}

// decodeAs decodes those fields of an encoded Data that a T has.
func decodeAs[T any](encoded []byte, fields *T) error {
	return gob.NewDecoder(bytes.NewReader(encoded)).Decode(&struct{ Data *T }{fields})
}

// migrate completes d, which was decoded from one of the encodings 1 and 2. In those, Data embeds nothing.
func (d *Data) migrate(encoded []byte) error {
	var old earlierData
	err := errors.Join(decodeAs(encoded, &d.RegionHistory), decodeAs(encoded, &d.FollowUp), decodeAs(encoded, &old))
	d.Verdict = checker.StoredVerdict(d.Verdict)
	d.Facts = []Fact{
		{Name: "flags", Text: old.Flags},
		{Name: "excused", Text: cmp.Or(old.Excused, old.Explained)},
		{Name: "totals", Text: strings.Join(old.Totals, "; ")},
		{Name: "hibernating", Text: strings.Join(old.Hibernating, "; ")},
	}
	for _, o := range old.Outages {
		if o.HealthyMajority && o.To.Sub(o.From) > d.Outage.Length() {
			d.Outage = availability.Outage{From: o.From, To: o.To, Kind: checker.OpKind(o.What)}
		}
	}
	for i := range min(len(old.FaultDescriptions), len(d.Faults)) {
		d.Faults[i].Description = old.FaultDescriptions[i]
	}
	for _, a := range old.Actions {
		d.insertFault(a.record())
	}
	return err
}

// record converts the action.
func (a earlierAction) record() world.FaultRecord {
	return world.FaultRecord{
		Kind:        a.Family,
		Step:        a.Step,
		StepName:    a.StepName,
		Entry:       -1,
		Action:      a.Number,
		Description: a.Text,
		AtS:         a.At.Seconds(),
		HealS:       max(a.At, a.Ended).Seconds(),
		Evidence:    a.Result,
		TookEffect:  !a.Inert && !a.Unknown,
		Unknown:     a.Unknown,
	}.Concerning(a.Objects)
}

// insertFault adds a record to d.Faults by its start, and adjusts the indexes that refer to the later ones.
func (d *Data) insertFault(r world.FaultRecord) {
	at := len(d.Faults)
	for at > 0 && d.Faults[at-1].AtS > r.AtS {
		at--
	}
	d.Faults = slices.Insert(d.Faults, at, r)
	if d.Shrinking == nil {
		return
	}
	for i, removed := range d.Shrinking.RemovedFaults {
		if removed >= at {
			d.Shrinking.RemovedFaults[i]++
		}
	}
}
