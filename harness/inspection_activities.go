package harness

import (
	"cmp"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// A check often notices damage after the code that did it has returned: when a message leaves, when
// a batch is committed, or at the next poll. An inspection therefore keeps the stack of everything
// that the nodes do before the failure, and reports the few that are likeliest to have caused it.

// Activity is something that a node is doing; see [Testbed.OnActivity].
type Activity struct {
	Node world.NodeID
	// Name is the kind of the activity, such as "MergePrepared", or the type of a message that is sent.
	Name string
	// Region is the region concerned, or 0.
	Region uint64
	// Key is the key concerned, or "".
	Key string
	// Written holds the keys that the node puts or deletes in its storage, or is nil.
	Written *world.KeyRange
	// ChangesRegion is set if the node changes its record of the region, such as the range or the members.
	ChangesRegion bool
	// Request is the payload of the client's call that the node works on, or "".
	Request string
	// Did is what the node has done with that call, such as "proposed". It may be "".
	Did string
	// Refusal names the error with which the node answers that call, or is "".
	Refusal string

	// at and stack are set when the activity is recorded. Equal stacks share one pointer.
	at    world.Time
	stack *activityStack
}

// activityStack holds the innermost calls of an activity.
type activityStack [32]uintptr

// addSite appends the site of an activity, unless one of sites already leads there.
func (in *actorInspector) addSite(sites []report.Site, a *Activity, subject string) []report.Site {
	frames := nodeFrames(framesOf(a.stack[:]))
	isSame := func(s report.Site) bool { return s.Covers(frames) }
	if len(frames) == 0 || slices.ContainsFunc(sites, isSame) {
		return sites
	}
	node, _ := in.describer.NodeName(a.Node)
	label := fmt.Sprintf("ran on %s at %.3f s (%s)", node, a.at.Seconds(), subject)
	return append(sites, report.Site{Label: label, Frames: frames})
}

const (
	// activitySpan is the time before a failure for which an inspection keeps all activities. Of
	// earlier ones, it keeps those for requests.
	activitySpan = 10 * time.Second
	// replicationSpan is the time within which the writes of several nodes count as copies of one write.
	// Among those, an inspection reports that of a failed node.
	replicationSpan = 100 * time.Millisecond
	// suspectsMax bounds the places in the nodes' code that are reported for a violation.
	suspectsMax = 3
)

// onActivity implements Testbed.OnActivity.
func (in *actorInspector) onActivity(a Activity) {
	now := in.env.sim.Now()
	if !in.KeepsMessagesAt(now) || (a.Request == "" && in.FailedAt.Sub(now) > activitySpan) {
		return
	}
	var stack activityStack
	runtime.Callers(2, stack[:])
	if in.stacks[stack] == nil {
		in.stacks[stack] = new(stack)
	}
	if len(in.activities) == 2*runs.MessagesMax {
		in.activities = slices.Delete(in.activities, 0, runs.MessagesMax)
	}
	a.at, a.stack = now, in.stacks[stack]
	in.activities = append(in.activities, a)
}

// lastWriters returns the sites that have last written a key of v, and last changed a region of v. Damage
// to either may stay unnoticed for long.
func (in *actorInspector) lastWriters(v *checker.Violation) (sites []report.Site) {
	failed := v.Objects()
	end := v.At
	if wrong := xslices.Find(v.Ops, func(o checker.Op) bool { return o.ID == v.Wrong }); wrong.Store != 0 {
		failed.Nodes, end = []world.NodeID{world.NodeID(wrong.Store)}, wrong.Return
	}
	add := func(subject string, matches func(*Activity) bool) {
		var last *Activity
		for i := range slices.Backward(in.activities) {
			a := &in.activities[i]
			if a.at > end || !matches(a) {
				continue
			}
			last = cmp.Or(last, a)
			if slices.Contains(failed.Nodes, a.Node) && last.at.Sub(a.at) < replicationSpan {
				last = a
				break
			}
		}
		if last != nil {
			sites = in.addSite(sites, last, subject)
		}
	}
	add("last write of the key", func(a *Activity) bool {
		return a.Written != nil && slices.ContainsFunc(failed.Keys, a.Written.Contains)
	})
	add("last change of the region", func(a *Activity) bool {
		return a.ChangesRegion && slices.Contains(failed.Regions, a.Region)
	})
	return sites
}

// suspects returns the sites of the activities that are likeliest to have caused v, apart from
// those that are already listed.
//
// Only activities of the failed nodes and regions count. The last one whose name or key the violation
// mentions comes first. The others are ranked by how recent they are, and by how seldom their code
// has run: a line that runs all the time would have failed earlier.
func (in *actorInspector) suspects(v *checker.Violation, listed []report.Site) []report.Site {
	failed := v.Objects()
	words := strings.FieldsFunc(v.Message, func(r rune) bool { return !unicode.IsLetter(r) })
	latest := map[*activityStack]*Activity{}
	counts := map[*activityStack]int{}
	var candidates []*activityStack
	var mentioned *Activity
	for i := range in.activities {
		a := &in.activities[i]
		counts[a.stack]++
		isOtherNode := len(failed.Nodes) > 0 && !slices.Contains(failed.Nodes, a.Node)
		isOtherRegion := len(failed.Regions) > 0 && a.Region != 0 && !slices.Contains(failed.Regions, a.Region)
		if a.at > v.At || isOtherNode || isOtherRegion || a.Written != nil {
			continue
		}
		hasKey := a.Key != "" && (slices.Contains(failed.Keys, a.Key) || strings.Contains(v.Message, strconv.Quote(a.Key)))
		if hasKey || slices.Contains(words, a.Name) {
			mentioned = a
		}
		if latest[a.stack] == nil {
			candidates = append(candidates, a.stack)
		}
		latest[a.stack] = a
	}
	remoteness := func(s *activityStack) float64 {
		return (v.At.Sub(latest[s].at) + time.Millisecond).Seconds() * float64(counts[s])
	}
	slices.SortStableFunc(candidates, func(a, b *activityStack) int { return cmp.Compare(remoteness(a), remoteness(b)) })
	if mentioned != nil {
		latest[mentioned.stack] = mentioned
		candidates = slices.Insert(candidates, 0, mentioned.stack)
	}

	sites := slices.Clone(listed)
	for _, stack := range candidates {
		if len(sites) < len(listed)+suspectsMax {
			sites = in.addSite(sites, latest[stack], latest[stack].Name)
		}
	}
	return sites[len(listed):]
}

// addCode adds to the report of a failed run what the nodes have done before the first violation.
func (in *actorInspector) addCode(page *report.Data) {
	if len(page.Violations) == 0 {
		return
	}
	attempts, sites := in.attempts(&page.Violations[0], page.History)
	v := cmp.Or(page.Cause, &page.Violations[0])
	writers := in.lastWriters(v)
	if objects := v.Objects(); len(v.Ops) == 0 && v.Stack == "" && len(objects.Nodes)+len(objects.Regions) > 0 {
		sites = slices.Concat(writers, in.suspects(v, slices.Concat(page.Sites[v.Check], writers)), sites)
	} else {
		sites = append(sites, writers...)
	}
	page.Inspected = &report.Inspected{Attempts: attempts, Sites: sites[:min(len(sites), suspectsMax)]}
}
