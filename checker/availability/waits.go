package availability

import (
	"cmp"
	"slices"
)

// A client that retries within an operation records no failure, however long it waits. The longest outage
// therefore also covers single requests.

// noteWait keeps a request for measureWaits, unless it is too short to matter.
func (t *tracker) noteWait(s *service, r *request) {
	if t.judge.record.MeasuresWaits && r.duration() > t.judge.promise.negligible() && !r.kind.MayBlock() {
		c := class{service: s, key: &keyState{name: r.key}}
		t.waits = append(t.waits, &streak{class: c, requests: []*request{new(*r)}})
	}
}

// measureWaits updates the longest outage with the longest request that has had no excuse at any time.
func (t *tracker) measureWaits() {
	j := t.judge
	slices.SortStableFunc(t.waits, func(a, b *streak) int { return cmp.Compare(b.last().duration(), a.last().duration()) })
	for _, st := range t.waits {
		r := st.last()
		if r.duration() <= j.longest.Length() {
			return
		}
		if r.through != 0 && !r.succeeded {
			continue // another node may have served it
		}
		end := *r
		end.invoked = r.returned
		if _, excuse := j.requirementOf(st, r.invoked).stretches([]*request{r, &end}); excuse == "" {
			j.longest = Outage{From: r.invoked, To: r.returned, Kind: r.kind}
		}
	}
}
