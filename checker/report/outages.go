package report

import (
	"time"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// Outage is a period in which clients have kept making requests of one kind, and none has succeeded.
type Outage struct {
	// From and To bound the period.
	From world.Time `json:"from"`
	To   world.Time `json:"to"`
	// What names the requests, such as "writes" or "reads of region 7".
	What string `json:"what"`
	// HealthyMajority is set if a majority of the nodes is known to have had no fault meanwhile.
	HealthyMajority bool `json:"healthy_majority,omitempty"`
}

// Length returns the duration of the outage, rounded to milliseconds.
func (o Outage) Length() time.Duration { return o.To.Sub(o.From).Round(time.Millisecond) }

// outageFaultsMax bounds the faults that the table lists for one outage.
const outageFaultsMax = 4

// outageRow is an outage with the faults that were active during it.
type outageRow struct {
	Outage
	// Faults holds the titles of the earliest of them.
	Faults     []string
	MoreFaults int
}

// outageRows returns a row for each outage.
func outageRows(d *Data) []outageRow {
	return xslices.Map(d.Outages, func(o Outage) outageRow {
		isActive := func(f world.FaultRecord) bool { return f.IsFault() && f.TookEffect && f.During(o.From, o.To) }
		titles := xslices.Select(d.Faults, isActive, world.FaultRecord.Title)
		return outageRow{Outage: o, Faults: head(titles, outageFaultsMax), MoreFaults: len(titles) - outageFaultsMax}
	})
}
