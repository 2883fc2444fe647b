package report

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/internal/nodelog"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// The timeline is drawn by the page's script, from data that this file packs into the page. The
// JSON names of the types below are therefore an interface to page/*.js, and must change together
// with it. Long lists are stored as one array per field, with repeated strings replaced by indexes
// into dictionaries, because that compresses well and is quick to parse.

const (
	// opsDrawnMax is the target number of operations in the page. Beyond it, successful operations
	// are sampled.
	opsDrawnMax = 100_000
	// unsampledDivisor determines how many additional operations around the first violation are
	// exempt from sampling: opsDrawnMax/unsampledDivisor.
	unsampledDivisor = 20
	// faultsDrawnMax bounds the faults on the timeline.
	faultsDrawnMax = 2000
	// changesDrawnMax bounds the changes of each kind on the timeline.
	changesDrawnMax = 2000
	// operatorsDrawnMax bounds the operators on the timeline.
	operatorsDrawnMax = 5000
	// openingMarginDivisor determines the margin on each side of the opening range, as a fraction
	// of its length. The margin keeps a violation at the edge visible.
	openingMarginDivisor = 100
	// compressionLevel is the gzip level of the timeline. A higher one would slow down every run.
	compressionLevel = 2
)

// timelineData is the data that the page's script draws. Times are in microseconds on the world's
// clock.
type timelineData struct {
	// End is the length of the timeline.
	End int64 `json:"end"`
	// Regions holds the IDs of all regions in ascending order, as strings, because a JavaScript
	// number cannot hold every uint64.
	Regions []string `json:"regions"`
	Ops     opColumns
	// Faults holds the faults that the plots shade.
	Faults []packedFault `json:"faults"`
	// Changes is sorted by kind.
	Changes []packedChange `json:"changes"`
	// Folds is sorted by time.
	Folds []fold `json:"folds"`
	// Lanes has a lane for each node.
	Lanes []nodeLane `json:"lanes"`
	// Opening holds the start and the end of the time range with which the page opens.
	Opening [2]int64 `json:"opening"`
	// LeaderMap shows which store led each key range over time.
	LeaderMap leaderMap `json:"leaders"`
	// Operators holds PD's operators.
	Operators []packedOperator `json:"operators"`
	// Marks holds the violations that have a known time.
	Marks []violationMark `json:"marks"`
	Logs  logColumns      `json:"logs"`

	// start is the time at which the timeline begins.
	start world.Time
	// regions holds the IDs of Regions.
	regions dictionary[uint64]
	// omitted counts the faults, changes and leaderships beyond their bounds.
	omitted int
}

// opColumns holds the operations in columnar form, sorted by invocation.
type opColumns struct {
	// All is the number of operations before sampling.
	All int `json:"all"`
	// Weight is the number of successful operations that each sampled one stands for.
	Weight int `json:"weight"`
	// Whole is the half-open range of indexes of the operations that are exempt from sampling.
	Whole [2]int `json:"whole"`
	// Clients is the dictionary of the column Client.
	Clients dictionary[int] `json:"clients"`
	// Kinds is the dictionary of the column Kind.
	Kinds []checker.OpKind `json:"kinds"`
	// Outcomes is the dictionary of the column Outcome.
	Outcomes []checker.Outcome `json:"outcomes"`
	// Keys is the dictionary of the column Key. The key of a scan is its range.
	Keys []string `json:"keys"`
	// At is the time since the previous invocation. Differences compress better than times.
	At []int64 `json:"at"`
	// Took is the latency, or -1 if the operation never returned.
	Took    []int64 `json:"took"`
	Client  []int   `json:"client"`
	Kind    []int   `json:"kind"`
	Outcome []int   `json:"outcome"`
	Key     []int   `json:"key"`
	// Region is the region that served the operation, as an index into timelineData.Regions, or -1
	// if it is unknown.
	Region []int `json:"region"`
	// Text has one line per operation, with its request and response.
	Text string `json:"text"`
}

// packedFault is a fault on the timeline.
type packedFault struct {
	Name     string `json:"name"`
	Kind     string `json:"kind"`
	From     int64  `json:"from"`
	To       int64  `json:"to"`
	Evidence string `json:"evidence"`
}

// packedChange is a change on the timeline. Region is an index into timelineData.Regions.
type packedChange struct {
	Kind   world.ChangeKind `json:"kind"`
	Region int              `json:"region"`
	At     int64            `json:"at"`
	Text   string           `json:"text"`
}

// packedOperator is an operator of PD on the timeline. Region is an index into
// timelineData.Regions. An operator that never ended lasts until the end of the timeline.
type packedOperator struct {
	Kind    string `json:"kind"`
	Region  int    `json:"region"`
	Text    string `json:"text"`
	From    int64  `json:"from"`
	To      int64  `json:"to"`
	Outcome string `json:"outcome"`
}

// violationMark is a violation on the timeline.
type violationMark struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// Ops holds indexes into the operation columns.
	Ops []int `json:"ops"`
	// Key is the index of the key of those operations, or -1 if they have several.
	Key int `json:"key"`
	// Region is the region that a violated invariant names, as an index into timelineData.Regions,
	// or -1.
	Region int `json:"region"`
}

// newTimeline returns the timeline of d.
func newTimeline(d *Data, size pageLimits) *timelineData {
	interval := timelineRange(d)
	p := &timelineData{
		End:       micros(interval.to - interval.from),
		Faults:    []packedFault{},
		Changes:   []packedChange{},
		Operators: []packedOperator{},
		Marks:     []violationMark{},
		start:     interval.from,
		regions:   regionIDs(d),
	}

	p.Regions = xslices.Map(p.regions, func(id uint64) string { return strconv.FormatUint(id, 10) })
	indexByID := p.packOps(d, size.operations)
	p.packFaults(d)
	p.packChanges(d)
	p.LeaderMap = newLeaderMap(d, p.regions, interval.to-interval.from)
	p.omitted += p.LeaderMap.Lost
	for _, o := range head(d.Operators, operatorsDrawnMax) {
		to := p.End
		if o.To != Open {
			to = micros(o.To)
		}
		p.Operators = append(p.Operators, packedOperator{
			Kind:    o.Kind,
			Region:  p.regions.index(o.Region),
			Text:    clip(o.describe()),
			From:    micros(o.From),
			To:      to,
			Outcome: o.Outcome,
		})
	}

	for i := range d.Violations {
		if v := &d.Violations[i]; isTimed(v) {
			p.Marks = append(p.Marks, p.newMark(v, indexByID))
		}
	}
	opening := openingRange(d, interval)
	p.Opening = [2]int64{micros(opening.from - p.start), micros(opening.to - p.start)}
	p.packFolds(d, opening)
	p.packLanes(d, size.actions)
	p.packLogs(d, size.logs)
	return p
}

// packFaults adds the faults that took effect. If the plots have operations and the record has
// impairments, it omits the faults that have impaired nothing. Those are requests, whose effects
// appear as changes.
func (p *timelineData) packFaults(d *Data) {
	faults := xslices.Filter(d.countedFaults(), func(f world.FaultRecord) bool { return f.TookEffect })
	impairing := xslices.Filter(faults, func(f world.FaultRecord) bool { return len(f.Impairments) > 0 })
	if len(impairing) > 0 && len(d.ops()) > 0 && d.Source == "" {
		faults = impairing
	}
	p.omitted += max(0, len(faults)-faultsDrawnMax)
	for _, f := range head(faults, faultsDrawnMax) {
		p.Faults = append(p.Faults, packedFault{
			Name:     clip(f.Title()),
			Kind:     clip(f.Kind),
			From:     micros(f.From() - p.start),
			To:       micros(f.To() - p.start),
			Evidence: clip(f.Evidence),
		})
	}
}

// drawnChanges lists the kinds of changes that have a strip on the timeline, from top to bottom.
var drawnChanges = []world.ChangeKind{
	world.LeaderTransfer, world.MembershipChange, world.RegionSplit, world.RegionMerge, world.KeyMove,
}

// packChanges adds the changes of the kinds in drawnChanges.
func (p *timelineData) packChanges(d *Data) {
	for _, kind := range drawnChanges {
		changes := xslices.Filter(d.Changes, func(c Change) bool { return c.Kind == kind && !c.Unfinished })
		p.omitted += max(0, len(changes)-changesDrawnMax)
		for _, c := range head(changes, changesDrawnMax) {
			p.Changes = append(p.Changes, packedChange{
				Kind:   kind,
				Region: p.regions.index(c.Region),
				At:     micros(c.At - p.start),
				Text:   clip(c.Text),
			})
		}
	}
}

// pack encodes the timeline as gzipped JSON in URL-safe base64, which needs no HTML escaping.
func (p *timelineData) pack() (string, error) {
	var buf bytes.Buffer
	zip, _ := gzip.NewWriterLevel(&buf, compressionLevel) // the level is valid
	enc := json.NewEncoder(zip)
	enc.SetEscapeHTML(false)
	encodeErr := enc.Encode(p)
	closeErr := zip.Close()
	if err := errors.Join(encodeErr, closeErr); err != nil {
		return "", fmt.Errorf("pack timeline: %w", err)
	}
	return base64.RawURLEncoding.EncodeToString(buf.Bytes()), nil
}

// listOpKinds returns the standard kinds of operations, followed by any other kinds in ops.
func listOpKinds(ops []checker.Op) []checker.OpKind {
	used := distinct(ops, func(o *checker.Op) checker.OpKind { return o.Kind })
	custom := slices.DeleteFunc(used, func(k checker.OpKind) bool { return slices.Contains(checker.Kinds[:], k) })
	return slices.Concat(checker.Kinds[:], custom)
}

// packOps fills the operation columns and returns a map from operation ID to column index.
func (p *timelineData) packOps(d *Data, limit int) (indexByID map[int]int) {
	ops := d.ops()
	c := &p.Ops
	*c = opColumns{
		All:      len(ops),
		Weight:   max(1, (len(ops)+limit-1)/limit),
		Clients:  newDictionary(clientsOf(ops)),
		Kinds:    listOpKinds(ops),
		Outcomes: checker.Outcomes[:],
		Keys:     []string{},
		At:       []int64{},
		Took:     []int64{},
		Client:   []int{},
		Kind:     []int{},
		Outcome:  []int{},
		Key:      []int{},
		Region:   []int{},
	}

	kept := counterexampleOpIDs(d)
	keys := map[string]int{}
	indexByID = map[int]int{}
	var text strings.Builder
	last := int64(0) // the invocation of the previous operation in the columns
	from, to := nearViolation(d, limit/unsampledDivisor)
	for i := range ops {
		o := &ops[i]
		if from <= i && i < to {
			c.Whole = [2]int{len(c.At) - (i - from), len(c.At) + 1}
		} else if o.Outcome == checker.Ok && !isSampled(i, c.Weight) && !kept[o.ID] {
			continue
		}

		indexByID[o.ID] = len(c.At)
		at := micros(o.Invoke - p.start)
		label := keyLabel(o)
		took := int64(-1)
		if o.Return != checker.Never {
			took = micros(o.Return-p.start) - at
		}
		if _, known := keys[label]; !known {
			keys[label] = len(c.Keys)
			c.Keys = append(c.Keys, label)
		}
		c.At = append(c.At, at-last)
		c.Took = append(c.Took, took)
		c.Client = append(c.Client, c.Clients.index(o.Client))
		c.Kind = append(c.Kind, slices.Index(c.Kinds, o.Kind))
		c.Outcome = append(c.Outcome, slices.Index(c.Outcomes, o.Outcome))
		c.Key = append(c.Key, keys[label])
		c.Region = append(c.Region, p.regions.index(o.Region))
		text.WriteString(o.Call())
		if o.Store != 0 {
			text.WriteString(" on " + d.nodeName(world.NodeID(o.Store)))
		}
		text.WriteString(" → " + clip(responseOf(o)) + "\n")
		last = at
	}
	c.Text = text.String()
	return indexByID
}

// isSampled reports whether the operation at index i is kept in the sample. One index is kept from
// each group of weight consecutive indexes. The offset within the group varies, so that all clients
// appear even if they take turns in round-robin order.
func isSampled(i, weight int) bool {
	const multiplier = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio (Fibonacci hashing)
	group := uint64(i / weight)
	offset := ((group * multiplier) >> 32) % uint64(weight)
	return uint64(i%weight) == offset
}

// nearViolation returns the index range of the n operations invoked nearest to the end of the first
// violation.
func nearViolation(d *Data, n int) (from, to int) {
	if len(d.Violations) == 0 {
		return 0, 0
	}
	middle, _ := slices.BinarySearchFunc(d.ops(), span(&d.Violations[0]).to, func(o checker.Op, t world.Time) int {
		return cmp.Compare(o.Invoke, t)
	})
	return max(0, middle-n/2), middle + n/2
}

// counterexampleOpIDs returns the IDs of the operations in violations, which are always kept.
func counterexampleOpIDs(d *Data) map[int]bool {
	kept := map[int]bool{}
	for i := range d.Violations {
		for k := range d.Violations[i].Ops {
			kept[d.Violations[i].Ops[k].ID] = true
		}
	}
	return kept
}

// keyLabel returns the key or key range of an operation, for display and filtering.
func keyLabel(o *checker.Op) string {
	if o.Kind != checker.Scan {
		return keyName(o.Key)
	}
	end := ""
	if o.End != "" {
		end = keyName(o.End)
	}
	return "[" + keyName(o.Start) + ", " + end + ")"
}

// keyName formats a key, quoting it unless it is a plain word.
func keyName(key string) string {
	q := strconv.Quote(key)
	escaped := len(q) > len(key)+len(`""`)
	if key == "" || escaped || strings.ContainsAny(key, " ,[]()") {
		return clip(q)
	}
	return clip(key)
}

// newMark returns the timeline mark of a violation.
func (p *timelineData) newMark(v *checker.Violation, indexByID map[int]int) violationMark {
	s := span(v)
	m := violationMark{From: micros(s.from - p.start), To: micros(s.to - p.start), Ops: []int{}, Key: -1, Region: -1}
	if named := v.Objects().Regions; len(v.Ops) == 0 && len(named) > 0 {
		m.Region = p.regions.index(named[0])
	}
	onUnnamedObject := func(o checker.Op) bool { return o.Kind != checker.Scan && o.Key == "" }
	if v.Key != "" || slices.ContainsFunc(v.Ops, onUnnamedObject) {
		m.Key = slices.Index(p.Ops.Keys, keyName(v.Key))
	}
	for i := range v.Ops {
		if index, known := indexByID[v.Ops[i].ID]; known {
			m.Ops = append(m.Ops, index)
		}
	}
	return m
}

// describe describes an operator in one line.
func (o *Operator) describe() string {
	s := fmt.Sprintf("%s of region %d: %s", o.Kind, o.Region, o.Steps)
	if o.Why != "" {
		s += " (" + o.Why + ")"
	}
	if o.End != "" {
		s += "; " + o.Outcome + ": " + o.End
	}
	return s
}

// regionIDs returns the IDs of all regions that d mentions.
func regionIDs(d *Data) dictionary[uint64] {
	ids := slices.Concat(
		xslices.Map(d.Ranges, func(r Range) uint64 { return r.Region }),
		xslices.Map(d.Regions, func(r Region) uint64 { return r.ID }),
		xslices.Map(d.Leaders, func(l Leader) uint64 { return l.Region }),
		xslices.Map(d.Operators, func(o Operator) uint64 { return o.Region }),
		xslices.Map(d.Logs, func(l nodelog.Line) uint64 { return l.Region }),
		xslices.Map(d.ops(), func(o checker.Op) uint64 { return o.Region }))
	return newDictionary(slices.DeleteFunc(ids, func(id uint64) bool { return id == 0 }))
}

// micros converts a time to the timeline's unit, rounding toward zero.
func micros(t world.Time) int64 { return int64(t) / int64(time.Microsecond) }

// timelineRange returns the time range of the timeline. The clock of an imported history may have
// started long before its first operation.
func timelineRange(d *Data) timeRange {
	s := spanOfOps(d.ops())
	if d.Source == "" {
		s.from = 0
	}
	if d.Virtual > 0 {
		return timeRange{from: s.from, to: s.from.Add(d.Virtual)}
	}
	for _, f := range d.Faults {
		s = timeRange{from: min(s.from, f.From()), to: max(s.to, f.To())}
	}
	for _, l := range d.Leaders {
		s.to = max(s.to, l.From)
	}
	for i := range d.Logs {
		s.to = max(s.to, d.Logs[i].At)
	}
	return timeRange{from: s.from, to: max(s.to, s.from.Add(time.Microsecond))}
}

// openingRange returns the part of the timeline with which the page opens: the period of the
// recorded operations, extended to the violations. Without operations, it is the whole timeline.
func openingRange(d *Data, whole timeRange) timeRange {
	if len(d.ops()) == 0 {
		return whole
	}
	s := spanOfOps(d.ops())
	for i := range d.Violations {
		if v := &d.Violations[i]; isTimed(v) {
			s = timeRange{from: min(s.from, span(v).from), to: max(s.to, span(v).to)}
		}
	}
	margin := (s.to - s.from) / openingMarginDivisor
	return timeRange{from: max(s.from-margin, whole.from), to: min(s.to+margin, whole.to)}
}
