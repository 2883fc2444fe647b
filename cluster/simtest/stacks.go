package simtest

import (
	"fmt"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"ordeal/checker/report"
	"ordeal/cluster"
	"ordeal/cluster/invariants"
	"ordeal/internal/event"
	"ordeal/internal/xslices"
	"ordeal/world/sim"
)

// A violation cites events by their times and texts, and no check records a stack. An inspection knows
// those times in advance. It takes the stack of each event that a node publishes then, and keeps the one that
// fits each citation best. This works for every check, including those of histories.

// stackDepthMax bounds the frames that are examined.
const stackDepthMax = 64

// The weights of the reasons for which an event fits a citation.
const (
	// detectionWeight is for the event at which an invariant has detected the violation.
	detectionWeight = 1000
	// sameTimeWeight is for an event at the very time of the citation.
	sameTimeWeight = 100
	// wordWeight is for each word of the event's name that the citation has too.
	wordWeight = 4
	// objectWeight is for the node, and again for the region.
	objectWeight = 3
)

// lookBack is how long before a cited event its stack is searched. Some events, such as the departure of a
// message, are observed outside the node, and after the turn that has caused them.
const lookBack = 200 * time.Millisecond

// citation is a report.Citation with the best stack so far.
type citation struct {
	report.Citation
	// words has the words of the text in lower case, each between spaces.
	words string
	// context is like words, for all citations. One sentence often names the objects of the others.
	context string
	best    report.CallStack
	// fit is the weight with which best fits, or 0 if there is none.
	fit int
}

// stackRecorder finds the stacks of the citations of an inspection.
type stackRecorder struct {
	world      *sim.World
	invariants *invariants.Observer
	citations  []*citation
	// violations is the number of violations at the previous event.
	violations int
	// detected is set if an invariant has failed since the previous event.
	detected bool
}

// recordStacks subscribes to all events. The invariants must have subscribed before.
func (r *run) recordStacks(cited []report.Citation) *stackRecorder {
	rec := &stackRecorder{world: r.World, invariants: r.Observer.Invariants}
	wordsOf := func(c report.Citation) string {
		return " " + strings.Join(wordPattern.FindAllString(strings.ToLower(c.Text), -1), " ") + " "
	}
	for _, c := range cited {
		rec.citations = append(rec.citations, &citation{Citation: c, words: wordsOf(c), context: xslices.Join(cited, "", wordsOf)})
	}
	event.OnAll(r.Observer.Stores, rec.isWanted, rec.observe)
	event.OnAll(r.Observer.PDs, rec.isWanted, rec.observe)
	return rec
}

// isWanted reports whether the current event is published by a node, at a time that a citation may refer to.
func (rec *stackRecorder) isWanted() bool {
	rec.detected = rec.invariants.Count() > rec.violations
	rec.violations = rec.invariants.Count()
	return rec.world.Stepping() != 0 && slices.ContainsFunc(rec.citations, rec.mayBeNow)
}

// mayBeNow reports whether a citation may refer to the current time.
func (rec *stackRecorder) mayBeNow(c *citation) bool {
	from := c.From
	if c.Key == "" {
		from = from.Add(-lookBack)
	}
	return from <= rec.world.Now() && rec.world.Now() <= c.To
}

// observe keeps the stack of an event for each citation that it fits at least as well as the earlier ones.
func (rec *stackRecorder) observe(e any) {
	node, _ := cluster.NodeName(rec.world.Stepping())
	for _, c := range rec.citations {
		if !rec.mayBeNow(c) {
			continue
		}
		fit := rec.fitOf(e, node, c)
		if fit == 0 || fit < c.fit || c.fit == detectionWeight {
			continue
		}
		if frames := nodeFrames(); len(frames) > 0 {
			c.fit = fit
			c.best = report.CallStack{Cited: c.Text, At: rec.world.Now(), Node: node, Frames: frames}
			c.best.Event = reflect.TypeOf(e).Name()
		}
	}
}

// fitOf returns the weight with which an event of a node fits a citation, or 0 if its stack would mislead.
func (rec *stackRecorder) fitOf(e any, node string, c *citation) (fit int) {
	id := rec.world.Stepping()
	if c.Key != "" {
		if (c.Node == 0 || c.Node == id) && executesKey(e, c.Key) {
			return objectWeight
		}
		return 0
	}
	sameTime := c.From == rec.world.Now()
	if sameTime && rec.detected && c == rec.citations[len(rec.citations)-1] {
		return detectionWeight
	}
	region := fmt.Sprintf(" region %d ", regionOf(e))
	ofNode := strings.Contains(c.words, " "+node+" ")
	ofRegion := strings.Contains(c.context, region) || strings.Contains(c.context, fmt.Sprintf(" r%d ", regionOf(e)))
	if !sameTime && !(ofNode && ofRegion) {
		return 0
	}
	for _, applies := range []bool{ofNode, ofRegion} {
		if applies {
			fit += objectWeight
		}
	}
	fit += wordWeight * sharedWords(reflect.TypeOf(e).Name(), c.words)
	switch {
	case fit < 2*objectWeight, c.From == 0 && fit == 2*objectWeight:
		return 0
	case sameTime:
		return fit + sameTimeWeight
	}
	return fit
}

// sharedWords returns the number of the words in the name of an event whose stems begin one of the given words.
// The word "region" does not count, because nearly every citation has it.
func sharedWords(name, words string) int {
	const stemLength = 4
	return xslices.Count(capitalizedPattern.FindAllString(name, -1), func(word string) bool {
		return word != "Region" && strings.Contains(words, " "+strings.ToLower(word[:min(len(word), stemLength)]))
	})
}

var (
	// wordPattern matches the words of a text in lower case.
	wordPattern = regexp.MustCompile(`[a-z0-9]+`)
	// capitalizedPattern matches the words of a type's name.
	capitalizedPattern = regexp.MustCompile(`[A-Z][a-z]+`)
)

// regionOf returns the ID of the region in the field Region of an event, or 0.
func regionOf(e any) uint64 {
	v := reflect.ValueOf(e)
	if v.Kind() != reflect.Struct || !v.FieldByName("Region").IsValid() {
		return 0
	}
	switch region := v.FieldByName("Region").Interface().(type) {
	case uint64:
		return region
	case interface{ GetId() uint64 }:
		return region.GetId()
	}
	return 0
}

// executesKey reports whether an event is the execution of a read or a write that names a key.
func executesKey(e any, key string) bool {
	var request any
	switch e := e.(type) {
	case event.Wrote:
		return strings.HasSuffix(string(e.Key), key)
	case event.ReadExecuted:
		request = e.Request
	case event.TxnApplied:
		request = e.Request
	case event.TxnRead:
		request = e.Request
	default:
		return false
	}
	return strings.Contains(fmt.Sprint(request), key+`"`)
}

// nodeFrames returns the calls of the running node, from the one that has caused the current event.
func nodeFrames() (frames []report.Frame) {
	var addresses [stackDepthMax]uintptr
	all := runtime.CallersFrames(addresses[:runtime.Callers(0, addresses[:])])
	for more := true; more; {
		var f runtime.Frame
		f, more = all.Next()
		switch {
		case strings.Contains(f.Function, "/world/sim."):
			more = len(frames) == 0
		case strings.Contains(f.Function, "/internal/event."):
			frames = nil // the calls so far have only delivered an event
		case !strings.Contains(f.Function, "/cluster/") && !strings.HasPrefix(f.Function, "runtime."):
			frames = append(frames, report.Frame{Function: f.Function, File: f.File, Line: f.Line})
		}
	}
	return withoutPublishers(frames)
}

// publisherPattern matches the functions that only report what their callers have done. By convention, their
// names begin with "publish". The simulated disk reports the writes of the engine.
var publisherPattern = regexp.MustCompile(`\.publish|/simdisk\.`)

// withoutPublishers removes such functions from the top of a stack.
func withoutPublishers(frames []report.Frame) []report.Frame {
	for len(frames) > 0 && publisherPattern.MatchString(frames[0].Function) {
		frames = frames[1:]
	}
	return frames
}

// stacks returns the stacks that have been found. A stack that several citations share appears once.
func (rec *stackRecorder) stacks() (all []report.CallStack) {
	for _, c := range rec.citations {
		isSame := func(s report.CallStack) bool { return s.At == c.best.At && slices.Equal(s.Frames, c.best.Frames) }
		if c.fit > 0 {
			all = append(slices.DeleteFunc(all, isSame), c.best)
		}
	}
	return all
}
