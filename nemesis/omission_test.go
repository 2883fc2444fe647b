package nemesis

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis/fault"
	"ordeal/world"
)

// omitFirst returns the omission of the first entry of a plan with one schedule, which began at 10 s.
// The records are those of the entries, in order.
func omitFirst(t *testing.T, text string, records ...world.FaultRecord) Omission {
	plan, err := ParsePlan(text)
	require.NoError(t, err)
	for i, e := range plan.Entries() {
		records[i].Step, records[i].Entry, records[i].Fault = len(plan.Steps), i, fault.Text(e.Fault)
	}
	return Omission{Plan: plan, Records: records, Start: world.Time(10 * time.Second), Faults: []string{records[0].Fault}}
}

func effectOn(fromS, toS float64, nodes ...world.NodeID) world.FaultRecord {
	return world.FaultRecord{AtS: fromS, HealS: toS, Nodes: nodes, TookEffect: true}
}

func requireRemainder(t *testing.T, want string, o Omission) {
	t.Helper()
	plan, err := ParsePlan(want)
	require.NoError(t, err)
	require.Equal(t, plan.String(), o.Remainder().String())
}

func TestOmissionPinsTheEntriesThatFollowAHold(t *testing.T) {
	t.Parallel()
	const (
		round = `
			+1s for 2s hold-goroutine all in rare code pick(1)
			+1s for 3s when goroutine-held after 0.1s until elected within 3s: partition isolate(held-store)
			+1s when goroutine-held after 0.5s within 3s: admin-command snapshot matched-store
			+3.5s for 1s kill healed-store
			+4s for 1s pause held-store`
		pinned = `
			+1.35s for 0.65s partition isolate(store(2))
			+1.75s admin-command snapshot store(2)
			+3.5s for 1s kill store(2)
			+4s for 1s pause store(2)`
		unrelated = `
			+6s for 2s hold-goroutine all in rare code pick(2)
			+6s for 1s when goroutine-held within 3s: kill held-store`
	)
	for _, step := range []string{"", "then race"} {
		hold := effectOn(11.25, 13, 2)
		hold.WaitedS = 0.25
		o := omitFirst(t, step+round+unrelated, hold, effectOn(11.35, 12, 2), effectOn(11.75, 11.8),
			effectOn(13.5, 14.5, 2), effectOn(14, 15, 2), effectOn(16.5, 18, 3), effectOn(16.5, 17.5, 3))
		requireRemainder(t, step+pinned+unrelated, o)
	}
}

func TestOmissionOfAVariantPinsEntries(t *testing.T) {
	t.Parallel()
	o := omitFirst(t, "+1s for 1s kill any(0)\n+3s for 1s pause healed-store", effectOn(11, 12, 3), effectOn(13, 14, 3))
	o.Faults, o.Variants = nil, Selection{"kill"}
	requireRemainder(t, "+3s for 1s pause store(3)", o)
}

func TestOmissionPinsMissedEntries(t *testing.T) {
	t.Parallel()
	const (
		await     = "+1s await leading within 5s\n"
		known     = "+2s for 1s when elected within 3s: kill matched-store\n"
		ambiguous = "+2s for 1s when elected within 3s: pause matched-peer\n"
		inert     = "+2s for 1s when joint within 3s: kill matched-store\n"
	)
	o := omitFirst(t, "+0s for 4s pause leader(0)\n"+await+known+ambiguous+inert,
		effectOn(10, 16, 1), effectOn(11, 13), effectOn(14.5, 15.5, 2), effectOn(14.5, 15.5, 2, 3),
		world.FaultRecord{Skipped: "no such state"})
	requireRemainder(t, await+known+ambiguous+inert, o)

	repeated := []world.FaultRecord{{Fault: "await"}}
	for entry := 1; entry <= 3; entry++ {
		repeated = append(repeated, world.FaultRecord{Entry: entry, Fault: "when", Skipped: "no such state"})
	}
	o.Pinned = o.Missed(repeated)
	require.Equal(t, o.Records[2:4], o.Pinned)
	requireRemainder(t, await+"+2.5s for 1s kill store(2)\n"+ambiguous+inert, o)
}
